/* SPDX-License-Identifier: Apache-2.0 */
/* Nodes that come to a cluster and leave it in all ways, with the real etcd behind real doors. */
#include "cluster/etcd/membership.h"

#include "base/clock.h"
#include "base/logger/directory_fixture.h"
#include "cluster/etcd/voters.h"
#include "cluster/net/door.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define PATIENCE_MS 90000U
#define NODES 6U

/* ---- nodes ---- */

struct test_node {
    char directory[40];
    char name[40];
    struct door *door;
    char url[MEMBER_URL_MAX];
    struct membership *membership;
};

static const struct cookie cookie = {.text = "ABCDEFGHIJKLMNOPQRST"};
static struct test_node nodes[NODES];

static int make_nodes(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < NODES; i++) {
        struct test_node *node = &nodes[i];
        *node = (struct test_node){.directory = "/tmp/tokki-members-XXXXXX"};
        assert_non_null(mkdtemp(node->directory));
        snprintf(node->name, sizeof node->name, "rabbit@%u", i);
        assert_int_equal(door_open("127.0.0.1", 0, &node->door), 0);
        member_url("localhost", door_port(node->door), node->url);
    }
    return 0;
}

static int remove_nodes(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < NODES; i++) {
        membership_close(nodes[i].membership);
        door_close(nodes[i].door);
        assert_int_equal(remove_directory(nodes[i].directory), 0);
    }
    return 0;
}

/* `others` as bits. */
static void begin_start(struct test_node *node, unsigned others, bool is_last)
{
    const char *urls[NODES + 1] = {0};
    struct membership_setup setup = {
        .directory = node->directory,
        .cookie = &cookie,
        .name = node->name,
        .host = "localhost",
        .port = door_port(node->door),
        .door = node->door,
        .others = urls,
        .is_last = is_last,
    };
    char error[MEMBER_ERROR_MAX] = "";
    size_t count = 0;

    for (uint32_t i = 0; i < NODES; i++)
        if (others & 1U << i)
            urls[count++] = nodes[i].url;
    if (membership_open(&setup, &node->membership, error) != 0)
        fail_msg("%s", error);
}

static void assert_ready(struct test_node *node)
{
    char error[MEMBER_ERROR_MAX];

    if (!membership_wait(node->membership, PATIENCE_MS, error))
        fail_msg("%s: %s", node->name, error);
}

static void start(struct test_node *node, unsigned others)
{
    begin_start(node, others, false);
    assert_ready(node);
}

static void crash(struct test_node *node)
{
    membership_close(node->membership);
    node->membership = NULL;
}

static void leave(struct test_node *node)
{
    membership_leave(node->membership, &(struct stop_order){0});
    node->membership = NULL;
}

static void wipe(const struct test_node *node)
{
    assert_int_equal(remove_directory(node->directory), 0);
    assert_int_equal(mkdir(node->directory, 0700), 0);
}

/* Each knows all of `members` (bits) as others. */
static void introduce(unsigned members)
{
    for (uint32_t i = 0; i < NODES; i++) {
        const char *urls[NODES + 1] = {0};
        size_t count = 0;
        for (uint32_t j = 0; j < NODES; j++)
            if (j != i && (members & 1U << j))
                urls[count++] = nodes[j].url;
        if (nodes[i].membership)
            membership_set_others(nodes[i].membership, urls);
    }
}

/* ---- what they share ---- */

static struct etcd *client_of(const struct test_node *node)
{
    const struct membership_access *access = membership_access(node->membership);
    const struct etcd_settings settings = {
        .endpoints = access->endpoints,
        .endpoint_count = access->endpoint_count,
        .total_ms = 5000,
        .tls = {.ca_file = access->authority,
                .cert_file = access->certificate,
                .key_file = access->key},
        .is_behind_door = true,
    };
    char error[ETCD_ERROR_MAX];
    struct etcd *etcd;

    if (etcd_new(&settings, &etcd, error) != 0)
        fail_msg("%s", error);
    return etcd;
}

/* Takes `request`; again while there is no leader. The caller's. */
static json_t *ask(const struct test_node *node, const char *call, json_t *request)
{
    uint64_t end_ms = clock_mono_ms() + PATIENCE_MS;
    struct etcd *etcd = client_of(node);
    json_t *answer;

    while (etcd_ask(etcd, call, json_incref(request), &answer) != 0) {
        if (clock_mono_ms() > end_ms)
            fail_msg("%s: %s", node->name, etcd_error(etcd));
        usleep(50000);
    }
    json_decref(request);
    etcd_free(etcd);
    return answer;
}

static void put(const struct test_node *node, const char *value)
{
    json_decref(ask(node, "kv/put",
                    json_pack("{s:o, s:o}", "key", etcd_bytes(STR("key")), "value",
                              etcd_bytes(str_from_c(value)))));
}

static void assert_has(const struct test_node *node, const char *value)
{
    json_t *answer = ask(node, "kv/range", json_pack("{s:o}", "key", etcd_bytes(STR("key"))));
    struct str got = etcd_read_bytes(json_array_get(json_object_get(answer, "kvs"), 0), "value");

    assert_true(str_equals(got, str_from_c(value)));
    free((char *)(uintptr_t)got.data);
    json_decref(answer);
}

