/* SPDX-License-Identifier: Apache-2.0 */
/* Backends are made once for all rules that name them. */
#include "auth/login/chain.h"

#include "base/clock.h"
#include "base/descriptors.h"
#include "base/err.h"
#include "base/mem.h"

#include <stdio.h>

/* Threads that may wait for a backend at a time. Only the backend knows who is an administrator, so the reserve is for all
 * logins to the HTTP API, and for the permissions of administrators. */
static const struct workers_limits worker_limits = {.most = 48, .share = 16, .reserve = 8};
/* After an outage all clients log in at once. Each login is two requests, and has 10 s. So if an answer takes 1 s, this
 * burst admits at least 700 clients of one user. */
#define BURST_MAX 512U
/* A request has up to five descriptors, so a burst takes less than a third of the limit. */
#define LIMIT_PER_BURST_THREAD 16U

/* ---- making ---- */

static bool is_loopback(const char *name)
{
    return name && strcmp(name, "internal_loopback") == 0;
}

static bool is_internal(const char *name)
{
    return !name || strcmp(name, "internal") == 0 || is_loopback(name);
}

static int keep(struct auth_chain *chain, struct auth_backend *backend, char *error)
{
    struct workers_limits limits = worker_limits;

    limits.burst = MIN(BURST_MAX, descriptor_limit() / LIMIT_PER_BURST_THREAD);
    limits.burst = MIN(limits.burst, MAX(backend->requests_max, limits.most) - limits.most);
    backend->workers = workers_new(limits);
    retry_queue_init(&backend->retries);
    chain->backends[chain->backend_count++] = backend;
    if (backend->workers)
        return 0;
    snprintf(error, AUTH_ERROR_MAX, "cannot start a thread for authentication backend %s",
             backend->ops->name);
    return ERR_USAGE;
}

static struct auth_backend *find(const struct auth_chain *chain, const char *name)
{
    for (uint32_t i = 0; i < chain->backend_count; i++)
        if (strcmp(chain->backends[i]->ops->name, name) == 0)
            return chain->backends[i];
    return NULL;
}

/* `*out` NULL: the catalog. */
static int take(struct auth_chain *chain, const struct auth_settings *settings, const char *name,
                struct auth_backend **out, char *error)
{
    int rc = ERR_USAGE;

    *out = is_internal(name) ? NULL : find(chain, name);
    if (is_internal(name) || *out)
        return 0;
    if (strcmp(name, "http") == 0)
        rc = http_backend_new(&settings->http, out, error);
    else if (strcmp(name, "ldap") == 0)
        rc = ldap_backend_new(&settings->ldap, out, error);
    else if (strcmp(name, "oauth2") == 0)
        rc = oauth2_backend_new(&settings->oauth2, out, error);
    else
        snprintf(error, AUTH_ERROR_MAX, "there is no backend '%s'", name);
    return rc == 0 ? keep(chain, *out, error) : rc;
}

static int take_cached(struct auth_chain *chain, const struct auth_settings *settings,
                       const char *name, struct auth_backend **out, char *error)
{
    struct auth_backend *inner;
    int rc = take(chain, settings, name, &inner, error);

    *out = inner;
    if (rc != 0 || !inner || inner->is_instant)
        return rc; /* the catalog needs no cache, nor do tokens */
    for (uint32_t i = 0; i < chain->backend_count; i++)
        if (cache_backend_is_of(chain->backends[i], inner)) {
            *out = chain->backends[i];
            return 0;
        }
    *out = cache_backend_new(&settings->cache, inner);
    return keep(chain, *out, error);
}

static int add_rule(struct auth_chain *chain, const struct auth_settings *settings,
                    const struct auth_rule_setting *names, char *error)
{
    struct auth_rule *rule = &chain->rules[chain->rule_count++];
    const char *const name[] = {names->authn, names->authz};
    const char *const cached[] = {settings->cached.authn, settings->cached.authz};
    struct auth_backend **const out[] = {&rule->authn, &rule->authz};
    int rc = 0;

    for (size_t i = 0; i < ARRAY_LEN(name) && rc == 0; i++) {
        bool is_cached = name[i] && strcmp(name[i], "cache") == 0;
        rule->is_for_loopback |= is_loopback(is_cached ? cached[i] : name[i]);
        rc = is_cached ? take_cached(chain, settings, cached[i], out[i], error)
                       : take(chain, settings, name[i], out[i], error);
    }
    return rc;
}

