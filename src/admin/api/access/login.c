/* SPDX-License-Identifier: Apache-2.0 */
/* What is asked before or about a login. */
#include "admin/api/routes.h"
#include "admin/http/http.h"
#include "admin/request/form.h"
#include "auth/user/password.h"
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

/* ---- POST /api/login ---- */

static void answer_login(struct request *request, const char *name, const char *password)
{
    static const char done[] = "\"ok\"";
    struct sockaddr_storage peer;
    struct caller caller;
    char *text;

    http_peer(request, &peer);
    switch (caller_log_in(request->node, str_from_c(name), str_from_c(password), STR(""), &peer,
                          &caller)) {
    case LOGIN_DONE:
        identity_fini(&caller.identity);
        if (!(caller.tags & TAG_MANAGEMENT)) {
            request_refuse(request, REQUEST_NOT_AUTHORISED, "Not management user");
            return;
        }
        text = mem_alloc(sizeof done);
        memcpy(text, done, sizeof done);
        request_answer_text(request, "application/json", text);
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
    ROUTE("GET", "/api/auth/hash_password/*", get_password_hash, FOR_ADMINISTRATORS, .any_text = 1,
          .help = "the hash of a password, for definitions"),
};
const struct route_table login_routes = ROUTE_TABLE(login_operations);
