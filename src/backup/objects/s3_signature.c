/* SPDX-License-Identifier: Apache-2.0 */
/* This is AWS's Signature Version 4, over the headers that S3 requires to be signed. */
#include "backup/objects/s3_signature.h"

#include "base/text.h"

#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <time.h>

#define ALGORITHM "AWS4-HMAC-SHA256"
#define SIGNED_NAMES "host;x-amz-content-sha256;x-amz-date"
#define TOKEN_NAME "x-amz-security-token"

static const char *hex_of(struct arena *arena, const uint8_t digest[SHA256_DIGEST_LENGTH])
{
    char *hex = arena_take(arena, 2 * SHA256_DIGEST_LENGTH + 1);

    for (size_t i = 0; i < SHA256_DIGEST_LENGTH; i++)
        (void)snprintf(hex + 2 * i, 3, "%02x", digest[i]);
    return hex;
}

const char *s3_hash(struct arena *arena, struct str bytes)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];

    (void)SHA256((const uint8_t *)bytes.data, bytes.len, digest);
    return hex_of(arena, digest);
}

/* Each part of the scope is signed with the result for the part before it, and the text comes last. */
static const char *sign_text(struct arena *arena, const struct s3_credentials *credentials,
                             struct str scope, struct str text)
{
    uint8_t digest[SHA256_DIGEST_LENGTH] = {0};
    char key[sizeof "AWS4" + sizeof credentials->secret];
    int key_len = snprintf(key, sizeof key, "AWS4%s", credentials->secret);

    while (scope.len > 0) {
        struct str part = text_cut(&scope, '/');

        (void)HMAC(EVP_sha256(), key, key_len, (const uint8_t *)part.data, part.len, digest, NULL);
        memcpy(key, digest, sizeof digest);
        key_len = SHA256_DIGEST_LENGTH;
    }
    (void)HMAC(EVP_sha256(), key, key_len, (const uint8_t *)text.data, text.len, digest, NULL);
    explicit_bzero(key, sizeof key);
    return hex_of(arena, digest);
}

void s3_sign(const struct s3_signed_request *request, struct arena *arena,
             const char *headers[S3_SIGNATURE_HEADERS])
{
    const struct s3_credentials *credentials = request->credentials;
    bool has_token = credentials->token[0] != '\0';
    const char *names = has_token ? SIGNED_NAMES ";" TOKEN_NAME : SIGNED_NAMES;
    const char *token_line =
        has_token ? arena_print(arena, TOKEN_NAME ":%s\n", credentials->token).data : "";
    struct str rest = str_from_c(request->url + strcspn(request->url, "/") + strlen("//"));
    struct str host = text_cut(&rest, '/');
    struct str path = text_cut(&rest, '?');
    struct str canonical;
    struct str scope;
    struct str text;
    char date[32] = "";
    struct tm utc;

    if (gmtime_r(&(time_t){request->time_s}, &utc))
        (void)strftime(date, sizeof date, "%Y%m%dT%H%M%SZ", &utc);
    scope = arena_print(arena, "%.8s/%s/s3/aws4_request", date, request->region);
    canonical = arena_print(
        arena, "%s\n/%.*s\n%.*s\nhost:%.*s\nx-amz-content-sha256:%s\nx-amz-date:%s\n%s\n%s\n%s",
        request->method, STR_ARG(path), STR_ARG(rest), STR_ARG(host), request->body_hash, date,
        token_line, names, request->body_hash);
    text =
        arena_print(arena, ALGORITHM "\n%s\n%s\n%s", date, scope.data, s3_hash(arena, canonical));
    headers[0] = arena_print(arena, "Host: %.*s", STR_ARG(host)).data;
    headers[1] = arena_print(arena, "X-Amz-Date: %s", date).data;
    headers[2] =
        arena_print(
            arena, "Authorization: " ALGORITHM " Credential=%s/%s, SignedHeaders=%s, Signature=%s",
            credentials->key_id, scope.data, names, sign_text(arena, credentials, scope, text))
            .data;
}
