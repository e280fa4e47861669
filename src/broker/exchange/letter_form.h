/* SPDX-License-Identifier: Apache-2.0 */
/* What a dead letter says and where it goes; mostly the same as the one before. */
#ifndef TOKKI_BROKER_LETTER_FORM_H
#define TOKKI_BROKER_LETTER_FORM_H

#include "broker/session/itinerary.h"
#include "broker/session/publication.h"
#include "broker/state/broker_shard.h"
#include "core/queue/lane/dead_address.h"

/* To write x-death and to route took half of a dead letter's time. Messages that die in a row often differ in their bodies
 * only, or in properties that do not matter here: what the last letter got is right for them as long as nothing that it was
 * made from has changed.
 *
 * Owner: whoever embeds it; {0} is an empty one. Thread: its shard. Freed by: letter_form_fini. */
struct letter_form {
    uint64_t queue; /* the incarnation of the one that gave the message up; 0: nothing is kept */
    enum queue_death reason;
    uint64_t time_s;     /* in x-death */
    uint64_t version;    /* of the vhost's view */
    uint64_t turn;       /* `vhost` was found in this one: until its end it exists */
    struct vhost *vhost; /* or NULL */
    uint32_t target_count;
    bool has_stream;       /* among the targets */
    bool reaches_no_queue; /* It may have targets all the same: exchanges that remember or delay. */
    bool has_cycle;        /* a target was left out, because the letter would go round for ever */
    bool omits_copies;     /* as in struct death */
    bool is_too_costly;    /* routing gave up, so it has no targets */
    uint32_t excess_bytes; /* as in struct death */
    uint32_t old_own_deaths;    /* image_own_deaths of the message */
    uint32_t own_deaths;        /* and of the letter */
    uint8_t *with_bcc;          /* heap, or NULL: the result of publication_restore_bcc */
    uint8_t *bytes;             /* heap, with all strings below */
    struct itinerary itinerary; /* It excludes the cycles behind exchanges that remember. */
    struct dead_address address;
    struct str names; /* exchange and key that the message was published with */
    struct str expiration;
    struct str old_headers;
    struct str headers; /* the letter's */
};

/* Fill `letter`; its strings are borrowed from `form`, queue and message. True: it differs from the last one, and its
 * targets are in the shard's `route`. */
MUST_CHECK bool letter_form_fill(struct letter_form *form, const struct queue *queue,
                                 const struct message *message, enum queue_death reason,
                                 struct publication *letter);

void letter_form_fini(struct letter_form *form);

#endif
