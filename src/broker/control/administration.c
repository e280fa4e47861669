/* SPDX-License-Identifier: Apache-2.0 */
/* A call brings the request to the catalog's shard, where it becomes an operation; its end is the end of the call. */
#include "broker/control/administration.h"

#include "auth/user/pattern.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/exchange/divided.h"
#include "broker/ops/operation_setting.h"
#include "broker/ops/operation_vhost.h"
#include "core/table.h"
#include "io/call.h"

#include <errno.h>
#include <stdio.h>

#define TIMEOUT_MS 30000U

static struct shard *catalog_shard(const struct node *node)
{
    return node->shards->shards[CATALOG_SHARD];
}

/* ---- changes ---- */

/* Owner: who asked, or when he has given up the call. Freed by: its owner. */
struct change_call {
    struct call call;
    struct requester by;
    struct setting_change setting;
    struct str vhost;    /* to add or delete */
    struct str metadata; /* of the vhost to add */
    char text[];
};

static void on_given_up(struct call *call)
{
    mem_free(CONTAINER_OF(call, struct change_call, call));
}

static int result_of(enum catalog_status status, enum setting_condition condition)
{
    switch (status) {
    case CATALOG_DONE:
        return 0;
    case CATALOG_EXISTED:
        return condition == SETTING_MUST_BE_NEW ? ERR_EXISTS : 0;
    case CATALOG_REFUSED:
    case CATALOG_IN_USE:
        return ERR_REFUSED;
    default:
        return ERR_NOT_FOUND;
    }
}

/* A cluster without a majority refuses all changes (agreed.h). */
static void end_change(struct change_call *change, const struct operation *operation, int rc)
{
    call_end(&change->call, operation->refusal.code == REFUSAL_INTERNAL_ERROR ? ERR_AGAIN : rc);
}

static void on_setting_changed(struct operation *operation, struct broker_shard *here)
{
    struct change_call *change = operation->context;
    const struct setting_change *result = CONTAINER_OF(operation, struct setting_change, operation);

    (void)here;
    change->setting.was_there = result->was_there;
    end_change(change, operation, result_of(result->status, result->setting.condition));
}

static void start_setting(struct call *call, struct shard *here)
{
    struct change_call *change = CONTAINER_OF(call, struct change_call, call);
    setting_change_start(broker_of(here), &change->setting);
}

/* Nobody's permissions are looked at, so his name will do. */
static struct str actor_name(const struct identity *by)
{
    return by ? identity_name(by) : TOOL_NAME;
}

static bool names_fit(struct str vhost, const struct catalog_setting *setting)
{
    return vhost.len <= UINT8_MAX && setting->name.len <= UINT8_MAX &&
           setting->second.len <= UINT8_MAX && setting->value.len <= SETTING_VALUE_MAX;
}

static int change_setting(struct node *node, const struct identity *by, struct str vhost,
                          const struct catalog_setting *setting, bool is_deletion, bool *was_there)
{
    struct str actor = actor_name(by);
    struct change_call *change;
    char *at;
    int rc;

    if (!names_fit(vhost, setting))
        return ERR_TOO_BIG;
    change = mem_alloc_zero(sizeof *change + actor.len + vhost.len + setting->name.len +
                            setting->second.len + setting->value.len);
    at = change->text;
    change->call.ended = on_given_up;
    change->by.name = str_place(actor, &at);
    change->setting.operation =
        (struct operation){.by = change->by, .done = on_setting_changed, .context = change};
    change->setting.is_deletion = is_deletion;
    change->setting.setting = *setting;
    change->setting.vhost = str_place(vhost, &at);
    change->setting.setting.name = str_place(setting->name, &at);
    change->setting.setting.second = str_place(setting->second, &at);
    change->setting.setting.value = str_place(setting->value, &at);
    rc = call_wait(&change->call, catalog_shard(node), start_setting, TIMEOUT_MS);
    if (rc == -ETIMEDOUT)
        return rc;
    if (was_there)
        *was_there = change->setting.was_there;
    mem_free(change);
    if (rc == 0 && setting->kind == SETTING_POLICY)
        vhost_follow_divisions(node, vhost);
    return rc;
}

int setting_put(struct node *node, const struct identity *by, struct str vhost,
                const struct catalog_setting *setting, bool *was_there)
{
    return change_setting(node, by, vhost, setting, false, was_there);
}

int setting_delete(struct node *node, const struct identity *by, struct str vhost,
                   enum setting_kind kind, struct str name, struct str second)
{
    const struct catalog_setting setting = {.kind = kind, .name = name, .second = second};
    int rc = change_setting(node, by, vhost, &setting, true, NULL);

