/* SPDX-License-Identifier: Apache-2.0 */
/* Both ends need the same cookie; nodes have names. */
#include "cluster/net/authority.h"

#include "base/logger/directory_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <openssl/ssl.h>

#include <cmocka.h>

#define COOKIE "ABCDEFGHIJKLMNOPQRST"

static SSL *make_end(const SSL_METHOD *method, const char *text, BIO *bio)
{
    SSL_CTX *context = SSL_CTX_new(method);
    struct cookie cookie = {0};
    SSL *ssl;

    assert_non_null(context);
    if (text) {
        snprintf(cookie.text, sizeof cookie.text, "%s", text);
        assert_true(authority_equip(&cookie, context));
    }
    ssl = SSL_new(context);
    SSL_CTX_free(context);
    SSL_set_bio(ssl, bio, bio);
    return ssl;
}

/* Do both ends agree? A client's certificate is looked at when the client is done already. Takes both. */
static bool shake_hands(SSL *server, SSL *client)
{
    bool is_done = false;

    for (int i = 0; i < 10 && !is_done; i++) {
        int client_rc = SSL_connect(client);
        int server_rc = SSL_accept(server);
        is_done = client_rc == 1 && server_rc == 1;
    }
    SSL_free(server);
    SSL_free(client);
    return is_done;
}

static bool agree(const char *server_cookie, const char *client_cookie)
{
    BIO *ends[2];

    assert_int_equal(BIO_new_bio_pair(&ends[0], 0, &ends[1], 0), 1);
    return shake_hands(make_end(TLS_server_method(), server_cookie, ends[0]),
                       make_end(TLS_client_method(), client_cookie, ends[1]));
}

static void the_same_cookie_is_needed(void **state)
{
    (void)state;
    assert_true(agree(COOKIE, COOKIE));
    assert_false(agree(COOKIE, "ABCDEFGHIJKLMNOPQRSU"));
    assert_false(agree(COOKIE, NULL));
}

/* Files of a node that is called so, shown to who has the cookie and calls for `host`. */
static bool find_host(const char *directory, const char *host)
{
    char path[100];
    BIO *ends[2];
    SSL *server;
    SSL *client;

    assert_int_equal(BIO_new_bio_pair(&ends[0], 0, &ends[1], 0), 1);
    server = make_end(TLS_server_method(), NULL, ends[0]);
    client = make_end(TLS_client_method(), COOKIE, ends[1]);
    snprintf(path, sizeof path, "%s/" AUTHORITY_NODE_FILE, directory);
    assert_int_equal(SSL_use_certificate_file(server, path, SSL_FILETYPE_PEM), 1);
    snprintf(path, sizeof path, "%s/" AUTHORITY_KEY_FILE, directory);
    assert_int_equal(SSL_use_PrivateKey_file(server, path, SSL_FILETYPE_PEM), 1);
    if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(client), host) != 1)
        assert_int_equal(SSL_set1_host(client, host), 1);
    return shake_hands(server, client);
}

static void a_node_has_names(void **state)
{
    char directory[] = "/tmp/tokki-authority-XXXXXX";
    const struct cookie cookie = {.text = COOKIE};
    const char *const hosts[] = {"rabbit-1.rabbit", "::1", "10.0.0.1", NULL};

    (void)state;
    assert_non_null(mkdtemp(directory));
    assert_int_equal(authority_issue(&cookie, hosts, directory), 0);
    assert_int_equal(authority_issue(&cookie, hosts, directory), 0); /* in place of the first */
    for (size_t i = 0; hosts[i]; i++)
        assert_true(find_host(directory, hosts[i]));
    assert_false(find_host(directory, "rabbit-2.rabbit"));
    assert_false(find_host(directory, "10.0.0.2"));
    assert_int_equal(remove_directory(directory), 0);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_same_cookie_is_needed),
        cmocka_unit_test(a_node_has_names),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
