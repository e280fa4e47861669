/* SPDX-License-Identifier: Apache-2.0 */
/* Numbers of peers only grow: a node that leaves a cluster and joins again has another home. */
#include "broker/state/peers.h"

#include "base/bug.h"
#include "base/mem.h"
#include "core/table.h"

/* After this time a node that has heard of no other clock trusts its own. */
#define CLOCKS_AWAITED_S 60U

/* A smaller difference between two clocks may be the delay of the link. */
#define CLOCKS_EQUAL_MS 500

uint32_t peer_of(struct node *node, uint32_t home)
{
    struct peers *peers = &node->peers;
    uint32_t count = atomic_load_explicit(&peers->count, memory_order_relaxed);

    for (uint32_t i = 0; i < count; i++)
        if (peers->homes[i] == home)
            return i;
    BUG_ON(count == PEERS_MAX, "more than %u nodes", PEERS_MAX);
    peers->homes[count] = home;
    atomic_store(&peers->seen[count], UINT64_MAX);
    atomic_store_explicit(&peers->count, count + 1, memory_order_release);
    return count;
}

/* False: nobody knows it yet. Any thread. */
static bool find_number(const struct node *node, uint32_t home, uint32_t *number)
{
    uint32_t count = atomic_load_explicit(&node->peers.count, memory_order_acquire);

    for (*number = 0; *number < count; ++*number)
        if (node->peers.homes[*number] == home)
            return true;
    return false;
}

bool peer_is_heard(const struct node *node, uint32_t home)
{
    uint32_t peer;

    return find_number(node, home, &peer) &&
           (peer_is_up(node, peer) || atomic_load(&node->peers.seen[peer]) != UINT64_MAX);
}

static uint32_t count_nodes(const struct node *node, bool must_be_heard)
{
    struct peer_facts facts;
    struct reclaim_pin pin;
    struct hamt_iter iter;
    uint32_t count = 1;

    reclaim_pin(node->reclaim, &pin);
    peers_iter_init(&iter, node);
    while (peer_next(&iter, &facts))
        count += facts.home != node->home && (!must_be_heard || peer_is_heard(node, facts.home));
    reclaim_unpin(node->reclaim, &pin);
    return count;
}

uint32_t peers_count_running(const struct node *node)
{
    return count_nodes(node, true);
}

uint32_t peers_count_members(const struct node *node)
{
    return count_nodes(node, false);
}

bool peer_named_is_heard(const struct node *node, struct str name)
{
    struct peer_facts facts;
    struct reclaim_pin pin;
    struct hamt_iter iter;
    bool is_heard = false;

    reclaim_pin(node->reclaim, &pin);
    peers_iter_init(&iter, node);
    while (!is_heard && peer_next(&iter, &facts))
        is_heard = str_equals(facts.name, name) && peer_is_heard(node, facts.home);
    reclaim_unpin(node->reclaim, &pin);
    return is_heard;
}

void peer_set_up(struct node *node, uint32_t home, bool is_up)
{
    uint32_t number;

    if (find_number(node, home, &number) &&
        atomic_exchange(&node->peers.is_up[number], is_up) != is_up) {
        atomic_store(&node->peers.changed_s, node_steady_ms(node, clock_mono_ms()) / 1000U);
        node_tell_watcher(node);
    }
}

void peer_set_awaited(struct node *node, uint32_t home, uint64_t until_ms)
{
    uint32_t number;

    if (find_number(node, home, &number))
        atomic_store(&node->peers.awaited_until_ms[number], until_ms);
}

void peer_set_steady(struct node *node, uint32_t home, uint64_t until_ms)
{
    uint32_t number;

    if (find_number(node, home, &number))
        atomic_store(&node->peers.steady_until_ms[number], until_ms);
}

void peer_set_lost_position(struct node *node, uint32_t home, uint64_t position)
{
    uint32_t number;

    if (find_number(node, home, &number))
        atomic_store(&node->peers.lost_position[number], position);
}

bool peer_is_awaited(const struct node *node, uint32_t home)
{
    uint32_t number;

    return find_number(node, home, &number) &&
           clock_mono_ms() < atomic_load(&node->peers.awaited_until_ms[number]);
}

void peer_set_disk_alarm(struct node *node, uint32_t home, bool is_on)
{
    uint32_t number;

    if (find_number(node, home, &number))
        atomic_store(&node->peers.has_disk_alarm[number], is_on);
}

bool peer_has_disk_alarm(const struct node *node, uint32_t home)
{
    uint32_t number;

    if (home == node->home)
        return (node_alarms(node) & ALARMS_OF_DISK) != 0;
    return find_number(node, home, &number) && atomic_load(&node->peers.has_disk_alarm[number]);
}

