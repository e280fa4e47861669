/* SPDX-License-Identifier: Apache-2.0 */
/* Keys and signatures by OpenSSL. */
#include "auth/backend/token_key.h"

#include "base/mem.h"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>
#include <stdio.h>

/* ---- base64url ---- */

static int digit_of(char c)
{
    if (c >= 'A' && c <= 'Z')
        return c - 'A';
    if (c >= 'a' && c <= 'z')
        return c - 'a' + 26;
    if (c >= '0' && c <= '9')
        return c - '0' + 52;
    return c == '-' ? 62 : c == '_' ? 63 : -1;
}

bool base64url_decode(struct str text, struct str *out)
{
    char *bytes = mem_alloc(text.len / 4 * 3 + 4);
    uint32_t bits = 0;
    size_t len = 0;
    size_t i;

    /* RFC 7515 has no padding, but some issuers write it, and RabbitMQ takes it. */
    for (i = 0; i < 2 && text.len > 0 && text.data[text.len - 1] == '='; i++)
        text.len--;
    for (i = 0; i < text.len; i++) {
        int digit = digit_of(text.data[i]);
        if (digit < 0)
            break;
        bits = bits << 6 | (uint32_t)digit;
        if (i % 4 != 0)
            bytes[len++] = (char)(bits >> (6 - 2 * (i % 4)));
    }
    bytes[len] = '\0';
    *out = str_of(bytes, len);
    if (i == text.len && text.len % 4 != 1)
        return true;
    mem_free(bytes);
    *out = (struct str){0};
    return false;
}

/* ---- keys ---- */

/* Takes `pem`. */
static EVP_PKEY *read_pem(BIO *pem)
{
    EVP_PKEY *key = pem ? PEM_read_bio_PUBKEY(pem, NULL, NULL, NULL) : NULL;
    char no_password[] = ""; /* without one, OpenSSL would ask at the terminal */

    if (pem && !key && BIO_reset(pem) >= 0) {
        X509 *certificate = PEM_read_bio_X509(pem, NULL, NULL, NULL);
        key = certificate ? X509_get_pubkey(certificate) : NULL;
        X509_free(certificate);
    }
    if (pem && !key && BIO_reset(pem) >= 0)
        key = PEM_read_bio_PrivateKey(pem, NULL, NULL, no_password);
    BIO_free(pem);
    return key;
}

EVP_PKEY *token_key_of_file(const char *path)
{
    return read_pem(BIO_new_file(path, "r"));
}

EVP_PKEY *token_key_of_pem(const char *text)
{
    return read_pem(BIO_new_mem_buf(text, -1));
}

static struct str member(const json_t *jwk, const char *name)
{
    const char *text = json_string_value(json_object_get(jwk, name));
    struct str bytes = {0};

    /* Some issuers pad their numbers, although the standard forbids it. */
    if (text && !base64url_decode(str_of(text, strcspn(text, "=")), &bytes))
        return (struct str){0};
    return bytes;
}

static EVP_PKEY *key_of_parameters(const char *type, OSSL_PARAM_BLD *builder)
{
    OSSL_PARAM *parameters = OSSL_PARAM_BLD_to_param(builder);
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    EVP_PKEY *key = NULL;

    if (parameters && context && EVP_PKEY_fromdata_init(context) == 1 &&
        EVP_PKEY_fromdata(context, &key, EVP_PKEY_PUBLIC_KEY, parameters) != 1)
        key = NULL;
    EVP_PKEY_CTX_free(context);
    OSSL_PARAM_free(parameters);
    return key;
}

static EVP_PKEY *rsa_key(struct str modulus, struct str exponent)
{
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    BIGNUM *n = BN_bin2bn((const uint8_t *)modulus.data, (int)modulus.len, NULL);
    BIGNUM *e = BN_bin2bn((const uint8_t *)exponent.data, (int)exponent.len, NULL);
    EVP_PKEY *key = NULL;

    if (builder && n && e && OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, n) == 1 &&
        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, e) == 1)
        key = key_of_parameters("RSA", builder);
    BN_free(n);
    BN_free(e);
    OSSL_PARAM_BLD_free(builder);
    return key;
}