/* All of `members` (bits), and nobody else, have a vote. */
static void assert_voters(const struct test_node *through, unsigned members)
{
    struct etcd *etcd = client_of(through);
    struct voters voters;

    assert_int_equal(voters_list(etcd, &voters), 0);
    assert_int_equal(voters.count, __builtin_popcount(members));
    for (uint32_t i = 0; i < NODES; i++) {
        const struct voter *voter = voters_find(&voters, nodes[i].url);
        assert_int_equal(voter != NULL, (members >> i) & 1U);
        assert_false(voter && voter->is_learner);
    }
    etcd_free(etcd);
}

/* ---- tests ---- */

/* In any order, down to the last one; and from there up again. */
static void they_stop_and_start_in_order(void **state)
{
    (void)state;
    start(&nodes[0], 0);
    put(&nodes[0], "1");
    start(&nodes[1], 1);
    start(&nodes[2], 1);
    introduce(7);
    assert_voters(&nodes[2], 7);
    assert_has(&nodes[2], "1");
    leave(&nodes[0]);
    put(&nodes[1], "2");
    leave(&nodes[2]);
    assert_voters(&nodes[1], 2);
    put(&nodes[1], "3");
    leave(&nodes[1]);
    start(&nodes[1], 5);
    assert_has(&nodes[1], "3");
    start(&nodes[2], 3);
    start(&nodes[0], 6);
    assert_has(&nodes[0], "3");
    assert_voters(&nodes[0], 7);
}

static void who_crashes_comes_back(void **state)
{
    (void)state;
    start(&nodes[0], 0);
    start(&nodes[1], 1);
    introduce(3);
    put(&nodes[0], "1");
    crash(&nodes[1]);
    start(&nodes[1], 1);
    assert_has(&nodes[1], "1");
    crash(&nodes[0]);
    crash(&nodes[1]);
    begin_start(&nodes[0], 2, false); /* neither is a majority */
    start(&nodes[1], 1);
    assert_ready(&nodes[0]);
    assert_has(&nodes[0], "1");
    assert_voters(&nodes[0], 3);
}

/* Of two, where nobody can give it up; and of three. */
static void who_lost_his_disk_joins_again(void **state)
{
    (void)state;
    start(&nodes[0], 0);
    start(&nodes[1], 1);
    introduce(3);
    put(&nodes[1], "1");
    crash(&nodes[1]);
    wipe(&nodes[1]);
    start(&nodes[1], 1);
    assert_has(&nodes[1], "1");
    start(&nodes[2], 3);
    introduce(7);
    put(&nodes[2], "2");
    crash(&nodes[0]);
    wipe(&nodes[0]);
    start(&nodes[0], 6);
    assert_has(&nodes[0], "2");
    assert_voters(&nodes[0], 7);
}

/* One is dead, another stops: the third would be one of two, and goes on all the same. The dead one finds his way back. */
static void the_dead_do_not_outvote_the_living(void **state)
{
    (void)state;
    start(&nodes[0], 0);
    start(&nodes[1], 1);
    start(&nodes[2], 3);
    introduce(7);
    put(&nodes[0], "1");
    crash(&nodes[2]);
    leave(&nodes[0]);
    put(&nodes[1], "2");
    assert_voters(&nodes[1], 2);
    start(&nodes[2], 3);
    assert_has(&nodes[2], "2");
    assert_voters(&nodes[2], 6);
}

static void the_survivor_of_a_crash_goes_on_when_it_is_told_to(void **state)
{
    char error[MEMBER_ERROR_MAX];

    (void)state;
    start(&nodes[0], 0);
    start(&nodes[1], 1);
    introduce(3);
    put(&nodes[0], "1");
    crash(&nodes[0]);
    assert_int_not_equal(membership_forget(nodes[1].membership, nodes[0].url, error), 0);
    crash(&nodes[1]);
    begin_start(&nodes[1], 0, true);
    assert_ready(&nodes[1]);
    assert_has(&nodes[1], "1");
    assert_voters(&nodes[1], 2);
    start(&nodes[2], 2);
    introduce(6);
    crash(&nodes[2]);
    wipe(&nodes[2]);
}

static void the_sixth_uses_the_members_of_others(void **state)
{
    (void)state;
    start(&nodes[0], 0);
    for (uint32_t i = 1; i < NODES; i++)
        start(&nodes[i], 1);
    introduce(63);
    put(&nodes[5], "1");
    assert_has(&nodes[5], "1");
    assert_voters(&nodes[5], 31);
}

int main(void)
{
#define IN_ORDER(test) cmocka_unit_test_setup_teardown(test, make_nodes, remove_nodes)
    static const struct CMUnitTest tests[] = {
        IN_ORDER(they_stop_and_start_in_order),
        IN_ORDER(who_crashes_comes_back),
        IN_ORDER(who_lost_his_disk_joins_again),
        IN_ORDER(the_dead_do_not_outvote_the_living),
        IN_ORDER(the_survivor_of_a_crash_goes_on_when_it_is_told_to),
        IN_ORDER(the_sixth_uses_the_members_of_others),
    };

    if (access("/usr/bin/etcd", X_OK) == 0)
        return cmocka_run_group_tests(tests, NULL, NULL);
    printf("[  SKIPPED ] etcd is not installed (package etcd-server)\n");
    return 77;
}
