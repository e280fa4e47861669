/* SPDX-License-Identifier: Apache-2.0 */
/* Notes: what the copies of a queue say to each other. */
#ifndef TOKKI_CLUSTER_REPLICA_NOTE_H
#define TOKKI_CLUSTER_REPLICA_NOTE_H

#include <stdint.h>

/* Notes from one node to another keep their order, and get lost only when their link ends. [first, end) are sequences of `lane`
 * (core/queue/index/spans.h). The numbers are part of the protocol between nodes. */
enum note_kind {
    /* From the leader. */
    NOTE_BEAT = 1, /* for all queues. value: the sender's clock */
    NOTE_HELLO,    /* I lead; what do you have? value: the revision of my group */
    NOTE_CUT, /* forget everything from `first` on; also ids before `value`, and transient ids before `end` */
    NOTE_ADD, /* the message (value, first), which comes with the note */
    NOTE_DROP, /* [first, end) are gone. value not 0: keep them as past (core/queue/features/past.h) */
    NOTE_RETURN, /* they came back for the `value`th time */
    NOTE_HOLD,   /* they wait for `value` more milliseconds; first == end: the next ADD does */
    NOTE_MARK,   /* messages before `first` may be delivered */
    NOTE_SEAL,   /* you have all of round `value`, and `first` bytes so far: sync and answer */
    /* From a follower. */
    NOTE_ECHO, /* the answer to BEAT, with its value. first: how many nodes I reach; 0 before version 9 */
    NOTE_SPAN, /* the answer to HELLO: [first, end) have the term `value` ... */
    NOTE_HAS, /* ... I have the messages [first, end); value not 0: the last has `value` - 1 ms left ... */
    NOTE_STATE,   /* ... that was all. first: my copy's id, value: my run, flags */
    NOTE_ACK,     /* the answer to SEAL, with its numbers */
    NOTE_REFUSED, /* I follow `epoch`, which is newer than yours */
    /* From the leader, since version 5 of the protocol. */
    NOTE_ANNOTATE, /* all annotations of the message `first`, as the body of a message */
    /* From the leader, since version 6 (receipt_notes.c). */
    NOTE_SENDER, /* the next NUMBERS are of the source `end` with the token `value`, whose floor is `first` */
    NOTE_NUMBERS, /* [first, end) have the numbers from `value` on; ADD or PASS follow */
    NOTE_PASS,    /* [first, end) of the term `value` are gone already: keep only their receipt */
    /* Since version 6 of the protocol. From a follower: */
    NOTE_ROUNDS, /* before STATE: I have reached the round (value >> 32, first); my commit point is (value, end) */
    /* From the leader: */
    NOTE_COMMITTED, /* the round `value` is committed */
    NOTE_FORGET,    /* forget your history (core/queue/replica/copy_history.h) */
    NOTE_GAP,       /* the history has a gap between the round (first, end) and the epoch `value` */
    NOTE_RESCUE, /* I never had your messages from `first` on: rescue them, then answer HELLO again; `value` is the rescue_cause */
    NOTE_RESIGN, /* my disk hangs: ask for the lead */
    NOTE_UNWITNESSED, /* the next GAP is unwitnessed, and begins at the sequence `first` of `lane` */
    /* Since version 9 of the protocol, between a leader and any node (consumer_claims.c). */
    NOTE_ASK_CLAIMS, /* from the leader: have your consumers claim what they hold */
    NOTE_CLAIMED,    /* the answer, with that leader's epoch: they have */
    /* From a leader that hands over, since version 9 (undelivered.c). */
    NOTE_UNDELIVERED, /* nobody has got [first, end); first == end: forget the earlier such notes */
    /* From the leader, since version 9 (key_notes.c). */
    NOTE_KEY, /* the next ADD or PASS_ID has the key (first, end), with the age or rank `value` */
    NOTE_PASS_ID, /* the message (value, first) is gone already: keep only its id and its receipt */
    NOTE_KINDS,
};

/* Releases before 0.12.0 read the last cause as the second. */
enum rescue_cause {
    RESCUE_DOUBTFUL,  /* Nobody knows whether the messages were confirmed. */
    RESCUE_COMMITTED, /* The member's commit point lies in a gap. */
    RESCUE_WIDE_GAP, /* It lies in a gap that may have been joined from several, which proves no loss. */
};

enum note_flag {
    /* Of NOTE_STATE. */
    NOTE_IS_NEWCOMER =
        1 << 0, /* the copy has not been whole since it was made, or since its node started */
    NOTE_MAY_HAVE_LOST = 1 << 1, /* a message that it lacks need not be settled: see match.c */
    NOTE_MAY_HAVE_TRANSIENT =
        1 << 2, /* a crash may take some of its messages; 0 before version 9 */
    /* Of NOTE_SEAL. */
    NOTE_IS_WHOLE = 1 << 2,      /* you were sent all messages that I have */
    NOTE_HAD_CONSUMER = 1 << 3,  /* an auto-delete queue ends when it has none now */
    NOTE_HAS_ROUND = 1 << 4,     /* your history has reached the round `end` */
    NOTE_AWAITS_CLAIMS = 1 << 0, /* I have delivered nothing in this epoch (consumer_claims.c) */
    /* Of a NOTE_DROP with first == end, which changes nothing on a node that does not know the flag. */
    NOTE_IS_OUTDATED = 1 << 0, /* the last value `first` goes when its consumer gives it back */
    /* Of NOTE_HELLO and NOTE_STATE. */
    NOTE_KNOWS_HISTORY = 1 << 5, /* the sender's version keeps the history of copies */
    /* Of NOTE_STATE. */
    NOTE_HAS_RESCUED = 1 << 6, /* what this leader has named in NOTE_RESCUE is safe */
    NOTE_MAY_BE_OLD =
        1 << 7, /* the copy comes from its disk, and has not been compared with another since */
};

struct replica_note {
    uint8_t kind; /* enum note_kind */
    uint8_t flags;
    uint16_t lane;
    uint32_t epoch;
    uint32_t feed;  /* rises with each HELLO: notes that belong to an older one are ignored */
    uint64_t queue; /* its incarnation */
    uint64_t first;
    uint64_t end;
    uint64_t value;
};

static inline bool note_is_from_leader(const struct replica_note *note)
{
    return note->kind < NOTE_ECHO ||
           (note->kind > NOTE_REFUSED && note->kind != NOTE_ROUNDS && note->kind != NOTE_CLAIMED);
}

static inline bool note_has_message(const struct replica_note *note)
{
    return note->kind == NOTE_ADD || note->kind == NOTE_ANNOTATE;
}

#endif
