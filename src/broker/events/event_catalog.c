/* SPDX-License-Identifier: Apache-2.0 */
/* Events about all that is declared or set: the catalog says what it has done. */
#include "auth/user/user.h"
#include "base/config/term.h"
#include "base/mem.h"
#include "broker/events/event.h"
#include "broker/policy/argument_rules.h"
#include "broker/state/claim_name.h"
#include "broker/state/pid.h"

#include <stdlib.h>

/* Events carry names and values as RabbitMQ's do, odd ones included: a global parameter that is cleared is "set", without
 * a value. */

typedef void write_effect(struct event *event, const struct catalog_command *effect);

static void put_value_of(struct event *event, const char *name, struct str table)
{
    event_put_value(event, str_from_c(name), &(struct table_value){.tag = 'F', .bytes = table});
}

/* The entries of the table as headers of the event. */
static void put_entries_of(struct event *event, struct str table)
{
    struct table_iter iter;
    struct table_value value;
    struct str name;

    table_iter_init(&iter, table);
    while (table_next(&iter, &name, &value))
        event_put_value(event, name, &value);
}

/* The catalog tells of a deletion or a setting before it makes the change. */
static const struct vhost_view *working_view(const struct node *node,
                                             const struct catalog_command *effect)
{
    return catalog_working_view(catalog_find_working_vhost(node->catalog, effect->vhost));
}

/* ---- what is declared ---- */

static void write_vhost(struct event *event, const struct catalog_command *effect)
{
    event_put_text(event, "name", effect->vhost);
}

static void print_binary(const struct table_value *text, FILE *to)
{
    size_t cap = 4 * text->bytes.len + sizeof "<<\"\">>";
    char *term = mem_alloc(cap);

    (void)table_term_text(text, term, cap);
    fputs(term, to);
    mem_free(term);
}

/* RabbitMQ repeats the three as an Erlang map: #{description => <<"text">>,tags => [a,b]}. `queue_type` may be NULL. */
static void put_vhost_map(struct event *event, const struct table_value *description,
                          const struct table_value *tags, const struct table_value *queue_type)
{
    char *text = NULL;
    size_t len;
    FILE *to = open_memstream(&text, &len);
    struct table_iter iter;
    struct table_value tag;

    if (!to)
        abort(); /* out of memory */
    fputs("#{description => ", to);
    print_binary(description, to);
    fputs(",tags => [", to);
    table_iter_init(&iter, tags->bytes);
    for (const char *comma = ""; array_next(&iter, &tag); comma = ",") {
        struct str name = str_dup(tag.bytes);
        fputs(comma, to);
        term_print_atom(name.data, to);
        str_free(name);
    }
    fputs(queue_type ? "],default_queue_type => " : "]", to);
    if (queue_type)
        print_binary(queue_type, to);
    fputc('}', to);
    fclose(to);
    event_put_text(event, "metadata", str_of(text, len));
    free(text);
}

void event_vhost_created(struct broker_shard *here, struct str name, struct str metadata,
                         const struct requester *by)
{
    struct table_value description = {.tag = 'S'};
    struct table_value queue_type = {.tag = 'S', .bytes = STR("undefined")};
    struct table_value tags;
    struct event event;
    bool has_type;
    size_t mark;

    if (!event_begin(&event, here))
        return;
    (void)table_find_longstr(metadata, STR("description"), &description.bytes);
    has_type = table_find_longstr(metadata, STR("default_queue_type"), &queue_type.bytes);
    if (!table_find(metadata, STR("tags"), &tags) || tags.tag != 'A')
        tags = (struct table_value){.tag = 'A'};
    event_put_actor(&event, by);
    event_put_text(&event, "name", name);
    table_put_bool(&event.headers, STR("tracing"), false);
    mark = table_begin_nested(&event.headers, STR("cluster_state"), 'F');
    table_put_longstr(&event.headers, here->node->settings.name, STR("running"));
    table_end(&event.headers, mark);
    event_put_text(&event, "default_queue_type", queue_type.bytes);
    event_put_value(&event, STR("tags"), &tags);
    event_put_text(&event, "description", description.bytes);
    put_vhost_map(&event, &description, &tags, has_type ? &queue_type : NULL);
    event_end(&event, "vhost.created");
}

