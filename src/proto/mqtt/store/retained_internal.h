/* SPDX-License-Identifier: Apache-2.0 */
/* This is what the files behind retained.h share. Thread: the catalog shard, unless another is named. */
#ifndef TOKKI_MQTT_RETAINED_INTERNAL_H
#define TOKKI_MQTT_RETAINED_INTERNAL_H

#include "proto/mqtt/store/retained.h"

/* A message of up to this size is one setting. */
#define RETAINED_PIECE_BYTES (120U * 1024U)

/* ---- retained.c ---- */

void key_list_add(struct key_list *list, struct str key);
/* This is a retained_visit for a struct key_list. */
void key_list_add_any(void *context, struct str key, const struct retained_facts *facts);
/* Charges the vhost with the change of the index's size. */
void retained_count_change(struct retained_index *index, struct node *node,
                           const struct vhost *vhost, uint64_t bytes_before);
/* Deletes the message if it has expired. Returns the time that it had left, or UINT64_MAX if it never expires. */
uint64_t retained_expire(struct broker_shard *here, const struct vhost *vhost, struct str key);

/* ---- retained_pending.c ---- */

#define TIME_GUARD_BYTES 32U

/* Returns the guard by which a setting with this value replaces no later one (session_guard.h). Thread: any. */
struct str retained_time_guard(struct str value, char text[TIME_GUARD_BYTES]);
/* Can a packed message of this size replace that of `key` without a majority? Thread: any shard. */
bool retained_may_be_pending(struct broker_shard *here, const struct vhost *vhost, struct str key,
                             uint64_t size_bytes);
/* Starts the change `head` on this node alone. A deletion needs a value with its time, too. Thread: any shard. */
void retained_keep_pending(struct broker_shard *here, const struct vhost *vhost,
                           const struct setting_change *head);
/* Precedes an agreed deletion, whose time is noted if another node may have an earlier change pending. Thread: any shard. */
void retained_note_deletion(struct broker_shard *here, const struct vhost *vhost, struct str key,
                            uint64_t time_ms);
/* There are pending changes to propose, or notes of deletions to remove, when that is possible. */
void retained_plan_pending(struct mqtt_service *service, struct broker_shard *here);

/* ---- retained_sweep.c ---- */

/* A message expires after this time. */
void retained_sweep_in(struct retained_index *index, struct broker_shard *here, uint64_t wait_ms);

#endif
