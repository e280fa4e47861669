/* SPDX-License-Identifier: Apache-2.0 */
/* The keys at the top level describe one server and one provider. Further ones have the same keys below a name.
 * As in RabbitMQ, a named server inherits what it does not set, and a named provider inherits nothing. */
#include "server/settings/oauth2_settings.h"

#include "base/err.h"
#include "base/percent.h"
#include "base/text.h"
#include "server/settings/key_section.h"
#include "server/settings/tls_options.h"

#include <stdlib.h>

#define TOP_LEVEL "auth_oauth2"
#define DISCOVERY_PATH ".well-known/openid-configuration"
#define ISSUER_TIMEOUT_MS 10000U

/* ---- providers ---- */

/* Erlang terms may hold a JSON Web Key as a map. */
static const char *json_of_map(const struct section *key)
{
    struct auth_pairs members = section_pairs(key, "map");
    json_t *object = json_object();
    const char *text;
    char *dump;

    for (size_t i = 0; i < members.count; i++)
        json_object_set_new(object, members.all[i].name, json_string(members.all[i].value));
    dump = json_dumps(object, JSON_COMPACT);
    text = arena_copy(key->arena, str_from_c(dump)).data;
    free(dump);
    json_decref(object);
    return text;
}

/* `name` is "ID" in rabbitmq.conf, and "ID.FORM" or "ID.map.MEMBER" in Erlang terms. */
static struct configured_key read_key(const struct section *keys, const struct auth_pair *pair)
{
    struct str id = key_first_part(pair->name);
    struct str form = str_from_c(pair->name + id.len);
    struct configured_key key = {key_unescaped(keys->arena, id), KEY_IN_FILE, pair->value};

    if (str_equals(form, STR(".pem")))
        key.form = KEY_AS_PEM;
    if (str_equals(form, STR(".json")))
        key.form = KEY_AS_JSON;
    if (str_starts_with(form, STR(".map"))) {
        struct section own = section_below(keys, id);
        key.form = KEY_AS_JSON;
        key.text = json_of_map(&own);
    }
    return key;
}

/* Of two keys with one id the later one counts, so advanced.config overrides rabbitmq.conf. */
static void take_signing_keys(const struct section *provider, struct key_ring_settings *out)
{
    struct section section = section_below(provider, STR("signing_keys"));
    struct auth_pairs pairs = section_pairs(provider, "signing_keys");
    struct configured_key *keys = arena_take(section.arena, (pairs.count + 1) * sizeof *keys);
    size_t count = 0;

    for (size_t i = 0; i < pairs.count; i++) {
        struct configured_key key = read_key(&section, &pairs.all[i]);
        size_t at = 0;
        while (at < count && strcmp(keys[at].name, key.name) != 0)
            at++;
        keys[at] = key;
        count += at == count;
    }
    out->configured = keys;
    out->configured_count = count;
}

static struct str percent_encoded(struct arena *arena, const char *text)
{
    size_t len = percent_encoded_len(str_from_c(text));
    struct writer w = writer_of(arena_take(arena, len + 1), len + 1);

    percent_encode(&w, str_from_c(text));
    return str_of(w.start, writer_len(&w));
}

static const char *discovery_url(const struct section *provider, const char *issuer)
{
    const char *path = section_text(provider, "discovery_endpoint_path", DISCOVERY_PATH);
    struct auth_pairs parameters = section_pairs(provider, "discovery_endpoint_params");
    struct arena *arena = provider->arena;
    struct str query = str_from_c(issuer);
    struct str url = text_cut(&query, '?');

    if (url.len > 0 && url.data[url.len - 1] == '/')
        url.len--;
    url = arena_print(arena, "%.*s/%s%s%.*s", STR_ARG(url), path + (path[0] == '/'),
                      query.len > 0 ? "?" : "", STR_ARG(query));
    for (size_t i = 0; i < parameters.count; i++) {
        const struct auth_pair *one = &parameters.all[i];
        struct str name = percent_encoded(arena, key_unescaped(arena, str_from_c(one->name)));
        struct str value = percent_encoded(arena, one->value);
        url = arena_print(arena, "%s%c%.*s=%.*s", url.data, strchr(url.data, '?') ? '&' : '?',
                          STR_ARG(name), STR_ARG(value));
    }
    return url.data;
}

/* Reads the keys that have no field at the top level either. */
static int complete_provider(const struct section *section, const char *issuer,
                             struct oauth2_provider *provider, struct lines *errors)
{
    provider->algorithms = section_pairs(section, "algorithms");
    provider->issuer = issuer;
    provider->end_session_url = section_text(section, "end_session_endpoint", NULL);
    take_signing_keys(section, &provider->keys);
    provider->keys.discovery_url = issuer ? discovery_url(section, issuer) : NULL;
    provider->keys.client.total_ms = ISSUER_TIMEOUT_MS;
    provider->keys.client.proxy = section_text(section, "proxy", NULL);
    return tls_options_take_client(section->settings, section_below(section, STR("https")).begin,
                                   &provider->keys.client.tls, errors);
}

