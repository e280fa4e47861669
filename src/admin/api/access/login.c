/* SPDX-License-Identifier: Apache-2.0 */
/* What is asked before or about a login. */
#include "admin/api/routes.h"
#include "admin/http/http.h"
#include "admin/http/login_token.h"
#include "admin/json/json_base64.h"
#include "admin/request/form.h"
#include "auth/user/password.h"
#include "base/arena.h"
#include "base/mem.h"

/* How a page logs in. RabbitMQ 3.10 has the three members about UAA, later ones the others. As there, a client secret is
 * among them, because the browser needs it. */
static void get_login_rules(struct request *request)
{
    const struct http_policy *policy = request->policy;

    if (policy && policy->sign_on.rules)
        request_answer(request, json_loads(policy->sign_on.rules, 0, NULL));
    else
        request_answer(request, json_pack("{s:b, s:s, s:s, s:b}", "enable_uaa", 0, "uaa_client_id",
                                          "", "uaa_location", "", "oauth_enabled", 0));
    if (policy && policy->refuses_passwords)
        json_object_set_new(request->answer, "disable_basic_auth", json_true());
}

/* ---- who asks ---- */

static json_t *tags_of_words(struct str words)
{
    json_t *tags = json_array();
    size_t begin = 0;

    for (size_t i = 0; i <= words.len; i++)
        if (i == words.len || words.data[i] == ' ') {
            if (i > begin)
                json_array_append_new(tags, json_of_text(str_of(words.data + begin, i - begin)));
            begin = i + 1;
        }
    return tags;
}

/* The tools' socket has no name. */
static json_t *describe_caller(const struct request *request, const struct caller *caller)
{
    struct str name = identity_name(&caller->identity);
    const struct rights *rights = caller->identity.rights;
    const struct setting *setting;
    json_t *tags = rights ? tags_of_words(rights_tags(rights)) : json_array();
    struct reclaim_pin pin;
    struct user user;
    json_t *described;

    reclaim_pin(request->node->reclaim, &pin);
    setting = settings_find(catalog_settings(request->node->catalog), SETTING_USER, name, STR(""));
    if (setting && !rights) {
        json_decref(tags);
        user_read(setting->value, &user);
        tags = json_of_array(user.tags);
        /* A backend that has only checked the password may have given more. */
        for (unsigned tag = USER_MANAGEMENT; tag <= USER_IMPERSONATOR; tag <<= 1)
            if (caller->identity.tags & ~user_tag_bits(&user) & tag)
                json_array_append_new(tags, json_string(user_tag_name(tag)));
    }
    reclaim_unpin(request->node->reclaim, &pin);
    described = json_pack("{s:o, s:o, s:b}", "name", json_of_text(name), "tags", tags,
                          "is_internal_user", !rights);
    if (request->policy && request->policy->session_minutes > 0)
        json_object_set_new(described, "login_session_timeout",
                            json_integer(request->policy->session_minutes));
    return described;
}

static void get_caller(struct request *request)
{
    request_answer(request, describe_caller(request, &request->caller));
}

/* ---- POST /api/login ---- */

static json_t *describe_token(const struct http_policy *policy, const char *name,
                              const char *password)
{
    struct arena arena = {0};
    struct str pair;
    json_t *value;

    if (policy && policy->token_secret)
        return json_pack("{s:s, s:o}", "type", "bearer", "value",
                         login_token_issue(policy, name, password));
    pair = arena_print(&arena, "%s:%s", name, password);
    value = base64_json(pair);
    explicit_bzero((char *)pair.data, pair.len);
    arena_fini(&arena);
    return json_pack("{s:s, s:o}", "type", "basic", "value", value);
}

/* RabbitMQ 4.3 tells the client what to put into the header Authorization. Older ones only say "ok". */
static void accept_login(struct request *request, const struct caller *caller, const char *name,
                         const char *password)
{
    static const char done[] = "\"ok\"";
    json_t *answer;
    char *text;

    if (!request_claims_version(request, "4.3") &&
        !(request->policy && request->policy->token_secret)) {
        request_answer_bytes(request, "application/json", done, sizeof done - 1);
        return;
    }
    answer = json_pack("{s:o, s:o}", "token", describe_token(request->policy, name, password),
                       "user", describe_caller(request, caller));
    /* As JSON, an object with a "user" would be shown only to a caller who has logged in before. */
    text = answer ? json_dumps(answer, JSON_COMPACT) : NULL;
    json_decref(answer);
    if (text)
        request_answer_text(request, "application/json", text);
    else
        request_refuse(request, REQUEST_UNAVAILABLE, "Cannot make a token");
}

static void answer_login(struct request *request, const char *name, const char *password)
{
    struct sockaddr_storage peer;
    struct caller caller;

    http_peer(request, &peer);
    switch (caller_log_in(request->node, str_from_c(name), str_from_c(password), STR(""), &peer,
                          &caller)) {
    case LOGIN_DONE:
        if (caller.tags & TAG_MANAGEMENT)
            accept_login(request, &caller, name, password);
        else
            request_refuse(request, REQUEST_NOT_AUTHORISED, "Not management user");
        identity_fini(&caller.identity);
        return;
    case LOGIN_REFUSED:
        request_refuse(request, REQUEST_NOT_AUTHORISED, "Login failed");
        return;
    case LOGIN_REFUSED_BY_ADDRESS:
        request_refuse(request, REQUEST_NOT_AUTHORISED, "User can only log in via localhost");
        return;
    case LOGIN_IMPOSSIBLE:
        request_refuse(request, REQUEST_UNAVAILABLE, "The node is not responding");
    }
}

static void check_login(struct request *request)
{
    char *name = form_field(request->raw, "username");
    char *password = form_field(request->raw, "password");

    if (name && password)
        answer_login(request, name, password);
    else
        request_refuse(request, REQUEST_BAD, "The body needs 'username=...&password=...'");
    form_forget(name);
    form_forget(password);
}

/* The node keeps no session, so there is nothing to end. */
static void log_out(struct request *request)
{
    request_end(request, 0);
}

/* ---- others ---- */

/* For definitions, which have no passwords. */
static void get_password_hash(struct request *request)
{
    char hash[PASSWORD_HASH_MAX];

    request_answer(request,
                   json_pack("{s:o}", "ok",
                             json_of_text(password_hash(request->node->settings.passwords.hashing,
                                                        request->names[0], hash))));
}

/* ---- routes ---- */

static const struct admin_operation login_operations[] = {
    ROUTE("GET", "/api/auth", get_login_rules, FOR_EVERYBODY,
          .help = "login methods for the management UI", .need = NEEDS_NOTHING),
    ROUTE("POST", "/api/login", check_login, FOR_EVERYBODY, .restriction = RESTRICT_PASSWORDS,
          .help = "check a login; the body is a form with username and password",
          .is_parallel = true, .takes_any = true, .body_max = 4096),
    ROUTE("DELETE", "/api/login", log_out, FOR_EVERYBODY,
          .help = "log out; the client must forget its token", .is_parallel = true),
    ROUTE("GET", "/api/auth/hash_password/*", get_password_hash, FOR_ADMINISTRATORS, .any_text = 1,
          .help = "the hash of a password, for definitions"),
};
const struct route_table login_routes = ROUTE_TABLE(login_operations);

static const struct admin_operation whoami_operations[] = {
    ROUTE("GET", "/api/whoami", get_caller, FOR_MANAGEMENT,
          .help = "name and tags of the current user"),
};
const struct route_table whoami_routes = ROUTE_TABLE(whoami_operations);
