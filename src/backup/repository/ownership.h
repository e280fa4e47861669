/* SPDX-License-Identifier: Apache-2.0 */
/* The three changes of a repository's index: a backup begins, a backup is committed, and a standby takes over. */
#ifndef TOKKI_BACKUP_REPOSITORY_OWNERSHIP_H
#define TOKKI_BACKUP_REPOSITORY_OWNERSHIP_H

#include "backup/repository/index.h"

/* The caller fills the first three members. Freed by: index_fini of `index`. */
struct claim {
    const struct repository *repository;
    uint64_t owner; /* owner.h */
    const char *node_name;
    struct backup_index index; /* as this claim has last written it */
    bool
        may_own; /* A takeover has sent its write, which may have arrived even if the call has failed. */
};

/* ERR_REFUSED: the repository belongs to somebody else, and `failure` says why. */
MUST_CHECK int ownership_check(const struct backup_index *index, uint64_t owner, const char *place,
                               struct backup_failure *failure);

/* Gives the next backup its number, claim->index.number. A backup that began earlier can no longer be committed. An empty place
 * becomes a repository. */
MUST_CHECK int claim_begin_backup(struct claim *claim, struct backup_failure *failure);
/* Adds the backup, all of whose objects are written, and drops those that the settings do not keep. */
MUST_CHECK int claim_commit_backup(struct claim *claim, const struct kept_backup *backup,
                                   struct backup_failure *failure);

/* Makes claim->owner the owner. Unless `is_forced`, that is refused while another promoted standby has made no backup yet.
 * The standby has backup `number`. With force it may never get the later ones, so they are spared for a week. */
MUST_CHECK int claim_take_over(struct claim *claim, uint64_t number, bool is_forced,
                               struct backup_failure *failure);
/* The same for a standby that was promoted without the store. ERR_REFUSED: the index does not have this `id`, or no
 * longer belongs to the site that made backup `number`. */
MUST_CHECK int claim_take_over_late(struct claim *claim, uint64_t id, uint64_t number,
                                    struct backup_failure *failure);

#endif
