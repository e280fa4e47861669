/* SPDX-License-Identifier: Apache-2.0 */
/* The lock is a key with a lease: who dies with it holds up others for seconds. */
#include "cluster/etcd/voters.h"

#include "base/err.h"
#include "cluster/etcd/requests.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define LOCK_KEY "/tokki/voters"
#define LOCK_SECONDS 15
/* Version 0.7.0 neither reads nor writes these. '0' is the character after '/'. */
#define RECORDS "/tokki/voters/"
#define RECORDS_END "/tokki/voters0"
#define TOKEN_KEY RECORDS "token"
#define STANDBY RECORDS "standby/"
#define STANDBY_END RECORDS "standby0"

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

    out->count = out->standby_count = 0;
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
    int rc = etcd_tell(etcd, "cluster/member/remove", json_pack("{s:o}", "ID", etcd_number(id)));

    /* A member that removes itself may exit before it answers, and the next one is asked. */
    if (rc != 0 && !strstr(etcd_error(etcd), "member not found"))
        return rc;
    (void)!voters_clear_stop(etcd, id); /* a record without a member means nothing */
    return 0;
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

void voters_ask_status(struct etcd *etcd, struct voter_status *out)
{
    const char *version;
    json_t *status;

    *out = (struct voter_status){0};
    if (etcd_ask(etcd, "maintenance/status", json_object(), &status) != 0)
        return;
    version = json_string_value(json_object_get(status, "version"));
    out->answers = true;
    out->id = etcd_read_number(json_object_get(status, "header"), "member_id");
    out->is_leader = etcd_read_number(status, "leader") == out->id;
    out->term = etcd_read_number(status, "raftTerm");
    out->committed = etcd_read_number(status, "raftIndex");
    out->applied = etcd_read_number(status, "raftAppliedIndex");
    snprintf(out->version, sizeof out->version, "%s", version ? version : "");
    json_decref(status);
}

/* ---- records ---- */

static struct key key_of_stop(uint64_t id)
{
    return key_of(RECORDS, "stopped/%016" PRIx64, id);
}

static struct key key_of_stopping(uint64_t id)
{
    return key_of(RECORDS, "stopping/%016" PRIx64, id);
}

/* A URL may be longer than a key. */
static struct key key_of_standby(const char *url)
{
    return key_of(STANDBY, "%016" PRIx64, str_hash(str_from_c(url), 0));
}

static int put_record(struct etcd *etcd, struct key key)
{
    return etcd_tell(etcd, "kv/put", request_put(key_str(&key), STR("1")));
}

static int delete_record(struct etcd *etcd, struct key key)
{
    return etcd_tell(etcd, "kv/deleterange", json_pack("{s:o}", "key", etcd_bytes(key_str(&key))));
}

int voters_record_stop(struct etcd *etcd, uint64_t id)
{
    return put_record(etcd, key_of_stop(id));
}

int voters_record_stopping(struct etcd *etcd, uint64_t id)
{
    return put_record(etcd, key_of_stopping(id));
}

int voters_record_standby(struct etcd *etcd, const char *url)
{
    return put_record(etcd, key_of_standby(url));
}

int voters_clear_stop(struct etcd *etcd, uint64_t id)
{
    int rc = delete_record(etcd, key_of_stopping(id));

    return rc == 0 ? delete_record(etcd, key_of_stop(id)) : rc;
}

int voters_clear_standby(struct etcd *etcd, const char *url)
{
    if (url)
        return delete_record(etcd, key_of_standby(url));
    return etcd_tell(etcd, "kv/deleterange", request_range(STR(STANDBY), STR(STANDBY_END), 0));
}

int voters_write_token(struct etcd *etcd, uint64_t token)
{
    return etcd_tell(etcd, "kv/put",
                     request_put(STR(TOKEN_KEY), str_of((const char *)&token, sizeof token)));
}

int voters_read_token(struct etcd *etcd, uint64_t *token)
{
    json_t *answer;
    int rc = etcd_ask(etcd, "kv/range", request_get(STR(TOKEN_KEY), 0), &answer);
    struct str value = etcd_read_bytes(first_kv(answer), "value");

    *token = 0;
    if (value.len == sizeof *token)
        memcpy(token, value.data, sizeof *token);
    str_free(value);
    json_decref(answer);
    return rc;
}

static void read_record(struct str key, struct voters *voters)
{
    voters->standby_count += str_starts_with(key, STR(STANDBY));
    for (uint32_t i = 0; i < voters->count; i++) {
        struct key stop = key_of_stop(voters->all[i].id);
        struct key stopping = key_of_stopping(voters->all[i].id);

        voters->all[i].is_stopped |= str_equals(key, key_str(&stop));
        voters->all[i].is_stopping |= str_equals(key, key_str(&stopping));
    }
}

int voters_read_records(struct etcd *etcd, struct voters *voters)
{
    json_t *request = request_range(STR(RECORDS), STR(RECORDS_END), 0);
    const json_t *kv;
    json_t *answer;
    size_t i;
    int rc;

    json_object_set_new(request, "serializable", json_true());
    rc = etcd_ask(etcd, "kv/range", request, &answer);
    json_array_foreach(json_object_get(answer, "kvs"), i, kv)
    {
        struct str key = etcd_read_bytes(kv, "key");
        read_record(key, voters);
        str_free(key);
    }
    json_decref(answer);
    return rc;
}

/* ---- the lock ---- */

/* Put the key, unless it is there; then read it. */
static json_t *lock_request(uint64_t lease)
{
    return json_pack("{s:[{s:o, s:s, s:s, s:s}], s:[{s:{s:o, s:o}}], s:[o]}", "compare", "key",
                     etcd_bytes(STR(LOCK_KEY)), "target", "CREATE", "result", "EQUAL",
                     "create_revision", "0", "success", "request_put", "key",
                     etcd_bytes(STR(LOCK_KEY)), "lease", etcd_number(lease), "failure",
                     operation("request_range", request_get(STR(LOCK_KEY), 0)));
}

/* The request may have been sent twice, and then finds its own key. */
static bool holds_lock(const json_t *answer, uint64_t lease)
{
    const json_t *response = json_array_get(json_object_get(answer, "responses"), 0);

    return json_is_true(json_object_get(answer, "succeeded")) ||
           etcd_read_number(first_kv(json_object_get(response, "response_range")), "lease") ==
               lease;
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
    is_ours = rc == 0 && holds_lock(answer, *lock);
    json_decref(answer);
    if (is_ours)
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
