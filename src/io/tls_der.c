/* SPDX-License-Identifier: Apache-2.0 */
/* DER states its own length, so several certificates simply follow each other. */
#include "io/tls_der.h"

#include <openssl/decoder.h>

STACK_OF(X509) * tls_der_certificates(const char *hex)
{
    long len = 0;
    unsigned char *bytes = OPENSSL_hexstr2buf(hex, &len);
    const unsigned char *at = bytes;
    STACK_OF(X509) *all = bytes && len > 0 ? sk_X509_new_null() : NULL;

    while (all && at < bytes + len) {
        X509 *one = d2i_X509(NULL, &at, bytes + len - at);
        if (!one || sk_X509_push(all, one) <= 0) {
            X509_free(one);
            sk_X509_pop_free(all, X509_free);
            all = NULL;
        }
    }
    OPENSSL_free(bytes);
    return all;
}

EVP_PKEY *tls_der_key(const char *hex, const char *type)
{
    long len = 0;
    unsigned char *bytes = OPENSSL_hexstr2buf(hex, &len);
    const unsigned char *at = bytes;
    size_t left = (size_t)len;
    EVP_PKEY *key = NULL;
    OSSL_DECODER_CTX *decoder = OSSL_DECODER_CTX_new_for_pkey(
        &key, "DER", NULL, type, type ? EVP_PKEY_KEY_PARAMETERS : EVP_PKEY_KEYPAIR, NULL, NULL);

    if (bytes && decoder)
        (void)OSSL_DECODER_from_data(decoder, &at, &left);
    OSSL_DECODER_CTX_free(decoder);
    OPENSSL_clear_free(bytes, (size_t)len);
    return key;
}

bool tls_der_use_chain(SSL_CTX *ssl, const char *hex)
{
    STACK_OF(X509) *all = tls_der_certificates(hex);
    bool is_used = all && SSL_CTX_use_certificate(ssl, sk_X509_value(all, 0)) == 1;

    for (int i = 1; is_used && i < sk_X509_num(all); i++)
        is_used = SSL_CTX_add1_chain_cert(ssl, sk_X509_value(all, i)) == 1;
    sk_X509_pop_free(all, X509_free);
    return is_used;
}

bool tls_der_use_key(SSL_CTX *ssl, const char *hex)
{
    EVP_PKEY *key = tls_der_key(hex, NULL);
    bool is_used = key && SSL_CTX_use_PrivateKey(ssl, key) == 1;

    EVP_PKEY_free(key);
    return is_used;
}

bool tls_der_use_authorities(SSL_CTX *ssl, const char *hex)
{
    STACK_OF(X509) *all = tls_der_certificates(hex);
    bool is_used = all != NULL;

    for (int i = 0; is_used && i < sk_X509_num(all); i++)
        is_used = X509_STORE_add_cert(SSL_CTX_get_cert_store(ssl), sk_X509_value(all, i)) == 1 &&
                  SSL_CTX_add_client_CA(ssl, sk_X509_value(all, i)) == 1;
    sk_X509_pop_free(all, X509_free);
    return is_used;
}
