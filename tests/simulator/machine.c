/* SPDX-License-Identifier: Apache-2.0 */
/* A real node whose shards and log have no threads: it starts, takes steps and crashes. */
#include "simulator.h"

#include "base/mem.h"
#include "broker/node/life.h"
#include "broker/node/recover.h"
#include "broker/state/peer_versions.h"
#include "cluster/metadata/proposal.h"
#include "proto/peer/peers.h"
#include "storage/sim/disk_memory.h"

/* Enough for all mail of a node that stops. */
#define STOP_STEPS 20U

static struct node_settings settings_of(const struct machine *machine)
{
    return (struct node_settings){
        .shards = (uint16_t)(1 + world_roll(machine->world, 2)),
        .has_links = true,
        .name = str_from_c(machine->name),
        .queue_locator = STR("random"),
        .limits = {.memory_bytes = 1 << 30, .queue_memory_bytes = 1 << 30}};
}

struct catalog_setting machine_setting(const struct machine *machine)
{
    const struct peer_facts facts = {.host = STR("host"),
                                     .port = (uint16_t)machine->index,
                                     .home = machine->index,
                                     .version = PEER_VERSION_OWN};

    return (struct catalog_setting){.kind = SETTING_CLUSTER_NODE,
                                    .name = str_from_c(machine->name),
                                    .value = peer_facts_write(&facts)};
}

struct str machine_first_state(const struct machine *machine)
{
    const struct catalog_command commands[] = {
        {.version = CATALOG_COMMAND_VERSION, .kind = CATALOG_VHOST_ADD, .vhost = STR("/")},
        {.version = CATALOG_COMMAND_VERSION,
         .kind = CATALOG_SETTING_PUT,
         .setting = machine_setting(machine)}};
    struct reclaim *reclaim = reclaim_new(1);
    struct catalog *catalog = catalog_new(reclaim, 1);
    struct catalog_result result;
    struct str state;

    for (size_t i = 0; i < ARRAY_LEN(commands); i++)
        catalog_apply(catalog, &commands[i], &result);
    catalog_commit(catalog);
    state = catalog_state_write(catalog);
    mem_free((char *)commands[1].setting.value.data);
    catalog_free(catalog);
    reclaim_free(reclaim);
    return state;
}

/* ---- the start ---- */

static int take_seat(void *context, uint64_t author, const struct agreement_events *events,
                     struct agreement **out, char error[AGREED_ERROR_MAX])
{
    struct machine *machine = context;

    (void)error;
    machine->seat = seat_open(&machine->world->store, author, events);
    *out = &machine->seat->agreement;
    return 0;
}

static void on_lost(void *context)
{
    BUG_ON(true, "%s cannot follow its cluster", ((struct machine *)context)->name);
}

static void on_displaced(void *context)
{
    struct machine *machine = context;

    BUG_ON(!machine_is_forgotten(machine), "%s stops although it is a member", machine->name);
    machine->is_displaced = true;
}

static struct agreed *open_agreed(struct machine *machine)
{
    const struct agreed_setup setup = {
        .open = take_seat, .lost = on_lost, .displaced = on_displaced, .context = machine};
    char error[AGREED_ERROR_MAX];
    struct agreed *agreed;

    BUG_ON(agreed_open(&setup, &agreed, error) != 0, "%s", error);
    seat_carry(machine->seat, UINT64_MAX, UINT64_MAX);
    BUG_ON(agreed_wait(agreed, 0) != 0, "%s has not got the catalog", machine->name);
    return agreed;
}

static struct node *recover(struct disk *disk, struct node_settings *settings, uint64_t seed)
{
    const struct log_settings log_settings = {.segment_bytes = LOG_SEGMENT_MIN,
                                              .checkpoint_bytes = 2 * LOG_SEGMENT_MIN,
                                              .streams = shard_count(settings),
                                              .seed = seed};
    struct log_error error = {0};
    struct log_events events;
    struct node *node;

    BUG_ON(log_open(disk, &log_settings, &settings->log, &error) != 0, "%s", error.reason);
    BUG_ON(node_new(settings, &node) != 0, "no descriptors");
    BUG_ON(node_recover(node, &error) != 0, "%s", error.reason);
    node_log_events(node, &events);
    log_set_events(node->log, &events);
    BUG_ON(log_start(node->log, &error) != 0, "%s", error.reason);
    return node;
}

void machine_start(struct machine *machine)
{
    struct node_settings settings = settings_of(machine);

    if (machine->node || machine_is_forgotten(machine) || !machine_reaches_store(machine))
        return;
    settings.agreed = open_agreed(machine);
    if (!agreed_find_home(settings.agreed, settings.name, &settings.home)) {
        BUG_ON(machine->is_member, "the join of %s was answered, and is lost", machine->name);
        agreed_close(settings.agreed);
        return;
    }
    machine->node = recover(machine->disk, &settings, chance_next(&machine->world->chance));
    machine->started_ms = machine->world->now_ms;
    peers_start(machine->node, NULL);
    atomic_store(&machine->node->shards->takes_calls, true);
    machine_step(machine, true);
    client_open(machine);
}

/* ---- its life ---- */

struct broker_shard *machine_enter(struct machine *machine, uint16_t shard)
{
    shard_current = machine->node->shards->shards[shard];
    return broker_of(shard_current);
}

void machine_step(struct machine *machine, bool syncs)
{
    const struct shard_set *set = machine->node->shards;
    uint32_t first = world_roll(machine->world, set->count);
    struct peer_facts facts;

    subscribers_leave(machine);
    for (uint32_t i = 0; i < set->count; i++)
        shard_step(set->shards[(first + i) % set->count]);
    BUG_ON(syncs && log_step(machine->node->log) != 0, "the log of %s has failed", machine->name);
    BUG_ON(!peer_find(machine->node, machine->index, &facts) && !machine->is_displaced,
           "%s serves although it was forgotten", machine->name);
}

/* Only to free its memory: nobody hears of the node any more, and its disk is a dead copy. */
static void wind_up(struct machine *machine)
{
    struct node *node = machine->node;

    client_close(machine);
    for (uint16_t i = 0; i < node->shards->count; i++)
        atomic_store(&node->shards->shards[i]->stop_requested, true);
    for (uint32_t i = 0; i < STOP_STEPS; i++)
        machine_step(machine, true);
    BUG_ON(machine->unanswered > 0 || atomic_load(&node->shards->calls) > 0, "%s cannot stop",
           machine->name);
    agreed_close(node->agreed);
    node_free(node);
    machine->node = NULL;
}

void machine_crash(struct machine *machine)
{
    if (!machine->node)
        return;
    machine->disk = disk_memory_clone(machine->disk);
    disk_memory_crash(machine->disk, chance_next(&machine->world->chance));
    seat_set_contact(machine->seat, false);
    network_reset(machine);
    wind_up(machine);
}
