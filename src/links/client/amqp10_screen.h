/* SPDX-License-Identifier: Apache-2.0 */
/* Screen: checks a server's frames before Proton sees them, since Proton aborts the process on some bad ones. */
#ifndef TOKKI_SRC_LINKS_AMQP10_SCREEN_H
#define TOKKI_SRC_LINKS_AMQP10_SCREEN_H

#include "proto/amqp10/frame.h"

#define SCREEN_FRAME_MAX 131072U
#define SCREEN_HEAD_MAX 1200U
#define SCREEN_REASON_MAX 400U

/* What comes next: each once, in this order. */
enum screen_step { SCREEN_HEADER, SCREEN_OPEN, SCREEN_BEGIN, SCREEN_ATTACH, SCREEN_MESSAGES };

/* For a connection with one session and one link. All 0: before the protocol header. Owner: the client. */
struct amqp10_screen {
    enum screen_step step;
    bool server_sends;
    bool is_in_message;
};

/* Proton gets `head`, and `payload` unless it is that of a transfer. */
struct screened_frame {
    size_t used; /* of the input */
    uint8_t head[SCREEN_HEAD_MAX];
    size_t head_len;
    struct str payload;    /* in the input */
    struct frame original; /* Its kind is UNKNOWN_COMPOSITE for the protocol header. */
    bool is_transfer;
    char reason[SCREEN_REASON_MAX];
};

/* ERR_AGAIN: the frame is not whole. ERR_REFUSED: it is bad, or ends the link; `reason` says why. */
MUST_CHECK int amqp10_screen_frame(struct amqp10_screen *screen, struct str input,
                                   struct screened_frame *out);

#endif
