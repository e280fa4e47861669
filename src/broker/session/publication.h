/* SPDX-License-Identifier: Apache-2.0 */
/* Publication: one publish of any protocol, read and checked, before it is routed. */
#ifndef TOKKI_BROKER_PUBLICATION_H
#define TOKKI_BROKER_PUBLICATION_H

#include "broker/state/broker_shard.h"
#include "core/content.h"
#include "core/refusal.h"

struct identity;
struct itinerary;
struct session;

/* What routing and queues need to know of a message. exchange/intake.h draws the way of a publish.
 *
 * Owner: the caller, on its stack. The strs borrow from the message until it gets another image. */
struct publication {
    struct str exchange;
    struct str routing_key;
    struct content_props props;
    uint64_t ttl_ms;   /* expiration; UINT64_MAX: none */
    uint64_t due_ms;   /* no queue delivers it before (shard clock); 0: at once */
    uint32_t delay_ms; /* an exchange for delayed messages keeps it so long (delayed.h) */
    bool mandatory;
    bool is_persistent;
    bool has_copies; /* the headers name further routing keys in CC or BCC */
    bool has_bcc;
    bool has_delivery_delay; /* exchange/delivery_delay.h */
    bool has_mqtt_headers;   /* private ones (core/mqtt_names.h), as it was published */
    bool wants_reply;        /* reply-to is the direct reply-to name */
    bool has_replies; /* one of its keys for the default exchange is a direct reply-to address */
    /* The session that sends dead letters has no vhost, so a letter with replies names its own. */
    const struct vhost *letter_vhost;
};

/* Fill `out` with what `message` says, but for `mandatory`. ERR_CORRUPT: its properties cannot be read. ERR_REFUSED: a
 * user-id that `author` (NULL: anybody) may not use, a bad expiration, a reply-to that nobody waits at. */
MUST_CHECK int publication_read(const struct session *session, const struct identity *author,
                                const struct message *message, struct publication *out,
                                struct refusal *refusal);

/* The same of a message that was read before, and is published once more. Nothing is checked. */
void publication_read_again(const struct message *message, struct publication *out);
/* The same for one that the broker has addressed anew. The caller has set exchange, key and properties, and this adds what
 * they mean for routing. `uses_copies`: the keys in CC count. */
void publication_read_address(struct publication *publication, bool uses_copies);
/* `message` may have got another image, with a further header: let `publication` borrow from that one. */
void publication_follow(struct publication *publication, const struct message *message);

/* Route a message that the broker has already, without permissions. The targets are in here->route. The result is that of
 * broker_route. */
MUST_CHECK bool publication_route(struct broker_shard *here, const struct vhost_view *view,
                                  const struct exchange *exchange,
                                  const struct publication *publication);
/* The same for a message that comes from the memory of an exchange (core/routing/memory_chain.h). */
MUST_CHECK bool publication_route_onward(struct broker_shard *here, const struct vhost_view *view,
                                         const struct exchange *exchange,
                                         const struct publication *publication, bool has_itinerary);
/* Every message is routed by this function, into here->route. False: that takes more than ROUTE_STEPS_MAX, and there are no
 * targets. The shard serves other tenants, too, so the message must be refused or kept. */
MUST_CHECK bool broker_route(struct broker_shard *here, const struct vhost_view *view,
                             const struct exchange *exchange, const struct route_input *input);
/* What `publication` is routed by. The caller frees input->more_keys. The error is that of publication_copies, and leaves
 * an input without further keys. */
MUST_CHECK int publication_input(const struct publication *publication, struct route_input *input,
                                 struct refusal *refusal);

/* Make `message` what consumers get: with the address for replies, its times set ... */
void publication_apply(const struct session *session, const struct publication *publication,
                       struct message *message);

/* ... and with BCC among the hidden headers, where only dead-lettering finds it. Other references to the message keep theirs. */
void publication_hide_bcc(struct broker_shard *here, struct message *message);
/* Removes the headers that MQTT would take for its private ones. */
void publication_drop_mqtt_headers(struct broker_shard *here, struct publication *publication,
                                   struct message *message);

/* Makes a hidden BCC a header again, or without `keeps_keys` removes it. The publication then borrows from the result, which
 * the caller frees. Returns NULL if there is none. */
uint8_t *publication_restore_bcc(struct publication *publication, bool keeps_keys);

/* Every routed message goes to its targets by this function. They are the session's route (session_route,
 * session_set_route). It takes the reference of `message`, and one number of the session's confirms. */
void publication_send(struct session *session, const struct publication *publication,
                      struct message *message);
/* The same for a message that may have an itinerary already, which this advances. */
void publication_send_along(struct session *session, const struct publication *publication,
                            struct message *message, struct itinerary *itinerary);
/* The same when the caller has advanced the itinerary. */
void publication_send_step(struct session *session, const struct publication *publication,
                           struct message *message, const struct itinerary *itinerary);

/* The keys of the CC and BCC headers, in an array of the heap (NULL when there are none). ERR_REFUSED:
 * one of them is no array. */
MUST_CHECK int publication_copies(const struct publication *publication, struct str **keys,
                                  uint32_t *count, struct refusal *refusal);
/* The direct reply-to addresses among all its keys, each once, in an array of the heap. Returns their number. */
uint32_t publication_replies(const struct publication *publication, struct reply_address **out);

/* Returns how many copies max-bytes counts for these targets. Classic queues of this node share one. Each remote queue
 * counts, because its node reports a full vhost only after further messages have been confirmed. */
uint32_t route_count_copies(const struct node *node, const struct queue_ref *targets,
                            uint32_t count);

#endif
