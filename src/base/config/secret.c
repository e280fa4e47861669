/* SPDX-License-Identifier: Apache-2.0 */
/* The format is that of RabbitMQ's rabbit_pbe:
 *
 *     base64 of   | salt: 16 | IV | the value in Erlang's external term format, padded and encrypted |
 *     key         PBKDF2 with HMAC, of the passphrase and the salt */
#include "base/config/secret.h"

#include "base/cursor.h"
#include "base/text.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/provider.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <stdlib.h>
#include <termios.h>
#include <unistd.h>

#define SALT_BYTES 16
/* A binary of 65535 bytes takes so many with its version, its tag and its length. */
#define TERM_BYTES_MAX (65535U + 6U)

/* These defaults are weak, but they are RabbitMQ's, and each must read what the other has encrypted. */
#define DEFAULT_CIPHER "aes_128_cbc"
#define DEFAULT_HASH "sha256"
#define DEFAULT_ITERATIONS "1"

const char *const secret_ciphers[] = {"aes_256_cbc",
                                      "aes_192_cbc",
                                      "aes_128_cbc",
                                      "aes_256_ctr",
                                      "aes_192_ctr",
                                      "aes_128_ctr",
                                      "aes_256_cfb128",
                                      "aes_192_cfb128",
                                      "aes_128_cfb128",
                                      "aes_128_cfb8",
                                      "aes_128_ofb",
                                      "aes_192_cfb8",
                                      "aes_192_ofb",
                                      "aes_256_cfb8",
                                      "aes_256_ofb",
                                      "aes_cbc",
                                      "aes_cfb128",
                                      "aes_cfb8",
                                      "aes_ctr",
                                      "blowfish_cbc",
                                      "blowfish_cfb64",
                                      "blowfish_ofb64",
                                      "chacha20",
                                      "des_cbc",
                                      "des_cfb",
                                      "des_ede3_cbc",
                                      "des_ede3_cfb",
                                      "rc2_cbc",
                                      "rc4",
                                      "sm4_cbc",
                                      "sm4_cfb",
                                      "sm4_ctr",
                                      "sm4_ofb",
                                      NULL};
const char *const secret_hashes[] = {
    "sha512",  "sha384",  "sha256", "sha224", "sha3_512",  "sha3_384", "sha3_256", "sha3_224",
    "blake2b", "blake2s", "md4",    "md5",    "ripemd160", "sha",      "sm3",      NULL};

/* ---- the method ---- */

/* OpenSSL spells all other names as Erlang does, but with hyphens. */
static const char *const other_spellings[][2] = {
    {"aes_256_cfb128", "aes-256-cfb"},
    {"aes_192_cfb128", "aes-192-cfb"},
    {"aes_128_cfb128", "aes-128-cfb"},
    {"aes_cbc", "aes-128-cbc"},
    {"aes_cfb128", "aes-128-cfb"},
    {"aes_cfb8", "aes-128-cfb8"},
    {"aes_ctr", "aes-128-ctr"},
    {"blowfish_cbc", "bf-cbc"},
    {"blowfish_cfb64", "bf-cfb"},
    {"blowfish_ofb64", "bf-ofb"},
    {"blake2b", "blake2b512"},
    {"blake2s", "blake2s256"},
    {"sha", "sha1"},
};

/* Writes OpenSSL's name for one of `names`, or "" for any other. */
static void openssl_name(const char *const *names, const char *name, char *out, size_t cap)
{
    while (*names && strcmp(*names, name) != 0)
        names++;
    for (size_t i = 0; i < ARRAY_LEN(other_spellings); i++)
        if (strcmp(other_spellings[i][0], name) == 0)
            name = other_spellings[i][1];
    (void)snprintf(out, cap, "%s", *names ? name : "");
    for (char *at = out; (at = strchr(at, '_'));)
        *at = '-';
}

/* Old algorithms such as Blowfish need OpenSSL's legacy provider. That gets a library context of its own, so that TLS never
 * sees them. */