    if (rc == 0 && kind == SETTING_USER)
        log_info("Deleted user", "'%.*s'", STR_ARG(name));
    else if (rc == 0 && kind == SETTING_PERMISSION)
        log_info("Successfully cleared permissions for", "'%.*s' in virtual host '%.*s'",
                 STR_ARG(name), STR_ARG(vhost));
    else if (rc == 0 && kind == SETTING_TOPIC_PERMISSION)
        log_info("Successfully cleared topic permissions",
                 "on exchange '%.*s' for '%.*s' in virtual host '%.*s'", STR_ARG(second),
                 STR_ARG(name), STR_ARG(vhost));
    return rc;
}

/* ---- users ---- */

/* What a change of a user will be, in RabbitMQ's words. */
enum user_change { USER_TAGS, USER_PASSWORD, USER_WITHOUT_PASSWORD };

static enum user_change user_change_of(const struct node *node, struct str name,
                                       const struct user *user, bool has_new_password)
{
    const struct setting *setting;
    struct reclaim_pin pin;
    struct user former = {0};
    bool had_password;

    reclaim_pin(node->reclaim, &pin);
    setting = settings_find(catalog_settings(node->catalog), SETTING_USER, name, STR(""));
    if (setting)
        user_read(setting->value, &former);
    had_password = former.password_hash.len > 0;
    reclaim_unpin(node->reclaim, &pin);
    if (has_new_password)
        return USER_PASSWORD;
    return had_password && user->password_hash.len == 0 ? USER_WITHOUT_PASSWORD : USER_TAGS;
}

static void log_tags(struct str user, struct str tags)
{
    struct table_iter iter;
    struct table_value tag;
    char text[400] = "";
    size_t len = 0;

    table_iter_init(&iter, tags);
    while (array_next(&iter, &tag) && len < sizeof text)
        len += (size_t)snprintf(text + len, sizeof text - len, "%s%.*s", len > 0 ? "," : "",
                                STR_ARG(tag.bytes));
    log_info("Successfully set user tags for user", "'%.*s' to [%s]", STR_ARG(user), text);
}

static void log_user(struct str name, const struct user *user, enum user_change change, bool is_new)
{
    if (is_new)
        log_info("Created user", "'%.*s'", STR_ARG(name));
    else if (change == USER_PASSWORD)
        log_info("Successfully changed password for user", "'%.*s'", STR_ARG(name));
    else if (change == USER_WITHOUT_PASSWORD)
        log_info("Clearing password for", "'%.*s'", STR_ARG(name));
    if (is_new ? user->tags.len > 0 : change == USER_TAGS)
        log_tags(name, user->tags);
}

int users_put(struct node *node, const struct identity *by, struct str name,
              const struct user *user, const struct str *password, enum setting_condition condition)
{
    struct catalog_setting setting = {.kind = SETTING_USER, .name = name, .condition = condition};
    struct user copy = *user;
    char hash[PASSWORD_HASH_MAX];
    size_t size = user->tags.len + 512;
    enum user_change change;
    bool was_there;
    struct writer w;
    int rc;

    if (password)
        copy.password_hash = password_hash(user->hashing, *password, hash);
    else if (user->password_hash.len > 0 &&
             !password_hash_is_valid(user->hashing, user->password_hash))
        return ERR_CORRUPT;
    change = user_change_of(node, name, &copy, password != NULL);
    w = writer_of(mem_alloc(size), size);
    user_write(&copy, &w);
    setting.value = str_of(w.start, writer_len(&w));
    rc = w.failed ? ERR_TOO_BIG : setting_put(node, by, STR(""), &setting, &was_there);
    mem_free(w.start);
    if (rc == 0)
        log_user(name, &copy, change, !was_there);
    return rc;
}

int users_delete(struct node *node, const struct identity *by, struct str name)
{
    return setting_delete(node, by, STR(""), SETTING_USER, name, STR(""));
}

/* ---- permissions ---- */

static int check_patterns(const struct permission_patterns *patterns)
{
    char error[200];
    int rc = 0;

    for (size_t i = 0; i < PERMISSIONS && rc == 0; i++) {
        struct pattern pattern;
        rc = pattern_init(&pattern, patterns->of[i], error, sizeof error);
        pattern_fini(&pattern);
    }
    return rc;
}

static int put_patterns(struct node *node, const struct identity *by, struct str vhost,
                        struct catalog_setting *setting, const struct permission_patterns *patterns)
{
    size_t size = 64 + patterns->of[0].len + patterns->of[1].len + patterns->of[2].len;
    struct writer w;
    int rc = check_patterns(patterns);

