/* SPDX-License-Identifier: Apache-2.0 */
/* Compression is needed even for random bodies, because the message store pads each batch to 4 KiB. ISA-L compresses, since it is
 * several times faster than zlib and runs beside clients. */
#include "backup/objects/envelope.h"

#include "backup/local_file.h"
#include "backup/objects/object_store.h"
#include "base/bug.h"
#include "base/cursor.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"

#include <errno.h>
#include <isa-l/igzip_lib.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/rand.h>
#define ZLIB_CONST
#include <zlib.h>

#define MAGIC "TKBO"
#define ENVELOPE_FORMAT 1U
#define FORMAT_AT 4U
#define IS_ENCRYPTED_AT 5U
#define PLAIN_BYTES_AT 8U
#define SALT_AT 12U
#define SALT_BYTES 32
#define CHECK_AT (SALT_AT + SALT_BYTES)
#define CHECK_BYTES 16U
#define TAG_BYTES 16
#define CRC_BYTES 4U
#define PURPOSE "TokkiMQ backup object"
#define KEY_BASE64_BYTES 44

/* ---- the key ---- */

static bool decode_key(struct str text, struct backup_key *out)
{
    uint8_t decoded[sizeof out->bytes + 1] = {0};
    bool is_good = text.len == 2 * sizeof out->bytes;

    for (size_t i = 0; is_good && i < sizeof out->bytes; i++)
        is_good = text_to_hex_byte(str_of(text.data + 2 * i, 2), &decoded[i]);
    if (text.len == KEY_BASE64_BYTES &&
        memchr(text.data, '=', text.len) == &text.data[text.len - 1])
        is_good = EVP_DecodeBlock(decoded, (const uint8_t *)text.data, KEY_BASE64_BYTES) ==
                  sizeof decoded;
    memcpy(out->bytes, decoded, sizeof out->bytes);
    explicit_bzero(decoded, sizeof decoded);
    return is_good;
}

bool backup_key_parse(struct str text, struct backup_key *out)
{
    *out = (struct backup_key){0};
    while (text.len > 0) {
        struct str line = text_cut(&text, '\n');
        struct str value = text_trim(text_cut(&line, '#'));

        if (value.len == 0)
            continue;
        if (out->is_set || !decode_key(value, out))
            return false;
        out->is_set = true;
    }
    return out->is_set;
}

int backup_key_read(const char *path, struct backup_key *out, struct backup_failure *failure)
{
    struct saved_text text;
    int rc;

    *out = (struct backup_key){0};
    if (!path)
        return 0;
    rc = local_file_read_text(path, &text, failure);
    if (rc == 0 && !backup_key_parse(str_of(text.data, text.len), out))
        rc = backup_fail(failure, ERR_USAGE,
                         "it must hold one key of 32 bytes in hexadecimal or base64, as 'openssl "
                         "rand -hex 32' prints it");
    saved_text_fini(&text);
    return rc == 0 ? 0 : backup_fail_within(failure, rc, "key file '%s'", path);
}

/* ---- encryption ---- */

struct object_secrets {
    uint8_t key[32];
    uint8_t nonce[12];
    uint8_t check[CHECK_BYTES];
};

static size_t header_bytes(bool is_encrypted)
{
    return is_encrypted ? CHECK_AT + CHECK_BYTES : SALT_AT;
}

static size_t overhead_bytes(bool is_encrypted)
{
    return header_bytes(is_encrypted) + (is_encrypted ? TAG_BYTES : 0U) + CRC_BYTES;
}

static bool derive(const struct backup_key *key, const uint8_t *salt, struct object_secrets *out)
{
    EVP_PKEY_CTX *hkdf = EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, NULL);
    size_t len = sizeof *out;
    bool is_done =
        hkdf && EVP_PKEY_derive_init(hkdf) == 1 &&
        EVP_PKEY_CTX_set_hkdf_md(hkdf, EVP_sha256()) == 1 &&
        EVP_PKEY_CTX_set1_hkdf_salt(hkdf, salt, SALT_BYTES) == 1 &&
        EVP_PKEY_CTX_set1_hkdf_key(hkdf, key->bytes, sizeof key->bytes) == 1 &&
        EVP_PKEY_CTX_add1_hkdf_info(hkdf, (const uint8_t *)PURPOSE, sizeof PURPOSE - 1) == 1 &&
        EVP_PKEY_derive(hkdf, (uint8_t *)out, &len) == 1;

    EVP_PKEY_CTX_free(hkdf);
    return is_done;
}

