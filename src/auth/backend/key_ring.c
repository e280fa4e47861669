/* SPDX-License-Identifier: Apache-2.0 */
/* Keys that are asked for replace those that were: an issuer takes keys back by publishing others. */
#include "auth/backend/key_ring.h"

#include "auth/backend/added_keys.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "base/timed_lock.h"
#include "base/url_secrets.h"

#include <pthread.h>
#include <stdio.h>
#include <strings.h>

#define REPLY_MAX (1024U * 1024U)
/* Tokens with invented names of keys do not make us ask more often. */
#define REST_MS 5000U
/* For the issuer's answer to who has asked already. */
#define PATIENCE_MS 1000U
/* A key that the issuer has withdrawn is accepted for about this long. */
#define REFRESH_MS 300000U
/* The next refresh comes sooner after a download that failed. */
#define RETRY_MS 30000U
/* So many logins may wait for the next download. That is half of one client's share of the workers (login/chain.c), so
 * tokens with invented keys cannot hold up others. */
#define WAITING_MAX 8U
/* A login that waits notices within this time that the node stops. */
#define LOOK_MS 100U

struct named_key {
    struct named_key *next;
    EVP_PKEY *key;
    struct str name; /* behind it */
    char text[];
};

struct key_ring {
    struct key_ring_settings settings;
    struct http_client *client; /* NULL: nobody is asked */
    struct named_key *own;      /* from the configuration */
    _Atomic bool has_secret;    /* among those, or the added ones */
    struct timed_lock asking;   /* held while the issuer is asked; taken before the other */
    pthread_mutex_t mutex;      /* of what follows */
    struct named_key *added;    /* the newest first; it hides all others of its name */
    struct named_key *published;
    uint64_t asked_ms;      /* when the last download for a login ended */
    uint64_t tried_wall_ms; /* when the last download of any kind ended */
    bool has_failed;        /* the last download brought no keys */
    bool is_silent;         /* the issuer was too slow, and has not answered since */
    uint32_t waiting;       /* logins that wait for the next download */
    uint64_t missed[16];    /* hashes of names that a download did not bring */
    bool has_refresher;
    bool ends;
    pthread_cond_t ended;
    pthread_t refresher;
};

/* ---- lists ---- */

static void add(struct named_key **list, struct str name, EVP_PKEY *key)
{
    struct named_key *named = mem_alloc_zero(sizeof *named + name.len);
    char *at = named->text;

    named->key = key;
    named->name = str_place(name, &at);
    named->next = *list;
    *list = named;
}

static void drop_all(struct named_key *list)
{
    while (list) {
        struct named_key *next = list->next;
        EVP_PKEY_free(list->key);
        mem_free(list);
        list = next;
    }
}

static EVP_PKEY *find_in(const struct named_key *list, struct str name, const EVP_PKEY *except)
{
    while (list && !str_equals(list->name, name))
        list = list->next;
    if (!list || list->key == except || EVP_PKEY_up_ref(list->key) != 1)
        return NULL;
    return list->key;
}

/* ---- asking the issuer ---- */

/* The caller's. NULL: `error` says why. */
static json_t *get_json(struct key_ring *ring, const char *url, char *error)
{
    struct http_reply reply = {.most = REPLY_MAX};
    json_t *answer = NULL;

    if (http_client_ask(ring->client, url, NULL, &reply) != 0)
        snprintf(error, HTTP_ERROR_MAX, "%.130s: %.120s", url, reply.error);
    else if (reply.status != 200 || !reply.body)
        snprintf(error, HTTP_ERROR_MAX, "%.200s answers with status %ld", url, reply.status);
    else if (!(answer = json_loadb(reply.body, reply.len, 0, NULL)))
        snprintf(error, HTTP_ERROR_MAX, "%.200s does not answer with JSON", url);
    http_reply_fini(&reply);
    return answer;
}

