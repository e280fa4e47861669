/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the CA that has signed a certificate.
 *
 * OpenSSL takes the first CA whose name fits, unless the certificate names its issuer's key. But a CA that is replaced
 * often keeps its name, and both are trusted for a while. So among namesakes, the signature decides, as in Erlang. */
#include "base/clock.h"
#include "io/tls_certificates.h"
#include "io/tls_internal.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

/* A CA's renewal is preferred this long before its end, because clocks differ and a port reads its files only now and then. */
#define RENEWAL_LEAD_S 3600

static bool has_signed(X509 *authority, X509 *certificate)
{
    return X509_check_issued(authority, certificate) == X509_V_OK &&
           X509_verify(certificate, X509_get0_pubkey(authority)) == 1;
}

enum fitness { FITNESS_INVALID, FITNESS_ENDS_SOON, FITNESS_LASTS };

static enum fitness fitness_of(const X509 *authority)
{
    struct tls_period period = tls_period_of(authority);
    int64_t now_s = (int64_t)clock_wall_s();

    if (now_s < period.begins_s || now_s >= period.ends_s)
        return FITNESS_INVALID;
    return now_s < period.ends_s - RENEWAL_LEAD_S ? FITNESS_LASTS : FITNESS_ENDS_SOON;
}

/* The order decides among equals, because they may lead to different roots. */
X509 *tls_find_signer(const STACK_OF(X509) * candidates, X509 *certificate)
{
    X509 *signer = NULL;

    for (int i = 0; i < sk_X509_num(candidates); i++) {
        X509 *candidate = sk_X509_value(candidates, i);

        if ((!signer || fitness_of(candidate) > fitness_of(signer)) &&
            has_signed(candidate, certificate))
            signer = candidate;
    }
    return signer;
}

/* ---- verifying ---- */

static bool is_revoked_authority(X509_STORE_CTX *verification, X509 *authority)
{
    X509 *above = NULL;
    bool is_revoked = !(X509_get_extension_flags(authority) & EXFLAG_SS) &&
                      X509_STORE_CTX_get1_issuer(&above, verification, authority) > 0 &&
                      tls_is_revoked(verification, authority, above);

    X509_free(above);
    return is_revoked;
}

/* A CA may have got a second certificate for its key, because the first one was revoked. */
static X509 *find_better_signer(X509_STORE_CTX *verification, STACK_OF(X509) * namesakes,
                                X509 *certificate)
{
    X509 *any = tls_find_signer(namesakes, certificate);
    STACK_OF(X509) *unrevoked = sk_X509_dup(namesakes);
    X509 *signer;

    for (int i = sk_X509_num(unrevoked); i-- > 0;)
        if (is_revoked_authority(verification, sk_X509_value(unrevoked, i)))
            (void)sk_X509_delete(unrevoked, i);
    signer = tls_find_signer(unrevoked, certificate);
    sk_X509_free(unrevoked);
    return signer ? signer : any;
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
    if (sk_X509_num(namesakes) > 1 &&
        (!has_signed(*issuer, certificate) || is_revoked_authority(verification, *issuer)))
        signer = find_better_signer(verification, namesakes, certificate);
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

/* ---- the own chain ---- */

/* Returns when the fitness of one of these CAs changes next. */
static int64_t next_change_s(const STACK_OF(X509) * authorities)
{
    int64_t now_s = (int64_t)clock_wall_s();
    int64_t first_s = INT64_MAX;

    for (int i = 0; i < sk_X509_num(authorities); i++) {
        struct tls_period period = tls_period_of(sk_X509_value(authorities, i));
        const int64_t changes_s[] = {period.begins_s, period.ends_s - RENEWAL_LEAD_S,
                                     period.ends_s};

        for (size_t k = 0; k < ARRAY_LEN(changes_s); k++)
            if (changes_s[k] > now_s)
                first_s = MIN(first_s, changes_s[k]);
    }
    return first_s;
}

/* The count bounds the walk, because CAs may have signed each other. */
int64_t tls_complete_chain(SSL_CTX *ssl, const struct tls_settings *settings)
{
    X509 *last = SSL_CTX_get0_certificate(ssl);
    STACK_OF(X509) *chain = NULL;
    STACK_OF(X509) * authorities;
    int64_t change_s;
    int count = 0;

    (void)SSL_CTX_get0_chain_certs(ssl, &chain);
    if (sk_X509_num(chain) > 0)
        return INT64_MAX;
    authorities = tls_read_authorities(settings);
    change_s = next_change_s(authorities);
    for (; count < sk_X509_num(authorities); count++) {
        last = tls_find_signer(authorities, last);
        if (!last || (X509_get_extension_flags(last) & EXFLAG_SS) ||
            SSL_CTX_add1_chain_cert(ssl, last) != 1)
            break;
    }
    sk_X509_pop_free(authorities, X509_free);
    ERR_clear_error();
    return count > 0 ? change_s : INT64_MAX;
}
