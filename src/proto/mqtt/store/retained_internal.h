/* SPDX-License-Identifier: Apache-2.0 */
/* This is what retained.c and retained_sweep.c share. Thread: the catalog shard. */
#ifndef TOKKI_MQTT_RETAINED_INTERNAL_H
#define TOKKI_MQTT_RETAINED_INTERNAL_H

#include "proto/mqtt/store/retained.h"

/* ---- retained.c ---- */

void key_list_add(struct key_list *list, struct str key);
/* This is a retained_visit for a struct key_list. */
void key_list_add_any(void *context, struct str key, const struct retained_facts *facts);
/* Charges the vhost with the change of the index's size. */
void retained_count_change(struct retained_index *index, struct node *node,
                           const struct vhost *vhost, uint64_t bytes_before);
/* Deletes the message if it has expired. Returns the time that it had left, or UINT64_MAX if it never expires. */
uint64_t retained_expire(struct broker_shard *here, const struct vhost *vhost, struct str key);

/* ---- retained_sweep.c ---- */

/* A message expires after this time. */
void retained_sweep_in(struct retained_index *index, struct broker_shard *here, uint64_t wait_ms);

#endif
