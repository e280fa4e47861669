/* SPDX-License-Identifier: Apache-2.0 */
/* A key begins like its client id, so that policies and permissions with a prefix still match the queues. */
#include "proto/mqtt/store/session_key.h"

#include "core/long_key.h"

struct str session_key_of(struct str client_id, char *room)
{
    return name_shorten(client_id, SESSION_KEY_MAX, '~', room);
}
