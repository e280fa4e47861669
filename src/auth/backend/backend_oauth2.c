/* SPDX-License-Identifier: Apache-2.0 */
/* A login checks the token and keeps its scopes; all other questions are answered from these at once. */
#include "auth/backend/backend_oauth2.h"

#include "auth/backend/added_keys.h"
#include "auth/backend/rich_request.h"
#include "auth/backend/scopes.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"

#include <stdio.h>

#define SCOPES_MAX 65536U /* bytes */
/* Clocks differ: a token may be this much from the future. */
#define LEEWAY_S 60U
/* Years ahead of all clocks. */
#define LATEST_S 1e12

struct oauth2_backend {
    struct auth_backend base;
    struct oauth2_settings settings;
    struct key_ring *rings[]; /* one for each provider; NULL if no server trusts it */
};

/* ---- the token's parts: HEADER.CLAIMS.SIGNATURE ---- */

struct token {
    struct str text; /* what is signed */
    struct str signature;
    json_t *header;
    json_t *claims;
};

static void token_fini(struct token *token)
{
    mem_free((void *)(uintptr_t)token->signature.data);
    json_decref(token->header);
    json_decref(token->claims);
}

static json_t *read_object(struct str text)
{
    struct str bytes;
    json_t *object;

    if (!base64url_decode(text, &bytes))
        return NULL;
    /* An integer beyond 64 bits, in a claim that nobody reads, must not make the token invalid. */
    object =
        json_loadb(bytes.data, bytes.len, JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL, NULL);
    mem_free((void *)(uintptr_t)bytes.data);
    if (json_is_object(object))
        return object;
    json_decref(object);
    return NULL;
}

static bool token_read(struct str text, struct token *token)
{
    const char *first = text.len ? memchr(text.data, '.', text.len) : NULL;
    const char *end = text.data + text.len;
    const char *second = first ? memchr(first + 1, '.', (size_t)(end - first - 1)) : NULL;

    if (!second)
        return false;
    token->text = str_of(text.data, (size_t)(second - text.data));
    token->header = read_object(str_of(text.data, (size_t)(first - text.data)));
    token->claims = read_object(str_of(first + 1, (size_t)(second - first - 1)));
    return token->header && token->claims &&
           base64url_decode(str_of(second + 1, (size_t)(end - second - 1)), &token->signature);
}

/* ---- may it be believed? ---- */

static struct str text_of(const json_t *object, const char *name)
{
    return str_from_c(json_string_value(json_object_get(object, name)));
}

static const struct resource_server *find_server(const struct oauth2_settings *settings,
                                                 const json_t *claims, struct answer *answer)
{
    bool is_ambiguous;
    const struct resource_server *server = resource_server_find(
        settings->servers, settings->server_count, json_object_get(claims, "aud"), &is_ambiguous);

    if (is_ambiguous)
        answer_set(answer, VERDICT_NO, "- the token fits more than one resource server (aud)");
    else if (!server)
        answer_set(answer, VERDICT_NO, "- the token is not for '%s'%s (aud)",
                   settings->servers[0].id,
                   settings->server_count > 1 ? " or another resource server" : "");
    else if (!server->provider)
        answer_set(answer, VERDICT_NO, "- the resource server '%s' has no signing keys",
                   server->id);
    else
        return server;
    return NULL;
}

static bool is_listed(const struct auth_pairs *algorithms, struct str algorithm)
{
    for (size_t i = 0; i < algorithms->count; i++)
        if (str_equals(str_from_c(algorithms->all[i].value), algorithm))
            return true;
    return algorithms->count == 0;
}

static bool check_signature(struct oauth2_backend *backend, const struct oauth2_provider *provider,
                            const struct token *token, struct answer *answer)
{
    struct key_ring *ring = backend->rings[provider - backend->settings.providers];
    struct str algorithm = text_of(token->header, "alg");
    struct str name = text_of(token->header, "kid");
    char error[HTTP_ERROR_MAX];
    EVP_PKEY *key;
    bool is_good;

    if (!is_listed(&provider->algorithms, algorithm) ||
        !token_algorithm_is_known(algorithm, key_ring_has_secret(ring))) {
        answer_set(answer, VERDICT_NO, "- the token's algorithm '%.*s' is not accepted",
                   (int)MIN(algorithm.len, (size_t)20), algorithm.data ? algorithm.data : "");
        return false;
    }
    key = key_ring_find(ring, name, NULL, error);
    if (!key) {
        answer_set(answer, VERDICT_NO, "- the token's key is not known: %s", error);
        return false;
    }
    is_good = token_key_verifies(key, algorithm, token->text, token->signature);
    if (!is_good) {
        EVP_PKEY *newer = key_ring_find(ring, name, key, error);
        is_good = newer && newer != key &&
                  token_key_verifies(newer, algorithm, token->text, token->signature);
        EVP_PKEY_free(newer);
    }
    EVP_PKEY_free(key);
    if (!is_good)
        answer_set(answer, VERDICT_NO, "- the token's signature is invalid");
    return is_good;
}

