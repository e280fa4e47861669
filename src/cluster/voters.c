/* SPDX-License-Identifier: Apache-2.0 */
/* The lock is a key with a lease: who dies with it holds up others for seconds. */
#include "cluster/voters.h"

#include "base/err.h"

#include <stdio.h>
#include <string.h>

#define LOCK_KEY "/tokki/voters"
#define LOCK_SECONDS 15

/* ---- the list ---- */

static void read_voter(const json_t *json, struct voter *out)
{
    const json_t *urls = json_object_get(json, "peerURLs");
    const char *url = json_string_value(json_array_get(urls, 0));

    *out = (struct voter){.id = etcd_read_number(json, "ID"),
                          .is_learner = json_is_true(json_object_get(json, "isLearner"))};
    snprintf(out->url, sizeof out->url, "%s", url ? url : "");
}

int voters_list(struct etcd *etcd, struct voters *out)
{
    const json_t *member;
    json_t *answer;
    size_t i;
    int rc = etcd_ask(etcd, "cluster/member/list", json_object(), &answer);

    out->count = 0;
    if (rc != 0)
        return rc;
    json_array_foreach(json_object_get(answer, "members"), i, member)
    {
        if (out->count < VOTERS_LIST_MAX)
            read_voter(member, &out->all[out->count++]);
    }
    json_decref(answer);
    return 0;
}

const struct voter *voters_find(const struct voters *voters, const char *url)
{
    for (uint32_t i = 0; i < voters->count; i++)
        if (strcmp(voters->all[i].url, url) == 0)
            return &voters->all[i];
    return NULL;
}

int voters_add(struct etcd *etcd, const char *url)
{
    return etcd_tell(etcd, "cluster/member/add",
                     json_pack("{s:[s], s:b}", "peerURLs", url, "isLearner", 1));
}

int voters_promote(struct etcd *etcd, uint64_t id)
{
    return etcd_tell(etcd, "cluster/member/promote", json_pack("{s:o}", "ID", etcd_number(id)));
}

int voters_remove(struct etcd *etcd, uint64_t id)
{
    return etcd_tell(etcd, "cluster/member/remove", json_pack("{s:o}", "ID", etcd_number(id)));
}

int voters_set_own_url(struct etcd *etcd, const char *url)
{
    json_t *status;
    int rc = etcd_ask(etcd, "maintenance/status", json_object(), &status);
    uint64_t id = etcd_read_number(json_object_get(status, "header"), "member_id");

    json_decref(status);
    if (rc != 0)
        return rc;
    return etcd_tell(etcd, "cluster/member/update",
                     json_pack("{s:o, s:[s]}", "ID", etcd_number(id), "peerURLs", url));
}

/* ---- the lock ---- */

/* Put the key, unless it is there. */
static json_t *lock_request(uint64_t lease)
{
    return json_pack("{s:[{s:o, s:s, s:s, s:s}], s:[{s:{s:o, s:o}}]}", "compare", "key",
                     etcd_bytes(STR(LOCK_KEY)), "target", "CREATE", "result", "EQUAL",
                     "create_revision", "0", "success", "request_put", "key",
                     etcd_bytes(STR(LOCK_KEY)), "lease", etcd_number(lease));
}

int voters_lock(struct etcd *etcd, uint64_t *lock)
{
    json_t *answer;
    int rc = etcd_ask(etcd, "lease/grant", json_pack("{s:i}", "TTL", LOCK_SECONDS), &answer);
    bool is_ours;

    *lock = rc == 0 ? etcd_read_number(answer, "ID") : 0;
    json_decref(answer);
    if (rc != 0)
        return rc;
    rc = etcd_ask(etcd, "kv/txn", lock_request(*lock), &answer);
    is_ours = json_is_true(json_object_get(answer, "succeeded"));
    json_decref(answer);
    if (rc == 0 && is_ours)
        return 0;
    voters_unlock(etcd, *lock);
    return rc == 0 ? ERR_AGAIN : rc;
}

void voters_lock_keep(struct etcd *etcd, uint64_t lock)
{
    (void)!etcd_tell(etcd, "lease/keepalive", json_pack("{s:o}", "ID", etcd_number(lock)));
}

void voters_unlock(struct etcd *etcd, uint64_t lock)
{
    (void)!etcd_tell(etcd, "lease/revoke", json_pack("{s:o}", "ID", etcd_number(lock)));
}
