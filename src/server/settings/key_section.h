/* SPDX-License-Identifier: Apache-2.0 */
/* The keys that begin alike, such as those of "auth_oauth2.resource_servers.shop". */
#ifndef TOKKI_SERVER_KEY_SECTION_H
#define TOKKI_SERVER_KEY_SECTION_H

#include "server/settings/settings.h"

/* All that the functions return is in `arena`, which is that of the items. */
struct section {
    struct settings *settings;
    struct arena *arena;
    struct str begin;
};

struct section section_below(const struct section *section, struct str name);
/* The value of the key `name` of the section, or `otherwise` if it is not set. */
const char *section_text(const struct section *section, const char *name, const char *otherwise);
/* NAME and VALUE of each key "`name`.NAME = VALUE" of the section. */
struct auth_pairs section_pairs(const struct section *section, const char *name);

/* A key up to its first dot that is not escaped. */
struct str key_first_part(const char *key);
const char *key_unescaped(struct arena *arena, struct str part);
/* Is pair `i` the first whose key begins with its first part? */
bool key_is_first_of_its_name(const struct auth_pairs *pairs, size_t i);

#endif