static bool check_claims(const struct oauth2_settings *settings, const json_t *claims,
                         struct answer *answer)
{
    const json_t *expiry = json_object_get(claims, "exp");
    const json_t *beginning = json_object_get(claims, "nbf");
    double now_s = (double)clock_wall_ms() / 1000;

    if (expiry ? !json_is_number(expiry) : settings->needs_expiry)
        answer_set(answer, VERDICT_NO, "- the token has no expiry time (exp)");
    else if (expiry && !(json_number_value(expiry) > now_s))
        answer_set(answer, VERDICT_NO, "- the token has expired");
    else if (beginning && !(json_number_value(beginning) <= now_s + LEEWAY_S))
        answer_set(answer, VERDICT_NO, "- the token is not valid yet");
    else
        return true;
    return false;
}

/* ---- what it says ---- */

/* One scope on each line. */
struct scope_list {
    const struct resource_server *server;
    const json_t *claims;
    char *text;
    size_t len;
};

static void put(struct scope_list *list, struct str text)
{
    size_t room = SCOPES_MAX - list->len;

    memcpy(list->text + list->len, text.data, MIN(text.len, room));
    list->len += MIN(text.len, room);
}

/* What a claim says stands for itself: a user named "*" is not everybody. */
static void put_literal(struct scope_list *list, struct str text)
{
    list->len += scope_put_literal(list->text + list->len, SCOPES_MAX - list->len, text);
}

/* "{sub}" stands for that claim. The vhost's name is put in with each question (scopes.h). */
static void put_expanded(struct scope_list *list, struct str scope)
{
    while (scope.len > 0) {
        const char *open = memchr(scope.data, '{', scope.len);
        size_t before = open ? (size_t)(open - scope.data) : scope.len;
        const char *close = open ? memchr(open, '}', scope.len - before) : NULL;
        char name[100];

        if (!close || (size_t)(close - open) >= sizeof name)
            before = scope.len;
        put(list, str_of(scope.data, before));
        if (before == scope.len)
            return;
        (void)snprintf(name, sizeof name, "%.*s", (int)(close - open - 1), open + 1);
        if (strcmp(name, "vhost") == 0)
            put(list, STR("{vhost}"));
        else if (json_is_string(json_object_get(list->claims, name)))
            put_literal(list, text_of(list->claims, name));
        else
            put(list, str_from_c(name));
        scope = str_of(close + 1, scope.len - (size_t)(close + 1 - scope.data));
    }
}

/* Only those that are for us, without their prefix. */
static void add_scope(struct scope_list *list, struct str scope)
{
    struct str prefix = str_from_c(list->server->scope_prefix);

    if (!str_starts_with(scope, prefix) || memchr(scope.data, '\n', scope.len) ||
        scope.len == prefix.len)
        return;
    put_expanded(list, str_of(scope.data + prefix.len, scope.len - prefix.len));
    put(list, STR("\n"));
}

static void add_words(struct scope_list *list, const char *words, bool has_aliases);

static void add_with_aliases(struct scope_list *list, struct str scope)
{
    const struct auth_pairs *aliases = &list->server->aliases;

    add_scope(list, scope);
    for (size_t i = 0; i < aliases->count; i++)
        if (str_equals(str_from_c(aliases->all[i].name), scope))
            add_words(list, aliases->all[i].value, false);
}

static void add_words(struct scope_list *list, const char *words, bool has_aliases)
{
    while (*words) {
        size_t len = strcspn(words, " ");
        if (len > 0 && has_aliases)
            add_with_aliases(list, str_of(words, len));
        else if (len > 0)
            add_scope(list, str_of(words, len));
        words += len + (words[len] != '\0');
    }
}

