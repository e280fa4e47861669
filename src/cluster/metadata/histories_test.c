/* SPDX-License-Identifier: Apache-2.0 */
/* Random histories of a cluster's catalog: nodes that lag, crash and come back have the same in the end, and each proposal had
 * the same result everywhere. */
#include "cluster/metadata/proposal.h"

#include "base/array.h"
#include "core/catalog/random_fixture.h"

enum { NODES = 3, STEPS = 1500, UNSENT_MAX = 16 };

/* An agreed proposal. */
struct entry {
    struct str bytes; /* heap */
    struct catalog_result result;
    uint64_t last_incarnation; /* behind it */
    bool has_result;
};

struct node {
    struct history h; /* its catalog, and the dice that are thrown for it */
    struct cluster *cluster;
    struct str unsent[UNSENT_MAX]; /* proposals on their way; heap */
    size_t unsent_count;
    size_t next; /* of the entries */
    bool is_up;
};

struct cluster {
    struct history dice;
    struct entry *entries;
    size_t count;
    size_t capacity;
    struct str state; /* heap: all before `saved` */
    size_t saved;
    size_t joins; /* that began with a state */
    struct node nodes[NODES];
};

static void drop(struct str bytes)
{
    mem_free((void *)(uintptr_t)bytes.data);
}

/* ---- one node ---- */

static void propose(struct history *h, struct catalog_command *command)
{
    struct node *node = CONTAINER_OF(h, struct node, h);
    struct writer w;
    size_t size;

    command->version = CATALOG_COMMAND_VERSION;
    if (command->kind == CATALOG_QUEUE_DECLARE)
        command->queue_declare.home = pick(h, NODES);
    if (node->unsent_count == UNSENT_MAX || catalog_command_is_local(command))
        return;
    size = proposal_size(command);
    w = writer_of(mem_alloc(size), size);
    proposal_encode(command, &w);
    assert_false(w.failed);
    assert_int_equal(writer_len(&w), size);
    node->unsent[node->unsent_count++] = str_of(w.start, size);
}

static void send_first(struct node *node)
{
    struct cluster *cluster = node->cluster;

    if (node->unsent_count == 0)
        return;
    ARRAY_RESERVE(cluster->entries, cluster->capacity, cluster->count + 1, 64);
    cluster->entries[cluster->count++] = (struct entry){.bytes = node->unsent[0]};
    node->unsent_count--;
    memmove(node->unsent, node->unsent + 1, node->unsent_count * sizeof *node->unsent);
}

/* The first node that gets there says what came of it. */
static void compare_result(struct entry *entry, const struct node *node)
{
    const struct catalog_result *now = &node->h.f.result;
    uint64_t last = catalog_last_incarnation(node->h.f.catalog);

    if (!entry->has_result) {
        entry->has_result = true;
        entry->result = *now;
        entry->last_incarnation = last;
    }
    assert_int_equal(now->status, entry->result.status);
    assert_int_equal(now->queues_deleted, entry->result.queues_deleted);
    assert_int_equal(now->bindings_deleted, entry->result.bindings_deleted);
    assert_int_equal(now->exchanges_auto_deleted, entry->result.exchanges_auto_deleted);
    assert_int_equal(last, entry->last_incarnation);
}

/* Whatever the bytes are, they are a command or refused. */
static void decode_damaged(struct node *node, struct str bytes)
{
    struct catalog_command_scratch scratch;
    struct catalog_command command;
    struct str copy = str_dup(bytes);
    uint8_t *damaged = (uint8_t *)(uintptr_t)copy.data;

    damaged[pick(&node->h, (unsigned)copy.len)] ^= (uint8_t)(1 + pick(&node->h, 255));
    copy.len -= pick(&node->h, 2);
    (void)!proposal_decode(copy, &command, &scratch);
    mem_free(damaged);
}

static void apply_next(struct node *node)
{
    struct catalog_command_scratch scratch;
    struct catalog_command command;
    struct entry *entry = &node->cluster->entries[node->next];

    if (node->next == node->cluster->count)
        return;
    assert_int_equal(proposal_decode(entry->bytes, &command, &scratch), 0);
    catalog_apply(node->h.f.catalog, &command, &node->h.f.result);
    compare_result(entry, node);
    decode_damaged(node, entry->bytes);
    node->next++;
    if (pick(&node->h, 4) == 0)
        catalog_commit(node->h.f.catalog);
}

