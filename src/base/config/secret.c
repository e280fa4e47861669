/* SPDX-License-Identifier: Apache-2.0 */
/* The format is that of RabbitMQ's rabbit_pbe:
 *
 *     base64 of   | salt: 16 | IV | the value in Erlang's external term format, padded and encrypted |
 *     key         PBKDF2 with HMAC, of the passphrase and the salt */
#include "base/config/secret.h"

#include "base/cursor.h"
#include "base/text.h"

#include <openssl/evp.h>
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

const char *const secret_ciphers[] = {
    "aes_256_cbc", "aes_192_cbc",    "aes_128_cbc",    "aes_256_ctr",    "aes_192_ctr",
    "aes_128_ctr", "aes_256_cfb128", "aes_192_cfb128", "aes_128_cfb128", NULL};
const char *const secret_hashes[] = {"sha512",   "sha384",   "sha256",   "sha224", "sha3_512",
                                     "sha3_384", "sha3_256", "sha3_224", NULL};

/* ---- the method ---- */

/* Returns OpenSSL's name for one of `names`, or "" for any other. */
static const char *openssl_name(const char *const *names, const char *name, char *out, size_t cap)
{
    char *mode;

    while (*names && strcmp(*names, name) != 0)
        names++;
    (void)snprintf(out, cap, "%s", *names ? *names : "");
    for (char *at = out; (at = strchr(at, '_'));)
        *at = '-';
    mode = strstr(out, "cfb128");
    if (mode)
        mode[strlen("cfb")] = '\0';
    return out;
}

const char *secret_method_find(const char *cipher, const char *hash, const char *iterations,
                               struct secret_method *out)
{
    char name[40];
    uint64_t count;

    out->cipher = EVP_get_cipherbyname(
        openssl_name(secret_ciphers, cipher ? cipher : DEFAULT_CIPHER, name, sizeof name));
    if (!out->cipher)
        return "The requested cipher is not supported.";
    out->hash = EVP_get_digestbyname(
        openssl_name(secret_hashes, hash ? hash : DEFAULT_HASH, name, sizeof name));
    if (!out->hash)
        return "The requested hash is not supported";
    if (!text_to_number(str_from_c(iterations ? iterations : DEFAULT_ITERATIONS), INT32_MAX,
                        &count) ||
        count == 0)
        return "The requested number of iterations is incorrect";
    out->iterations = (int)count;
    return NULL;
}

static size_t head_bytes(const struct secret_method *method)
{
    return SALT_BYTES + (size_t)EVP_CIPHER_get_iv_length(method->cipher);
}

/* `whole` begins with the salt and the IV. The `len` bytes behind them are replaced. */
static bool crypt_in_place(const struct secret_method *method, struct str passphrase,
                           uint8_t *whole, size_t len, bool encrypts)
{
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    uint8_t *data = whole + head_bytes(method);
    uint8_t key[EVP_MAX_KEY_LENGTH];
    int done = 0;
    bool is_done =
        context &&
        PKCS5_PBKDF2_HMAC(passphrase.data, (int)passphrase.len, whole, SALT_BYTES,
                          method->iterations, method->hash,
                          EVP_CIPHER_get_key_length(method->cipher), key) == 1 &&
        EVP_CipherInit_ex(context, method->cipher, NULL, key, whole + SALT_BYTES, encrypts) == 1 &&
        EVP_CIPHER_CTX_set_padding(context, 0) == 1 &&
        EVP_CipherUpdate(context, data, &done, data, (int)len) == 1 && done == (int)len;

    explicit_bzero(key, sizeof key);
    EVP_CIPHER_CTX_free(context);
    return is_done;
}

/* ---- both directions ---- */

struct str secret_encrypt(const struct secret_method *method, struct str passphrase,
                          struct term_value value, struct arena *arena)
{
    size_t block = (size_t)EVP_CIPHER_get_block_size(method->cipher);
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