/* The scope stood under the id of the resource server, which is its prefix. */
static void add_own_scope(struct scope_list *list, struct str scope)
{
    char text[1000];

    if (scope.len > 0 &&
        snprintf(text, sizeof text, "%s.%.*s", list->server->id, STR_ARG(scope)) < (int)sizeof text)
        add_with_aliases(list, str_from_c(text));
}

/* A text with words, a list of texts, or an object with either under the name of this service, which is then their prefix. */
static void add_value(struct scope_list *list, const json_t *value)
{
    const json_t *own = json_object_get(value, list->server->id);
    struct str own_words = str_from_c(json_string_value(own));
    const json_t *one;
    size_t i;

    if (json_is_string(value))
        add_words(list, json_string_value(value), true);
    json_array_foreach(value, i, one)
    {
        if (json_is_string(one))
            add_with_aliases(list, str_from_c(json_string_value(one)));
    }
    while (own_words.len > 0)
        add_own_scope(list, text_cut(&own_words, ' '));
    for (i = 0; i < json_array_size(own); i++)
        add_own_scope(list, str_from_c(json_string_value(json_array_get(own, i))));
}

/* "a.b.c": a member of a member; lists on the way stand for each of their members. */
static void add_path(struct scope_list *list, const json_t *value, struct str path)
{
    const char *dot = path.len ? memchr(path.data, '.', path.len) : NULL;
    size_t len = dot ? (size_t)(dot - path.data) : path.len;
    const json_t *one;
    size_t i;

    if (path.len == 0) {
        add_value(list, value);
        return;
    }
    json_array_foreach(value, i, one)
    {
        if (json_is_object(one))
            add_path(list, one, path);
    }
    value = json_object_getn(value, path.data, len);
    if (value)
        add_path(list, value, dot ? str_of(dot + 1, path.len - len - 1) : str_of(NULL, 0));
}

/* RabbitMQ 4 reads the setting as paths between spaces. RabbitMQ 3.13 reads it as the name of one claim, which may be
 * "https://example.com/roles". Both readings count, since a token has its scopes in one place or the other. */
static void add_configured_claims(struct scope_list *list, struct str setting)
{
    struct str rest = setting;

    if (setting.len > 0 && memchr(setting.data, ' ', setting.len))
        add_value(list, json_object_getn(list->claims, setting.data, setting.len));
    while (rest.len > 0) {
        struct str path = text_cut(&rest, ' ');
        if (path.len == 0)
            continue;
        add_path(list, list->claims, path);
        if (memchr(path.data, '.', path.len))
            add_value(list, json_object_getn(list->claims, path.data, path.len));
    }
}

static void add_requested(void *list, struct str scope)
{
    add_scope(list, scope);
}

static void gather_scopes(struct scope_list *list)
{
    add_value(list, json_object_get(list->claims, "scope"));
    add_path(list, list->claims, STR("authorization.permissions.scopes")); /* Keycloak's */
    add_configured_claims(list, str_from_c(list->server->more_scopes));
    rich_request_scopes(list->server, json_object_get(list->claims, "authorization_details"),
                        add_requested, list);
}

static void find_tags(struct str scopes, struct answer *answer)
{
    size_t len = 0;

    while (scopes.len > 0) {
        const char *end = memchr(scopes.data, '\n', scopes.len);
        size_t line = end ? (size_t)(end - scopes.data) : scopes.len;
        if (str_starts_with(scopes, STR("tag:")) && len + line < sizeof answer->tags)
            len += (size_t)snprintf(answer->tags + len, sizeof answer->tags - len, "%s%.*s",
                                    len ? " " : "", (int)line - 4, scopes.data + 4);
        scopes = str_of(scopes.data + line + (end != NULL), scopes.len - line - (end != NULL));
    }
}

static bool find_name(const struct resource_server *server, const json_t *claims,
                      struct answer *answer)
{
    struct str name = {0};

    for (size_t i = 0; i < server->names.count && name.len == 0; i++)
        name = text_of(claims, server->names.all[i].value);
    if (name.len == 0)
        name = text_of(claims, "sub");
    if (name.len == 0)
        name = text_of(claims, "client_id");
    if (name.len == 0)
        name = STR("unknown");
    if (name.len < sizeof answer->user) {
        memcpy(answer->user, name.data, name.len);
        return true;
    }
    answer_set(answer, VERDICT_NO, "- the token's name is too long");
    return false;
}

/* ---- questions ---- */

static void take_claims(const struct resource_server *server, const json_t *claims,
                        struct answer *answer)
{
    struct scope_list list = {server, claims, mem_alloc(SCOPES_MAX), 0};