static void write_exchange(struct event *event, const struct catalog_command *effect)
{
    event_put_text(event, "name", effect->exchange_delete.name);
    event_put_text(event, "vhost", effect->vhost);
}

static void write_new_exchange(struct event *event, const struct catalog_command *effect)
{
    const struct catalog_exchange_declare *exchange = &effect->exchange_declare;
    const struct vhost *vhost =
        catalog_find_working_vhost(event->here->node->catalog, effect->vhost);
    struct policy_match match = {.name = STR("")};

    if (vhost)
        (void)policy_find(&event->here->policies, catalog_working_view(vhost), TYPE_EXCHANGE,
                          exchange->name, &match);
    event_put_text(event, "policy", match.name);
    event_put_text(event, "name", exchange->name);
    event_put_text(event, "vhost", effect->vhost);
    event_put_text(event, "type", str_from_c(exchange_type_name(exchange->type)));
    table_put_bool(&event->headers, STR("durable"), exchange->durable);
    table_put_bool(&event->headers, STR("auto_delete"), exchange->auto_delete);
    table_put_bool(&event->headers, STR("internal"), exchange->internal);
    event_put_terms(event, "arguments", exchange->arguments);
}

static void write_queue(struct event *event, const struct catalog_command *effect)
{
    struct str name = effect->queues_delete.queues[0].name; /* one at a time */
    const struct queue_record *queue =
        view_find_any_queue(working_view(event->here->node, effect), name);

    event_put_text(event, "name", name);
    event_put_text(event, "vhost", effect->vhost);
    if (queue)
        event_put_text(event, "type", str_from_c(queue_type_module(queue->ref.type)));
}

static void write_new_queue(struct event *event, const struct catalog_command *effect)
{
    const struct catalog_queue_declare *queue = &effect->queue_declare;
    char pid[PID_TEXT_MAX];

    event_put_text(event, "name", queue->name);
    event_put_text(event, "vhost", effect->vhost);
    table_put_bool(&event->headers, STR("durable"), queue->durable);
    table_put_bool(&event->headers, STR("auto_delete"), queue->auto_delete);
    table_put_bool(&event->headers, STR("exclusive"), queue->exclusive);
    event_put_text(event, "owner_pid",
                   queue->exclusive ? connection_pid(event->here->node, queue->owner, 0, pid)
                                    : STR(""));
    event_put_terms(event, "arguments", queue->arguments);
}

static void write_binding(struct event *event, const struct catalog_command *effect)
{
    const struct catalog_binding *binding = &effect->binding;

    event_put_text(event, "source_name", binding->source);
    event_put_text(event, "source_kind", STR("exchange"));
    event_put_text(event, "destination_name", binding->destination);
    event_put_text(event, "destination_kind",
                   binding->kind == DESTINATION_QUEUE ? STR("queue") : STR("exchange"));
    event_put_text(event, "routing_key", binding->routing_key);
    event_put_text(event, "vhost", effect->vhost);
    event_put_terms(event, "arguments", binding->arguments);
}

/* ---- what is set ---- */

static void write_user(struct event *event, const struct catalog_command *effect)
{
    event_put_text(event, "name", effect->setting.name);
}

static void write_user_tags(struct event *event, const struct catalog_command *effect)
{
    struct user user;

    user_read(effect->setting.value, &user);
    write_user(event, effect);
    event_put_value(event, STR("tags"), &(struct table_value){.tag = 'A', .bytes = user.tags});
}

static void write_permission(struct event *event, const struct catalog_command *effect)
{
    struct permission_patterns patterns;

    event_put_text(event, "user", effect->setting.name);
    event_put_text(event, "vhost", effect->vhost);
    if (effect->kind == CATALOG_SETTING_DELETE)
        return;
    permission_patterns_read(effect->setting.value, &patterns);
    if (effect->setting.kind == SETTING_TOPIC_PERMISSION)
        event_put_text(event, "exchange", effect->setting.second);
    else
        event_put_text(event, "configure", patterns.of[PERMISSION_CONFIGURE]);
    event_put_text(event, "write", patterns.of[PERMISSION_WRITE]);
    event_put_text(event, "read", patterns.of[PERMISSION_READ]);
}

static void write_no_vhost_limits(struct event *event, const struct catalog_command *effect)
{
    (void)effect;
    event_put_text(event, "name", STR("limits"));
}