struct algorithms {
    OSSL_LIB_CTX *library; /* NULL is the default one */
    OSSL_PROVIDER *providers[2];
    EVP_CIPHER *cipher; /* These two are NULL if OpenSSL lacks them. */
    EVP_MD *hash;
};

static void algorithms_close(struct algorithms *self)
{
    EVP_CIPHER_free(self->cipher);
    EVP_MD_free(self->hash);
    for (size_t i = 0; i < ARRAY_LEN(self->providers); i++)
        if (self->providers[i])
            (void)OSSL_PROVIDER_unload(self->providers[i]);
    if (self->library)
        OSSL_LIB_CTX_free(self->library);
    ERR_clear_error();
}

static bool fetch(struct algorithms *self, const struct secret_method *method)
{
    self->cipher = EVP_CIPHER_fetch(self->library, method->cipher, NULL);
    self->hash = EVP_MD_fetch(self->library, method->hash, NULL);
    return self->cipher && self->hash;
}

/* The caller closes them also after a failure. */
static bool algorithms_open(struct algorithms *self, const struct secret_method *method)
{
    *self = (struct algorithms){0};
    if (fetch(self, method))
        return true;
    algorithms_close(self);
    *self = (struct algorithms){.library = OSSL_LIB_CTX_new()};
    if (!self->library)
        return false;
    self->providers[0] = OSSL_PROVIDER_load(self->library, "default");
    self->providers[1] = OSSL_PROVIDER_load(self->library, "legacy");
    return fetch(self, method);
}

const char *secret_method_find(const char *cipher, const char *hash, const char *iterations,
                               struct secret_method *out)
{
    struct algorithms algorithms;
    const char *missing = NULL;
    uint64_t count;

    openssl_name(secret_ciphers, cipher ? cipher : DEFAULT_CIPHER, out->cipher, sizeof out->cipher);
    openssl_name(secret_hashes, hash ? hash : DEFAULT_HASH, out->hash, sizeof out->hash);
    if (algorithms_open(&algorithms, out)) {
        out->iv_bytes = (size_t)EVP_CIPHER_get_iv_length(algorithms.cipher);
        out->block_bytes = (size_t)EVP_CIPHER_get_block_size(algorithms.cipher);
    } else {
        missing = algorithms.cipher ? "The requested hash is not supported"
                                    : "The requested cipher is not supported.";
    }
    algorithms_close(&algorithms);
    if (missing)
        return missing;
    if (!text_to_number(str_from_c(iterations ? iterations : DEFAULT_ITERATIONS), INT32_MAX,
                        &count) ||
        count == 0)
        return "The requested number of iterations is incorrect";
    out->iterations = (int)count;
    return NULL;
}

static size_t head_bytes(const struct secret_method *method)
{
    return SALT_BYTES + method->iv_bytes;
}

static bool derive_key(const struct algorithms *algorithms, const struct secret_method *method,
                       struct str passphrase, uint8_t *salt, uint8_t *key)
{
    EVP_KDF *kdf = EVP_KDF_fetch(algorithms->library, "PBKDF2", NULL);
    EVP_KDF_CTX *context = EVP_KDF_CTX_new(kdf);
    int iterations = method->iterations;
    int takes_few_iterations = 1;
    const OSSL_PARAM parameters[] = {
        OSSL_PARAM_construct_int("pkcs5", &takes_few_iterations),
        OSSL_PARAM_construct_octet_string("pass", (void *)passphrase.data, passphrase.len),
        OSSL_PARAM_construct_octet_string("salt", salt, SALT_BYTES),
        OSSL_PARAM_construct_int("iter", &iterations),
        OSSL_PARAM_construct_utf8_string("digest", (char *)method->hash, 0),
        OSSL_PARAM_construct_end(),
    };
    bool is_done = context && EVP_KDF_derive(context, key,
                                             (size_t)EVP_CIPHER_get_key_length(algorithms->cipher),
                                             parameters) == 1;

