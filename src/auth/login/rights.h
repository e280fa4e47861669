/* SPDX-License-Identifier: Apache-2.0 */
/* Rights: what another backend lets one login do. Its answers are kept for a while. */
#ifndef TOKKI_AUTH_RIGHTS_H
#define TOKKI_AUTH_RIGHTS_H

#include "auth/backend/backend.h"

struct shard;

/* How long an answer counts. With what is kept of a route (broker/limits/rights_watch.h) a change at the backend is known
 * after 15 s. */
#define RIGHTS_KEEP_MS 10000U

/* Nobody waits for a backend here: a question without a kept answer is noted, and VERDICT_UNKNOWN says so. Who asked has it
 * found out, beside the shards by an inquiry or (no shard's thread) by rights_find_out, and then asks again.
 * During an outage of the backend, a permission that the login was last granted and keeps using stays in force.
 *
 * Owner: identities share it. Thread: any. Freed by: the last rights_unref. */
struct rights;

/* `login` is what `backend` has answered with `answer`, whose memory it takes. One reference. */
MUST_CHECK struct rights *rights_new(struct auth_backend *backend, const struct question *login,
                                     struct answer *answer);
struct rights *rights_ref(struct rights *rights);
void rights_unref(struct rights *rights);

/* `question` without what the login says: user, tags, memory, address. */
enum verdict rights_ask(struct rights *rights, const struct question *question);
/* Returns the words that the backend adds for the client to the refusal that rights_ask has just given, or "".
 * `rights` may be NULL. */
const char *rights_disclosure(struct rights *rights, char room[ANSWER_TEXT_MAX]);
/* Answer them all; waits for the backend. */
void rights_find_out(struct rights *rights);
/* The next questions go to the backend, whatever it has answered so far, and they doubt the login (backend.h).
 * An outage then refuses them. */
void rights_doubt(struct rights *rights);
/* Answers count for good from now on. */
void rights_freeze(struct rights *rights);
/* Words: the tags that the backend gave. */
struct str rights_tags(const struct rights *rights);
/* Does a new secret take the place of the login's, as a token that will expire? */
bool rights_are_renewed(const struct rights *rights);
/* When the login ends, since 1970; 0: never. */
uint64_t rights_expire_s(const struct rights *rights);

/* ---- of a user who has logged in at another node (admin/request/relayed_user.h) ---- */

/* They have no backend: questions stay open until rights_settle answers them. Not for inquiries. One reference. */
MUST_CHECK struct rights *rights_new_relayed(struct str user, uint64_t expires_s);
bool rights_are_relayed(const struct rights *rights);
/* Before anybody asks. */
void rights_settle(struct rights *rights, const struct question *question, enum verdict verdict);
/* The oldest, which lives until it is answered; NULL: none. */
const struct question *rights_open_question(struct rights *rights);
/* For a job: the settled verdicts get old like any others, and rights_answer renews them. */
void rights_let_expire(struct rights *rights);
/* Has no effect unless `question` is the oldest open one. */
void rights_answer(struct rights *rights, const struct question *question, enum verdict verdict);

/* Owner: who started it, until `done` or inquiry_forget. */
struct inquiry;

/* Answer the open questions beside the shards; then `done` is called on `here`, in a later turn. That is sooner if the backend
 * is silent, and rights_ask has a verdict without it. */
MUST_CHECK struct inquiry *inquiry_start(struct rights *rights, struct shard *here,
                                         void (*done)(void *context), void *context);
/* `done` is not called any more. Before that, on the same shard. */
void inquiry_forget(struct inquiry *inquiry);

#endif