static void write_vhost_limits(struct event *event, const struct catalog_command *effect)
{
    write_no_vhost_limits(event, effect);
    put_entries_of(event, effect->setting.value);
}

static void write_no_user_limits(struct event *event, const struct catalog_command *effect)
{
    event_put_text(event, "name", STR("limits"));
    event_put_text(event, "username", effect->setting.name);
}

static void write_user_limits(struct event *event, const struct catalog_command *effect)
{
    write_no_user_limits(event, effect);
    put_entries_of(event, effect->setting.value);
}

static void write_vhost_tags(struct event *event, const struct catalog_command *effect)
{
    struct table_value tags = {.tag = 'A'};

    write_vhost(event, effect);
    (void)table_find(effect->setting.value, STR("tags"), &tags);
    event_put_value(event, STR("tags"), &tags);
}

static void write_policy(struct event *event, const struct catalog_command *effect)
{
    static const struct {
        const char *name;
        struct table_value otherwise;
    } parts[] = {{"priority", {.tag = 'l'}},
                 {"apply-to", {.tag = 'S', .bytes = STR("all")}},
                 {"pattern", {.tag = 'S'}},
                 {"definition", {.tag = 'F'}}};

    event_put_text(event, "name", effect->setting.name);
    event_put_text(event, "vhost", effect->vhost);
    for (size_t i = 0; i < ARRAY_LEN(parts) && effect->kind == CATALOG_SETTING_PUT; i++) {
        struct table_value value = parts[i].otherwise;
        (void)table_find(effect->setting.value, str_from_c(parts[i].name), &value);
        event_put_value(event, str_from_c(parts[i].name), &value);
    }
}

/* Some settings are parameters of a component for RabbitMQ. */
static void write_parameter(struct event *event, const struct catalog_command *effect)
{
    const struct catalog_setting *setting = &effect->setting;
    struct table_value value;

    switch (setting->kind) {
    case SETTING_GLOBAL_PARAMETER:
        event_put_text(event, "component", STR("global"));
        event_put_text(event, "name", setting->name);
        if (table_find(setting->value, STR("value"), &value))
            event_put_value(event, STR("value"), &value);
        return;
    case SETTING_VHOST_LIMITS:
        event_put_text(event, "component", STR("vhost-limits"));
        event_put_text(event, "name", STR("limits"));
        break;
    case SETTING_OPERATOR_POLICY:
        event_put_text(event, "component", STR("operator_policy"));
        event_put_text(event, "name", setting->name);
        break;
    default:
        event_put_text(event, "component", setting->name);
        event_put_text(event, "name", setting->second);
        event_put_text(event, "vhost", effect->vhost);
        return; /* without the value: shovels and upstreams have passwords */
    }
    event_put_text(event, "vhost", effect->vhost);
    if (effect->kind == CATALOG_SETTING_PUT)
        put_value_of(event, "value", setting->value);
}

/* ---- what has changed in a setting ---- */

typedef bool is_meant(const struct catalog_setting *setting, const struct setting *before);

static bool is_new(const struct catalog_setting *setting, const struct setting *before)
{
    (void)setting;
    return !before;
}

/* 1: it is another one, -1: there is none any more. */
static int password_change(const struct catalog_setting *setting, const struct setting *before)
{
    struct user user;
    struct user old;

    if (!before)
        return 0;
    user_read(setting->value, &user);
    user_read(before->value, &old);
    if (str_equals(user.password_hash, old.password_hash))
        return 0;
    return user.password_hash.len > 0 ? 1 : -1;
}

static bool has_new_password(const struct catalog_setting *setting, const struct setting *before)
{
    return password_change(setting, before) > 0;
}

static bool has_lost_password(const struct catalog_setting *setting, const struct setting *before)
{
    return password_change(setting, before) < 0;
}

/* A change that is none is one of the tags: nobody puts a user for nothing. */
static bool has_other_tags(const struct catalog_setting *setting, const struct setting *before)
{
    struct user user;
    struct user old = {0};

    user_read(setting->value, &user);
    if (!before)
        return user.tags.len > 0;
    user_read(before->value, &old);
    return !str_equals(user.tags, old.tags) || password_change(setting, before) == 0;
}

