/* SPDX-License-Identifier: Apache-2.0 */
/* Each value of crl_check gets the meaning that it has in Erlang's ssl. */
#include "base/bug.h"
#include "io/tls_internal.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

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
 * anchor too. Since it reads only one list, it also overlooks revocations, and the end of a hold. */
static int judge(int has_passed, X509_STORE_CTX *verification, enum tls_revocation revocation)
{
    int error = has_passed ? X509_V_OK : X509_STORE_CTX_get_error(verification);
    int depth = X509_STORE_CTX_get_error_depth(verification);
    X509 *certificate = sk_X509_value(X509_STORE_CTX_get0_chain(verification), depth);

    if (!has_passed && !is_about_revocation(error))
        return 0;
    if (revocation == TLS_REVOCATION_PEER && depth > 0)
        return has_passed;
    if (is_at_anchor(verification))
        return conclude(verification, has_passed ? check_above_anchor(verification) : X509_V_OK);
    if (tls_is_revoked(verification, certificate, tls_current_issuer(verification)))
        return conclude(verification, X509_V_ERR_CERT_REVOKED);
    if (error == X509_V_ERR_CERT_REVOKED)
        return tls_hold_is_lifted(verification, certificate) && conclude(verification, X509_V_OK);
    return has_passed ||
           (revocation == TLS_REVOCATION_BEST_EFFORT && conclude(verification, X509_V_OK));
}

static int judge_chain(int has_passed, X509_STORE_CTX *verification)
{
    return judge(has_passed, verification, TLS_REVOCATION_CHAIN);
}

static int judge_peer(int has_passed, X509_STORE_CTX *verification)
{
    return judge(has_passed, verification, TLS_REVOCATION_PEER);
}

static int judge_best_effort(int has_passed, X509_STORE_CTX *verification)
{
    return judge(has_passed, verification, TLS_REVOCATION_BEST_EFFORT);
}

/* With the extended support, lists that are split by reason cover a certificate together. */
#define CHECKS_PEER (X509_V_FLAG_CRL_CHECK | X509_V_FLAG_EXTENDED_CRL_SUPPORT)
#define CHECKS_CHAIN (CHECKS_PEER | X509_V_FLAG_CRL_CHECK_ALL)

static const struct {
    unsigned long flags;
    X509_STORE_CTX_verify_cb judge;
} checks[] = {
    [TLS_REVOCATION_CHAIN] = {CHECKS_CHAIN, judge_chain},
    [TLS_REVOCATION_PEER] = {CHECKS_PEER, judge_peer},
    [TLS_REVOCATION_BEST_EFFORT] = {CHECKS_CHAIN, judge_best_effort},
};

void tls_demand_lists(X509_STORE_CTX *verification, enum tls_revocation revocation)
{
    X509_STORE_CTX_set_flags(verification, checks[revocation].flags);
    X509_STORE_CTX_set_verify_cb(verification, checks[revocation].judge);
}

int tls_use_revocations(SSL_CTX *ssl, const struct tls_revocations *lists, const SSL_CTX *former,
                        char *error)
{
    X509_STORE *store = SSL_CTX_get_cert_store(ssl);
    int rc = tls_load_lists(ssl, lists, former, error);

    if (rc != 0)
        return rc;
    tls_offer_covering_lists(store);
    if (lists->download_ms > 0) {
        tls_use_downloads(ssl, lists->check, lists->download_ms);
    } else if (lists->count > 0) {
        (void)X509_STORE_set_flags(store, checks[lists->check].flags);
        X509_STORE_set_verify_cb(store, checks[lists->check].judge);
    }
    return 0;
}
