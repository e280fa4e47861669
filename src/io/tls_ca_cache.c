/* SPDX-License-Identifier: Apache-2.0 */
/* Parsing a machine's bundle costs far more CPU and memory than a TLS handshake, so connections share the parsed objects.
 * Each connection still has its own store, because revocation settings change a store. */
#include "io/tls_ca_cache.h"

#include "base/bug.h"
#include "base/mem.h"

#include <openssl/x509_vfy.h>
#include <pthread.h>
#include <sys/stat.h>

struct tls_ca_cache {
    pthread_mutex_t mutex; /* guards the rest */
    X509_STORE *parsed;    /* NULL: no file is cached */
    struct stat file;      /* as it was before it was parsed */
};

struct tls_ca_cache *tls_ca_cache_new(void)
{
    struct tls_ca_cache *cache = mem_alloc_zero(sizeof *cache);

    pthread_mutex_init(&cache->mutex, NULL);
    return cache;
}

void tls_ca_cache_free(struct tls_ca_cache *cache)
{
    if (!cache)
        return;
    X509_STORE_free(cache->parsed);
    pthread_mutex_destroy(&cache->mutex);
    mem_free(cache);
}

/* This compares ctime, because a file that `cp -p` has replaced can have the same mtime as before. */
static bool is_unchanged(const struct stat *before, const struct stat *now)
{
    return before->st_dev == now->st_dev && before->st_ino == now->st_ino &&
           before->st_size == now->st_size && before->st_ctim.tv_sec == now->st_ctim.tv_sec &&
           before->st_ctim.tv_nsec == now->st_ctim.tv_nsec;
}

static void parse(struct tls_ca_cache *cache, const char *path, const struct stat *file)
{
    X509_STORE_free(cache->parsed);
    cache->parsed = X509_STORE_new();
    cache->file = *file;
    BUG_ON(!cache->parsed, "OpenSSL makes no certificate store");
    if (X509_STORE_load_file(cache->parsed, path) == 1)
        return;
    X509_STORE_free(cache->parsed);
    cache->parsed = NULL;
}

static bool share_objects(X509_STORE *from, X509_STORE *to)
{
    const STACK_OF(X509_OBJECT) *objects = X509_STORE_get0_objects(from);
    bool is_added = true;

    for (int i = 0; i < sk_X509_OBJECT_num(objects) && is_added; i++) {
        const X509_OBJECT *object = sk_X509_OBJECT_value(objects, i);

        is_added = X509_OBJECT_get_type(object) == X509_LU_CRL
                       ? X509_STORE_add_crl(to, X509_OBJECT_get0_X509_CRL(object)) == 1
                       : X509_STORE_add_cert(to, X509_OBJECT_get0_X509(object)) == 1;
    }
    return is_added;
}

bool tls_ca_cache_load(struct tls_ca_cache *cache, const char *path, X509_STORE *store)
{
    struct stat file;
    bool is_loaded;

    if (!cache || stat(path, &file) != 0)
        return X509_STORE_load_file(store, path) == 1;
    pthread_mutex_lock(&cache->mutex);
    if (!cache->parsed || !is_unchanged(&cache->file, &file))
        parse(cache, path, &file);
    is_loaded = cache->parsed && share_objects(cache->parsed, store);
    pthread_mutex_unlock(&cache->mutex);
    return is_loaded;
}