static bool has_other_vhost_tags(const struct catalog_setting *setting,
                                 const struct setting *before)
{
    struct table_value tags = {.tag = 'A'};
    struct table_value old = {.tag = 'A'};

    (void)table_find(setting->value, STR("tags"), &tags);
    if (before)
        (void)table_find(before->value, STR("tags"), &old);
    return !table_value_equals(&tags, &old, TABLE_EQUAL_STRICT);
}

/* One limit is cleared by a put without it. */
static bool has_fewer(const struct catalog_setting *setting, const struct setting *before)
{
    return before && table_count(setting->value) < table_count(before->value);
}

static bool has_not_fewer(const struct catalog_setting *setting, const struct setting *before)
{
    return !has_fewer(setting, before);
}

static bool is_no_claim(const struct catalog_setting *setting, const struct setting *before)
{
    (void)before;
    return !is_claim_name(setting->name);
}

/* ---- the tables ---- */

static const struct {
    const char *key;
    write_effect *write;
} of_declarations[] = {
    [CATALOG_VHOST_DELETE] = {"vhost.deleted", write_vhost},
    [CATALOG_EXCHANGE_DECLARE] = {"exchange.created", write_new_exchange},
    [CATALOG_EXCHANGE_DELETE] = {"exchange.deleted", write_exchange},
    [CATALOG_QUEUE_DECLARE] = {"queue.created", write_new_queue},
    [CATALOG_QUEUES_DELETE] = {"queue.deleted", write_queue},
    [CATALOG_BIND] = {"binding.created", write_binding},
    [CATALOG_UNBIND] = {"binding.deleted", write_binding},
};

/* One change may be several events. */
static const struct setting_event {
    enum setting_kind kind;
    enum catalog_command_kind command;
    is_meant *is_meant; /* NULL: always */
    const char *key;
    write_effect *write;
} of_settings[] = {
    {SETTING_USER, CATALOG_SETTING_PUT, is_new, "user.created", write_user},
    {SETTING_USER, CATALOG_SETTING_PUT, has_new_password, "user.password.changed", write_user},
    {SETTING_USER, CATALOG_SETTING_PUT, has_lost_password, "user.password.cleared", write_user},
    {SETTING_USER, CATALOG_SETTING_PUT, has_other_tags, "user.tags.set", write_user_tags},
    {SETTING_USER, CATALOG_SETTING_DELETE, NULL, "user.deleted", write_user},
    {SETTING_USER_LIMITS, CATALOG_SETTING_PUT, has_not_fewer, "user.limits.set", write_user_limits},
    {SETTING_USER_LIMITS, CATALOG_SETTING_PUT, has_fewer, "user.limits.cleared",
     write_no_user_limits},
    {SETTING_USER_LIMITS, CATALOG_SETTING_DELETE, NULL, "user.limits.cleared",
     write_no_user_limits},
    {SETTING_GLOBAL_PARAMETER, CATALOG_SETTING_PUT, is_no_claim, "parameter.set", write_parameter},
    {SETTING_GLOBAL_PARAMETER, CATALOG_SETTING_DELETE, is_no_claim, "parameter.set",
     write_parameter},
    {SETTING_VHOST, CATALOG_SETTING_PUT, has_other_vhost_tags, "vhost.tags.set", write_vhost_tags},
    {SETTING_VHOST_LIMITS, CATALOG_SETTING_PUT, NULL, "parameter.set", write_parameter},
    {SETTING_VHOST_LIMITS, CATALOG_SETTING_PUT, NULL, "vhost.limits.set", write_vhost_limits},
    {SETTING_VHOST_LIMITS, CATALOG_SETTING_DELETE, NULL, "parameter.cleared", write_parameter},
    {SETTING_VHOST_LIMITS, CATALOG_SETTING_DELETE, NULL, "vhost.limits.cleared",
     write_no_vhost_limits},
    {SETTING_PERMISSION, CATALOG_SETTING_PUT, NULL, "permission.created", write_permission},
    {SETTING_PERMISSION, CATALOG_SETTING_DELETE, NULL, "permission.deleted", write_permission},
    {SETTING_TOPIC_PERMISSION, CATALOG_SETTING_PUT, NULL, "topic.permission.created",
     write_permission},
    {SETTING_TOPIC_PERMISSION, CATALOG_SETTING_DELETE, NULL, "topic.permission.deleted",
     write_permission},
    {SETTING_PARAMETER, CATALOG_SETTING_PUT, NULL, "parameter.set", write_parameter},
    {SETTING_PARAMETER, CATALOG_SETTING_DELETE, NULL, "parameter.cleared", write_parameter},
    {SETTING_POLICY, CATALOG_SETTING_PUT, NULL, "policy.set", write_policy},
    {SETTING_POLICY, CATALOG_SETTING_DELETE, NULL, "policy.cleared", write_policy},
    {SETTING_OPERATOR_POLICY, CATALOG_SETTING_PUT, NULL, "parameter.set", write_parameter},
    {SETTING_OPERATOR_POLICY, CATALOG_SETTING_PUT, NULL, "policy.set", write_policy},
    {SETTING_OPERATOR_POLICY, CATALOG_SETTING_DELETE, NULL, "parameter.cleared", write_parameter},
    {SETTING_OPERATOR_POLICY, CATALOG_SETTING_DELETE, NULL, "operator.policy.cleared",
     write_policy},
};

