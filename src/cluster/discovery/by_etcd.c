/* SPDX-License-Identifier: Apache-2.0 */
/* Each node keeps the key PREFIX/nodes/NAME in an external etcd, under a lease. */
#include "cluster/discovery/backend.h"

#include "base/mem.h"
#include "cluster/etcd/requests.h"

/* Takes `request`. The answer is the caller's. */
static int ask(struct discovery_call *call, const char *path, json_t *request, json_t **answer)
{
    int rc = call->etcd ? 0 : etcd_new(&call->settings->etcd.client, &call->etcd, call->error);

    *answer = NULL;
    if (rc != 0)
        json_decref(request);
    else if (etcd_ask(call->etcd, path, request, answer) != 0)
        rc = discovery_fail(call, "%s", etcd_error(call->etcd));
    return rc;
}

static struct str key_for(struct discovery_call *call, const char *name)
{
    return arena_print(&call->texts, "%snodes/%s", call->settings->etcd.prefix, name);
}

static int list(struct discovery_call *call, json_t *names)
{
    const json_t *kv;
    json_t *answer;
    size_t i;
    int rc =
        ask(call, "kv/range", request_range(key_for(call, ""), key_for(call, "\xff"), 0), &answer);

    json_array_foreach(json_object_get(answer, "kvs"), i, kv)
    {
        struct str name = etcd_read_bytes(kv, "value");
        discovery_add(names, arena_copy(&call->texts, name).data);
        mem_free((char *)(uintptr_t)name.data);
    }
    json_decref(answer);
    return rc;
}

/* The key moves to a new lease each time, so a lease that has expired needs no other treatment. */
static int announce(struct discovery_call *call, uint32_t *ttl_s)
{
    json_t *answer = NULL;
    json_t *lease;
    int rc;

    *ttl_s = call->settings->etcd.ttl_s;
    rc = ask(call, "lease/grant", json_pack("{s:o}", "TTL", etcd_number(*ttl_s)), &lease);
    if (rc == 0) {
        json_t *put = request_put(key_for(call, call->own_name), str_from_c(call->own_name));
        json_object_set(put, "lease", json_object_get(lease, "ID"));
        rc = ask(call, "kv/put", put, &answer);
    }
    json_decref(answer);
    json_decref(lease);
    return rc;
}

static int withdraw(struct discovery_call *call)
{
    json_t *answer;
    int rc = ask(call, "kv/deleterange",
                 json_pack("{s:o}", "key", etcd_bytes(key_for(call, call->own_name))), &answer);

    json_decref(answer);
    return rc;
}

static int find_self(struct discovery_call *call, bool *is_listed)
{
    json_t *answer;
    int rc = ask(call, "kv/range", request_get(key_for(call, call->own_name), 0), &answer);

    *is_listed = first_kv(answer) != NULL;
    json_decref(answer);
    return rc;
}

const struct discovery_backend discovery_etcd = {list, announce, withdraw, find_self};
