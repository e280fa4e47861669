/* SPDX-License-Identifier: Apache-2.0 */
/* Finds out whether this node's etcd member has the same contents as the others.
 *
 * A voter that is restored from a snapshot forgets entries that it had helped to commit. With a voter that never had them,
 * it commits others in their place. Raft never compares committed entries, so a third member then keeps its own for ever.
 * It applies later entries on top of them or none at all, and reports no error. */
#include "cluster/etcd/membership_internal.h"

#include "base/hamt.h"
#include "cluster/etcd/requests.h"

#include <string.h>

struct reading {
    uint64_t revision; /* that the member has reached */
    uint64_t hash;     /* of the revisions and versions of the compared keys */
};

/* `revision` 0 means the present one. Unless the read is local, the member first applies all that is committed. */
static int read_keys(const struct membership *self, struct etcd *etcd, uint64_t revision,
                     bool is_local, struct reading *out)
{
    const struct key first = key_of(self->setup.compared_keys, "/");
    const struct key end = key_of(self->setup.compared_keys, "0");
    json_t *request = request_range(key_str(&first), key_str(&end), revision);
    const json_t *kv;
    json_t *answer;
    size_t i;
    int rc;

    json_object_set_new(request, "serializable", json_boolean(is_local));
    rc = etcd_ask(etcd, "kv/range", request, &answer);
    if (rc != 0)
        return rc;
    *out = (struct reading){.revision = etcd_revision(answer)};
    json_array_foreach(json_object_get(answer, "kvs"), i, kv)
    {
        out->hash = hamt_hash_integer(out->hash ^ etcd_read_number(kv, "mod_revision"));
        out->hash = hamt_hash_integer(out->hash ^ etcd_read_number(kv, "version"));
    }
    json_decref(answer);
    return 0;
}

/* A member that is only behind has a revision that the others have had, with the same keys. */
static enum likeness compare_clients(const struct membership *self, struct etcd *own,
                                     struct etcd *other)
{
    struct reading theirs;
    struct reading ours;

    if (read_keys(self, own, 0, true, &ours) != 0 || read_keys(self, other, 0, false, &theirs) != 0)
        return LIKENESS_UNKNOWN;
    if (theirs.revision < ours.revision)
        return LIKENESS_DIFFERENT;
    if (theirs.revision > ours.revision &&
        read_keys(self, other, ours.revision, false, &theirs) != 0)
        return LIKENESS_UNKNOWN;
    return theirs.hash == ours.hash ? LIKENESS_SAME : LIKENESS_DIFFERENT;
}

/* The member that was asked first may be the one that differs, so a majority decides. Nodes that do not list this
 * member may be another cluster, founded after the loss of their disks, and their word counts for nothing. */
static bool differs_from_majority(const struct membership *self, struct etcd *own,
                                  const struct voters *voters)
{
    uint32_t different = 0;

    if (!voters_find(voters, self->url))
        return false;
    for (uint32_t i = 0; i < voters->count; i++) {
        struct caller caller;

        if (strcmp(voters->all[i].url, self->url) == 0 || voters->all[i].is_learner)
            continue;
        different += caller_open_one(self, voters->all[i].url, &self->stops, &caller) &&
                     compare_clients(self, own, caller.etcd) == LIKENESS_DIFFERENT;
        etcd_free(caller.etcd);
    }
    return different > voters->count / 2;
}

enum likeness membership_compare(struct membership *self)
{
    enum likeness likeness = LIKENESS_UNKNOWN;
    struct caller others = {0};
    struct caller own;
    struct voters voters;

    if (caller_open_one(self, self->access.endpoints[0], &self->stops, &own) &&
        caller_open_others(self, &self->stops, &others))
        likeness = compare_clients(self, own.etcd, others.etcd);
    if (likeness == LIKENESS_DIFFERENT &&
        (voters_list(others.etcd, &voters) != 0 || !differs_from_majority(self, own.etcd, &voters)))
        likeness = LIKENESS_UNKNOWN;
    etcd_free(others.etcd);
    etcd_free(own.etcd);
    return likeness;
}