    gather_scopes(&list);
    if (list.len + 3 > SCOPES_MAX) {
        answer_set(answer, VERDICT_NO, "- the token has too many scopes");
    } else if (find_name(server, claims, answer)) {
        answer->verdict = VERDICT_YES;
        answer->memory = str_dup(str_of(list.text, list.len));
        answer->expires_s =
            (uint64_t)MIN(json_number_value(json_object_get(claims, "exp")), LATEST_S);
        find_tags(answer->memory, answer);
    }
    mem_free(list.text);
}

static void check_token(struct oauth2_backend *backend, const struct token *token,
                        struct answer *answer)
{
    const struct resource_server *server = find_server(&backend->settings, token->claims, answer);

    if (server && check_signature(backend, server->provider, token, answer) &&
        check_claims(&backend->settings, token->claims, answer))
        take_claims(server, token->claims, answer);
}

static void oauth2_ask(struct auth_backend *base, const struct question *question,
                       struct answer *answer)
{
    struct oauth2_backend *backend = CONTAINER_OF(base, struct oauth2_backend, base);
    struct token token = {0};

    if (question->kind != QUESTION_LOGIN) {
        answer->verdict = scopes_permit(question->memory, question) ? VERDICT_YES : VERDICT_NO;
        return;
    }
    if (!token_read(question->password, &token))
        answer_set(answer, VERDICT_NO, "- the password is not a JWT token");
    else
        check_token(backend, &token, answer);
    token_fini(&token);
}

/* The first provider is that of the top level. */
int oauth2_backend_add_key(struct auth_backend *base, const struct configured_key *key,
                           char error[HTTP_ERROR_MAX])
{
    struct oauth2_backend *backend = CONTAINER_OF(base, struct oauth2_backend, base);

    if (backend->rings[0])
        return key_ring_add(backend->rings[0], key, error);
    snprintf(error, HTTP_ERROR_MAX,
             "no resource server uses auth_oauth2.signing_keys; put the key among the "
             "signing_keys of its provider in the configuration");
    return ERR_USAGE;
}

/* ---- life ---- */

static void oauth2_free(struct auth_backend *base)
{
    struct oauth2_backend *backend = CONTAINER_OF(base, struct oauth2_backend, base);

    for (size_t i = 0; i < backend->settings.provider_count; i++)
        key_ring_free(backend->rings[i]);
    mem_free(backend);
}

static const struct auth_backend_ops oauth2_ops = {
    .name = "oauth2", .ask = oauth2_ask, .free = oauth2_free};

/* Servers that trust the same provider share its ring. */
static int make_rings(struct oauth2_backend *backend, char *error)
{
    const struct oauth2_settings *settings = &backend->settings;
    bool has_keys = false;

    for (size_t i = 0; i < settings->server_count; i++) {
        const struct oauth2_provider *provider = settings->servers[i].provider;
        struct key_ring **ring = provider ? &backend->rings[provider - settings->providers] : NULL;
        struct key_ring_settings keys;
        if (!ring || *ring)
            continue;
        keys = provider->keys;
        keys.client.redirects = REDIRECTS_NO_DOWNGRADE;
        keys.client.stops = &backend->base.stops;
        if (key_ring_new(&keys, ring, error) != 0)
            return ERR_USAGE;
        has_keys = true;
    }
    if (!has_keys)
        snprintf(error, HTTP_ERROR_MAX,
                 "oauth2 needs keys: auth_oauth2.signing_keys.NAME, jwks_uri or issuer, or a "
                 "default_oauth_provider that has them");
    return has_keys ? 0 : ERR_USAGE;
}

int oauth2_backend_new(const struct oauth2_settings *settings, struct auth_backend **out,
                       char error[HTTP_ERROR_MAX])
{
    struct oauth2_backend *backend =
        mem_alloc_zero(sizeof *backend + settings->provider_count * sizeof(struct key_ring *));
    int rc = ERR_USAGE;

    backend->base.ops = &oauth2_ops;
    backend->base.is_instant = true;
    backend->settings = *settings;
    if (settings->server_count == 0)
        snprintf(error, HTTP_ERROR_MAX, "oauth2 needs 'auth_oauth2.resource_server_id'");
    else
        rc = make_rings(backend, error);
    *out = rc == 0 ? &backend->base : NULL;
    if (rc != 0)
        oauth2_free(&backend->base);
    return rc;
}
