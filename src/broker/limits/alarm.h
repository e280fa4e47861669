/* SPDX-License-Identifier: Apache-2.0 */
/* Alarms: memory above the watermark blocks publishers until it is below again. */
#ifndef TOKKI_BROKER_ALARM_H
#define TOKKI_BROKER_ALARM_H

#include "broker/state/connection.h"
#include "broker/state/node.h"

/* Set or clear one; returns whether that changed it. Any thread. */
bool alarm_change(struct node *node, enum alarm alarm, bool on);
/* While an alarm is held it is on, whatever is measured. When it is let go it is cleared, and the next measurement sets it
 * again if there is a reason. Any thread. */
void alarm_hold(struct node *node, enum alarm alarm, bool on);
bool alarm_is_held(const struct node *node, enum alarm alarm);

/* How often the alarm `1 << bit`, one of the first ALARM_COUNT, was set since the start. Any thread. */
uint64_t alarm_count(const struct node *node, uint32_t bit);
/* How often one of them was set while the node had no alarm at all. Any thread. */
uint64_t alarm_periods(const struct node *node);

/* Do new clients wait, or are they refused, for want of file descriptors? Any thread. */
bool alarm_lacks_descriptors(const struct node *node);

/* Say in the log that `node` has set or cleared one, in RabbitMQ's words, for searches and for alerts on them. */
void alarm_log(struct str node, enum alarm alarm, bool on);

/* The alarms have changed: the shards must tell their watchers, and the link shard the other nodes. Any thread. */
void alarm_wake_shards(struct node *node);

/* Compare the used memory with the watermark, and set or clear the alarm. Any thread. */
void alarm_check_memory(struct node *node);

/* Publish this shard's use and look at the sum; once a turn. */
void alarm_measure(struct broker_shard *broker);

/* `connection` published while an alarm is on, or towards a full mailbox: it is not read until
 * `unblock` says so. */
void broker_block(struct broker_shard *broker, struct connection *connection);

/* Unfinished messages and open transactions cannot be paged out or consumed. If they raise the memory alarm and all
 * their connections are blocked, it never ends. So one connection of the node at a time gets a pass to finish, while
 * memory is below 125 to 200 % of the watermark. A pass that is not renewed expires within seconds.
 * This takes the pass if `pass` is 0, and else renews it. Returns the new pass, or 0. Any shard. */
MUST_CHECK uint64_t alarm_take_pass(struct node *node, uint64_t pass, uint64_t now_ms);
void alarm_return_pass(struct node *node, uint64_t pass);
/* Returns false if no connection can get a pass at present. */
bool alarm_allows_pass(const struct node *node);

/* Let blocked connections look whether they may go on. */
void alarm_recheck(struct broker_shard *broker);

/* RabbitMQ's reason in connection.blocked for these alarms: "low on memory". */
const char *alarm_reason(uint32_t alarms);

/* A source of messages that must stop by itself when an alarm begins, before its next message is on the way.
 * Owner: whoever embeds it. The owner initialises `link`, and takes it off its list before the end. */
struct alarm_watcher {
    struct list link;
    void (*on_alarm)(struct alarm_watcher *watcher);
};

/* Call the watcher once, at the end of the first turn in which an alarm of the node is on, or that of any vhost has changed. */
void alarm_watch(struct broker_shard *broker, struct alarm_watcher *watcher);

/* ---- for node/services.c ---- */

void alarm_node_init(struct node *node);
void alarm_init(struct broker_shard *here);
void alarm_turn(struct broker_shard *broker);
void alarm_unblock_turn(struct broker_shard *broker);

#endif
