/* SPDX-License-Identifier: Apache-2.0 */
/* The port's own certificates are those of a new connection, and its authorities are read from their file. */
#include "io/tls_certificates.h"

#include "base/bug.h"
#include "io/tls_der.h"
#include "io/tls_internal.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <time.h>

/* A date that cannot be read lies in the past, so that its certificate counts as expired. */
static int64_t seconds_of(const ASN1_TIME *moment)
{
    struct tm parts;
    return ASN1_TIME_to_tm(moment, &parts) == 1 ? timegm(&parts) : 0;
}

struct tls_period tls_period_of(const X509 *certificate)
{
    return (struct tls_period){seconds_of(X509_get0_notBefore(certificate)),
                               seconds_of(X509_get0_notAfter(certificate))};
}

/* Returns the place for the next one. */
static struct tls_certificate **append(struct tls_certificate **place, X509 *x509,
                                       struct arena *arena)
{
    struct tls_certificate *certificate = arena_take(arena, sizeof *certificate);
    BIO *text = BIO_new(BIO_s_mem());
    char *data;
    long len;

    BUG_ON(!text || PEM_write_bio_X509(text, x509) != 1, "OpenSSL writes no certificate");
    len = BIO_get_mem_data(text, &data);
    certificate->pem = arena_copy(arena, str_of(data, (size_t)len));
    certificate->begins_s = seconds_of(X509_get0_notBefore(x509));
    certificate->ends_s = seconds_of(X509_get0_notAfter(x509));
    BIO_free(text);
    *place = certificate;
    return &certificate->next;
}

static void read_own(struct tls_context *context, struct arena *arena,
                     struct tls_certificate **place)
{
    SSL *ssl = tls_connection_new(context);
    STACK_OF(X509) *chain = NULL;

    place = append(place, SSL_get_certificate(ssl), arena);
    (void)SSL_get0_chain_certs(ssl, &chain);
    for (int i = 0; i < sk_X509_num(chain); i++)
        place = append(place, sk_X509_value(chain, i), arena);
    SSL_free(ssl);
}

static STACK_OF(X509) * read_file(const char *name)
{
    STACK_OF(X509) *all = sk_X509_new_null();
    BIO *file = BIO_new_file(name, "r");
    X509 *x509;

    while (file && (x509 = PEM_read_bio_X509_AUX(file, NULL, NULL, NULL)))
        BUG_ON(sk_X509_push(all, x509) <= 0, "OpenSSL has no memory");
    BIO_free(file);
    return all;
}

STACK_OF(X509) * tls_read_authorities(const struct tls_settings *settings)
{
    STACK_OF(X509) *all = NULL;

    if (settings->der.authorities)
        all = tls_der_certificates(settings->der.authorities);
    else if (settings->authorities_file)
        all = read_file(settings->authorities_file);
    ERR_clear_error(); /* the end of the file is an error to OpenSSL */
    return all;
}

static void read_authorities(const struct tls_settings *settings, struct arena *arena,
                             struct tls_certificate **place)
{
    STACK_OF(X509) *all = tls_read_authorities(settings);

    for (int i = 0; i < sk_X509_num(all); i++)
        place = append(place, sk_X509_value(all, i), arena);
    sk_X509_pop_free(all, X509_free);
}

static int64_t end_of(const X509_CRL *list)
{
    return X509_CRL_get0_nextUpdate(list) ? seconds_of(X509_CRL_get0_nextUpdate(list)) : INT64_MAX;
}

static bool is_superseded(const X509_CRL *list, STACK_OF(X509_OBJECT) * objects)
{
    for (int i = 0; i < sk_X509_OBJECT_num(objects); i++) {
        const X509_CRL *other = X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(objects, i));
        if (other && X509_CRL_cmp(list, other) == 0 && end_of(other) > end_of(list))
            return true;
    }
    return false;
}

/* These are the lists in use, which differ from the files if those cannot be read. */
static struct tls_period read_first_list(struct tls_context *context)
{
    SSL *ssl = tls_connection_new(context);
    X509_STORE *store = SSL_CTX_get_cert_store(SSL_get_SSL_CTX(ssl));
    struct tls_period first = {.ends_s = INT64_MAX};
    STACK_OF(X509_OBJECT) * objects;

    BUG_ON(X509_STORE_lock(store) != 1, "OpenSSL cannot lock a store");
    objects = X509_STORE_get0_objects(store);
    for (int i = 0; i < sk_X509_OBJECT_num(objects); i++) {
        const X509_CRL *list = X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(objects, i));
        if (list && end_of(list) < first.ends_s && !is_superseded(list, objects))
            first = (struct tls_period){seconds_of(X509_CRL_get0_lastUpdate(list)), end_of(list)};
    }
    (void)X509_STORE_unlock(store);
    SSL_free(ssl);
    return first;
}

static bool needs_current_lists(const struct tls_settings *settings)
{
    const struct tls_revocations *lists = &settings->revocations;

    return settings->asks_client && lists->count > 0 && lists->download_ms == 0 &&
           lists->check != TLS_REVOCATION_BEST_EFFORT;
}

void tls_certificates_read(struct tls_context *context, struct arena *arena,
                           struct tls_certificates *out)
{
    const struct tls_settings *settings = tls_context_settings(context);

    tls_context_refresh(context);
    *out = (struct tls_certificates){
        .own.name = arena_copy(arena, str_from_c(settings->certificate_file)).data};
    read_own(context, arena, &out->own.first);
    if (needs_current_lists(settings)) {
        out->lists = arena_copy(arena, str_from_c(settings->revocations.paths[0])).data;
        out->first_list = read_first_list(context);
    }
    if (!settings->authorities_file)
        return;
    out->authorities.name = arena_copy(arena, str_from_c(settings->authorities_file)).data;
    read_authorities(settings, arena, &out->authorities.first);
}
