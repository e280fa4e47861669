/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the CA that has signed a certificate, and the revocation list that counts for it.
 *
 * OpenSSL takes the first CA whose name fits, unless the certificate names its issuer's key. But a CA that is replaced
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

static X509 *find_signer(STACK_OF(X509) * candidates, X509 *certificate)
{
    X509 *signer = NULL;

    for (int i = 0; i < sk_X509_num(candidates) && (!signer || is_expired(signer)); i++)
        if (has_signed(sk_X509_value(candidates, i), certificate))
            signer = sk_X509_value(candidates, i);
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

/* What a list says of a certificate, from the least to the most binding. */
enum verdict { VERDICT_NONE, VERDICT_FOR_NOW, VERDICT_FOR_GOOD };

/* A delta list says nothing of the certificates that it does not name. Only a hold can be lifted by a later list. */
static enum verdict verdict_of(X509_CRL *list, X509 *certificate, EVP_PKEY *issuer_key)
{
    X509_REVOKED *entry;
    ASN1_ENUMERATED *reason;
    bool is_held;
    int found;

    if (X509_CRL_verify(list, issuer_key) != 1)
        return VERDICT_NONE;
    found = X509_CRL_get0_by_cert(list, &entry, certificate);
    if (found == 0 && X509_CRL_get_ext_by_NID(list, NID_delta_crl, -1) >= 0)
        return VERDICT_NONE;
    if (found != 1)
        return VERDICT_FOR_NOW;
    reason = X509_REVOKED_get_ext_d2i(entry, NID_crl_reason, NULL, NULL);
    is_held = reason && ASN1_ENUMERATED_get(reason) == CRL_REASON_CERTIFICATE_HOLD;
    ASN1_ENUMERATED_free(reason);
    return is_held ? VERDICT_FOR_NOW : VERDICT_FOR_GOOD;
}

static void keep_most_binding(STACK_OF(X509_CRL) * lists, X509 *certificate, EVP_PKEY *issuer_key)
{
    enum verdict most = VERDICT_FOR_NOW;

    for (int i = sk_X509_CRL_num(lists); i-- > 0;) {
        enum verdict verdict = verdict_of(sk_X509_CRL_value(lists, i), certificate, issuer_key);

        while (verdict > most && sk_X509_CRL_num(lists) > i + 1)
            X509_CRL_free(sk_X509_CRL_pop(lists));
        if (verdict < most)
            X509_CRL_free(sk_X509_CRL_delete(lists, i));
        most = MAX(most, verdict);
    }
}

/* OpenSSL looks a certificate up in only one list of its issuer's name. That could be a namesake's, a delta, or an older
 * one, and so admit a revoked client. It asks for the lists of the certificate at the current depth. */
static STACK_OF(X509_CRL) * find_lists(const X509_STORE_CTX *verification, const X509_NAME *name)
{
    STACK_OF(X509_CRL) *lists = X509_STORE_CTX_get1_crls(verification, name);
    STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(verification);
    int depth = X509_STORE_CTX_get_error_depth(verification);
    X509 *issuer = sk_X509_value(chain, MIN(depth + 1, sk_X509_num(chain) - 1));

    (void)ERR_set_mark();
    if (sk_X509_CRL_num(lists) > 1 || has_namesakes(verification, name))
        keep_most_binding(lists, sk_X509_value(chain, depth), X509_get0_pubkey(issuer));
    (void)ERR_pop_to_mark();
    return lists;
}

/* The count bounds the walk, because CAs may have signed each other. */
void tls_complete_chain(SSL_CTX *ssl, const struct tls_settings *settings)
{
    X509 *last = SSL_CTX_get0_certificate(ssl);
    STACK_OF(X509) *chain = NULL;
    STACK_OF(X509) * authorities;

    (void)SSL_CTX_get0_chain_certs(ssl, &chain);
    if (sk_X509_num(chain) > 0)
        return;
    authorities = tls_read_authorities(settings);
    for (int count = 0; count < sk_X509_num(authorities); count++) {
        last = find_signer(authorities, last);
        if (!last || (X509_get_extension_flags(last) & EXFLAG_SS) ||
            SSL_CTX_add1_chain_cert(ssl, last) != 1)
            break;
    }
    sk_X509_pop_free(authorities, X509_free);
    ERR_clear_error();
}

void tls_tell_namesakes_apart(X509_STORE *store)
{
    X509_STORE_set_lookup_crls(store, find_lists);
    X509_STORE_set_get_issuer(store, find_issuer);
}
