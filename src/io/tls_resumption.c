/* SPDX-License-Identifier: Apache-2.0 */
/* A TLS session can be resumed only for as long as a full handshake would accept its client's certificate.
 *
 * OpenSSL verifies nothing when it resumes a session. A verdict can change in two ways. A file changes: then the listener gets
 * a new context, which knows no older session or ticket. Or time passes: so each session has a deadline, the first date in
 * its chain or in the chain's revocation lists. The deadline is an absolute time inside the ticket, because TLS 1.3 gives a
 * resumed session a new ticket with a whole new lifetime. */
#include "base/bug.h"
#include "base/clock.h"
#include "io/tls_internal.h"

#include <string.h>
#include <time.h>

static int64_t now_s(void)
{
    return (int64_t)(clock_wall_ms() / 1000);
}

/* `date` may be NULL. */
static int64_t seconds_of(const ASN1_TIME *date)
{
    struct tm parts;

    return date && ASN1_TIME_to_tm(date, &parts) == 1 ? timegm(&parts) : INT64_MAX;
}

/* Returns when the certificate expires, or a list of its issuer begins or ceases to be valid. */
static int64_t next_change_s(const X509_STORE_CTX *verification, const X509 *certificate,
                             int64_t since_s)
{
    STACK_OF(X509_CRL) *lists =
        X509_STORE_CTX_get1_crls(verification, X509_get_issuer_name(certificate));
    int64_t first_s = seconds_of(X509_get0_notAfter(certificate));

    for (int i = 0; i < sk_X509_CRL_num(lists); i++) {
        const X509_CRL *list = sk_X509_CRL_value(lists, i);
        int64_t begin_s = seconds_of(X509_CRL_get0_lastUpdate(list));
        int64_t change_s = begin_s > since_s ? begin_s : seconds_of(X509_CRL_get0_nextUpdate(list));
        if (change_s >= since_s)
            first_s = MIN(first_s, change_s);
    }
    sk_X509_CRL_pop_free(lists, X509_CRL_free);
    return first_s;
}

void tls_limit_resumption(X509_STORE_CTX *verification)
{
    const SSL *ssl = X509_STORE_CTX_get_ex_data(verification, SSL_get_ex_data_X509_STORE_CTX_idx());
    /* A certificate of the trust store has no chain. */
    const STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(verification);
    SSL_SESSION *session = SSL_get_session(ssl);
#if OPENSSL_VERSION_PREREQ(3, 3)
    int64_t begin_s = SSL_SESSION_get_time_ex(session);
#else
    int64_t begin_s = SSL_SESSION_get_time(session);
#endif
    int64_t deadline_s =
        next_change_s(verification, X509_STORE_CTX_get0_cert(verification), begin_s);

    for (int i = 1; i < sk_X509_num(chain); i++)
        deadline_s = MIN(deadline_s, next_change_s(verification, sk_X509_value(chain, i), begin_s));
    BUG_ON(SSL_SESSION_set1_ticket_appdata(session, &deadline_s, sizeof deadline_s) != 1,
           "OpenSSL has no memory");
    /* TLS 1.2 also resumes without a ticket, from the cache. There the timeout counts, including its last second. */
    if (deadline_s - begin_s <= SSL_SESSION_get_timeout(session))
        (void)SSL_SESSION_set_timeout(session, (long)MAX(deadline_s - begin_s - 1, (int64_t)0));
}

static int verify_client(X509_STORE_CTX *verification, void *context)
{
    (void)context;
    if (X509_verify_cert(verification) != 1)
        return 0;
    tls_limit_resumption(verification);
    return 1;
}

/* A session without a client certificate has no deadline. */
static bool is_past_deadline(SSL_SESSION *session)
{
    int64_t deadline_s;
    void *data;
    size_t len;

    if (SSL_SESSION_get0_ticket_appdata(session, &data, &len) != 1 || len != sizeof deadline_s)
        return false;
    memcpy(&deadline_s, data, sizeof deadline_s);
    return now_s() >= deadline_s;
}

/* A ticket that is ignored leads to a full handshake. */
static SSL_TICKET_RETURN judge_ticket(SSL *ssl, SSL_SESSION *session, const unsigned char *key_name,
                                      size_t key_name_len, SSL_TICKET_STATUS status, void *context)
{
    (void)ssl;
    (void)key_name;
    (void)key_name_len;
    (void)context;
    if ((status != SSL_TICKET_SUCCESS && status != SSL_TICKET_SUCCESS_RENEW) ||
        is_past_deadline(session))
        return SSL_TICKET_RETURN_IGNORE_RENEW;
    return status == SSL_TICKET_SUCCESS ? SSL_TICKET_RETURN_USE : SSL_TICKET_RETURN_USE_RENEW;
}

void tls_guard_resumption(SSL_CTX *ssl)
{
    SSL_CTX_set_cert_verify_callback(ssl, verify_client, NULL);
    (void)SSL_CTX_set_session_ticket_cb(ssl, NULL, judge_ticket, NULL);
}
