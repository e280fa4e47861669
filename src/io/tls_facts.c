/* SPDX-License-Identifier: Apache-2.0 */
/* Ciphers and certificates by the names that RabbitMQ gives them. */
#include "io/stream.h"
#include "io/tls_internal.h"

#include <arpa/inet.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>

struct name_of {
    int nid;
    const char *name;
};

static const char *find_name(const struct name_of *names, size_t count, int nid)
{
    for (size_t i = 0; i < count; i++)
        if (names[i].nid == nid)
            return names[i].name;
    return "unknown";
}

static const char *protocol_name(int version)
{
    static const struct name_of names[] = {{TLS1_VERSION, "tlsv1"},
                                           {TLS1_1_VERSION, "tlsv1.1"},
                                           {TLS1_2_VERSION, "tlsv1.2"},
                                           {TLS1_3_VERSION, "tlsv1.3"}};
    return find_name(names, ARRAY_LEN(names), version);
}

static const char *exchange_name(const SSL_CIPHER *cipher)
{
    bool is_ecdsa = SSL_CIPHER_get_auth_nid(cipher) == NID_auth_ecdsa;
    const struct name_of names[] = {
        {NID_kx_any, "any"},
        {NID_kx_ecdhe, is_ecdsa ? "ecdhe_ecdsa" : "ecdhe_rsa"},
        {NID_kx_dhe, SSL_CIPHER_get_auth_nid(cipher) == NID_auth_dss ? "dhe_dss" : "dhe_rsa"},
        {NID_kx_rsa, "rsa"}};
    return find_name(names, ARRAY_LEN(names), SSL_CIPHER_get_kx_nid(cipher));
}

static const char *cipher_name(const SSL_CIPHER *cipher)
{
    static const struct name_of names[] = {{NID_aes_128_gcm, "aes_128_gcm"},
                                           {NID_aes_256_gcm, "aes_256_gcm"},
                                           {NID_chacha20_poly1305, "chacha20_poly1305"},
                                           {NID_aes_128_ccm, "aes_128_ccm"},
                                           {NID_aes_256_ccm, "aes_256_ccm"},
                                           {NID_aes_128_cbc, "aes_128_cbc"},
                                           {NID_aes_256_cbc, "aes_256_cbc"}};
    return find_name(names, ARRAY_LEN(names), SSL_CIPHER_get_cipher_nid(cipher));
}

static const char *hash_name(const SSL_CIPHER *cipher)
{
    static const struct name_of names[] = {
        {NID_sha1, "sha"}, {NID_sha256, "sha256"}, {NID_sha384, "sha384"}};

    return SSL_CIPHER_is_aead(cipher)
               ? "aead"
               : find_name(names, ARRAY_LEN(names), SSL_CIPHER_get_digest_nid(cipher));
}

struct tls_suite tls_suite_of(const SSL_CIPHER *cipher)
{
    static const struct name_of prfs[] = {
        {NID_md5_sha1, "default_prf"}, {NID_sha256, "sha256"}, {NID_sha384, "sha384"}};
    const EVP_MD *prf = SSL_CIPHER_get_handshake_digest(cipher);

    return (struct tls_suite){
        .name = SSL_CIPHER_get_name(cipher),
        .key_exchange = exchange_name(cipher),
        .cipher = cipher_name(cipher),
        .mac = hash_name(cipher),
        .prf = find_name(prfs, ARRAY_LEN(prfs), prf ? EVP_MD_get_type(prf) : NID_md5_sha1),
    };
}

/* ---- certificates ---- */

/* "CN=anna,O=client", as RFC 4514 has it. False: it is too long. */
static bool write_name(const X509_NAME *name, char out[TLS_NAME_MAX])
{
    BIO *text = BIO_new(BIO_s_mem());
    int len = -1;

    out[0] = '\0';
    if (text && X509_NAME_print_ex(text, name, 0, XN_FLAG_RFC2253) >= 0 &&
        BIO_pending(text) < (int)TLS_NAME_MAX)
        len = BIO_read(text, out, (int)TLS_NAME_MAX - 1);
    BIO_free(text);
    out[MAX(len, 0)] = '\0';
    return len > 0;
}

static void write_time(const ASN1_TIME *time, char out[24])
{
    struct tm parts = {0};

    (void)ASN1_TIME_to_tm(time, &parts);
    (void)strftime(out, 24, "%Y-%m-%dT%H:%M:%SZ", &parts);
}

static void write_serial(const X509 *certificate, char *out, size_t cap)
{
    BIGNUM *number = ASN1_INTEGER_to_BN(X509_get0_serialNumber(certificate), NULL);
    char *digits = number ? BN_bn2hex(number) : NULL;

    if (digits) /* OpenSSL writes whole bytes, and RabbitMQ has no leading zero. */
        (void)snprintf(out, cap, "%s", digits + (digits[0] == '0' && digits[1] != '\0'));
    OPENSSL_free(digits);
    BN_free(number);
}

void tls_facts_of_certificate(const X509 *certificate, struct tls_facts *out)
{
    char begin[24];
    char end[24];

    (void)write_name(X509_get_subject_name(certificate), out->subject);
    (void)write_name(X509_get_issuer_name(certificate), out->issuer);
    write_time(X509_get0_notBefore(certificate), begin);
    write_time(X509_get0_notAfter(certificate), end);
    (void)snprintf(out->validity, sizeof out->validity, "%s - %s", begin, end);
    write_serial(certificate, out->serial, sizeof out->serial);
}