    if (rc != 0)
        return rc;
    w = writer_of(mem_alloc(size), size);
    permission_patterns_write(patterns, &w);
    setting->value = str_of(w.start, writer_len(&w));
    rc = w.failed ? ERR_TOO_BIG : setting_put(node, by, vhost, setting, NULL);
    mem_free(w.start);
    return rc;
}

int permissions_put(struct node *node, const struct identity *by, struct str vhost, struct str user,
                    const struct permission_patterns *patterns)
{
    struct catalog_setting setting = {.kind = SETTING_PERMISSION, .name = user};
    int rc = put_patterns(node, by, vhost, &setting, patterns);

    if (rc == 0)
        log_info("Successfully set permissions for",
                 "'%.*s' in virtual host '%.*s' to '%.*s', '%.*s', '%.*s'", STR_ARG(user),
                 STR_ARG(vhost), STR_ARG(patterns->of[PERMISSION_CONFIGURE]),
                 STR_ARG(patterns->of[PERMISSION_WRITE]), STR_ARG(patterns->of[PERMISSION_READ]));
    return rc;
}

int topic_permissions_put(struct node *node, const struct identity *by, struct str vhost,
                          struct str user, struct str exchange,
                          const struct permission_patterns *patterns)
{
    struct catalog_setting setting = {
        .kind = SETTING_TOPIC_PERMISSION, .name = user, .second = exchange};
    int rc = put_patterns(node, by, vhost, &setting, patterns);

    if (rc == 0)
        log_info("Successfully set topic permissions",
                 "on exchange '%.*s' for '%.*s' in virtual host '%.*s' to '%.*s', '%.*s'",
                 STR_ARG(exchange), STR_ARG(user), STR_ARG(vhost),
                 STR_ARG(patterns->of[PERMISSION_WRITE]), STR_ARG(patterns->of[PERMISSION_READ]));
    return rc;
}

/* ---- vhosts ---- */

static void on_vhost_added(struct operation *operation, struct broker_shard *here)
{
    struct change_call *change = operation->context;
    bool existed = CONTAINER_OF(operation, struct vhost_add, operation)->existed;

    (void)here;
    end_change(change, operation,
               operation->refusal.code != 0 ? ERR_REFUSED
               : existed                    ? ERR_EXISTS
                                            : 0);
}

static void on_vhost_deleted(struct operation *operation, struct broker_shard *here)
{
    struct change_call *change = operation->context;
    const struct vhost_delete *result = CONTAINER_OF(operation, struct vhost_delete, operation);

    (void)here;
    end_change(change, operation, result_of(result->status, SETTING_ANY));
}

static void add_vhost(struct call *call, struct shard *here)
{
    struct change_call *change = CONTAINER_OF(call, struct change_call, call);
    struct vhost_add add = {.name = change->vhost, .metadata = change->metadata};

    add.operation = (struct operation){.by = change->by, .done = on_vhost_added, .context = change};
    vhost_add_start(broker_of(here), &add);
}

static void delete_vhost(struct call *call, struct shard *here)
{
    struct change_call *change = CONTAINER_OF(call, struct change_call, call);
    struct vhost_delete delete = {.name = change->vhost};

    delete.operation =
        (struct operation){.by = change->by, .done = on_vhost_deleted, .context = change};
    vhost_delete_start(broker_of(here), &delete);
}

static int change_vhost(struct node *node, const struct identity *by, struct str name,
                        struct str metadata, call_step *step)
{
    struct str actor = actor_name(by);
    struct change_call *change;
    char *at;
    int rc;

    if (name.len > UINT8_MAX)
        return ERR_TOO_BIG;
    change = mem_alloc_zero(sizeof *change + actor.len + name.len + metadata.len);
    at = change->text;
    change->call.ended = on_given_up;
    change->by.name = str_place(actor, &at);
    change->vhost = str_place(name, &at);
    change->metadata = str_place(metadata, &at);
    rc = call_wait(&change->call, catalog_shard(node), step, TIMEOUT_MS);
    if (rc != -ETIMEDOUT)
        mem_free(change);
    return rc;
}

int vhosts_add(struct node *node, const struct identity *by, struct str name, struct str metadata)
{
    int rc = change_vhost(node, by, name, metadata, add_vhost);

    if (rc == 0)
        log_info("Adding vhost", "'%.*s'", STR_ARG(name));
    return rc;
}

int vhosts_delete(struct node *node, const struct identity *by, struct str name)
{
    int rc = change_vhost(node, by, name, STR(""), delete_vhost);

    if (rc == 0)
        log_info("Deleting vhost", "'%.*s'", STR_ARG(name));
    return rc;
}
