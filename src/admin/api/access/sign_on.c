/* SPDX-License-Identifier: Apache-2.0 */
/* The broker's part in single sign-on to the management page, at RabbitMQ's addresses, which are registered with providers.
 * The browser runs the code flow itself (ui/lib/sign_on.js). What a portal sends to /login waits in a cookie until the
 * page asks for it, so no token appears in an address and the broker keeps no session. */
#include "admin/api/routes.h"
#include "admin/http/http.h"
#include "admin/request/form.h"
#include "base/percent.h"

#include <stdio.h>
#include <strings.h>

#define TOKEN "access_token"
/* Browsers send the cookies of all applications of a host, and many call theirs "access_token". */
#define TOKEN_COOKIE "tokkimq_token"
#define COOKIE_SECONDS 30U
/* Browsers drop a cookie whose name and value have more than 4,096 bytes. */
#define COOKIE_VALUE_MAX 4064U

/* A portal can choose the way to log in. The first of these that it names counts. */
static const char *const choices[] = {"strict_auth_mechanism", "preferred_auth_mechanism"};

/* Addresses are relative, so that they hold behind a proxy that adds a prefix. */
static void redirect(struct request *request, const char *page, const char *rest)
{
    request->status = 302;
    request_add_header(request, "Location", "%s%s", page, rest);
}

static const struct sign_on *sign_on_of(const struct request *request)
{
    return request->policy && request->policy->sign_on.rules ? &request->policy->sign_on : NULL;
}

/* ---- back from the provider ---- */

/* The provider's answer moves behind a '#', which the browser sends to nobody. */
static void end_login(struct request *request)
{
    redirect(request, "../../#/login-callback", request->address + strcspn(request->address, "?"));
}

static void end_logout(struct request *request)
{
    redirect(request, "../../", "");
}

/* ---- /login ---- */

/* It has no Path, so it is for the folder of /login, whatever the prefix. Returns false if the value is too long. */
static bool set_cookie(struct request *request, const char *name, const char *value,
                       unsigned seconds)
{
    char text[COOKIE_VALUE_MAX];
    struct writer w = writer_of(text, sizeof text);

    if (percent_encoded_len(str_from_c(value)) > sizeof text)
        return false;
    percent_encode(&w, str_from_c(value));
    request_add_header(request, "Set-Cookie", "%s=%.*s; Max-Age=%u; HttpOnly; SameSite=Strict%s",
                       name, (int)writer_len(&w), text, seconds,
                       http_has_tls(request) ? "; Secure" : "");
    return true;
}

/* Returns what the page is to say, as a part of its address, or NULL if the token logs in. */
static const char *check_token(struct request *request, const char *token)
{
    const struct sign_on *sign_on = sign_on_of(request);
    struct sockaddr_storage peer;
    struct caller caller;

    if (!sign_on || !sign_on->takes_tokens)
        return "?error=not_enabled";
    http_peer(request, &peer);
    if (caller_log_in(request->node, STR(""), str_from_c(token), STR(""), &peer, &caller) !=
        LOGIN_DONE)
        return "?error=not_authorised";
    identity_fini(&caller.identity);
    return caller.tags & TAG_MANAGEMENT ? NULL : "?error=not_authorised";
}

static void take_token(struct request *request, const char *token)
{
    const char *error = check_token(request, token);

    if (!error && !set_cookie(request, TOKEN_COOKIE, token, COOKIE_SECONDS))
        error = "?error=token_too_long";
    redirect(request, "./", error ? error : "");
}

static const char *choice_in_header(const struct request *request, const char *name)
{
    char header[40];

    (void)snprintf(header, sizeof header, "x-%s", name);
    return request_header(request, header);
}

/* The page checks the value, and passes over one that names nothing. */
static void take_choice(struct request *request)
{
    bool is_taken = false;

    for (size_t i = 0; i < ARRAY_LEN(choices) && !is_taken; i++) {
        char *field = form_field(request->raw, choices[i]);
        const char *value = field ? field : request_argument(request, choices[i]);
        if (!value)
            value = choice_in_header(request, choices[i]);
        is_taken = value && set_cookie(request, choices[i], value, COOKIE_SECONDS);
        form_forget(field);
    }
    redirect(request, "./", "");
}

static void post_login(struct request *request)
{
    char *token = form_field(request->raw, TOKEN);

    if (token)
        take_token(request, token);
    else
        take_choice(request);
    form_forget(token);
}

static void get_login(struct request *request)
{
    if (request_argument(request, TOKEN))
        request_refuse(request, REQUEST_NO_METHOD, "Send the token in the body of a POST");
    else
        take_choice(request);
}

/* ---- what waits for the page ---- */

/* Moves a cookie into the answer. One that is not there, or is damaged, is replaced by `otherwise`, which may be NULL. */
static void hand_over(struct request *request, const char *cookie_name, const char *name,
                      const char *otherwise)
{
    const char *cookie = http_cookie(request, cookie_name);
    char text[COOKIE_VALUE_MAX];
    struct writer w = writer_of(text, sizeof text);
    struct str value = percent_decode(&w, str_from_c(cookie));

    if (cookie)
        (void)set_cookie(request, cookie_name, "", 0);
    if (value.len == 0 || w.failed)
        value = str_from_c(otherwise);
    if (value.len > 0)
        json_object_set_new(request->answer, name, json_of_text(value));
}

/* A proxy that logs users in adds their token, or its choice, to each request as a header. */
static void get_handover(struct request *request)
{
    const char *login = request_header(request, "Authorization");
    bool has_token = login && strncasecmp(login, "Bearer ", strlen("Bearer ")) == 0;

    request_answer(request, json_object());
    request_add_header(request, "Cache-Control", "no-store");
    /* Only a page from elsewhere sends an Origin with a GET. It gets no token, even if it may use the API. */
    if (!sign_on_of(request) || request_header(request, "Origin"))
        return;
    hand_over(request, TOKEN_COOKIE, TOKEN, has_token ? login + strlen("Bearer ") : NULL);
    for (size_t i = 0; i < ARRAY_LEN(choices); i++)
        hand_over(request, choices[i], choices[i], choice_in_header(request, choices[i]));
}

/* ---- routes ---- */

static const struct admin_operation sign_on_operations[] = {
    ROUTE("GET", "/js/oidc-oauth/login-callback.html", end_login, FOR_EVERYBODY,
          .need = NEEDS_NOTHING),
    ROUTE("GET", "/js/oidc-oauth/logout-callback.html", end_logout, FOR_EVERYBODY,
          .need = NEEDS_NOTHING),
    ROUTE("GET", "/login", get_login, FOR_EVERYBODY, .need = NEEDS_NOTHING),
    ROUTE("POST", "/login", post_login, FOR_EVERYBODY, .is_parallel = true, .takes_any = true,
          .is_for_portals = true, .body_max = 65536),
    ROUTE("GET", "/login-handover", get_handover, FOR_EVERYBODY, .need = NEEDS_NOTHING),
};
const struct route_table sign_on_routes = ROUTE_TABLE(sign_on_operations);