static void tell(struct broker_shard *here, const char *key, write_effect *write,
                 const struct catalog_command *effect)
{
    struct event event;

    if (!event_begin(&event, here))
        return;
    event_put_actor(&event, here->proposer);
    write(&event, effect);
    event_end(&event, key);
}

static const struct setting *find_before(const struct node *node,
                                         const struct catalog_command *effect)
{
    const struct catalog_setting *setting = &effect->setting;
    const struct setting_set *settings = catalog_working_settings(node->catalog);

    if (setting_kind_is_of_vhost(setting->kind))
        settings = working_view(node, effect)->settings;
    return settings_find(settings, setting->kind, setting->name, setting->second);
}

static void tell_setting(struct broker_shard *here, const struct catalog_command *effect)
{
    const struct setting *before = find_before(here->node, effect);

    for (size_t i = 0; i < ARRAY_LEN(of_settings); i++) {
        const struct setting_event *row = &of_settings[i];
        if (row->kind == effect->setting.kind && row->command == effect->kind &&
            (!row->is_meant || row->is_meant(&effect->setting, before)))
            tell(here, row->key, row->write, effect);
    }
}

/* As in RabbitMQ, the permissions of a deleted vhost have events, and those of a deleted user have none. */
static void tell_permissions_of_vhost(struct broker_shard *here,
                                      const struct catalog_command *deletion,
                                      enum setting_kind kind)
{
    struct catalog_command effect = {.kind = CATALOG_SETTING_DELETE, .vhost = deletion->vhost};
    const struct setting *setting;
    struct hamt_iter iter;

    settings_iter_init(&iter, working_view(here->node, deletion)->settings, kind);
    while ((setting = setting_next(&iter))) {
        effect.setting = (struct catalog_setting){
            .kind = kind, .name = setting->name, .second = setting->second};
        tell_setting(here, &effect);
    }
}

void event_queue_policy(struct broker_shard *here, const struct queue *queue,
                        const struct setting *policy, const struct requester *by)
{
    /* The headers are those of the policy's own event, but with the queue's name. */
    const struct catalog_command effect = {
        .kind = policy ? CATALOG_SETTING_PUT : CATALOG_SETTING_DELETE,
        .vhost = queue->vhost,
        .setting = {.name = queue->name, .value = policy ? policy->value : STR("")}};
    struct event event;

    if (!event_begin(&event, here))
        return;
    event_put_actor(&event, by);
    event_put_text(&event, "type", str_from_c(queue_type_module(queue->ref.type)));
    write_policy(&event, &effect);
    event_end(&event, policy ? "queue.policy.updated" : "queue.policy.cleared");
}

void event_on_catalog(void *context, const struct catalog_command *effect)
{
    const struct node *node = context;
    struct broker_shard *here = node->brokers[CATALOG_SHARD];

    /* The command for a new vhost lacks its metadata, so its operation sends that event. */
    if (here->follows_others || effect->kind == CATALOG_VHOST_ADD)
        return;
    if (effect->kind == CATALOG_VHOST_DELETE) {
        tell_permissions_of_vhost(here, effect, SETTING_TOPIC_PERMISSION);
        tell_permissions_of_vhost(here, effect, SETTING_PERMISSION);
    }
    if (effect->kind == CATALOG_SETTING_PUT || effect->kind == CATALOG_SETTING_DELETE)
        tell_setting(here, effect);
    else
        tell(here, of_declarations[effect->kind].key, of_declarations[effect->kind].write, effect);
}