int auth_chain_open(struct auth_chain *chain, const struct auth_settings *settings,
                    char error[AUTH_ERROR_MAX])
{
    int rc = 0;

    *chain = (struct auth_chain){0};
    for (uint32_t i = 0; i < settings->rule_count && rc == 0; i++)
        rc = add_rule(chain, settings, &settings->rules[i], error);
    if (settings->rule_count == 0)
        chain->rule_count = 1;
    chain->protocol_rule_count = chain->rule_count;
    for (uint32_t i = 0; i < settings->http_rule_count && rc == 0; i++)
        rc = add_rule(chain, settings, &settings->http_rules[i], error);
    if (rc != 0) {
        auth_chain_stop(chain);
        auth_chain_close(chain);
    }
    return rc;
}

/* ---- the end ---- */

void auth_chain_stop(struct auth_chain *chain)
{
    for (uint32_t i = 0; i < chain->backend_count; i++)
        atomic_store(&chain->backends[i]->stops, true);
    for (uint32_t i = 0; i < chain->backend_count; i++)
        if (chain->backends[i]->workers)
            workers_stop(chain->backends[i]->workers);
}

/* The newest first: a cache has one that is older. */
void auth_chain_close(struct auth_chain *chain)
{
    while (chain->backend_count > 0) {
        struct auth_backend *backend = chain->backends[--chain->backend_count];
        workers_free(backend->workers);
        retry_queue_fini(&backend->retries);
        backend->ops->free(backend);
    }
}

/* ---- attempts ---- */

/* Asks the backend that has the permissions whether it knows the user. The tags of the first answer stay. */
static void authorize(struct attempt *attempt, struct auth_backend *backend)
{
    struct answer first = attempt->answer;
    struct answer *answer = &attempt->answer;
    struct question question = attempt->question;
    size_t len;

    if (first.user[0])
        question.user = str_from_c(first.user);
    backend_ask(backend, &question, answer);
    len = backend->authorizes_tags ? strlen(answer->tags) : 0;
    /* The user gets the tags of both backends. If these do not fit together, only those of the login's backend are kept,
     * because a truncated list could end in a different tag. */
    if (len + 1 + strlen(first.tags) >= ANSWER_TEXT_MAX)
        len = 0;
    if (len > 0 && first.tags[0])
        answer->tags[len++] = ' ';
    memcpy(answer->tags + len, first.tags, strlen(first.tags) + 1);
    if (!answer->user[0])
        memcpy(answer->user, first.user, sizeof first.user);
    answer_fini(&first);
}

static void run(struct work *work)
{
    struct attempt *attempt = CONTAINER_OF(work, struct attempt, work);
    const struct auth_rule *rule = attempt->rule;
    struct answer *answer = &attempt->answer;

    *answer = (struct answer){.verdict = VERDICT_YES};
    if (atomic_load(attempt->is_forgotten))
        answer_set(answer, VERDICT_UNKNOWN, "the client has disconnected");
    else if (rule->authn)
        backend_ask(rule->authn, &attempt->question, answer);
    else
        user_tags_as_words(attempt->internal_user, answer->tags, sizeof answer->tags);
    if (answer->verdict == VERDICT_YES && rule->authz && rule->authz != rule->authn)
        authorize(attempt, rule->authz);
    if (answer->verdict == VERDICT_YES && rule->authz)
        attempt->rights = rights_new(rule->authz, &attempt->question, answer);
    if (atomic_load(attempt->is_forgotten))
        backend_note_abandoned(rule->authn ? rule->authn : rule->authz, attempt->question.user,
                               attempt->began_ms);
    attempt->done(attempt);
}

void attempt_start(struct attempt *attempt)
{
    const struct auth_rule *rule = attempt->rule;
    struct str user = attempt->question.user;

    attempt_fini(attempt);
    attempt->began_ms = clock_mono_ms();
    attempt->work.run = run;
    /* A token comes without a name. */
    attempt->work.owner = str_hash(user.len > 0 ? user : attempt->question.address, 0);
    workers_put((rule->authn ? rule->authn : rule->authz)->workers, &attempt->work);
}

void attempt_fini(struct attempt *attempt)
{
    rights_unref(attempt->rights);
    attempt->rights = NULL;
    answer_fini(&attempt->answer);
}
