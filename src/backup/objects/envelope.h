/* SPDX-License-Identifier: Apache-2.0 */
/* The stored form of an object: compressed, encrypted if there is a key, and with a checksum.
 *
 *     "TKBO" format:8 is-encrypted:8 0:16 plain bytes:32 | salt:256 key check:128 | deflate stream | tag:128 | crc:32
 *
 * Only an encrypted object has salt, key check and tag. HKDF-SHA256 of the key and the random salt gives the object its own
 * AES-256-GCM key, its nonce and the key check. The tag also covers the header and the object's name, so objects cannot be
 * exchanged. The CRC32C covers all bytes before it, and needs no key: it tells damage from a wrong key. */
#ifndef TOKKI_BACKUP_OBJECTS_ENVELOPE_H
#define TOKKI_BACKUP_OBJECTS_ENVELOPE_H

#include "backup/failure.h"

struct backup_key {
    bool is_set;
    uint8_t bytes[32];
};

/* `path` may be NULL, which means no key. Errors: ERR_USAGE. */
MUST_CHECK int backup_key_read(const char *path, struct backup_key *out,
                               struct backup_failure *failure);
/* The text has 32 bytes in hexadecimal or base64, and may have empty lines and comments. */
bool backup_key_parse(struct str text, struct backup_key *out);

/* In both functions, `*out` is the caller's (str_free), and is empty after an error. */
MUST_CHECK int envelope_seal(const struct backup_key *key, const char *name, struct str plain,
                             struct str *out, struct backup_failure *failure);
/* ERR_CORRUPT: the object is damaged or forged. -EKEYREJECTED: the key does not fit. ERR_REFUSED: the format is newer. */
MUST_CHECK int envelope_open(const struct backup_key *key, const char *name, struct str sealed,
                             struct str *out, struct backup_failure *failure);

#endif
