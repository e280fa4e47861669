/* SPDX-License-Identifier: Apache-2.0 */
/* Sponsor: answers for the user of a job that runs on another node than the one where that user has logged in. */
#ifndef TOKKI_ADMIN_SPONSOR_H
#define TOKKI_ADMIN_SPONSOR_H

#include "admin/request/request.h"

/* Only the node of the login can ask a user's backend (request/relayed_user.h), and a job needs new verdicts for as long as it
 * runs. So a thread there asks for the job again and again, as a tool:
 *
 *     GET /api/jobs/ID?verdict=         ---->
 *                                       <----   the job, with "question": may the user read queue q?
 *     GET /api/jobs/ID?verdict=JSON     ---->
 *
 * The thread ends with the job, or with its own node. */
#define SPONSOR_ARGUMENT "verdict"
/* Both sides give up when they have not heard from the other one for so long. */
#define SPONSOR_PATIENCE_MS 30000U

/* Behind any request. It does nothing unless the answer is a new job that needs a sponsor. */
void sponsor_follow(const struct request *request);

#endif