static void crash(struct node *node)
{
    if (!node->is_up)
        return;
    node->is_up = false;
    fixture_stop(&node->h.f);
    while (node->unsent_count > 0)
        drop(node->unsent[--node->unsent_count]);
}

static void start(struct node *node)
{
    if (node->is_up)
        return;
    start_empty(&node->h.f, node->cluster->dice.seed + pick(&node->cluster->dice, 1000));
    node->next = node->cluster->saved;
    node->is_up = true;
    if (node->next == 0)
        return;
    assert_int_equal(catalog_state_read(node->cluster->state, node->h.f.catalog), 0);
    node->cluster->joins++;
}

static void save(struct node *node)
{
    struct cluster *cluster = node->cluster;

    if (node->next <= cluster->saved)
        return;
    drop(cluster->state);
    cluster->state = catalog_state_write(node->h.f.catalog);
    cluster->saved = node->next;
}

/* ---- the cluster ---- */

static void step(struct cluster *cluster)
{
    struct node *node = &cluster->nodes[pick(&cluster->dice, NODES)];
    unsigned what = pick(&cluster->dice, 1000);

    if (!node->is_up) {
        if (what < 50)
            start(node);
    } else if (what < 400) {
        random_command(&node->h);
    } else if (what < 650) {
        send_first(node);
    } else if (what < 990) {
        for (unsigned n = pick(&cluster->dice, 4); n > 0; n--)
            apply_next(node);
    } else if (what < 995) {
        save(node);
    } else {
        crash(node);
    }
}

static struct record_list all_of(const struct catalog *catalog)
{
    struct str state = catalog_state_write(catalog);
    struct cursor in = cursor_of_str(state);
    struct record_list list = {.records = mem_alloc(state.len * sizeof *list.records)};

    (void)cursor_u8(&in);
    (void)cursor_u64(&in);
    while (cursor_left(&in) > 0) {
        struct str bytes = cursor_longstr(&in);
        list.records[list.count++] = str_dup(bytes);
    }
    drop(state);
    qsort(list.records, list.count, sizeof *list.records, compare_records);
    return list;
}

static void assert_equal_nodes(const struct node *a, const struct node *b)
{
    struct record_list from_a = all_of(a->h.f.catalog);
    struct record_list from_b = all_of(b->h.f.catalog);

    assert_int_equal(from_a.count, from_b.count);
    for (size_t i = 0; i < from_a.count; i++)
        assert_true(str_equals(from_a.records[i], from_b.records[i]));
    list_fini(&from_a);
    list_fini(&from_b);
}

static void end(struct cluster *cluster)
{
    for (unsigned i = 0; i < NODES; i++) {
        struct node *node = &cluster->nodes[i];
        start(node);
        while (node->next < cluster->count)
            apply_next(node);
        assert_equal_nodes(node, &cluster->nodes[0]);
    }
    for (unsigned i = 0; i < NODES; i++)
        crash(&cluster->nodes[i]);
    for (size_t i = 0; i < cluster->count; i++)
        drop(cluster->entries[i].bytes);
    mem_free(cluster->entries);
    drop(cluster->state);
}

static uint64_t last_seed;

static int tell_seed(void **state)
{
    (void)state;
    print_message("the last history was TOKKI_SEED=%llu\n", (unsigned long long)last_seed);
    return 0;
}

/* Returns how many nodes began with a state. */
static size_t run_history(uint64_t seed)
{
    struct cluster cluster = {.dice.seed = seed};

    last_seed = seed;
    for (unsigned i = 0; i < NODES; i++) {
        struct node *node = &cluster.nodes[i];
        *node = (struct node){.h = {.seed = seed + 100 * i, .apply = propose}, .cluster = &cluster};
        start(node);
    }
    for (unsigned i = 0; i < 2; i++)
        propose(&cluster.nodes[0].h, &(struct catalog_command){.kind = CATALOG_VHOST_ADD,
                                                               .vhost = i ? STR("v") : STR("/")});
    for (unsigned i = 0; i < STEPS; i++)
        step(&cluster);
    end(&cluster);
    return cluster.joins;
}

static void all_nodes_have_the_same(void **state)
{
    const char *seed = getenv("TOKKI_SEED");
    size_t joins = 0;

    (void)state;
    if (seed) {
        (void)run_history(strtoull(seed, NULL, 10));
        return;
    }
    for (uint64_t each = 1; each <= 300; each++)
        joins += run_history(each);
    assert_true(joins > 100);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(all_nodes_have_the_same, tell_seed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
