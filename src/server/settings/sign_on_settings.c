/* SPDX-License-Identifier: Apache-2.0 */
/* The rules have the form of RabbitMQ's answer to GET /api/auth. Each resource server of auth_oauth2.* is offered, unless it
 * is disabled or lacks something. Its own keys override those at the top level, which override its provider's. */
#include "server/settings/sign_on_settings.h"

#include "admin/http/web_files.h"
#include "admin/json/json.h"
#include "base/err.h"
#include "base/text.h"
#include "server/settings/key_section.h"

#include <stdlib.h>
#include <strings.h>

#define ENABLED "management.oauth_enabled"
#define LOGON_TYPE "oauth_initiated_logon_type"

PRINTF_LIKE(2, 3) static void warn(struct settings *settings, const char *format, ...)
{
    char text[512];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    settings->sign_on_warnings =
        arena_print(&settings->items.arena, "%.*s%s\n", STR_ARG(settings->sign_on_warnings), text);
}

static bool is_on(const struct section *section, const char *name, const char *otherwise)
{
    return str_has_word(STR("true on"), str_from_c(section_text(section, name, otherwise)));
}

/* ---- from keys to members ---- */

static void set_text(json_t *object, const char *name, const char *text)
{
    if (text && text[0])
        json_object_set_new(object, name, json_of_text(str_from_c(text)));
}

/* `names` are keys of the section, between spaces. */
static void copy_texts(json_t *object, const struct section *section, struct str names)
{
    while (names.len > 0) {
        const char *name = arena_copy(section->arena, text_cut(&names, ' ')).data;
        set_text(object, name, section_text(section, name, NULL));
    }
}

static void copy_parameters(json_t *object, const struct section *section)
{
    static const char *const lists[] = {"oauth_authorization_endpoint_params",
                                        "oauth_token_endpoint_params"};

    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        struct auth_pairs pairs = section_pairs(section, lists[i]);
        json_t *parameters;
        if (pairs.count == 0)
            continue;
        parameters = json_object();
        for (const struct auth_pair *one = pairs.all; one < pairs.all + pairs.count; one++)
            json_object_set_new(parameters, key_unescaped(section->arena, str_from_c(one->name)),
                                json_of_text(str_from_c(one->value)));
        json_object_set_new(object, lists[i], parameters);
    }
}

/* ---- resource servers ---- */

/* Sets `own` to the keys management.oauth_resource_servers.NAME.* of the server `id`. Returns their place among the
 * others, from 1, or 0 if there are none. */
static size_t find_own_keys(const struct section *top, const char *id, struct section *own)
{
    struct section list = section_below(top, STR("oauth_resource_servers"));
    struct auth_pairs pairs = section_pairs(top, "oauth_resource_servers");
    size_t place = 0;

    for (size_t i = 0; i < pairs.count; i++) {
        struct str name = key_first_part(pairs.all[i].name);
        if (!key_is_first_of_its_name(&pairs, i))
            continue;
        place++;
        *own = section_below(&list, name);
        if (strcmp(section_text(own, "id", key_unescaped(top->arena, name)), id) == 0)
            return place;
    }
    return 0;
}

/* The caller's. NULL: it is disabled. */
static json_t *describe_server(const struct section *top, const struct resource_server *server)
{
    struct section own;
    size_t place = find_own_keys(top, server->id, &own);
    json_t *row;

    if (place > 0 && is_on(&own, "disabled", "false"))
        return NULL;
    row = json_object();
    set_text(row, "id", server->id);
    if (server->provider) {
        set_text(row, "oauth_provider_url", server->provider->issuer);
        set_text(row, "oauth_metadata_url", server->provider->keys.discovery_url);
        set_text(row, "end_session_endpoint", server->provider->end_session_url);
    }
    copy_texts(row, top, STR("oauth_provider_url oauth_metadata_url"));
    copy_parameters(row, top);
    if (place == 0)
        return row;
    json_object_set_new(row, "index", json_sprintf("%zu", place));
    copy_texts(row, &own,
               STR("index label oauth_provider_url oauth_metadata_url oauth_client_id "
                   "oauth_client_secret oauth_response_type oauth_scopes " LOGON_TYPE));
    copy_parameters(row, &own);
    return row;
}

