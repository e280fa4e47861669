/* SPDX-License-Identifier: Apache-2.0 */
/* Equal cookies give equal bytes, so nobody has to send a certificate round. It has no end in practice: nodes may disagree
 * about the time, and who has the cookie could make a new one anyway.
 * Nodes of different releases trust each other only while those bytes stay the same, including the dates. */
#include "cluster/net/authority.h"

#include "base/err.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Another salt or other costs are another cluster. */
#define SALT "tokkimq cluster 1"
#define SCRYPT_N 32768U
#define SCRYPT_R 8U
#define SCRYPT_P 1U
#define SCRYPT_MEMORY (64U << 20)

/* NULL: it cannot be made; so below. */
static EVP_PKEY *make_key(const struct cookie *cookie)
{
    struct authority_cache own = {.mutex = PTHREAD_MUTEX_INITIALIZER};
    struct authority_cache *cache = cookie->cache ? cookie->cache : &own;
    EVP_PKEY *key = NULL;

    pthread_mutex_lock(&cache->mutex);
    if (!cache->has_seed)
        cache->has_seed =
            EVP_PBE_scrypt(cookie->text, strlen(cookie->text), (const unsigned char *)SALT,
                           sizeof SALT - 1, SCRYPT_N, SCRYPT_R, SCRYPT_P, SCRYPT_MEMORY,
                           cache->seed, sizeof cache->seed) == 1;
    if (cache->has_seed)
        key = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, cache->seed, sizeof cache->seed);
    pthread_mutex_unlock(&cache->mutex);
    OPENSSL_cleanse(own.seed, sizeof own.seed);
    return key;
}

/* Of whoever has `key`, with a name that says what it is for. */
static bool fill_certificate(X509 *certificate, const char *name, uint64_t serial, EVP_PKEY *key)
{
    X509_NAME *subject = X509_get_subject_name(certificate);

    return X509_set_version(certificate, X509_VERSION_3) == 1 &&
           ASN1_INTEGER_set_uint64(X509_get_serialNumber(certificate), serial) == 1 &&
           ASN1_TIME_set_string_X509(X509_getm_notBefore(certificate), "20000101000000Z") == 1 &&
           ASN1_TIME_set_string_X509(X509_getm_notAfter(certificate), "99991231235959Z") == 1 &&
           X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_ASC, (const unsigned char *)name, -1,
                                      -1, 0) == 1 &&
           X509_set_pubkey(certificate, key) == 1;
}

/* By the authority itself, too. */
static bool sign(X509 *certificate, X509_NAME *authority, EVP_PKEY *authority_key)
{
    return X509_set_issuer_name(certificate, authority) == 1 &&
           X509_sign(certificate, authority_key, NULL) > 0;
}

static X509 *make_certificate(EVP_PKEY *key)
{
    X509 *certificate = X509_new();
    X509_EXTENSION *signs =
        X509V3_EXT_conf_nid(NULL, NULL, NID_basic_constraints, "critical,CA:TRUE");
    bool is_good = certificate && signs &&
                   fill_certificate(certificate, "TokkiMQ cluster", 1, key) &&
                   X509_add_ext(certificate, signs, -1) == 1 &&
                   sign(certificate, X509_get_subject_name(certificate), key);

    X509_EXTENSION_free(signs);
    if (is_good)
        return certificate;
    X509_free(certificate);
    return NULL;
}

static bool equip_with(EVP_PKEY *key, struct ssl_ctx_st *ssl)
{
    X509 *certificate = key ? make_certificate(key) : NULL;
    bool is_good = certificate && SSL_CTX_set_min_proto_version(ssl, TLS1_3_VERSION) == 1 &&
                   SSL_CTX_use_certificate(ssl, certificate) == 1 &&
                   SSL_CTX_use_PrivateKey(ssl, key) == 1 &&
                   X509_STORE_add_cert(SSL_CTX_get_cert_store(ssl), certificate) == 1;

    SSL_CTX_set_verify(ssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    X509_free(certificate);
    return is_good;
}

bool authority_equip(const struct cookie *cookie, struct ssl_ctx_st *ssl)
{
    EVP_PKEY *key = make_key(cookie);
    bool is_good = equip_with(key, ssl);

    EVP_PKEY_free(key);
    return is_good;
}

/* ---- certificates of nodes ---- */

static bool add_host(GENERAL_NAMES *names, const char *host)
{
    struct in6_addr address;
    bool is_address =
        inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1;
    GENERAL_NAME *name =
        a2i_GENERAL_NAME(NULL, NULL, NULL, is_address ? GEN_IPADD : GEN_DNS, host, 0);

    if (name && sk_GENERAL_NAME_push(names, name) > 0)
        return true;
    GENERAL_NAME_free(name);
    return false;
}

static bool add_hosts(X509 *certificate, const char *const hosts[])
{
    GENERAL_NAMES *names = GENERAL_NAMES_new();
    bool is_good = names != NULL;

    for (size_t i = 0; is_good && hosts[i]; i++)
        is_good = add_host(names, hosts[i]);
    is_good = is_good && X509_add1_ext_i2d(certificate, NID_subject_alt_name, names, 0,
                                           X509V3_ADD_DEFAULT) == 1;
    GENERAL_NAMES_free(names);
    return is_good;
}

static X509 *make_node_certificate(const char *const hosts[], EVP_PKEY *key, X509 *authority,
                                   EVP_PKEY *authority_key)
{
    X509 *certificate = X509_new();
    uint64_t serial;

    if (certificate && RAND_bytes((unsigned char *)&serial, sizeof serial) == 1 &&
        fill_certificate(certificate, "TokkiMQ node", serial >> 1, key) &&
        add_hosts(certificate, hosts) &&
        sign(certificate, X509_get_subject_name(authority), authority_key))
        return certificate;
    X509_free(certificate);
    return NULL;
}

/* The certificate, or the key when that is NULL. */
static int write_file(const char *directory, const char *name, X509 *certificate, EVP_PKEY *key)
{
    char path[PATH_MAX];
    FILE *file;
    bool is_good;
    int fd;

    if (snprintf(path, sizeof path, "%s/%s", directory, name) >= PATH_MAX)
        return -ENAMETOOLONG;
    (void)unlink(path); /* an old file would keep its mode */
    fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
    if (fd < 0)
        return -errno;
    file = fdopen(fd, "w");
    if (!file) {
        close(fd);
        return -ENOMEM;
    }
    is_good = certificate ? PEM_write_X509(file, certificate) == 1
                          : PEM_write_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL) == 1;
    return fclose(file) == 0 && is_good ? 0 : -EIO;
}

int authority_issue(const struct cookie *cookie, const char *const hosts[], const char *directory)
{
    EVP_PKEY *authority_key = make_key(cookie);
    X509 *authority = authority_key ? make_certificate(authority_key) : NULL;
    EVP_PKEY *key = authority ? EVP_PKEY_Q_keygen(NULL, NULL, "ED25519") : NULL;
    X509 *certificate = key ? make_node_certificate(hosts, key, authority, authority_key) : NULL;
    int rc = certificate ? 0 : ERR_REFUSED;

    if (rc == 0)
        rc = write_file(directory, AUTHORITY_FILE, authority, NULL);
    if (rc == 0)
        rc = write_file(directory, AUTHORITY_NODE_FILE, certificate, NULL);
    if (rc == 0)
        rc = write_file(directory, AUTHORITY_KEY_FILE, NULL, key);
    X509_free(certificate);
    EVP_PKEY_free(key);
    X509_free(authority);
    EVP_PKEY_free(authority_key);
    return rc;
}