static void warn_of_plain_keys(const char *url)
{
    char shown[200];

    (void)snprintf(shown, sizeof shown, "%s", url);
    url_secrets_hide_in(shown, sizeof shown);
    log_warn_rarely("the OAuth 2 issuer publishes its keys without TLS, so they can be forged; "
                    "have it use HTTPS",
                    "jwks_uri='%s'", shown);
}

/* Where the keys are: heap, or NULL. */
static char *find_url(struct key_ring *ring, char *error)
{
    const char *path = ring->settings.discovery_url;
    json_t *facts;
    char *url = NULL;

    if (ring->settings.url)
        return (char *)(uintptr_t)str_dup(str_from_c(ring->settings.url)).data;
    facts = get_json(ring, path, error);
    if (facts && json_is_string(json_object_get(facts, "jwks_uri")))
        url = (char *)(uintptr_t)str_dup(
                  str_from_c(json_string_value(json_object_get(facts, "jwks_uri"))))
                  .data;
    else if (facts)
        snprintf(error, HTTP_ERROR_MAX, "%.200s has no jwks_uri", path);
    if (url && strncasecmp(url, "https://", strlen("https://")) != 0)
        warn_of_plain_keys(url);
    json_decref(facts);
    return url;
}

static struct named_key *read_keys(const json_t *answer)
{
    const json_t *keys = json_object_get(answer, "keys");
    struct named_key *list = NULL;
    const json_t *jwk;
    size_t i;

    json_array_foreach(keys, i, jwk)
    {
        const char *name = json_string_value(json_object_get(jwk, "kid"));
        EVP_PKEY *key = token_key_of_json(jwk);
        if (key)
            add(&list, str_from_c(name), key);
    }
    return list;
}

/* Returns false if the old keys stay, and `error` says why. Under `asking`. */
static bool ask_issuer(struct key_ring *ring, char *error)
{
    char *url = find_url(ring, error);
    json_t *answer = url ? get_json(ring, url, error) : NULL;
    struct named_key *keys = answer ? read_keys(answer) : NULL;
    struct named_key *old = keys;

    if (answer && !keys)
        snprintf(error, HTTP_ERROR_MAX, "%.200s has no keys", url);
    if (!keys)
        url_secrets_hide_in(error, HTTP_ERROR_MAX);
    pthread_mutex_lock(&ring->mutex);
    if (keys) {
        old = ring->published;
        ring->published = keys;
        ring->is_silent = false;
    }
    ring->tried_wall_ms = clock_wall_ms();
    ring->has_failed = !keys;
    pthread_mutex_unlock(&ring->mutex);
    drop_all(old);
    json_decref(answer);
    mem_free(url);
    return keys != NULL;
}

/* ---- refreshing ---- */

/* The wall clock gives the age of the keys, because the monotonic one stands still while the machine is suspended. A step back
 * before the last download wraps the difference, which makes the keys due as well. Under the mutex. */
static bool is_refresh_due(const struct key_ring *ring)
{
    return ring->published &&
           clock_wall_ms() - ring->tried_wall_ms >= (ring->has_failed ? RETRY_MS : REFRESH_MS);
}

static void refresh(struct key_ring *ring)
{
    char error[HTTP_ERROR_MAX];

    if (!timed_lock_acquire(&ring->asking, 0))
        return; /* a login is downloading the keys already */
    if (!ask_issuer(ring, error) && !atomic_load(ring->settings.client.stops))
        log_warn_rarely("cannot refresh the keys of the OAuth 2 issuer, so the old keys stay in "
                        "use. Check the issuer's server",
                        "reason=\"%s\"", error);
    timed_lock_release(&ring->asking);
}

static void *run_refresher(void *arg)
{
    struct key_ring *ring = arg;

    pthread_mutex_lock(&ring->mutex);
    while (!ring->ends) {
        uint64_t next_ns = clock_mono_ns() + (uint64_t)REST_MS * 1000000U;
        if (thread_wait_until(&ring->ended, &ring->mutex, next_ns) || !is_refresh_due(ring))
            continue;
        pthread_mutex_unlock(&ring->mutex);
        refresh(ring);
        pthread_mutex_lock(&ring->mutex);
    }
    pthread_mutex_unlock(&ring->mutex);
    return NULL;
}

