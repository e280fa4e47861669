/* SPDX-License-Identifier: Apache-2.0 */
/* A token is "rmqe." and the hexadecimal form of
 *
 *     | nonce: 12 | tag: 16 | encrypted with AES-256-GCM: expiry in seconds: 8, name, NUL, password, NUL | */
#include "admin/http/login_token.h"

#include "base/bug.h"
#include "base/clock.h"
#include "base/cursor.h"

#include <openssl/err.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#define PREFIX "rmqe."
#define NONCE_BYTES 12
#define TAG_BYTES 16
#define HEAD_BYTES (NONCE_BYTES + TAG_BYTES)
/* The form of a login has at most 4096 bytes. */
#define TOKEN_BYTES_MAX 4200U
#define DEFAULT_MINUTES 480U

/* Replaces the bytes behind the head. Encrypting writes the tag, and decrypting checks it. */
static bool crypt_in_place(const char *secret, uint8_t *token, size_t len, bool encrypts)
{
    static const uint8_t purpose[] = "management login token";
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    uint8_t *tag = token + NONCE_BYTES;
    uint8_t *data = token + HEAD_BYTES;
    uint8_t key[EVP_MAX_MD_SIZE];
    int done;
    bool is_done =
        context &&
        HMAC(EVP_sha256(), secret, (int)strlen(secret), purpose, sizeof purpose, key, NULL) &&
        EVP_CipherInit_ex(context, EVP_aes_256_gcm(), NULL, key, token, encrypts) == 1 &&
        (encrypts || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, tag) == 1) &&
        EVP_CipherUpdate(context, data, &done, data, (int)(len - HEAD_BYTES)) == 1 &&
        EVP_CipherFinal_ex(context, data + done, &done) == 1 &&
        (!encrypts || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, tag) == 1);

    explicit_bzero(key, sizeof key);
    EVP_CIPHER_CTX_free(context);
    return is_done;
}

json_t *login_token_issue(const struct http_policy *policy, const char *name, const char *password)
{
    uint64_t minutes = policy->session_minutes > 0 ? policy->session_minutes : DEFAULT_MINUTES;
    uint8_t token[TOKEN_BYTES_MAX];
    char digits[2 * TOKEN_BYTES_MAX + 1];
    struct writer w = writer_of(token + HEAD_BYTES, sizeof token - HEAD_BYTES);
    size_t len;
    bool is_made;

    writer_u64(&w, clock_wall_s() + minutes * 60);
    writer_str(&w, str_of(name, strlen(name) + 1));
    writer_str(&w, str_of(password, strlen(password) + 1));
    len = HEAD_BYTES + writer_len(&w);
    is_made = !w.failed && RAND_bytes(token, NONCE_BYTES) == 1 &&
              crypt_in_place(policy->token_secret, token, len, true) &&
              OPENSSL_buf2hexstr_ex(digits, sizeof digits, NULL, token, len, '\0') == 1;
    explicit_bzero(token, sizeof token);
    return is_made ? json_sprintf(PREFIX "%s", digits) : NULL;
}

/* Two NULs follow `plain`, so both strings end. */
static bool take_credentials(const uint8_t *plain, char **name, char **password)
{
    struct cursor expiry = cursor_of(plain, sizeof(uint64_t));
    const char *texts = (const char *)plain + sizeof(uint64_t);

    if (clock_wall_s() >= cursor_u64(&expiry))
        return false;
    *name = strdup(texts);
    *password = strdup(texts + strlen(texts) + 1);
    BUG_ON(!*name || !*password, "there is no memory for a login");
    return true;
}

bool login_token_open(const struct http_policy *policy, const char *token, char **name,
                      char **password)
{
    uint8_t bytes[TOKEN_BYTES_MAX + 2] = {0};
    size_t len;
    bool is_valid;

    if (!policy || !policy->token_secret || policy->refuses_passwords ||
        !str_starts_with(str_from_c(token), STR(PREFIX)))
        return false;
    is_valid =
        OPENSSL_hexstr2buf_ex(bytes, TOKEN_BYTES_MAX, &len, token + strlen(PREFIX), '\0') == 1 &&
        len > HEAD_BYTES && crypt_in_place(policy->token_secret, bytes, len, false) &&
        take_credentials(bytes + HEAD_BYTES, name, password);
    ERR_clear_error();
    explicit_bzero(bytes, sizeof bytes);
    return is_valid;
}