/* Encrypts or decrypts the `bytes` behind the header in place, and writes or checks the tag behind them. */
static bool run_cipher(const struct object_secrets *secrets, const char *name, uint8_t *object,
                       size_t bytes, bool encrypts)
{
    EVP_CIPHER_CTX *gcm = EVP_CIPHER_CTX_new();
    uint8_t *payload = object + header_bytes(true);
    uint8_t *tag = payload + bytes;
    int len;
    bool is_done =
        gcm &&
        EVP_CipherInit_ex(gcm, EVP_aes_256_gcm(), NULL, secrets->key, secrets->nonce, encrypts) ==
            1 &&
        EVP_CipherUpdate(gcm, NULL, &len, object, (int)header_bytes(true)) == 1 &&
        EVP_CipherUpdate(gcm, NULL, &len, (const uint8_t *)name, (int)strlen(name)) == 1 &&
        EVP_CipherUpdate(gcm, payload, &len, payload, (int)bytes) == 1 &&
        (encrypts || EVP_CIPHER_CTX_ctrl(gcm, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, tag) == 1) &&
        EVP_CipherFinal_ex(gcm, tag, &len) == 1 &&
        (!encrypts || EVP_CIPHER_CTX_ctrl(gcm, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, tag) == 1);

    EVP_CIPHER_CTX_free(gcm);
    return is_done;
}

static bool encrypt_object(const struct backup_key *key, const char *name, uint8_t *object,
                           size_t bytes)
{
    struct object_secrets secrets = {0};
    bool is_done =
        RAND_bytes(object + SALT_AT, SALT_BYTES) == 1 && derive(key, object + SALT_AT, &secrets);

    memcpy(object + CHECK_AT, secrets.check, CHECK_BYTES);
    is_done = is_done && run_cipher(&secrets, name, object, bytes, true);
    explicit_bzero(&secrets, sizeof secrets);
    return is_done;
}

static int decrypt_object(const struct backup_key *key, const char *name, uint8_t *object,
                          size_t bytes, struct backup_failure *failure)
{
    struct object_secrets secrets;
    int rc = 0;

    if (!derive(key, object + SALT_AT, &secrets))
        rc = backup_fail(failure, -ENOTSUP, "OpenSSL cannot derive a key with HKDF-SHA256");
    else if (CRYPTO_memcmp(secrets.check, object + CHECK_AT, CHECK_BYTES) != 0)
        rc =
            backup_fail(failure, -EKEYREJECTED, "it is intact, but was encrypted with another key");
    else if (!run_cipher(&secrets, name, object, bytes, false))
        rc = backup_fail(failure, ERR_CORRUPT, "it was altered or renamed after it was encrypted");
    explicit_bzero(&secrets, sizeof secrets);
    return rc;
}

/* ---- compression ---- */

/* Returns the compressed size. */
static size_t deflate_into(struct str plain, uint8_t *out, size_t capacity)
{
    struct isal_zstream *stream = mem_alloc_zero(sizeof *stream);
    size_t bytes;
    int rc;

    isal_deflate_stateless_init(stream);
    stream->level = 1;
    stream->level_buf_size = ISAL_DEF_LVL1_DEFAULT;
    stream->level_buf = mem_alloc_zero(stream->level_buf_size);
    stream->end_of_stream = 1;
    stream->next_in = (uint8_t *)(uintptr_t)plain.data;
    stream->avail_in = (uint32_t)plain.len;
    stream->next_out = out;
    stream->avail_out = (uint32_t)capacity;
    rc = isal_deflate_stateless(stream);
    BUG_ON(rc != COMP_OK, "%zu bytes cannot be compressed: %d", plain.len, rc);
    bytes = stream->total_out;
    mem_free(stream->level_buf);
    mem_free(stream);
    return bytes;
}

static int inflate_exactly(const uint8_t *packed, size_t bytes, uint32_t plain_bytes,
                           struct str *out, struct backup_failure *failure)
{
    uint8_t *plain = mem_alloc((size_t)plain_bytes + 1);
    z_stream stream = {.next_in = packed,
                       .avail_in = (uInt)bytes,
                       .next_out = plain,
                       .avail_out = plain_bytes + 1};
    bool is_done = inflateInit2(&stream, -MAX_WBITS) == Z_OK &&
                   inflate(&stream, Z_FINISH) == Z_STREAM_END && stream.total_out == plain_bytes;