static int start_refresher(struct key_ring *ring, char *error)
{
    ring->has_refresher = thread_start(&ring->refresher, "key-refresh", run_refresher, ring) == 0;
    if (ring->has_refresher)
        return 0;
    snprintf(error, HTTP_ERROR_MAX, "cannot start a thread for the keys of the OAuth 2 issuer");
    return ERR_USAGE;
}

static void stop_refresher(struct key_ring *ring)
{
    pthread_mutex_lock(&ring->mutex);
    ring->ends = true;
    pthread_cond_signal(&ring->ended);
    pthread_mutex_unlock(&ring->mutex);
    pthread_join(ring->refresher, NULL);
}

/* ---- finding ---- */

static EVP_PKEY *look(struct key_ring *ring, struct str name, const EVP_PKEY *suspect,
                      bool *may_ask)
{
    EVP_PKEY *key;

    pthread_mutex_lock(&ring->mutex);
    key = find_in(ring->added, name, NULL);
    if (!key)
        key = find_in(ring->own, name, NULL);
    if (!key)
        key = find_in(ring->published, name, suspect);
    *may_ask = ring->client && (ring->asked_ms == 0 || clock_mono_ms() - ring->asked_ms > REST_MS);
    pthread_mutex_unlock(&ring->mutex);
    return key;
}

/* Take `asking`, behind who has it. Not while the issuer hangs: all workers would wait here, for keys that anybody may invent, and
 * nobody could log in whose key is known. */
static bool begin_asking(struct key_ring *ring)
{
    bool is_silent;

    if (timed_lock_acquire(&ring->asking, 0))
        return true;
    pthread_mutex_lock(&ring->mutex);
    is_silent = ring->is_silent;
    pthread_mutex_unlock(&ring->mutex);
    if (is_silent)
        return false;
    if (timed_lock_acquire(&ring->asking, PATIENCE_MS))
        return true;
    pthread_mutex_lock(&ring->mutex);
    ring->is_silent = true;
    pthread_mutex_unlock(&ring->mutex);
    return false;
}

/* Under the mutex. */
static uint64_t *missed_place(struct key_ring *ring, struct str name)
{
    return &ring->missed[str_hash(name, 0) % ARRAY_LEN(ring->missed)];
}

/* The issuer may have published a key just after the last download. Returns false at once if waiting is unlikely to help,
 * or if too many logins wait. */
static bool await_next_download(struct key_ring *ring, struct str name)
{
    uint64_t end_ms;
    bool waits;

    pthread_mutex_lock(&ring->mutex);
    end_ms = ring->asked_ms + REST_MS;
    waits = ring->client && !ring->has_failed && ring->waiting < WAITING_MAX &&
            *missed_place(ring, name) != str_hash(name, 0);
    ring->waiting += waits;
    while (waits && clock_mono_ms() <= end_ms && !atomic_load(ring->settings.client.stops))
        thread_wait_until(&ring->ended, &ring->mutex, (clock_mono_ms() + LOOK_MS) * 1000000U);
    ring->waiting -= waits;
    pthread_mutex_unlock(&ring->mutex);
    return waits;
}

