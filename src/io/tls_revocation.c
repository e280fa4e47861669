/* SPDX-License-Identifier: Apache-2.0 */
/* Revocation lists are loaded, and each value of crl_check gets the meaning that it has in Erlang's ssl. */
#include "base/bug.h"
#include "io/tls_internal.h"

#include <dirent.h>
#include <fnmatch.h>
#include <limits.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>

/* ---- loading ---- */

/* Loads the files HASH.rN that "openssl rehash" makes, and returns their number, or -1 if one is bad. OpenSSL's own lookup
 * for such directories would also trust the certificates that lie there. */
static int load_hashed_lists(X509_LOOKUP *lookup, const char *directory, DIR *entries)
{
    char path[PATH_MAX];
    int count = 0;

    for (const struct dirent *entry; (entry = readdir(entries));) {
        if (fnmatch("+([0-9a-f]).r+([0-9])", entry->d_name, FNM_EXTMATCH) != 0)
            continue;
        (void)snprintf(path, sizeof path, "%s/%s", directory, entry->d_name);
        if (X509_load_crl_file(lookup, path, X509_FILETYPE_PEM) < 1)
            return -1;
        count++;
    }
    return count;
}

static bool load_lists(X509_STORE *store, const char *path, bool may_be_empty)
{
    X509_LOOKUP *lookup = X509_STORE_add_lookup(store, X509_LOOKUP_file());
    DIR *entries = opendir(path);
    int count;

    if (!entries)
        return X509_load_crl_file(lookup, path, X509_FILETYPE_PEM) > 0;
    count = load_hashed_lists(lookup, path, entries);
    (void)closedir(entries);
    return count > 0 || (count == 0 && may_be_empty);
}

/* ---- verifying ---- */

/* Does the error say that no usable list covers the certificate? */
static bool is_undetermined(int error)
{
    switch (error) {
    case X509_V_ERR_UNABLE_TO_GET_CRL:
    case X509_V_ERR_UNABLE_TO_GET_CRL_ISSUER:
    case X509_V_ERR_UNABLE_TO_DECRYPT_CRL_SIGNATURE:
    case X509_V_ERR_CRL_SIGNATURE_FAILURE:
    case X509_V_ERR_CRL_NOT_YET_VALID:
    case X509_V_ERR_CRL_HAS_EXPIRED:
    case X509_V_ERR_ERROR_IN_CRL_LAST_UPDATE_FIELD:
    case X509_V_ERR_ERROR_IN_CRL_NEXT_UPDATE_FIELD:
    case X509_V_ERR_KEYUSAGE_NO_CRL_SIGN:
    case X509_V_ERR_UNHANDLED_CRITICAL_CRL_EXTENSION:
    case X509_V_ERR_DIFFERENT_CRL_SCOPE:
    case X509_V_ERR_CRL_PATH_VALIDATION_ERROR:
        return true;
    default:
        return false;
    }
}

static bool is_about_revocation(int error)
{
    return error == X509_V_ERR_CERT_REVOKED || is_undetermined(error);
}

/* Is the current certificate the trusted CA at which the chain ends? */
static bool is_at_anchor(const X509_STORE_CTX *verification)
{
    int depth = X509_STORE_CTX_get_error_depth(verification);

    return depth > 0 && depth == sk_X509_num(X509_STORE_CTX_get0_chain(verification)) - 1;
}

/* An outgoing connection ends the chain at the first CA of its cacertfile. If the file also has the root above that CA, the
 * root's list still counts. Returns the error, or X509_V_OK. */
static int check_above_anchor(X509_STORE_CTX *verification)
{
    X509 *anchor = X509_STORE_CTX_get_current_cert(verification);
    X509_STORE_CTX *above;
    int error;

    if (X509_get_extension_flags(anchor) & EXFLAG_SS)
        return X509_V_OK;
    above = X509_STORE_CTX_new();
    BUG_ON(!above || X509_STORE_CTX_init(above, X509_STORE_CTX_get0_store(verification), anchor,
                                         X509_STORE_CTX_get0_untrusted(verification)) != 1,
           "OpenSSL has no memory");
    (void)X509_VERIFY_PARAM_clear_flags(X509_STORE_CTX_get0_param(above),
                                        X509_V_FLAG_PARTIAL_CHAIN);
    error = X509_verify_cert(above) == 1 ? X509_V_OK : X509_STORE_CTX_get_error(above);
    X509_STORE_CTX_free(above);
    return is_about_revocation(error) ? error : X509_V_OK;
}

static int conclude(X509_STORE_CTX *verification, int error)
{
    X509_STORE_CTX_set_error(verification, error);
    if (error == X509_V_OK)
        ERR_clear_error(); /* The handshake would fail for what a bad signature has left there. */
    return error == X509_V_OK;
}

/* OpenSSL calls this for each error, and once for each certificate that has passed. Unlike Erlang, it wants a list for the
 * anchor too. */
static int judge_chain(int has_passed, X509_STORE_CTX *verification)
{
    if (!is_at_anchor(verification))
        return has_passed;
    if (has_passed)
        return conclude(verification, check_above_anchor(verification));
    return is_about_revocation(X509_STORE_CTX_get_error(verification)) &&
           conclude(verification, X509_V_OK);
}

static int judge_best_effort(int has_passed, X509_STORE_CTX *verification)
{
    if (!has_passed && is_undetermined(X509_STORE_CTX_get_error(verification)))
        return conclude(verification, X509_V_OK);
    return judge_chain(has_passed, verification);
}

static const struct {
    unsigned long flags;
    X509_STORE_CTX_verify_cb judge;
} checks[] = {
    [TLS_REVOCATION_CHAIN] = {X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL, judge_chain},
    [TLS_REVOCATION_PEER] = {X509_V_FLAG_CRL_CHECK, NULL},
    [TLS_REVOCATION_BEST_EFFORT] = {X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL,
                                    judge_best_effort},
};

void tls_demand_lists(X509_STORE_CTX *verification, enum tls_revocation revocation)
{
    X509_STORE_CTX_set_flags(verification, checks[revocation].flags);
    if (checks[revocation].judge)
        X509_STORE_CTX_set_verify_cb(verification, checks[revocation].judge);
}

int tls_use_revocations(SSL_CTX *ssl, const struct tls_revocations *lists, char *error)
{
    X509_STORE *store = SSL_CTX_get_cert_store(ssl);
    bool may_be_empty =
        lists->check == TLS_REVOCATION_BEST_EFFORT || lists->download_ms > 0 || lists->count > 1;

    for (uint32_t i = 0; i < lists->count; i++)
        if (!load_lists(store, lists->paths[i], may_be_empty))
            return tls_complain(error, "cannot use the revocation list", lists->paths[i]);
    if (lists->download_ms > 0) {
        tls_use_downloads(ssl, lists->check, lists->download_ms);
    } else if (lists->count > 0) {
        (void)X509_STORE_set_flags(store, checks[lists->check].flags);
        X509_STORE_set_verify_cb(store, checks[lists->check].judge);
    }
    return 0;
}
