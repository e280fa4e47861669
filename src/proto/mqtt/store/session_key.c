/* SPDX-License-Identifier: Apache-2.0 */
/* A key begins like its client id, so that policies and permissions with a prefix still match the queues. */
#include "proto/mqtt/store/session_key.h"

#include "base/bug.h"

#include <openssl/sha.h>

struct str session_key_of(struct str client_id, char *room)
{
    static const char digits[] = "0123456789abcdef";
    unsigned char digest[SHA256_DIGEST_LENGTH];
    char *end = room;

    if (client_id.len <= SESSION_KEY_MAX)
        return client_id;
    BUG_ON(!SHA256((const unsigned char *)client_id.data, client_id.len, digest),
           "OpenSSL computes no SHA-256");
    (void)str_place(str_cut_utf8(client_id, SESSION_KEY_MAX - 1 - 2 * sizeof digest), &end);
    *end++ = '~';
    for (size_t i = 0; i < sizeof digest; i++) {
        *end++ = digits[digest[i] / 16];
        *end++ = digits[digest[i] % 16];
    }
    return str_of(room, (size_t)(end - room));
}