static EVP_PKEY *ec_key(const char *curve, struct str x, struct str y)
{
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    uint8_t point[1 + 2 * 66] = {POINT_CONVERSION_UNCOMPRESSED};
    EVP_PKEY *key = NULL;

    if (curve && x.len == y.len && x.len > 0 && x.len <= 66) {
        memcpy(point + 1, x.data, x.len);
        memcpy(point + 1 + x.len, y.data, y.len);
        if (builder &&
            OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, curve, 0) == 1 &&
            OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, point,
                                             1 + 2 * x.len) == 1)
            key = key_of_parameters("EC", builder);
    }
    OSSL_PARAM_BLD_free(builder);
    return key;
}

static EVP_PKEY *edwards_key(const char *curve, struct str x)
{
    if (!str_has_word(STR("Ed25519 Ed448"), str_from_c(curve)))
        return NULL;
    return EVP_PKEY_new_raw_public_key_ex(NULL, curve, NULL, (const uint8_t *)x.data, x.len);
}

EVP_PKEY *token_key_of_json(const json_t *jwk)
{
    const char *type = json_string_value(json_object_get(jwk, "kty"));
    bool is_rsa = type && strcmp(type, "RSA") == 0;
    struct str first = member(jwk, is_rsa ? "n" : "x");
    struct str second = member(jwk, is_rsa ? "e" : "y");
    EVP_PKEY *key = NULL;

    if (is_rsa && first.len > 0 && second.len > 0)
        key = rsa_key(first, second);
    else if (type && strcmp(type, "EC") == 0)
        key = ec_key(json_string_value(json_object_get(jwk, "crv")), first, second);
    else if (type && strcmp(type, "OKP") == 0 && first.len > 0)
        key = edwards_key(json_string_value(json_object_get(jwk, "crv")), first);
    mem_free((void *)(uintptr_t)first.data);
    mem_free((void *)(uintptr_t)second.data);
    return key;
}

EVP_PKEY *token_secret_of_json(const json_t *jwk)
{
    struct str type = str_from_c(json_string_value(json_object_get(jwk, "kty")));
    struct str decoded = member(jwk, "k");
    struct str secret = {0};
    EVP_PKEY *key = NULL;

    if (str_equals(type, STR("oct")))
        secret = decoded;
    else if (str_equals(type, STR("MAC")))
        secret = str_from_c(json_string_value(json_object_get(jwk, "value")));
    if (secret.len > 0)
        key = EVP_PKEY_new_raw_private_key_ex(NULL, "HMAC", NULL, (const uint8_t *)secret.data,
                                              secret.len);
    str_free(decoded);
    return key;
}

/* ---- signatures ---- */

struct algorithm {
    const char *name;
    const char *type;
    const char *digest;
    int padding;  /* RSA */
    int key_bits; /* EC: the curve that goes with it */
};

static const struct algorithm *find_algorithm(struct str name)
{
    static const struct algorithm all[] = {
        {"RS256", "RSA", "SHA256", RSA_PKCS1_PADDING, 0},
        {"RS384", "RSA", "SHA384", RSA_PKCS1_PADDING, 0},
        {"RS512", "RSA", "SHA512", RSA_PKCS1_PADDING, 0},
        {"PS256", "RSA", "SHA256", RSA_PKCS1_PSS_PADDING, 0},
        {"PS384", "RSA", "SHA384", RSA_PKCS1_PSS_PADDING, 0},
        {"PS512", "RSA", "SHA512", RSA_PKCS1_PSS_PADDING, 0},
        {"ES256", "EC", "SHA256", 0, 256},
        {"ES384", "EC", "SHA384", 0, 384},
        {"ES512", "EC", "SHA512", 0, 521},
        {"EdDSA", "ED25519", NULL, 0, 0},
        {"Ed25519", "ED25519", NULL, 0, 0},
        {"Ed448", "ED448", NULL, 0, 0},
        {"HS256", "HMAC", "SHA256", 0, 0},
        {"HS384", "HMAC", "SHA384", 0, 0},
        {"HS512", "HMAC", "SHA512", 0, 0},
    };

    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        if (str_equals(str_from_c(all[i].name), name))
            return &all[i];
    return NULL;
}

