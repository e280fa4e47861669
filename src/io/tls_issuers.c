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

void tls_tell_namesakes_apart(X509_STORE *store)
{
    X509_STORE_set_get_issuer(store, find_issuer);
}