EVP_PKEY *key_ring_find(struct key_ring *ring, struct str name, const EVP_PKEY *suspect,
                        char error[HTTP_ERROR_MAX])
{
    bool may_ask;
    EVP_PKEY *key;

    if (name.len == 0 && ring->settings.default_key)
        name = str_from_c(ring->settings.default_key);
    else if (name.len == 0 && ring->own && !ring->own->next)
        name = ring->own->name;
    snprintf(error, HTTP_ERROR_MAX, "there is no key '%.*s'", (int)MIN(name.len, (size_t)100),
             name.data ? name.data : "");
    key = look(ring, name, suspect, &may_ask);
    if (key)
        return key;
    if (!may_ask && (suspect || !await_next_download(ring, name)))
        return NULL;
    if (!begin_asking(ring)) {
        snprintf(error, HTTP_ERROR_MAX, "the issuer does not answer");
        return NULL;
    }
    key = look(ring, name, suspect, &may_ask); /* another thread may have asked meanwhile */
    if (!key && may_ask) {
        /* The login's own line has only the reason of the last backend that refuses it. */
        if (!ask_issuer(ring, error) && !atomic_load(ring->settings.client.stops))
            log_warn_rarely("cannot download the keys of the OAuth 2 issuer, so tokens with a new "
                            "key are refused. Check the issuer's server and the settings",
                            "reason=\"%s\"", error);
        pthread_mutex_lock(&ring->mutex);
        ring->asked_ms = clock_mono_ms();
        pthread_mutex_unlock(&ring->mutex);
        key = look(ring, name, suspect, &may_ask);
    }
    timed_lock_release(&ring->asking);
    if (!key) {
        pthread_mutex_lock(&ring->mutex);
        *missed_place(ring, name) = str_hash(name, 0);
        pthread_mutex_unlock(&ring->mutex);
    }
    return key;
}

/* ---- life ---- */

bool key_ring_has_secret(const struct key_ring *ring)
{
    return ring->has_secret;
}

static EVP_PKEY *read_json_key(struct key_ring *ring, const char *text)
{
    json_t *jwk = json_loads(text, 0, NULL);
    EVP_PKEY *key = token_secret_of_json(jwk);

    if (key)
        ring->has_secret = true;
    else
        key = token_key_of_json(jwk);
    json_decref(jwk);
    return key;
}

static int read_key(struct key_ring *ring, const struct configured_key *from,
                    struct named_key **list, char *error)
{
    EVP_PKEY *key = from->form == KEY_IN_FILE  ? token_key_of_file(from->text)
                    : from->form == KEY_AS_PEM ? token_key_of_pem(from->text)
                                               : read_json_key(ring, from->text);

    if (key) {
        pthread_mutex_lock(&ring->mutex);
        add(list, str_from_c(from->name), key);
        pthread_mutex_unlock(&ring->mutex);
        return 0;
    }
    if (from->form == KEY_IN_FILE)
        snprintf(error, HTTP_ERROR_MAX, "'%.200s' holds no public key", from->text);
    else
        snprintf(error, HTTP_ERROR_MAX, "the signing key '%.100s' is not a valid %s", from->name,
                 from->form == KEY_AS_PEM ? "PEM key or certificate"
                                          : "JSON Web Key of type RSA, EC, OKP, oct or MAC");
    return ERR_USAGE;
}

int key_ring_add(struct key_ring *ring, const struct configured_key *key,
                 char error[HTTP_ERROR_MAX])
{
    return read_key(ring, key, &ring->added, error);
}

int key_ring_new(const struct key_ring_settings *settings, struct key_ring **out,
                 char error[HTTP_ERROR_MAX])
{
    struct key_ring *ring = mem_alloc_zero(sizeof *ring);
    int rc = 0;

    ring->settings = *settings;
    timed_lock_init(&ring->asking);
    pthread_mutex_init(&ring->mutex, NULL);
    pthread_cond_init(&ring->ended, NULL);
    for (size_t i = 0; i < settings->configured_count && rc == 0; i++)
        rc = read_key(ring, &settings->configured[i], &ring->own, error);
    if (rc == 0 && (settings->url || settings->discovery_url))
        rc = http_client_new(&settings->client, &ring->client, error);
    if (rc == 0 && ring->client)
        rc = start_refresher(ring, error);
    *out = rc == 0 ? ring : NULL;
    if (rc != 0)
        key_ring_free(ring);
    return rc;
}

void key_ring_free(struct key_ring *ring)
{
    if (!ring)
        return;
    if (ring->has_refresher)
        stop_refresher(ring);
    drop_all(ring->own);
    drop_all(ring->added);
    drop_all(ring->published);
    http_client_free(ring->client);
    timed_lock_fini(&ring->asking);
    pthread_cond_destroy(&ring->ended);
    pthread_mutex_destroy(&ring->mutex);
    mem_free(ring);
}