static bool needs_secret(const struct algorithm *algorithm)
{
    return strcmp(algorithm->type, "HMAC") == 0;
}

bool token_algorithm_is_known(struct str name, bool has_secret)
{
    const struct algorithm *algorithm = find_algorithm(name);
    return algorithm && (has_secret || !needs_secret(algorithm));
}

/* Tokens have the two numbers as they are, OpenSSL wants them as ASN.1. Returns its length; 0: they are none. */
static int to_asn1(struct str signature, int key_bits, uint8_t **out)
{
    size_t half = (size_t)(key_bits + 7) / 8;
    const uint8_t *bytes = (const uint8_t *)signature.data;
    ECDSA_SIG *pair;
    int len;

    if (signature.len != 2 * half)
        return 0;
    pair = ECDSA_SIG_new();
    if (!pair || ECDSA_SIG_set0(pair, BN_bin2bn(bytes, (int)half, NULL),
                                BN_bin2bn(bytes + half, (int)half, NULL)) != 1) {
        ECDSA_SIG_free(pair);
        return 0;
    }
    len = i2d_ECDSA_SIG(pair, out);
    ECDSA_SIG_free(pair);
    return len;
}

static bool verify(EVP_PKEY *key, const struct algorithm *algorithm, struct str text,
                   const uint8_t *signature, size_t len)
{
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    EVP_PKEY_CTX *options = NULL;
    bool is_good =
        context &&
        EVP_DigestVerifyInit_ex(context, &options, algorithm->digest, NULL, NULL, key, NULL) == 1 &&
        (algorithm->padding == 0 ||
         EVP_PKEY_CTX_set_rsa_padding(options, algorithm->padding) == 1) &&
        EVP_DigestVerify(context, signature, len, (const uint8_t *)text.data, text.len) == 1;

    EVP_MD_CTX_free(context);
    return is_good;
}

static bool verify_by_secret(EVP_PKEY *key, const struct algorithm *algorithm, struct str text,
                             struct str signature)
{
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    uint8_t expected[EVP_MAX_MD_SIZE];
    size_t len = sizeof expected;
    bool is_good =
        context &&
        EVP_DigestSignInit_ex(context, NULL, algorithm->digest, NULL, NULL, key, NULL) == 1 &&
        EVP_DigestSign(context, expected, &len, (const uint8_t *)text.data, text.len) == 1 &&
        len == signature.len && CRYPTO_memcmp(expected, signature.data, len) == 0;

    EVP_MD_CTX_free(context);
    return is_good;
}

bool token_key_verifies(EVP_PKEY *key, struct str name, struct str text, struct str signature)
{
    const struct algorithm *algorithm = find_algorithm(name);
    uint8_t *asn1 = NULL;
    bool is_good;
    int len;

    if (str_equals(name, STR("EdDSA")) && EVP_PKEY_is_a(key, "ED448"))
        algorithm = find_algorithm(STR("Ed448")); /* that name stands for both curves */
    if (!algorithm || !EVP_PKEY_is_a(key, algorithm->type))
        return false;
    if (needs_secret(algorithm))
        return verify_by_secret(key, algorithm, text, signature);
    if (algorithm->key_bits == 0)
        return verify(key, algorithm, text, (const uint8_t *)signature.data, signature.len);
    if (EVP_PKEY_get_bits(key) != algorithm->key_bits)
        return false;
    len = to_asn1(signature, algorithm->key_bits, &asn1);
    is_good = len > 0 && verify(key, algorithm, text, asn1, (size_t)len);
    OPENSSL_free(asn1);
    return is_good;
}