    EVP_KDF_CTX_free(context);
    EVP_KDF_free(kdf);
    return is_done;
}

/* `whole` begins with the salt and the IV. The `len` bytes behind them are replaced. */
static bool crypt_in_place(const struct secret_method *method, struct str passphrase,
                           uint8_t *whole, size_t len, bool encrypts)
{
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    uint8_t *data = whole + head_bytes(method);
    uint8_t key[EVP_MAX_KEY_LENGTH];
    struct algorithms algorithms;
    int done = 0;
    bool is_done = algorithms_open(&algorithms, method) && context &&
                   derive_key(&algorithms, method, passphrase, whole, key) &&
                   EVP_CipherInit_ex(context, algorithms.cipher, NULL, key, whole + SALT_BYTES,
                                     encrypts) == 1 &&
                   EVP_CIPHER_CTX_set_padding(context, 0) == 1 &&
                   EVP_CipherUpdate(context, data, &done, data, (int)len) == 1 && done == (int)len;

    explicit_bzero(key, sizeof key);
    EVP_CIPHER_CTX_free(context);
    algorithms_close(&algorithms);
    return is_done;
}

/* ---- both directions ---- */

struct str secret_encrypt(const struct secret_method *method, struct str passphrase,
                          struct term_value value, struct arena *arena)
{
    size_t block = method->block_bytes;
    size_t head = head_bytes(method);
    struct str term = external_term_write(value, arena);
    size_t room = term.len + block;
    uint8_t *whole = arena_take(arena, head + room);
    uint8_t *text = arena_take(arena, 2 * (head + room));
    struct writer w = writer_of(whole + head, room);
    size_t padding;

    if (!term.data || term.len > TERM_BYTES_MAX)
        return str_of(NULL, 0);
    writer_str(&w, term);
    padding = block - writer_len(&w) % block;
    for (size_t i = 0; i < padding; i++)
        writer_u8(&w, (uint8_t)padding);
    if (RAND_bytes(whole, (int)head) != 1 ||
        !crypt_in_place(method, passphrase, whole, writer_len(&w), true))
        return str_of(NULL, 0);
    return str_of(text, (size_t)EVP_EncodeBlock(text, whole, (int)(head + writer_len(&w))));
}

bool secret_decrypt(const struct secret_method *method, struct str passphrase, struct str base64,
                    struct arena *arena, struct term_value *out)
{
    struct str text = text_trim(base64);
    size_t head = head_bytes(method);
    uint8_t *whole;
    size_t len;

    if (text.len < 4 || text.len > 2 * (size_t)TERM_BYTES_MAX)
        return false;
    whole = arena_take(arena, text.len);
    if (EVP_DecodeBlock(whole, (const uint8_t *)text.data, (int)text.len) < 0)
        return false;
    len = text.len / 4 * 3 - (text.data[text.len - 1] == '=') - (text.data[text.len - 2] == '=');
    if (len <= head || !crypt_in_place(method, passphrase, whole, len - head, false))
        return false;
    /* The last byte says how many bytes of padding there are. The format has no checksum, so only a term that fills the rest
     * exactly shows that the passphrase was right. */
    return whole[len - 1] <= len - head &&
           external_term_read(str_of(whole + head, len - head - whole[len - 1]), arena, out);
}

char *secret_ask(const char *prompt)
{
    struct termios shown;
    bool is_terminal = tcgetattr(STDIN_FILENO, &shown) == 0;
    char *line = NULL;
    size_t capacity = 0;
    bool has_line;

    if (is_terminal) {
        struct termios hidden = shown;
        hidden.c_lflag &= ~(tcflag_t)ECHO;
        (void)fputs(prompt, stderr);
        (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &hidden);
    }
    has_line = getline(&line, &capacity, stdin) > 0;
    if (is_terminal) {
        (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &shown);
        (void)fputc('\n', stderr);
    }
    if (has_line)
        line[strcspn(line, "\r\n")] = '\0';
    if (has_line && line[0] != '\0')
        return line;
    free(line);
    return NULL;
}