static int take_providers(const struct section *top, struct lines *errors)
{
    struct settings *settings = top->settings;
    struct section list = section_below(top, STR("oauth_providers"));
    struct auth_pairs pairs = section_pairs(top, "oauth_providers");
    struct oauth2_provider *all = arena_take(top->arena, (pairs.count + 1) * sizeof *all);
    size_t count = 1;
    int rc;

    all[0] = settings->oauth2.provider;
    rc = complete_provider(top, settings->oauth2.issuer, &all[0], errors);
    for (size_t i = 0; i < pairs.count; i++) {
        struct str name = key_first_part(pairs.all[i].name);
        struct section own = section_below(&list, name);
        if (!key_is_first_of_its_name(&pairs, i))
            continue;
        all[count].name = key_unescaped(top->arena, name);
        all[count].keys.default_key = section_text(&own, "default_key", NULL);
        all[count].keys.url = section_text(&own, "jwks_uri", NULL);
        if (complete_provider(&own, section_text(&own, "issuer", NULL), &all[count++], errors) != 0)
            rc = ERR_USAGE;
    }
    settings->backends.oauth2.providers = all;
    settings->backends.oauth2.provider_count = count;
    return rc;
}

/* `name` NULL means the top level's. A provider that is missing or has no keys gives NULL, and never another one. */
static const struct oauth2_provider *find_provider(const struct oauth2_settings *oauth2,
                                                   const char *name)
{
    for (size_t i = 0; i < oauth2->provider_count; i++) {
        const struct oauth2_provider *provider = &oauth2->providers[i];
        if (str_equals(str_from_c(provider->name), str_from_c(name)))
            return key_ring_has_source(&provider->keys) ? provider : NULL;
    }
    return NULL;
}

/* ---- resource servers ---- */

/* An alias is "ALIAS = SCOPES", or "N.alias = ALIAS" with "N.scope = SCOPES". */
static struct auth_pairs read_aliases(const struct section *server)
{
    struct section list = section_below(server, STR("scope_aliases"));
    struct auth_pairs pairs = section_pairs(server, "scope_aliases");
    struct auth_pair *all = arena_take(list.arena, (pairs.count + 1) * sizeof *all);
    size_t count = 0;

    for (size_t i = 0; i < pairs.count; i++) {
        struct str first = key_first_part(pairs.all[i].name);
        const char *rest = pairs.all[i].name + first.len;
        struct section own = section_below(&list, first);
        const char *alias = strcmp(rest, ".scope") == 0 ? section_text(&own, "alias", NULL)
                                                        : key_unescaped(list.arena, first);
        if (alias && strcmp(rest, ".alias") != 0)
            all[count++] = (struct auth_pair){alias, pairs.all[i].value};
    }
    return (struct auth_pairs){all, count};
}

static int compare_names(const void *a, const void *b)
{
    return strverscmp(((const struct auth_pair *)a)->name, ((const struct auth_pair *)b)->name);
}

/* RabbitMQ orders the claims of a named server by their numbers, and those of the top level by their lines. */
static struct auth_pairs read_sorted_claims(const struct section *server)
{
    struct auth_pairs claims = section_pairs(server, "preferred_username_claims");

    qsort((void *)(uintptr_t)claims.all, claims.count, sizeof *claims.all, compare_names);
    return claims;
}

static struct resource_server read_server(const struct section *section, const char *name)
{
    const struct settings *settings = section->settings;
    struct resource_server server = settings->oauth2.server;
    struct auth_pairs aliases = read_aliases(section);
    struct auth_pairs names = read_sorted_claims(section);
    const char *checks = section_text(section, "verify_aud", NULL);

    server.id = section_text(section, "id", name);
    server.type = section_text(section, "resource_server_type", server.type);
    server.scope_prefix = section_text(section, "scope_prefix", server.scope_prefix);
    server.more_scopes =
        section_text(section, "extra_scopes_source",
                     section_text(section, "additional_scopes_key", server.more_scopes));
    if (checks)
        server.checks_audience = !str_has_word(STR("false off"), str_from_c(checks));
    if (aliases.count > 0 || section_text(section, "scope_aliases", NULL))
        server.aliases = aliases;
    if (names.count > 0)
        server.names = names;
    server.provider =
        find_provider(&settings->backends.oauth2, section_text(section, "oauth_provider_id",
                                                               settings->oauth2.default_provider));
    return server;
}

/* Of two servers with one id the first counts, so that of the top level always does. */
static void add_server(struct arena *arena, struct resource_server *all, size_t *count,
                       struct resource_server server)
{
    for (size_t i = 0; i < *count; i++)
        if (strcmp(all[i].id, server.id) == 0)
            return;
    if (!server.scope_prefix)
        server.scope_prefix = arena_print(arena, "%s.", server.id).data;
    all[(*count)++] = server;
}

static void take_servers(const struct section *top)
{
    struct settings *settings = top->settings;
    struct resource_server *of_top = &settings->oauth2.server;
    struct section list = section_below(top, STR("resource_servers"));
    struct auth_pairs pairs = section_pairs(top, "resource_servers");
    struct resource_server *all = arena_take(top->arena, (pairs.count + 1) * sizeof *all);
    size_t count = 0;

    of_top->aliases = read_aliases(top);
    of_top->names = section_pairs(top, "preferred_username_claims");
    of_top->provider = find_provider(&settings->backends.oauth2, settings->oauth2.default_provider);
    if (of_top->id)
        add_server(top->arena, all, &count, *of_top);
    for (size_t i = 0; i < pairs.count; i++) {
        struct str name = key_first_part(pairs.all[i].name);
        struct section own = section_below(&list, name);
        if (key_is_first_of_its_name(&pairs, i))
            add_server(top->arena, all, &count, read_server(&own, key_unescaped(top->arena, name)));
    }
    settings->backends.oauth2.servers = all;
    settings->backends.oauth2.server_count = count;
}

int oauth2_settings_take(struct settings *settings, struct lines *errors)
{
    const struct section top = {settings, &settings->items.arena, STR(TOP_LEVEL)};
    int rc = take_providers(&top, errors);

    take_servers(&top);
    return rc;
}
