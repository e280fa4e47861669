/* SPDX-License-Identifier: Apache-2.0 */
/* The rule that cuts loops of federation. */
#include "core/routing/hops.h"

#include "core/table.h"

static bool is_of_target(struct str hop, const struct hop_target *target)
{
    struct str cluster;
    struct str vhost;

    return table_find_longstr(hop, STR("cluster-name"), &cluster) &&
           str_equals(cluster, target->cluster) && table_find_longstr(hop, STR("vhost"), &vhost) &&
           str_equals(vhost, target->vhost);
}

bool hops_allow(struct str table, struct str name, const struct hop_target *target)
{
    struct table_value value;
    struct table_iter iter;
    int64_t count = 0;

    if (!table_find(table, name, &value) || value.tag != 'A')
        return true;
    table_iter_init(&iter, value.bytes);
    while (array_next(&iter, &value))
        if (++count >= target->max_hops || (value.tag == 'F' && is_of_target(value.bytes, target)))
            return false;
    return true;
}
