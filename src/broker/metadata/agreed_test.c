/* SPDX-License-Identifier: Apache-2.0 */
/* Nodes of one cluster, each with threads and a log: what one declares, deletes and sets, all have. */
#include "broker/metadata/agreed.h"

#include "base/err.h"
#include "broker/control/administration.h"
#include "broker/node/life.h"
#include "broker/node/recover.h"
#include "broker/ops/operation_queue.h"
#include "broker/state/peers.h"
#include "cluster/metadata/agreement_fixture.h"
#include "cluster/metadata/proposal.h"
#include "io/shard_fixture.h"
#include "storage/sim/disk_memory.h"

#include <unistd.h>

#define SHARDS 2U
#define LONG_MS 60000U

static struct meeting meeting;

/* ---- nodes ---- */

static int join_meeting(void *context, uint64_t author, const struct agreement_events *events,
                        struct agreement **out, char error[AGREED_ERROR_MAX])
{
    (void)error;
    *out = meeting_join(context, author, events);
    return 0;
}

static void on_lost(void *context)
{
    (void)context;
    fail_msg("a node has lost its cluster");
}

static struct agreed *open_agreed(int wanted)
{
    const struct agreed_setup setup = {
        .open = join_meeting, .lost = on_lost, .displaced = on_lost, .context = &meeting};
    char error[AGREED_ERROR_MAX];
    struct agreed *agreed;

    assert_int_equal(agreed_open(&setup, &agreed, error), 0);
    assert_int_equal(agreed_wait(agreed, LONG_MS), wanted);
    return agreed;
}

static struct node *start_node(struct str name, struct agreed *agreed)
{
    struct node_settings settings = {
        .shards = SHARDS,
        .has_links = true,
        .name = name,
        .agreed = agreed,
        .limits = {.memory_bytes = 1 << 30, .queue_memory_bytes = 1 << 30}};
    const struct log_settings log_settings = {.segment_bytes = 1 << 20,
                                              .checkpoint_bytes = UINT64_MAX,
                                              .streams = shard_count(&settings),
                                              .is_threaded = true,
                                              .seed = 42};
    struct log_events log_events;
    struct log_error error;
    struct node *node;

    if (agreed)
        assert_true(agreed_find_home(agreed, name, &settings.home));
    assert_int_equal(log_open(disk_memory_new(), &log_settings, &settings.log, &error), 0);
    assert_int_equal(node_new(&settings, &node), 0);
    assert_int_equal(node_recover(node, &error), 0);
    node_log_events(node, &log_events);
    log_set_events(node->log, &log_events);
    assert_int_equal(log_start(node->log, &error), 0);
    assert_int_equal(node_start(node), 0);
    return node;
}

static void stop_node(struct node *node)
{
    struct agreed *agreed = node->agreed;

    assert_int_equal(node_stop(node), 0);
    agreed_close(agreed);
    node_free(node);
}

static void add_member(struct node *through, struct str name, uint32_t home)
{
    const struct peer_facts facts = {.host = STR("localhost"), .port = 1, .home = home};
    struct str value = peer_facts_write(&facts);
    const struct catalog_setting setting = {
        .kind = SETTING_CLUSTER_NODE, .name = name, .value = value};

    assert_int_equal(setting_put(through, NULL, STR(""), &setting, NULL), 0);
    mem_free((char *)(uintptr_t)value.data);
}

/* One that runs begins the cluster: its clients notice nothing. */
static struct node *begin_cluster(struct str name)
{
    struct node *node = start_node(name, NULL);

    meeting = (struct meeting)MEETING_INITIALIZER;
    assert_int_equal(vhosts_add(node, NULL, STR("before"), STR("")), 0);
    assert_int_equal(agreed_found(open_agreed(ERR_NOT_FOUND), node), 0);
    add_member(node, name, 0);
    return node;
}

static struct node *join(struct str name)
{
    return start_node(name, open_agreed(0));
}

/* ---- what they have ---- */

static uint64_t count_entries(void)
{
    uint64_t count;

    pthread_mutex_lock(&meeting.mutex);
    count = meeting.count;
    pthread_mutex_unlock(&meeting.mutex);
    return count;
}

static void wait_for_all(const struct node *node)
{
    while (atomic_load(&node->catalog_place) < count_entries())
        usleep(1000);
}

struct state_call {
    struct call call;
    struct str state;
};

static void write_state(struct call *call, struct shard *shard)
{
    CONTAINER_OF(call, struct state_call, call)->state =
        catalog_state_write(broker_of(shard)->node->catalog);
    call_end(call, 0);
}

/* Not byte by byte: maps have another order on each node. */
static size_t state_size(struct node *node)
{
    struct state_call request = {0};

    wait_for_all(node);
    assert_int_equal(
        call_wait(&request.call, node->shards->shards[CATALOG_SHARD], write_state, LONG_MS), 0);
    meeting_drop(request.state);
    return request.state.len;
}