void peer_set_clock(struct node *node, uint32_t home, const struct peer_time *time)
{
    uint64_t now_ms = clock_mono_ms();
    struct peer_clock *clock;
    uint32_t number;

    if (!find_number(node, home, &number))
        return;
    clock = &node->peers.clocks[number];
    atomic_store(&clock->wall_offset_ms, time->wall_ms - now_ms);
    if (atomic_load(&clock->run) != time->run)
        atomic_store(&clock->run, 0);
    atomic_store(&clock->mono_offset_ms, time->mono_ms - now_ms);
    atomic_store(&clock->run, time->run);
}

uint64_t peer_mono_ms(const struct node *node, uint32_t home, uint64_t *run)
{
    const struct peer_clock *clock;
    uint64_t offset_ms;
    uint32_t number;

    *run = 0;
    if (!find_number(node, home, &number))
        return 0;
    clock = &node->peers.clocks[number];
    *run = atomic_load(&clock->run);
    offset_ms = atomic_load(&clock->mono_offset_ms);
    if (atomic_load(&clock->run) != *run)
        *run = 0;
    return clock_mono_ms() + offset_ms;
}

uint64_t peer_date_ms(const struct node *node, uint32_t home, uint64_t its_ms)
{
    uint32_t number;
    uint64_t offset_ms = find_number(node, home, &number)
                             ? atomic_load(&node->peers.clocks[number].wall_offset_ms)
                             : 0;
    int64_t ahead_ms = offset_ms ? (int64_t)offset_ms - clock_wall_offset_ms() : 0;

    if (ahead_ms > -CLOCKS_EQUAL_MS && ahead_ms < CLOCKS_EQUAL_MS)
        return its_ms;
    return (uint64_t)MAX((int64_t)its_ms - ahead_ms, 1);
}

static bool awaits_clocks(const struct node *node)
{
    struct peer_facts facts;
    struct hamt_iter iter;

    if (node_uptime_s(node) >= CLOCKS_AWAITED_S)
        return false;
    peers_iter_init(&iter, node);
    while (peer_next(&iter, &facts))
        if (facts.home != node->home)
            return true;
    return false;
}

