/* SPDX-License-Identifier: Apache-2.0 */
/* Signing keys that an administrator adds while the node runs. They are kept in memory only. */
#ifndef TOKKI_AUTH_ADDED_KEYS_H
#define TOKKI_AUTH_ADDED_KEYS_H

#include "auth/backend/backend.h"
#include "auth/backend/key_ring.h"

/* The key takes the place of any other of its name. Its texts are borrowed. ERR_USAGE: `error` says why not, and nothing
 * has changed. Thread: any. */
MUST_CHECK int key_ring_add(struct key_ring *ring, const struct configured_key *key,
                            char error[HTTP_ERROR_MAX]);
/* The same for the ring of auth_oauth2.signing_keys. `base` is the backend "oauth2". */
MUST_CHECK int oauth2_backend_add_key(struct auth_backend *base, const struct configured_key *key,
                                      char error[HTTP_ERROR_MAX]);

#endif