static struct str text_of(const struct section *top, const json_t *row, const char *name)
{
    const char *own = json_string_value(json_object_get(row, name));

    return str_from_c(own ? own : section_text(top, name, ""));
}

static bool is_plain(struct str url)
{
    return url.len > 0 && strncasecmp(url.data, "http:", strlen("http:")) == 0;
}

/* Notes in `sign_on` what the server needs. Returns false, with a warning, if nobody could log in with it. */
static bool admit_server(const struct section *top, const json_t *row, struct sign_on *sign_on)
{
    const char *id = json_string_value(json_object_get(row, "id"));
    struct str url = text_of(top, row, "oauth_provider_url");
    struct str flow = text_of(top, row, "oauth_response_type");
    bool is_of_provider = str_equals(text_of(top, row, LOGON_TYPE), STR("idp_initiated"));
    const char *lack = NULL;

    if (url.len == 0)
        lack = "auth_oauth2.issuer or management.oauth_provider_url";
    else if (!is_of_provider && text_of(top, row, "oauth_client_id").len == 0)
        lack = "management.oauth_client_id";
    if (lack) {
        warn(top->settings,
             "the management page offers no login for the OAuth 2 resource server '%s'; set %s", id,
             lack);
        return false;
    }
    if (is_of_provider) {
        sign_on->takes_tokens = true;
        return true;
    }
    if (flow.len > 0 && !str_equals(flow, STR("code")))
        warn(top->settings,
             "'oauth_response_type' of the OAuth 2 resource server '%s' has no effect: the "
             "management page always uses the authorization code flow with PKCE",
             id);
    sign_on->asks_https = true;
    if (is_plain(url) || is_plain(text_of(top, row, "oauth_metadata_url")))
        sign_on->asks_http = true;
    return true;
}

/* ---- all of it ---- */

/* Takes `servers`. */
static const char *print_rules(const struct section *top, json_t *servers)
{
    json_t *rules =
        json_pack("{s:b, s:o, s:b}", "oauth_enabled", 1, "oauth_resource_servers", servers,
                  "oauth_disable_basic_auth", is_on(top, "oauth_disable_basic_auth", "true"));
    const char *text;
    char *dump;

    copy_texts(rules, top, STR("oauth_client_id oauth_client_secret oauth_scopes"));
    if (strcmp(section_text(top, LOGON_TYPE, ""), "idp_initiated") == 0)
        set_text(rules, LOGON_TYPE, "idp_initiated");
    copy_parameters(rules, top);
    dump = json_dumps(rules, JSON_COMPACT);
    text = arena_copy(top->arena, str_from_c(dump)).data;
    free(dump);
    json_decref(rules);
    return text;
}

static void take_rules(const struct section *top)
{
    const struct oauth2_settings *oauth2 = &top->settings->backends.oauth2;
    struct sign_on *sign_on = &top->settings->http_policy.sign_on;
    json_t *servers = json_object();

    for (size_t i = 0; i < oauth2->server_count; i++) {
        json_t *row = describe_server(top, &oauth2->servers[i]);
        if (row && admit_server(top, row, sign_on))
            json_object_set(servers, oauth2->servers[i].id, row);
        json_decref(row);
    }
    if (json_object_size(servers) > 0) {
        sign_on->rules = print_rules(top, servers);
        return;
    }
    json_decref(servers);
    warn(top->settings, "'" ENABLED "' has no effect, so the management page asks for a password: "
                        "no resource server of auth_oauth2.* can be offered");
}

int sign_on_settings_take(struct settings *settings, bool is_lenient, struct lines *errors)
{
    static const char lack[] =
        "'" ENABLED "' needs a program with single sign-on, and this one was built with UI=no or "
        "without the npm registry; run 'tools/install-deps sign-on', and build it again where npm "
        "can fetch oidc-client-ts";
    const struct section top = {settings, &settings->items.arena, STR("management")};
    const struct config_item *item = setting_item_find(&settings->items, STR(ENABLED));

    if (!is_on(&top, "oauth_enabled", "false"))
        return 0;
    if (web_files_have_sign_on) {
        take_rules(&top);
    } else if (is_lenient) {
        warn(settings, "%s", lack);
    } else {
        config_complain(errors, item->file, item->line, "%s", lack);
        return ERR_USAGE;
    }
    return 0;
}