/* This is the lower median. */
uint64_t peers_common_date_ms(const struct node *node)
{
    const uint64_t own_ms = clock_wall_ms();
    const uint64_t mono_ms = clock_mono_ms();
    uint64_t sorted[PEERS_MAX + 1];
    uint32_t known = 1;
    uint64_t median_ms;

    sorted[0] = own_ms;
    for (uint32_t i = atomic_load(&node->peers.count); i-- > 0;) {
        uint64_t offset_ms = atomic_load(&node->peers.clocks[i].wall_offset_ms);
        uint32_t at = known;

        if (offset_ms == 0)
            continue;
        for (known++; at > 0 && sorted[at - 1] > mono_ms + offset_ms; at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = mono_ms + offset_ms;
    }
    if (known == 1 && awaits_clocks(node))
        return 0;
    median_ms = sorted[(known - 1) / 2];
    return MAX(median_ms, own_ms) - MIN(median_ms, own_ms) < CLOCKS_EQUAL_MS ? own_ms : median_ms;
}

void peer_has_seen(struct node *node, uint32_t home, uint64_t place)
{
    uint32_t number;

    if (!find_number(node, home, &number))
        return;
    atomic_store(&node->peers.seen[number], place);
    shard_poke(node->shards->shards[CATALOG_SHARD]);
}

bool peers_have_seen(const struct node *node, uint64_t place)
{
    uint32_t count = atomic_load(&node->peers.count);

    for (uint32_t i = 0; i < count; i++)
        if (atomic_load(&node->peers.seen[i]) < place)
            return false;
    return true;
}

bool peers_are_ahead(const struct node *node)
{
    uint64_t place = atomic_load(&node->catalog_place);
    uint32_t count = atomic_load(&node->peers.count);

    for (uint32_t i = 0; i < count; i++) {
        uint64_t seen = atomic_load(&node->peers.seen[i]);

        if (seen > place && seen != UINT64_MAX)
            return true;
    }
    return false;
}

void peers_number(struct node *node)
{
    struct peer_facts facts;
    struct hamt_iter iter;

    peers_iter_init(&iter, node);
    while (peer_next(&iter, &facts))
        if (facts.home != node->home)
            (void)peer_of(node, facts.home);
}

uint32_t peer_home(const struct node *node, uint32_t peer)
{
    BUG_ON(peer >= atomic_load_explicit(&node->peers.count, memory_order_acquire), "peer %u", peer);
    return node->peers.homes[peer];
}

static struct endpoint read_endpoint(struct str value, struct str host, struct str port)
{
    struct endpoint endpoint = {.port = (uint16_t)table_number(value, port)};

    return table_find_longstr(value, host, &endpoint.host) ? endpoint : (struct endpoint){0};
}

static void put_endpoint(struct writer *w, struct str host, struct str port,
                         struct endpoint endpoint)
{
    if (endpoint.port == 0)
        return;
    table_put_longstr(w, host, endpoint.host);
    table_put_i64(w, port, endpoint.port);
}

void peer_facts_read(const struct setting *setting, struct peer_facts *out)
{
    struct table_value tags;

    *out = (struct peer_facts){.name = setting->name};
    if (table_find(setting->value, STR("tags"), &tags) && tags.tag == 'F')
        out->tags = tags.bytes;
    if (!table_find_longstr(setting->value, STR("host"), &out->host))
        out->host = STR("");
    out->port = (uint16_t)table_number(setting->value, STR("port"));
    out->home = (uint32_t)table_number(setting->value, STR("home"));
    out->streams.plain = read_endpoint(setting->value, STR("stream_host"), STR("stream_port"));
    out->streams.tls =
        read_endpoint(setting->value, STR("stream_tls_host"), STR("stream_tls_port"));
    out->is_drained = table_is_true(setting->value, STR("drained"));
    out->is_ram = table_is_true(setting->value, STR("ram"));
    out->is_witness = table_is_true(setting->value, STR("witness"));
    out->version = (uint32_t)table_number(setting->value, STR("version"));
    out->level = compatibility_from_number(table_number(setting->value, STR("level")));
    out->lowest_heard = (uint32_t)table_number(setting->value, STR("lowest_heard"));
}

bool peer_next(struct hamt_iter *iter, struct peer_facts *out)
{
    const struct setting *setting = setting_next(iter);

    if (setting)
        peer_facts_read(setting, out);
    return setting != NULL;
}

bool peer_find(const struct node *node, uint32_t home, struct peer_facts *out)
{
    struct hamt_iter iter;

    peers_iter_init(&iter, node);
    while (peer_next(&iter, out))
        if (out->home == home)
            return true;
    return false;
}

bool peer_find_named(const struct node *node, struct str name, struct peer_facts *out)
{
    const struct setting *setting =
        settings_find(catalog_settings(node->catalog), SETTING_CLUSTER_NODE, name, STR(""));

    if (setting)
        peer_facts_read(setting, out);
    return setting != NULL;
}

bool peer_is_witness(const struct node *node, uint32_t home)
{
    struct peer_facts facts;

    return peer_find(node, home, &facts) && facts.is_witness;
}

struct str peer_facts_write(const struct peer_facts *facts)
{
    size_t size = facts->host.len + facts->streams.plain.host.len + facts->streams.tls.host.len +
                  facts->tags.len + 360;
    struct writer w = writer_of(mem_alloc(size), size);

    table_put_longstr(&w, STR("host"), facts->host);
    table_put_i64(&w, STR("port"), facts->port);
    table_put_i64(&w, STR("home"), facts->home);
    table_put_bool(&w, STR("drained"), facts->is_drained);
    table_put_bool(&w, STR("ram"), facts->is_ram);
    table_put_bool(&w, STR("witness"), facts->is_witness);
    table_put_i64(&w, STR("version"), facts->version);
    table_put_i64(&w, STR("level"), facts->level);
    table_put_i64(&w, STR("lowest_heard"), facts->lowest_heard);
    put_endpoint(&w, STR("stream_host"), STR("stream_port"), facts->streams.plain);
    put_endpoint(&w, STR("stream_tls_host"), STR("stream_tls_port"), facts->streams.tls);
    if (facts->tags.len > 0)
        table_put(&w, STR("tags"), &(struct table_value){.tag = 'F', .bytes = facts->tags});
    BUG_ON(w.failed, "facts of a node do not fit in %zu bytes", size);
    return str_of(w.start, writer_len(&w));
}

bool peer_home_is_up(const struct node *node, uint32_t home)
{
    uint32_t peer;

    return find_number(node, home, &peer) && peer_is_up(node, peer);
}

bool peers_are_all_up(const struct node *node)
{
    struct peer_facts facts;
    struct hamt_iter iter;

    peers_iter_init(&iter, node);
    while (peer_next(&iter, &facts))
        if (facts.home != node->home && !facts.is_witness && !peer_home_is_up(node, facts.home))
            return false;
    return true;
}
