/* SPDX-License-Identifier: Apache-2.0 */
/* OpenSSL takes the first CA whose name fits, unless the certificate names its issuer's key. But a CA that is replaced
 * often keeps its name, and both are trusted for a while. So among namesakes, the signature decides, as in Erlang. */
#include "io/tls_internal.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

static bool has_signed(X509 *authority, X509 *certificate)
{
    return X509_check_issued(authority, certificate) == X509_V_OK &&
           X509_verify(certificate, X509_get0_pubkey(authority)) == 1;
}

static bool is_expired(const X509 *authority)
{
    return X509_cmp_current_time(X509_get0_notAfter(authority)) < 0;
}

static X509 *find_signer(STACK_OF(X509) * namesakes, X509 *certificate)
{
    X509 *signer = NULL;

    for (int i = 0; i < sk_X509_num(namesakes) && (!signer || is_expired(signer)); i++)
        if (has_signed(sk_X509_value(namesakes, i), certificate))
            signer = sk_X509_value(namesakes, i);
    return signer;
}

static int find_issuer(X509 **issuer, X509_STORE_CTX *verification, X509 *certificate)
{
    int rc = X509_STORE_CTX_get1_issuer(issuer, verification, certificate);
    STACK_OF(X509) * namesakes;
    X509 *signer = NULL;

    if (rc <= 0)
        return rc;
    (void)ERR_set_mark();
    namesakes = X509_STORE_CTX_get1_certs(verification, X509_get_issuer_name(certificate));
    if (sk_X509_num(namesakes) > 1 && !has_signed(*issuer, certificate))
        signer = find_signer(namesakes, certificate);
    if (signer && X509_up_ref(signer) == 1) {
        X509_free(*issuer);
        *issuer = signer;
    }
    sk_X509_pop_free(namesakes, X509_free);
    (void)ERR_pop_to_mark();
    return rc;
}

static bool has_namesakes(const X509_STORE_CTX *verification, const X509_NAME *name)
{
    STACK_OF(X509) *all =
        X509_STORE_CTX_get1_certs((X509_STORE_CTX *)(uintptr_t)verification, name);
    bool has_some = sk_X509_num(all) > 1;

    sk_X509_pop_free(all, X509_free);
    return has_some;
}

/* The same goes for revocation lists. A namesake's list would refuse good clients, or with best_effort admit revoked ones.
 * OpenSSL asks for the lists of the certificate at the current depth. */
static STACK_OF(X509_CRL) * find_lists(const X509_STORE_CTX *verification, const X509_NAME *name)
{
    STACK_OF(X509_CRL) *lists = X509_STORE_CTX_get1_crls(verification, name);
    STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(verification);
    int depth = MIN(X509_STORE_CTX_get_error_depth(verification) + 1, sk_X509_num(chain) - 1);
    EVP_PKEY *key = X509_get0_pubkey(sk_X509_value(chain, depth));

    (void)ERR_set_mark();
    if (sk_X509_CRL_num(lists) > 1 || has_namesakes(verification, name))
        for (int i = sk_X509_CRL_num(lists); i-- > 0;)
            if (X509_CRL_verify(sk_X509_CRL_value(lists, i), key) != 1)
                X509_CRL_free(sk_X509_CRL_delete(lists, i));
    (void)ERR_pop_to_mark();
    return lists;
}

void tls_tell_namesakes_apart(X509_STORE *store)
{
    X509_STORE_set_lookup_crls(store, find_lists);
    X509_STORE_set_get_issuer(store, find_issuer);
}
