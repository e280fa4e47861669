/* SPDX-License-Identifier: Apache-2.0 */
/* Revocation lists are read from files and directories. A bad file holds up neither the other lists nor a renewed certificate. */
#include "base/bug.h"
#include "base/err.h"
#include "base/log.h"
#include "io/tls_internal.h"

#include <dirent.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>

struct loading {
    X509_LOOKUP *lookup;
    char *error; /* It names the last bad file, and is empty if there was none. */
};

static bool complain(const struct loading *self, const char *path)
{
    (void)!tls_complain(self->error, "cannot use the revocation list", path);
    return false;
}

static bool load_file(const struct loading *self, const char *path)
{
    return X509_load_crl_file(self->lookup, path, X509_FILETYPE_PEM) > 0 || complain(self, path);
}

/* Loads the files HASH.rN that "openssl rehash" makes, and returns whether one was good. OpenSSL's own lookup for such
 * directories would also trust the certificates that lie there. */
static bool load_hashed_files(const struct loading *self, const char *directory, DIR *entries)
{
    char path[PATH_MAX];
    bool has_some = false;

    for (const struct dirent *entry; (entry = readdir(entries));) {
        if (fnmatch("+([0-9a-f]).r+([0-9])", entry->d_name, FNM_EXTMATCH) != 0)
            continue;
        (void)snprintf(path, sizeof path, "%s/%s", directory, entry->d_name);
        has_some |= load_file(self, path);
    }
    return has_some;
}

static bool load_path(const struct loading *self, const char *path, bool may_be_empty)
{
    DIR *entries = opendir(path);
    bool has_some;

    if (!entries)
        return load_file(self, path);
    has_some = load_hashed_files(self, path, entries);
    (void)closedir(entries);
    return has_some || may_be_empty || (self->error[0] == '\0' && complain(self, path));
}

static bool has_successor(X509_STORE *store, const X509_CRL *list)
{
    const STACK_OF(X509_OBJECT) *objects = X509_STORE_get0_objects(store);

    for (int i = 0; i < sk_X509_OBJECT_num(objects); i++) {
        const X509_CRL *fresh = X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(objects, i));

        if (fresh && tls_list_replaces(fresh, list))
            return true;
    }
    return false;
}

/* Nothing tells which list a bad file had, so all stay that no good file has replaced. Handshakes still use `former`. */
static void keep_former_lists(X509_STORE *store, X509_STORE *former)
{
    STACK_OF(X509_CRL) *kept = sk_X509_CRL_new_null();
    const STACK_OF(X509_OBJECT) * objects;

    BUG_ON(X509_STORE_lock(former) != 1, "OpenSSL cannot lock a store");
    objects = X509_STORE_get0_objects(former);
    for (int i = 0; i < sk_X509_OBJECT_num(objects); i++) {
        X509_CRL *list = X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(objects, i));

        if (list && !has_successor(store, list))
            BUG_ON(sk_X509_CRL_push(kept, list) <= 0, "OpenSSL has no memory");
    }
    (void)X509_STORE_unlock(former);
    for (int i = 0; i < sk_X509_CRL_num(kept); i++)
        BUG_ON(X509_STORE_add_crl(store, sk_X509_CRL_value(kept, i)) != 1, "OpenSSL has no memory");
    sk_X509_CRL_free(kept);
}

int tls_load_lists(SSL_CTX *ssl, const struct tls_revocations *lists, const SSL_CTX *former,
                   char *error)
{
    X509_STORE *store = SSL_CTX_get_cert_store(ssl);
    char complaint[TLS_ERROR_MAX] = "";
    struct loading self = {X509_STORE_add_lookup(store, X509_LOOKUP_file()), complaint};
    bool may_be_empty =
        lists->check == TLS_REVOCATION_BEST_EFFORT || lists->download_ms > 0 || lists->count > 1;
    bool is_usable = true;

    for (uint32_t i = 0; i < lists->count && (is_usable || former); i++)
        is_usable = load_path(&self, lists->paths[i], may_be_empty);
    if (complaint[0] == '\0')
        return 0;
    /* Without the list, best_effort would admit all that it revokes, while the other checks refuse its CA's clients. */
    if (!former && (!is_usable || lists->check == TLS_REVOCATION_BEST_EFFORT)) {
        (void)snprintf(error, TLS_ERROR_MAX, "%s", complaint);
        return ERR_USAGE;
    }
    if (former)
        keep_former_lists(store, SSL_CTX_get_cert_store(former));
    log_warn_rarely("a certificate revocation list cannot be read, and only one that was read "
                    "before stands in for it; correct or remove the file",
                    "error=\"%s\"", complaint);
    return 0;
}
