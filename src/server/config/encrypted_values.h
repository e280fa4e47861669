/* SPDX-License-Identifier: Apache-2.0 */
/* Values of the configuration that are encrypted become plain before anybody reads them. */
#ifndef TOKKI_MAIN_ENCRYPTED_VALUES_H
#define TOKKI_MAIN_ENCRYPTED_VALUES_H

#include "base/config/config_items.h"

/* Decrypts those from the index `first` on in place, as config_entry_decoder says, and marks them as secret. A list, a tuple
 * or a map becomes the items that it has in a file. `errors` gets a line for each value that cannot be decrypted. `*typed`
 * keeps a passphrase that was asked for, so that a reload does not ask again; it is NULL at first, and the caller frees it. */
void encrypted_values_decrypt(struct config_items *items, size_t first, char **typed,
                              struct lines *errors);

/* Takes the decrypted values out of complaints. Code that opens a file or a port quotes it, and knows nothing of items. */
void encrypted_values_hide(const struct config_items *items, struct lines *complaints);

#endif