bool tls_facts_read(const struct stream *stream, struct tls_facts *out)
{
    const struct tls_transport *transport = tls_transport_of(stream);
    const SSL_CIPHER *cipher = transport ? SSL_get_current_cipher(transport->ssl) : NULL;
    const X509 *certificate;

    if (!cipher)
        return false;
    *out = (struct tls_facts){
        .protocol = protocol_name(SSL_version(transport->ssl)),
        .key_exchange = exchange_name(cipher),
        .cipher = cipher_name(cipher),
        .hash = hash_name(cipher),
    };
    certificate = SSL_get0_peer_certificate(transport->ssl);
    if (certificate)
        tls_facts_of_certificate(certificate, out);
    return true;
}

bool tls_facts_to_show(const struct stream *stream, struct tls_facts *out)
{
    const struct tls_words *words = &stream->proxied.tls;

    if (tls_facts_read(stream, out))
        return true;
    *out = (struct tls_facts){.protocol = words->protocol,
                              .key_exchange = words->key_exchange,
                              .cipher = words->cipher,
                              .hash = words->hash};
    return words->protocol != NULL;
}

/* ---- the name of a user ---- */

static bool add_text(const ASN1_STRING *value, char out[TLS_NAME_MAX])
{
    unsigned char *text = NULL;
    int len = ASN1_STRING_to_UTF8(&text, value);
    size_t used = strlen(out);
    /* A NUL would make two names look like one. */
    bool is_good =
        len > 0 && used + (size_t)len + 2 < TLS_NAME_MAX && memchr(text, '\0', (size_t)len) == NULL;

    if (is_good)
        (void)snprintf(out + used, TLS_NAME_MAX - used, "%s%.*s", used ? "," : "", len, text);
    OPENSSL_free(text);
    return is_good;
}

static bool read_common_names(const X509 *certificate, char out[TLS_NAME_MAX])
{
    const X509_NAME *subject = X509_get_subject_name(certificate);
    int at = -1;

    while ((at = X509_NAME_get_index_by_NID(subject, NID_commonName, at)) >= 0)
        if (!add_text(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)), out))
            return false;
    return out[0] != '\0';
}

static bool read_address(const ASN1_OCTET_STRING *bytes, char out[TLS_NAME_MAX])
{
    int len = ASN1_STRING_length(bytes);

    return (len == 4 || len == 16) && inet_ntop(len == 4 ? AF_INET : AF_INET6,
                                                ASN1_STRING_get0_data(bytes), out, TLS_NAME_MAX);
}

static bool read_alternative(const GENERAL_NAME *name, char out[TLS_NAME_MAX])
{
    const ASN1_TYPE *other;

    if (name->type == GEN_IPADD)
        return read_address(name->d.iPAddress, out);
    if (name->type != GEN_OTHERNAME)
        return add_text(name->d.ia5, out); /* dns, email and uri are texts alike */
    other = name->d.otherName->value;
    return (other->type == V_ASN1_UTF8STRING || other->type == V_ASN1_IA5STRING ||
            other->type == V_ASN1_PRINTABLESTRING) &&
           add_text(other->value.asn1_string, out);
}

static bool read_alternatives(const X509 *certificate, enum tls_name_source source, uint32_t index,
                              char out[TLS_NAME_MAX])
{
    static const int types[] = {[TLS_SAN_DNS] = GEN_DNS,
                                [TLS_SAN_IP] = GEN_IPADD,
                                [TLS_SAN_EMAIL] = GEN_EMAIL,
                                [TLS_SAN_URI] = GEN_URI,
                                [TLS_SAN_OTHER] = GEN_OTHERNAME};
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    bool is_found = false;

    for (int i = 0; i < sk_GENERAL_NAME_num(names) && !is_found; i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        if (name->type == types[source] && index-- == 0) {
            is_found = read_alternative(name, out);
            break;
        }
    }
    GENERAL_NAMES_free(names);
    return is_found;
}

const char *tls_user_name(const struct stream *stream, enum tls_name_source source, uint32_t index,
                          char out[TLS_NAME_MAX])
{
    const struct tls_transport *transport = tls_transport_of(stream);
    const X509 *certificate = transport ? SSL_get0_peer_certificate(transport->ssl) : NULL;
    bool is_found;

    out[0] = '\0';
    if (!transport)
        return "not a TLS-enabled connection";
    if (!certificate)
        return "connection peer presented no TLS (x.509) certificate";
    /* Without a check anybody could write any name into it. */
    if (!(SSL_get_verify_mode(transport->ssl) & SSL_VERIFY_PEER) ||
        SSL_get_verify_result(transport->ssl) != X509_V_OK)
        return "TLS configuration is unsafe: the certificate was not verified";
    if (source == TLS_DISTINGUISHED_NAME)
        is_found = write_name(X509_get_subject_name(certificate), out);
    else if (source == TLS_COMMON_NAME)
        is_found = read_common_names(certificate, out);
    else
        is_found = read_alternatives(certificate, source, index, out);
    return is_found ? NULL : "no name found";
}