    (void)inflateEnd(&stream);
    if (!is_done) {
        mem_free(plain);
        return backup_fail(failure, ERR_CORRUPT, "it cannot be decompressed");
    }
    *out = str_of(plain, plain_bytes);
    return 0;
}

/* ---- objects ---- */

int envelope_seal(const struct backup_key *key, const char *name, struct str plain, struct str *out,
                  struct backup_failure *failure)
{
    /* What cannot be compressed grows by 5 bytes for each 64 KiB. */
    size_t capacity = plain.len + plain.len / 1024 + 1024;
    uint8_t *object;
    size_t bytes;

    *out = (struct str){0};
    if (capacity + overhead_bytes(key->is_set) > OBJECT_BYTES_MAX)
        return backup_fail(failure, ERR_TOO_BIG, "the object %s would have more than %u bytes",
                           name, OBJECT_BYTES_MAX);
    object = mem_alloc(capacity + overhead_bytes(key->is_set));
    memcpy(object, MAGIC "\0\0\0", PLAIN_BYTES_AT);
    object[FORMAT_AT] = ENVELOPE_FORMAT;
    object[IS_ENCRYPTED_AT] = key->is_set;
    store_u32(object + PLAIN_BYTES_AT, (uint32_t)plain.len);
    bytes = deflate_into(plain, object + header_bytes(key->is_set), capacity);
    if (key->is_set && !encrypt_object(key, name, object, bytes)) {
        mem_free(object);
        return backup_fail(failure, -ENOTSUP, "OpenSSL cannot encrypt with AES-256-GCM");
    }
    bytes += overhead_bytes(key->is_set);
    store_u32(object + bytes - CRC_BYTES, format_crc(UINT32_MAX, object, bytes - CRC_BYTES));
    *out = str_of(object, bytes);
    return 0;
}

/* With a key, a plain object is refused: anybody with access to the store could have written it. */
static int check_header(const struct backup_key *key, const uint8_t *object, size_t bytes,
                        struct backup_failure *failure)
{
    if (bytes < overhead_bytes(false) || memcmp(object, MAGIC, strlen(MAGIC)) != 0 ||
        load_u32(object + bytes - CRC_BYTES) != format_crc(UINT32_MAX, object, bytes - CRC_BYTES))
        return backup_fail(failure, ERR_CORRUPT, "it is damaged or cut off");
    if (object[FORMAT_AT] > ENVELOPE_FORMAT)
        return backup_fail(failure, ERR_REFUSED, "it was made by a newer version of TokkiMQ");
    if (object[IS_ENCRYPTED_AT] && !key->is_set)
        return backup_fail(failure, -EKEYREJECTED,
                           "it is encrypted; name its key with --key-file, or for the broker with "
                           "tokkimq.backup.key_file");
    if (!object[IS_ENCRYPTED_AT] && key->is_set)
        return backup_fail(failure, -EKEYREJECTED,
                           "it is not encrypted, but a key was given; encrypted backups need a "
                           "place of their own");
    if (bytes < overhead_bytes(key->is_set) || load_u32(object + PLAIN_BYTES_AT) > OBJECT_BYTES_MAX)
        return backup_fail(failure, ERR_CORRUPT, "it is malformed");
    return 0;
}

int envelope_open(const struct backup_key *key, const char *name, struct str sealed,
                  struct str *out, struct backup_failure *failure)
{
    const uint8_t *object = (const uint8_t *)sealed.data;
    uint8_t *decrypted = NULL;
    size_t bytes;
    int rc = check_header(key, object, sealed.len, failure);

    *out = (struct str){0};
    if (rc != 0)
        return rc;
    bytes = sealed.len - overhead_bytes(key->is_set);
    if (key->is_set) {
        decrypted = mem_alloc(sealed.len);
        object = memcpy(decrypted, object, sealed.len);
        rc = decrypt_object(key, name, decrypted, bytes, failure);
    }
    if (rc == 0)
        rc = inflate_exactly(object + header_bytes(key->is_set), bytes,
                             load_u32(object + PLAIN_BYTES_AT), out, failure);
    mem_free(decrypted);
    return rc;
}