struct declare_call {
    struct call call;
    struct str name;
    bool durable;
    int code;
};

static void on_declared(struct operation *operation, struct broker_shard *here)
{
    struct declare_call *request = operation->context;

    (void)here;
    request->code = operation->refusal.code;
    call_end(&request->call, 0);
}

static void start_declare(struct call *call, struct shard *shard)
{
    struct declare_call *request = CONTAINER_OF(call, struct declare_call, call);
    struct broker_shard *here = broker_of(shard);
    struct queue_declare declare = {.vhost = catalog_find_vhost(here->node->catalog, STR("/")),
                                    .name = request->name,
                                    .durable = request->durable};

    declare.operation = (struct operation){.done = on_declared, .context = request};
    queue_declare_start(here, &declare);
}

static int declare(struct node *node, struct str name, bool durable)
{
    struct declare_call request = {.name = name, .durable = durable};

    assert_int_equal(call_wait(&request.call, node->shards->shards[1], start_declare, LONG_MS), 0);
    return request.code;
}

enum where { NOWHERE, HERE, ELSEWHERE };

static enum where find_queue(struct node *node, struct str name)
{
    const struct queue_record *queue;
    enum where where = NOWHERE;
    struct reclaim_pin pin;

    wait_for_all(node);
    reclaim_pin(node->reclaim, &pin);
    queue = view_find_queue(catalog_view(catalog_find_vhost(node->catalog, STR("/"))), name);
    if (queue)
        where = queue->ref.shard == node_link_shard(node) ? ELSEWHERE : HERE;
    reclaim_unpin(node->reclaim, &pin);
    return where;
}

/* ---- tests ---- */

static void what_one_declares_all_have(void **state)
{
    struct node *a = begin_cluster(STR("rabbit@a"));
    struct node *b;
    struct node *c;

    (void)state;
    assert_int_equal(declare(a, STR("first"), true), 0);
    add_member(a, STR("rabbit@b"), 77);
    b = join(STR("rabbit@b"));
    assert_non_null(catalog_find_vhost(b->catalog, STR("before")));
    assert_int_equal(find_queue(b, STR("first")), ELSEWHERE);
    assert_int_equal(declare(b, STR("second"), true), 0);
    assert_int_equal(find_queue(b, STR("second")), HERE);
    assert_int_equal(find_queue(a, STR("second")), ELSEWHERE);
    add_member(b, STR("rabbit@c"), 78);
    c = join(STR("rabbit@c"));
    assert_int_equal(vhosts_delete(c, NULL, STR("before")), 0);
    assert_int_equal(state_size(a), state_size(b));
    assert_int_equal(state_size(a), state_size(c));
    assert_null(catalog_find_vhost(b->catalog, STR("before")));
    stop_node(c);
    stop_node(b);
    stop_node(a);
    meeting_end(&meeting);
}

/* Durable queues are empty then, others are gone. */
static void a_wiped_node_comes_back(void **state)
{
    struct node *a = begin_cluster(STR("rabbit@a"));
    struct node *b;

    (void)state;
    add_member(a, STR("rabbit@b"), 77);
    b = join(STR("rabbit@b"));
    assert_int_equal(declare(b, STR("durable"), true), 0);
    assert_int_equal(declare(b, STR("transient"), false), 0);
    assert_int_equal(find_queue(a, STR("transient")), ELSEWHERE);
    stop_node(b);
    b = join(STR("rabbit@b"));
    while (find_queue(a, STR("transient")) != NOWHERE) /* it has to tell */
        usleep(1000);
    assert_int_equal(find_queue(b, STR("transient")), NOWHERE);
    assert_int_equal(find_queue(b, STR("durable")), HERE);
    assert_int_equal(declare(b, STR("transient"), false), 0);
    stop_node(b);
    stop_node(a);
    meeting_end(&meeting);
}

/* Changes wait for a while, then are refused; a node can stop all the same. */
static void without_a_majority_nothing_changes(void **state)
{
    struct node *a = begin_cluster(STR("rabbit@a"));

    (void)state;
    assert_int_equal(declare(a, STR("before"), true), 0);
    meeting_be_silent(&meeting, true);
    while (!agreed_is_alone(a->agreed))
        usleep(10000);
    assert_int_equal(declare(a, STR("late"), true), REFUSAL_INTERNAL_ERROR);
    assert_int_equal(vhosts_add(a, NULL, STR("late"), STR("")), ERR_AGAIN);
    assert_int_equal(declare(a, STR("before"), true), 0);
    meeting_be_silent(&meeting, false);
    while (agreed_is_alone(a->agreed))
        usleep(1000);
    assert_int_equal(declare(a, STR("late"), true), 0);
    meeting_be_silent(&meeting, true);
    stop_node(a);
    meeting_end(&meeting);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_one_declares_all_have),
        cmocka_unit_test(a_wiped_node_comes_back),
        cmocka_unit_test(without_a_majority_nothing_changes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
