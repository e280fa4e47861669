/* SPDX-License-Identifier: Apache-2.0 */
/* Revocation lists are downloaded from the distribution points that certificates name.
 *
 * A chain is first verified without any list, so only a trusted CA can make the node send a request. Then it is
 * verified again with the lists. OpenSSL cannot suspend a server's verification, and a shard must not wait. So there
 * the handshake ends, and the transport carries no data until the second verification has passed. No session is ever
 * resumed, because that would skip it. */
#include "base/bug.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "io/http_client.h"
#include "io/lookups.h"
#include "io/tls_internal.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <strings.h>

#define LIST_MAX_BYTES (64U << 20)
#define REFRESH_MS 60000U
#define RETRY_MS 1000U
#define STATUS_OK 200

/* Owner: an SSL_CTX. Thread: any. Freed by: OpenSSL, with that context. */
struct downloads {
    struct lookups *lists; /* X509_CRL, by URL */
    enum tls_revocation revocation;
    uint32_t timeout_ms;
};

/* An SSL_CTX keeps its struct downloads under this ex_data index, which is allocated once for the process. */
static pthread_once_t slot_once = PTHREAD_ONCE_INIT;
static int slot;

static void free_downloads(void *owner, void *downloads, CRYPTO_EX_DATA *data, int index,
                           long number, void *pointer)
{
    (void)owner;
    (void)data;
    (void)index;
    (void)number;
    (void)pointer;
    if (downloads)
        lookups_end(((struct downloads *)downloads)->lists);
    mem_free(downloads);
}

static void take_slot(void)
{
    slot = SSL_CTX_get_ex_new_index(0, NULL, NULL, NULL, free_downloads);
}

static const struct downloads *downloads_of(const SSL *ssl)
{
    (void)pthread_once(&slot_once, take_slot);
    return SSL_CTX_get_ex_data(SSL_get_SSL_CTX(ssl), slot);
}

/* ---- one list ---- */

/* The standard asks for DER, but some servers have PEM. */
static X509_CRL *parse_list(const struct http_reply *reply)
{
    const unsigned char *bytes = (const unsigned char *)reply->body;
    X509_CRL *list = d2i_X509_CRL(NULL, &bytes, (long)reply->len);
    BIO *text = list ? NULL : BIO_new_mem_buf(reply->body, (int)reply->len);

    if (text) /* Without a password, OpenSSL might ask the terminal for one. */
        list = PEM_read_bio_X509_CRL(text, NULL, NULL, (char[]){""});
    BIO_free(text);
    ERR_clear_error();
    return list;
}

static bool outlasts_refresh(const X509_CRL *list)
{
    const ASN1_TIME *end = X509_CRL_get0_nextUpdate(list);
    time_t refresh_s = (time_t)((clock_wall_ms() + REFRESH_MS) / 1000);

    return !end || X509_cmp_time(end, &refresh_s) > 0;
}

static void *download_list(struct lookup_task *task)
{
    const struct http_client_settings settings = {
        .total_ms = task->timeout_ms, .redirects = REDIRECTS_NO_DOWNGRADE, .stops = task->stops};
    struct http_reply reply = {.most = LIST_MAX_BYTES};
    struct http_client *client = NULL;
    X509_CRL *list = NULL;

    if (http_client_new(&settings, &client, reply.error) == 0 &&
        http_client_ask(client, task->key, NULL, &reply) == 0 && reply.status == STATUS_OK &&
        reply.len > 0)
        list = parse_list(&reply);
    if (!list && !*task->stops)
        log_warn_rarely("cannot download a certificate revocation list; check its server",
                        "url='%s' status=%ld error=\"%s\"", task->key, reply.status,
                        reply.error[0] ? reply.error : "the answer is no CRL");
    task->keep_ms = list && outlasts_refresh(list) ? REFRESH_MS : RETRY_MS;
    http_reply_fini(&reply);
    http_client_free(client);
    return list;
}

static void *share_list(void *list)
{
    (void)X509_CRL_up_ref(list);
    return list;
}

static void free_list(void *list)
{
    X509_CRL_free(list);
}

/* ---- the lists of a chain ---- */

struct collection {
    const struct downloads *downloads;
    struct lookup_wait wait;
    STACK_OF(X509_CRL) * lists;
};

/* Returns false while the list is on its way. Like Erlang, this knows only plain HTTP, since a list is signed. */
static bool collect_from(struct collection *all, const GENERAL_NAME *name)
{
    const char *url = name->type == GEN_URI
                          ? (const char *)ASN1_STRING_get0_data(name->d.uniformResourceIdentifier)
                          : "";
    void *list = NULL;
    bool is_answered = strncasecmp(url, "http://", strlen("http://")) != 0 ||
                       lookups_get(all->downloads->lists, url, all->wait, &list);

    BUG_ON(list && sk_X509_CRL_push(all->lists, list) <= 0, "OpenSSL has no memory");
    return is_answered;
}

