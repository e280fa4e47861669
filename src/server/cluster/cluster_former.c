/* SPDX-License-Identifier: Apache-2.0 */
/* An external etcd outlives the disks of the nodes. So it tells a blank node of a cluster whose other nodes are only down. */
#include "server/cluster/cluster_life_internal.h"

#include "cluster/etcd/requests.h"

#include <inttypes.h>
#include <stdlib.h>

#define NUMBER_DIGITS 16U
/* Clusters that were discarded without their keys add up. */
#define CLUSTERS_MAX 16U

/* Finds the lowest number of a cluster above `*number`. Its keys begin with it in hexadecimal (life_open_etcd). */
static bool find_next_cluster(struct etcd *etcd, const char *prefix, uint64_t *number)
{
    const struct key first = key_of(prefix, "%016" PRIx64, *number + 1);
    const struct key end = key_of(prefix, "%c", 'f' + 1);
    json_t *request = request_range(key_str(&first), key_str(&end), 0);
    size_t skipped = strlen(prefix);
    char digits[NUMBER_DIGITS + 1] = "";
    uint64_t before = *number;
    json_t *answer;
    struct str key;

    json_object_set_new(request, "limit", etcd_number(1));
    json_object_set_new(request, "keys_only", json_true());
    if (etcd_ask(etcd, "kv/range", request, &answer) != 0)
        return false;
    key = etcd_read_bytes(first_kv(answer), "key");
    if (key.len > skipped + NUMBER_DIGITS)
        memcpy(digits, key.data + skipped, NUMBER_DIGITS);
    *number = strtoull(digits, NULL, 16);
    str_free(key);
    json_decref(answer);
    return *number > before;
}

/* The node reads the metadata as it would at a start in that cluster. */
static void add_nodes(struct cluster_life *life, uint64_t cluster, json_t *names)
{
    struct roll roll = {.cluster = cluster, .has_external_etcd = true};
    char error[MEMBER_ERROR_MAX];
    struct agreed *agreed = NULL;

    if (life_open_etcd(life, &roll, false, error) == 0 &&
        life_open_agreed(life, &roll, &agreed, error) == 0 && agreed_wait(agreed, ASK_MS) == 0)
        roll_from_catalog(agreed_first(agreed), &roll);
    agreed_close(agreed);
    life_close_etcd(life);
    for (uint32_t i = 0; i < roll.count; i++)
        if (!roll.nodes[i].is_witness)
            json_array_append_new(names, json_string(roll.nodes[i].name));
    roll_fini(&roll);
}

json_t *life_list_former_nodes(struct cluster_life *life)
{
    const char *prefix = life_formation(life)->etcd.prefix;
    char error[MEMBER_ERROR_MAX];
    json_t *names = json_array();
    struct etcd *etcd = NULL;
    uint64_t cluster = 0;

    if (life_has_external_etcd(life) &&
        etcd_new(&life_formation(life)->etcd.client, &etcd, error) == 0)
        for (uint32_t i = 0; i < CLUSTERS_MAX && find_next_cluster(etcd, prefix, &cluster); i++)
            add_nodes(life, cluster, names);
    etcd_free(etcd);
    return names;
}
