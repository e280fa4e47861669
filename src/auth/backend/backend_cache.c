/* SPDX-License-Identifier: Apache-2.0 */
/* Answers by the digest of their question, so no password stays in memory. */
#include "auth/backend/backend_cache.h"

#include "base/bug.h"
#include "base/clock.h"
#include "base/mem.h"

#include <openssl/evp.h>
#include <pthread.h>

/* Two questions that share a place push each other out. */
#define PLACES 4096U

struct remembered {
    uint8_t digest[32];
    uint64_t until_ms;
    struct answer answer;
};

struct cache {
    struct auth_backend base;
    struct auth_backend *inner;
    struct cache_settings settings;
    pthread_mutex_t mutex;
    struct remembered *places[PLACES]; /* under the mutex; NULL: free */
};

/* Each text with its length, so that no two questions are alike. */
static void add_text(EVP_MD_CTX *context, struct str text)
{
    int64_t len = text.data ? (int64_t)text.len : -1; /* no password is not an empty one */

    BUG_ON(EVP_DigestUpdate(context, &len, sizeof len) != 1, "digest");
    if (text.len > 0)
        BUG_ON(EVP_DigestUpdate(context, text.data, text.len) != 1, "digest");
}

static void digest_of(const struct question *question, uint8_t digest[32])
{
    const struct str texts[] = {
        str_of(&question->kind, sizeof question->kind),
        str_of(&question->permission, sizeof question->permission),
        question->user,
        question->tags,
        question->memory,
        question->password,
        question->address,
        question->vhost,
        question->resource,
        question->name,
        question->routing_key,
        question->client_id,
    };
    EVP_MD_CTX *context = EVP_MD_CTX_new();

    BUG_ON(!context || EVP_DigestInit_ex(context, EVP_sha256(), NULL) != 1, "digest");
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        add_text(context, texts[i]);
    BUG_ON(EVP_DigestFinal_ex(context, digest, NULL) != 1, "digest");
    EVP_MD_CTX_free(context);
}

static struct remembered **place_of(struct cache *cache, const uint8_t digest[32])
{
    return &cache->places[(digest[0] | (unsigned)digest[1] << 8) % PLACES];
}

static struct answer copy_answer(const struct answer *answer)
{
    struct answer copy = *answer;

    if (answer->memory.data)
        copy.memory = str_dup(answer->memory);
    return copy;
}

static void drop(struct remembered *remembered)
{
    if (remembered)
        answer_fini(&remembered->answer);
    mem_free(remembered);
}

static bool recall(struct cache *cache, const uint8_t digest[32], struct answer *answer)
{
    const struct remembered *remembered;
    bool is_found;

    pthread_mutex_lock(&cache->mutex);
    remembered = *place_of(cache, digest);
    is_found = remembered && memcmp(remembered->digest, digest, 32) == 0 &&
               clock_mono_ms() < remembered->until_ms;
    if (is_found)
        *answer = copy_answer(&remembered->answer);
    pthread_mutex_unlock(&cache->mutex);
    return is_found;
}

static void remember(struct cache *cache, const uint8_t digest[32], const struct answer *answer)
{
    struct remembered *remembered = mem_alloc(sizeof *remembered);
    struct remembered **place = place_of(cache, digest);

    memcpy(remembered->digest, digest, 32);
    remembered->until_ms = clock_mono_ms() + cache->settings.ttl_ms;
    remembered->answer = copy_answer(answer);
    pthread_mutex_lock(&cache->mutex);
    drop(*place);
    *place = remembered;
    pthread_mutex_unlock(&cache->mutex);
}

static void cache_ask(struct auth_backend *backend, const struct question *question,
                      struct answer *answer)
{
    struct cache *cache = CONTAINER_OF(backend, struct cache, base);
    uint8_t digest[32];

    digest_of(question, digest);
    if (recall(cache, digest, answer))
        return;
    backend_ask(cache->inner, question, answer);
    if (answer->verdict == VERDICT_YES ||
        (answer->verdict == VERDICT_NO && cache->settings.keeps_refusals))
        remember(cache, digest, answer);
}

static void cache_free(struct auth_backend *backend)
{
    struct cache *cache = CONTAINER_OF(backend, struct cache, base);

    for (size_t i = 0; i < PLACES; i++)
        drop(cache->places[i]);
    pthread_mutex_destroy(&cache->mutex);
    mem_free(cache);
}

static const struct auth_backend_ops cache_ops = {
    .name = "cache", .ask = cache_ask, .free = cache_free};

struct auth_backend *cache_backend_new(const struct cache_settings *settings,
                                       struct auth_backend *inner)
{
    struct cache *cache = mem_alloc_zero(sizeof *cache);

    cache->base.ops = &cache_ops;
    cache->base.authorizes_tags = inner->authorizes_tags;
    cache->base.requests_max = inner->requests_max;
    cache->inner = inner;
    cache->settings = *settings;
    pthread_mutex_init(&cache->mutex, NULL);
    return &cache->base;
}

void cache_backend_clear(struct auth_backend *backend)
{
    struct cache *cache;

    if (backend->ops != &cache_ops)
        return;
    cache = CONTAINER_OF(backend, struct cache, base);
    pthread_mutex_lock(&cache->mutex);
    for (size_t i = 0; i < PLACES; i++) {
        drop(cache->places[i]);
        cache->places[i] = NULL;
    }
    pthread_mutex_unlock(&cache->mutex);
}

bool cache_backend_is_of(const struct auth_backend *backend, const struct auth_backend *inner)
{
    return backend->ops == &cache_ops && CONTAINER_OF(backend, struct cache, base)->inner == inner;
}
