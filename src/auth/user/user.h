/* SPDX-License-Identifier: Apache-2.0 */
/* Users and permissions as the catalog keeps them: tables with the names that RabbitMQ's definitions have. */
#ifndef TOKKI_AUTH_USER_H
#define TOKKI_AUTH_USER_H

#include "auth/user/password.h"
#include "base/cursor.h"

/* The table of a SETTING_USER. Strings are borrowed. */
struct user {
    struct str password_hash; /* "": no password opens */
    enum password_hashing hashing;
    struct str tags; /* the values of an array of longstr, without the u32 length */
};

/* What is missing or of a wrong type reads as "". */
void user_read(struct str table, struct user *out);
void user_write(const struct user *user, struct writer *table);
bool user_has_tag(const struct user *user, struct str tag);
/* Fills `words` with the tags, between spaces. It leaves out a tag that does not fit, or that would read as several. */
void user_tags_as_words(const struct user *user, char *words, size_t cap);

/* Tags that mean something here, as bits. */
enum user_tag {
    USER_MANAGEMENT = 1 << 0,
    USER_POLICYMAKER = 1 << 1,
    USER_MONITORING = 1 << 2,
    USER_ADMINISTRATOR = 1 << 3,
    USER_IMPERSONATOR = 1 << 4, /* may set any user-id */
};
/* `tag` is one of these bits. */
const char *user_tag_name(enum user_tag tag);
unsigned user_tag_bits(const struct user *user);
/* The same of words, between spaces or commas. */
unsigned user_tag_bits_of_text(struct str words);

enum permission { PERMISSION_CONFIGURE, PERMISSION_WRITE, PERMISSION_READ };
#define PERMISSIONS 3U
/* "configure", "write" or "read" */
const char *permission_name(enum permission permission);

/* The table of a SETTING_PERMISSION, and of a SETTING_TOPIC_PERMISSION, which has nothing to configure: a pattern for
 * each. */
struct permission_patterns {
    struct str of[PERMISSIONS];
};

void permission_patterns_read(struct str table, struct permission_patterns *out);
void permission_patterns_write(const struct permission_patterns *patterns, struct writer *table);

#endif