static bool collect_for(struct collection *all, const X509 *certificate)
{
    CRL_DIST_POINTS *points =
        X509_get_ext_d2i(certificate, NID_crl_distribution_points, NULL, NULL);
    bool is_complete = true;

    for (int i = 0; i < sk_DIST_POINT_num(points); i++) {
        const DIST_POINT_NAME *point = sk_DIST_POINT_value(points, i)->distpoint;
        const GENERAL_NAMES *names = point && point->type == 0 ? point->name.fullname : NULL;

        for (int k = 0; k < sk_GENERAL_NAME_num(names); k++)
            is_complete &= collect_from(all, sk_GENERAL_NAME_value(names, k));
    }
    CRL_DIST_POINTS_free(points);
    return is_complete;
}

/* ---- verifying ---- */

static X509_STORE_CTX *new_verification(const SSL *ssl, STACK_OF(X509) * chain, bool needs_root)
{
    X509_STORE_CTX *verification = X509_STORE_CTX_new();

    BUG_ON(!verification ||
               X509_STORE_CTX_init(verification, SSL_CTX_get_cert_store(SSL_get_SSL_CTX(ssl)),
                                   sk_X509_value(chain, 0), chain) != 1,
           "OpenSSL has no memory");
    if (needs_root)
        (void)X509_VERIFY_PARAM_clear_flags(X509_STORE_CTX_get0_param(verification),
                                            X509_V_FLAG_PARTIAL_CHAIN);
    return verification;
}

static bool ends_at_root(const STACK_OF(X509) * chain)
{
    return (X509_get_extension_flags(sk_X509_value(chain, sk_X509_num(chain) - 1)) & EXFLAG_SS) !=
           0;
}

static int verify_with_lists(const SSL *ssl, STACK_OF(X509) * chain, const struct collection *all)
{
    X509_STORE_CTX *verification = new_verification(ssl, chain, ends_at_root(chain));
    int error = X509_V_OK;

    tls_add_lists(verification, all->lists);
    tls_demand_lists(verification, all->downloads->revocation);
    if (X509_verify_cert(verification) != 1)
        error = MAX(X509_STORE_CTX_get_error(verification), X509_V_ERR_UNSPECIFIED);
    X509_STORE_CTX_free(verification);
    return error;
}

static int check_chain(const SSL *ssl, STACK_OF(X509) * chain, uint64_t since_ms)
{
    struct collection all = {downloads_of(ssl), {.since_ms = since_ms}, sk_X509_CRL_new_null()};
    int count = all.downloads->revocation == TLS_REVOCATION_PEER ? 1 : sk_X509_num(chain) - 1;
    bool may_wait = !tls_transport_of_connection(ssl);
    bool is_complete = true;
    int result;

    for (int i = 0; i < count; i++)
        is_complete &= collect_for(&all, sk_X509_value(chain, i));
    all.wait.until_ms = since_ms + all.downloads->timeout_ms;
    if (!is_complete && may_wait) { /* All downloads have begun, so they share the time. */
        while (sk_X509_CRL_num(all.lists) > 0)
            X509_CRL_free(sk_X509_CRL_pop(all.lists));
        for (int i = 0; i < count; i++)
            (void)collect_for(&all, sk_X509_value(chain, i));
    }
    result = is_complete || may_wait ? verify_with_lists(ssl, chain, &all) : ERR_AGAIN;
    sk_X509_CRL_pop_free(all.lists, X509_CRL_free);
    return result;
}

/* An outgoing connection ends the chain at the first CA of its cacertfile. If the file also has the root above that CA,
 * the root's list still counts. */
int tls_check_downloads(const SSL *ssl, STACK_OF(X509) * chain, uint64_t since_ms)
{
    X509_STORE_CTX *longer = ends_at_root(chain) ? NULL : new_verification(ssl, chain, true);
    int result;

    (void)ERR_set_mark();
    if (longer && X509_verify_cert(longer) == 1)
        chain = X509_STORE_CTX_get0_chain(longer);
    result = check_chain(ssl, chain, since_ms);
    (void)ERR_pop_to_mark();
    X509_STORE_CTX_free(longer);
    return result;
}

bool tls_verify_chain(X509_STORE_CTX *verification)
{
    const SSL *ssl = X509_STORE_CTX_get_ex_data(verification, SSL_get_ex_data_X509_STORE_CTX_idx());
    uint64_t now_ms = clock_mono_ms();
    int result;

    if (X509_verify_cert(verification) != 1)
        return false;
    if (!downloads_of(ssl))
        return true;
    result = tls_check_downloads(ssl, X509_STORE_CTX_get0_chain(verification), now_ms);
    if (result == ERR_AGAIN) {
        tls_transport_of_connection(ssl)->awaits_lists_since_ms = now_ms;
        return true;
    }
    X509_STORE_CTX_set_error(verification, result);
    return result == X509_V_OK;
}

static int verify_peer(X509_STORE_CTX *verification, void *context)
{
    (void)context;
    return tls_verify_chain(verification);
}

void tls_use_downloads(SSL_CTX *ssl, enum tls_revocation revocation, uint32_t timeout_ms)
{
    const struct lookup_rules rules = {"crl-download", download_list, share_list, free_list,
                                       timeout_ms};
    struct downloads *downloads = mem_alloc(sizeof *downloads);

    *downloads = (struct downloads){lookups_new(&rules), revocation, timeout_ms};
    (void)pthread_once(&slot_once, take_slot);
    BUG_ON(SSL_CTX_set_ex_data(ssl, slot, downloads) != 1, "OpenSSL has no memory");
    SSL_CTX_set_cert_verify_callback(ssl, verify_peer, NULL);
}
