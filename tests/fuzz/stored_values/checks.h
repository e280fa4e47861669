/* SPDX-License-Identifier: Apache-2.0 */
/* The checks of stored values that have files of their own. */
#ifndef TOKKI_FUZZ_STORED_VALUES_CHECKS_H
#define TOKKI_FUZZ_STORED_VALUES_CHECKS_H

#include "base/str.h"

/* damage.c */
void check_damaged_part(struct str bytes);
void check_summed_json(struct str bytes);
void check_stream_file(struct str bytes);
void check_lost_header(struct str bytes);
void check_newest_batch(struct str bytes);

/* messages.c */
void check_stored_properties(struct str properties);
void check_stream_entry(struct str entry);
void check_annotations(struct str bytes);

/* peers.c */
void check_peer_values(struct str bytes);

#endif
