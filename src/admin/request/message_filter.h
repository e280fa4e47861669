/* SPDX-License-Identifier: Apache-2.0 */
/* Which messages are meant: by their routing key, a header, or a text somewhere in them. */
#ifndef TOKKI_ADMIN_MESSAGE_FILTER_H
#define TOKKI_ADMIN_MESSAGE_FILTER_H

#include "broker/control/browse.h"

/*     TEXT                 the routing key, a text among the properties and headers, or the body has it
 *     routing_key=TEXT     this is the routing key
 *     header.NAME=VALUE    this header has this value
 *     body=TEXT            the body has it
 *     death_reason=TEXT    this is its dead_letter_reason
 *
 * Strings are borrowed from the text that it was read from. */
struct message_filter {
    enum {
        FILTER_NOTHING,
        FILTER_ANYWHERE,
        FILTER_KEY,
        FILTER_HEADER,
        FILTER_BODY,
        FILTER_REASON
    } kind;
    struct str name; /* of the header */
    struct str text;
};

/* "": all are meant. */
struct message_filter message_filter_read(struct str text);
/* Bodies must be copied as a whole for it. */
bool message_filter_reads_bodies(const struct message_filter *filter);
bool message_filter_takes(const struct message_filter *filter, const struct message_copy *copy);

/* Finds the text in the header x-reason, which a consumer may have attached, or else the reason of the last death. Returns
 * false if the message is no dead letter. */
bool dead_letter_reason(const struct message_copy *copy, struct str *reason);

/* Places as texts: "17", or "3.17" for a message with priority 3. */
#define PLACE_TEXT_MAX 40U
void place_text(struct queue_place place, char text[PLACE_TEXT_MAX]);
MUST_CHECK bool place_read(struct str text, struct queue_place *out);

#endif
