/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether the copy of a stream that has no shovel begins anew, or goes on where --stop has ended it. */
#ifndef TOKKI_TOOLS_CTL_MOVE_STREAM_COPIES_H
#define TOKKI_TOOLS_CTL_MOVE_STREAM_COPIES_H

#include "tools/ctl/move/move.h"

/* A stream of the survey has this flag if its copy goes on. */
#define STREAM_RESUMES "resumes"

/* This ends the survey, and may renew its `target_queues`. Both return the exit code, and print errors. */
MUST_CHECK int stream_copies_survey(struct move *move);
/* Call this before shovels start. */
MUST_CHECK int stream_copies_prepare(struct move *move);

#endif
