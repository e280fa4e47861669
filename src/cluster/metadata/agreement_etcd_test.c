/* SPDX-License-Identifier: Apache-2.0 */
/* Three nodes agree by a real etcd, which is killed, stopped and compacted meanwhile. */
#include "cluster/metadata/agreement_etcd.h"

#include "base/clock.h"
#include "base/mem.h"

#include <pthread.h>
#include <arpa/inet.h>
#include <ftw.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#define ETCD "/usr/bin/etcd"
#define NODES 3U
#define PATIENCE_MS 60000U

/* ---- etcd ---- */

static char home[] = "/tmp/tokki-agreement-XXXXXX";
static char client_url[40];
static char peer_url[40];
static pid_t etcd_pid;

static void find_url(char url[40])
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t len = sizeof address;
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    assert_int_equal(bind(fd, (struct sockaddr *)&address, len), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &len), 0);
    close(fd);
    snprintf(url, 40, "http://127.0.0.1:%u", ntohs(address.sin_port));
}

static void start_etcd(void)
{
    char cluster[60];

    snprintf(cluster, sizeof cluster, "default=%s", peer_url);
    etcd_pid = fork();
    if (etcd_pid != 0)
        return;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    dup2(open("/dev/null", O_WRONLY), STDERR_FILENO);
    execl(ETCD, ETCD, "--data-dir", home, "--unsafe-no-fsync", "--listen-client-urls", client_url,
          "--advertise-client-urls", client_url, "--listen-peer-urls", peer_url,
          "--initial-advertise-peer-urls", peer_url, "--initial-cluster", cluster, (char *)NULL);
    _exit(127);
}

static void kill_etcd(void)
{
    kill(etcd_pid, SIGKILL);
    waitpid(etcd_pid, NULL, 0);
}

static int set_up(void **state)
{
    (void)state;
    if (access(ETCD, X_OK) != 0)
        return 0;
    if (!mkdtemp(home))
        return -1;
    find_url(client_url);
    find_url(peer_url);
    start_etcd();
    return 0;
}

static int delete_one(const char *path, const struct stat *status, int type, struct FTW *at)
{
    (void)status;
    (void)type;
    (void)at;
    return remove(path);
}

static int tear_down(void **state)
{
    (void)state;
    if (etcd_pid == 0)
        return 0;
    kill_etcd();
    return nftw(home, delete_one, 16, FTW_DEPTH | FTW_PHYS);
}

static void need_etcd(void)
{
    if (etcd_pid == 0) {
        print_message("skipped: there is no " ETCD " (package etcd-server)\n");
        skip();
    }
}

/* ---- nodes ---- */

struct seen {
    uint64_t place;
    uint64_t author;
    uint64_t number;
    uint64_t hash;
};

/* Its state is the list of what it has seen. */
struct node {
    struct agreement *agreement;
    uint64_t author;
    pthread_mutex_t mutex;
    pthread_mutex_t gate; /* who holds it holds the node's events */
    struct seen *seen;
    size_t count;
    uint32_t restored;
    uint64_t restored_place;
    uint32_t lost;  /* contact */
    uint32_t found; /* contact */
    bool is_wrong;  /* places did not rise */
};

static uint64_t next_author = 1;

static void on_restored(void *context, uint64_t place, struct str state)
{
    struct node *node = context;

    pthread_mutex_lock(&node->mutex);
    node->seen = mem_resize(node->seen, state.len + 1);
    memcpy(node->seen, state.data ? state.data : "", state.len);
    node->count = state.len / sizeof *node->seen;
    node->restored++;
    node->restored_place = place;
    pthread_mutex_unlock(&node->mutex);
}

static void on_agreed(void *context, const struct agreed_entry *entry)
{
    struct node *node = context;
    struct seen seen = {entry->place, entry->author, entry->number, str_hash(entry->bytes, 0)};

    pthread_mutex_lock(&node->gate);
    pthread_mutex_unlock(&node->gate);
    pthread_mutex_lock(&node->mutex);
    if (node->restored == 0 || (node->count > 0 && node->seen[node->count - 1].place >= seen.place))
        node->is_wrong = true;
    node->seen = mem_resize(node->seen, (node->count + 1) * sizeof seen);
    node->seen[node->count++] = seen;
    pthread_mutex_unlock(&node->mutex);
}

static void on_contact(void *context, bool has_contact)
{
    struct node *node = context;

    pthread_mutex_lock(&node->mutex);
    if (has_contact)
        node->found++;
    else
        node->lost++;
    pthread_mutex_unlock(&node->mutex);
}

static void open_node(struct node *node, const char *prefix)
{
    const char *const endpoints[] = {"http://127.0.0.1:1", client_url}; /* nobody is at the first */
    static const char *kept[2];
    const struct agreement_events events = {node, on_restored, on_agreed, on_contact};
    struct agreement_etcd_settings settings = {
        .endpoints = kept, .endpoint_count = 2, .prefix = prefix, .author = next_author++};
    char error[ETCD_ERROR_MAX];

    memcpy(kept, endpoints, sizeof kept);
    *node = (struct node){.author = settings.author};
    pthread_mutex_init(&node->mutex, NULL);
    pthread_mutex_init(&node->gate, NULL);
    assert_int_equal(agreement_etcd_open(&settings, &events, &node->agreement, error), 0);
    node->agreement->may_pack = node->author % 2 == 0; /* both forms are in one history */
}

static void close_node(struct node *node)
{
    agreement_close(node->agreement);
    mem_free(node->seen);
    pthread_mutex_destroy(&node->mutex);
    pthread_mutex_destroy(&node->gate);
}

static void open_all(struct node nodes[NODES], const char *prefix)
{
    for (uint32_t i = 0; i < NODES; i++)
        open_node(&nodes[i], prefix);
}

static void close_all(struct node nodes[NODES])
{
    for (uint32_t i = 0; i < NODES; i++)
        close_node(&nodes[i]);
}

#define READ(node, member)                                                                         \
    ({                                                                                             \
        pthread_mutex_lock(&(node)->mutex);                                                        \
        uint64_t value_ = (node)->member;                                                          \
        pthread_mutex_unlock(&(node)->mutex);                                                      \
        value_;                                                                                    \
    })

#define UNTIL(condition)                                                                           \
    for (uint64_t end_ = clock_mono_ms() + PATIENCE_MS; !(condition); usleep(200))                 \
    assert_true(clock_mono_ms() < end_)

/* What entry `number` of `author` is. */
static void fill(char *bytes, uint64_t author, uint64_t number, size_t len)
{
    uint64_t random = author * 1000003 + number;

    for (size_t i = 0; i < len; i++) {
        random = random * 6364136223846793005U + 1442695040888963407U;
        bytes[i] = (char)(random >> 56);
    }
}

static void add(struct node *node, uint64_t number, size_t len)
{
    char *bytes = mem_alloc(len + 1);

    fill(bytes, node->author, number, len);
    assert_int_equal(agreement_add(node->agreement, str_of(bytes, len)), number);
    mem_free(bytes);
}

static void add_many(struct node nodes[NODES], uint64_t from, uint64_t to, size_t len)
{
    for (uint64_t number = from; number <= to; number++)
        for (uint32_t i = 0; i < NODES; i++)
            add(&nodes[i], number, len);
}

static void save(struct node *node)
{
    pthread_mutex_lock(&node->mutex);
    agreement_save(node->agreement, node->seen[node->count - 1].place,
                   str_of(node->seen, node->count * sizeof *node->seen));
    pthread_mutex_unlock(&node->mutex);
}

/* All have `count` entries, the same ones in the same order, and of each author each number once, in order. */
static void check_all(struct node nodes[NODES], size_t count)
{
    uint64_t last[100] = {0};

    for (uint32_t i = 0; i < NODES; i++)
        UNTIL(READ(&nodes[i], count) >= count);
    usleep(50000); /* for what should not come */
    for (uint32_t i = 0; i < NODES; i++) {
        assert_false(nodes[i].is_wrong);
        assert_int_equal(READ(&nodes[i], count), count);
        assert_memory_equal(nodes[i].seen, nodes[0].seen, count * sizeof *nodes[0].seen);
    }
    for (size_t i = 0; i < count; i++)
        assert_int_equal(nodes[0].seen[i].number, ++last[nodes[0].seen[i].author]);
}

/* ---- tests ---- */

static void all_see_one_order(void **state)
{
    struct node nodes[NODES];
    uint64_t began;
    char bytes[100];

    (void)state;
    need_etcd();
    open_all(nodes, "/test/order/");
    add_many(nodes, 1, 1, 100);
    check_all(nodes, 3);
    began = clock_mono_ms();
    for (uint64_t number = 2; number <= 101; number++) /* by turns: each waits for its own */
        for (uint32_t i = 0; i < NODES; i++) {
            add(&nodes[i], number, 100);
            UNTIL(READ(&nodes[i], count) >= (number - 1) * NODES + i + 1);
        }
    print_message("one after the other: %llu entries/s\n",
                  300000ULL / (clock_mono_ms() - began + 1));
    began = clock_mono_ms();
    add_many(nodes, 102, 2101, 100);
    check_all(nodes, 2101 * NODES);
    print_message("at once: %llu entries/s\n", 6000000ULL / (clock_mono_ms() - began + 1));
    add_many(nodes, 2102, 2105, AGREED_ENTRY_MAX);
    add_many(nodes, 2106, 2110, 0);
    check_all(nodes, 2110 * NODES);
    fill(bytes, nodes[0].author, 1, sizeof bytes);
    for (size_t i = 0; i < NODES; i++)
        if (nodes[0].seen[i].author == nodes[0].author)
            assert_int_equal(nodes[0].seen[i].hash, str_hash(str_of(bytes, sizeof bytes), 0));
    close_all(nodes);
}

static void killed_under_load(void **state)
{
    struct node nodes[NODES];

    (void)state;
    need_etcd();
    open_all(nodes, "/test/killed/");
    for (uint64_t round = 0; round < 5; round++) {
        for (uint64_t i = 1; i <= 300; i++) {
            add_many(nodes, round * 300 + i, round * 300 + i, 2000);
            usleep(300);
        }
        kill_etcd();
        start_etcd();
    }
    check_all(nodes, 1500 * NODES);
    close_all(nodes);
}

static void stopped_for_a_while(void **state)
{
    struct node nodes[NODES];

    (void)state;
    need_etcd();
    open_all(nodes, "/test/stopped/");
    add_many(nodes, 1, 100, 100);
    check_all(nodes, 100 * NODES);
    add_many(nodes, 101, 1000, 1000);
    kill(etcd_pid, SIGSTOP);
    add_many(nodes, 1001, 1100, 100);
    usleep(5000000);
    for (uint32_t i = 0; i < NODES; i++) {
        assert_int_equal(READ(&nodes[i], lost), 1);
        assert_int_equal(READ(&nodes[i], found), 0);
    }
    kill(etcd_pid, SIGCONT);
    for (uint32_t i = 0; i < NODES; i++)
        UNTIL(READ(&nodes[i], found) == 1);
    check_all(nodes, 1100 * NODES);
    close_all(nodes);
}

/* The first entry is in etcd already, the second in the transaction under way, and the last one behind it. */
static void withdrawn_entries_come_back_empty(void **state)
{
    const uint64_t empty = str_hash(STR(""), 0);
    struct node node;

    (void)state;
    need_etcd();
    open_node(&node, "/test/withdrawn/");
    add(&node, 1, 100);
    UNTIL(READ(&node, count) == 1);
    kill_etcd();
    for (uint64_t number = 2; number <= 200; number++)
        add(&node, number, 100);
    agreement_withdraw(node.agreement, 1);
    agreement_withdraw(node.agreement, 2);
    agreement_withdraw(node.agreement, 200);
    UNTIL(READ(&node, lost) > READ(&node, found));
    start_etcd();
    UNTIL(READ(&node, count) == 200);
    for (uint64_t number = 1; number <= 200; number++) {
        assert_int_equal(node.seen[number - 1].number, number);
        assert_int_equal(node.seen[number - 1].hash == empty, number == 2 || number == 200);
    }
    close_node(&node);
}

static void begins_from_a_saved_state(void **state)
{
    struct node nodes[NODES];

    (void)state;
    need_etcd();
    open_all(nodes, "/test/saved/");
    for (uint64_t round = 0; round < 4; round++) {
        add_many(nodes, round * 500 + 1, round * 500 + 400, 100);
        check_all(nodes, round * 1500 + 1200);
        save(&nodes[0]);
        save(&nodes[1]); /* the same: only one can become valid */
        add_many(nodes, round * 500 + 401, round * 500 + 500, 100);
        check_all(nodes, round * 1500 + 1500);
    }
    usleep(500000);
    close_node(&nodes[2]);
    open_node(&nodes[2], "/test/saved/");
    UNTIL(READ(&nodes[2], restored) == 1);
    assert_true(READ(&nodes[2], restored_place) > 0);
    add(&nodes[2], 1, 100);
    add(&nodes[0], 2001, AGREED_ENTRY_MAX);
    check_all(nodes, 6002);
    assert_int_equal(READ(&nodes[0], restored), 1);
    close_all(nodes);
}

/* It holds up its events while more comes than its connection takes. When that breaks, the rest is compacted away. */
static void too_slow_to_follow(void **state)
{
    struct node nodes[NODES];
    uint64_t number = 1;

    (void)state;
    need_etcd();
    open_all(nodes, "/test/slow/");
    add_many(nodes, 1, 1, 100);
    check_all(nodes, NODES);
    pthread_mutex_lock(&nodes[2].gate);
    while (number < 30)
        add(&nodes[0], ++number, AGREED_ENTRY_MAX);
    UNTIL(READ(&nodes[0], count) == NODES + number - 1);
    kill_etcd();
    start_etcd();
    for (uint32_t round = 0; round < 3; round++) {
        add(&nodes[0], ++number, 100);
        UNTIL(READ(&nodes[0], count) == NODES + number - 1);
        UNTIL(READ(&nodes[1], count) == NODES + number - 1); /* It must not be overtaken, too. */
        save(&nodes[0]);
        usleep(500000);
    }
    pthread_mutex_unlock(&nodes[2].gate);
    check_all(nodes, NODES + number - 1);
    assert_int_equal(READ(&nodes[1], restored), 1);
    assert_int_equal(READ(&nodes[2], restored), 2);
    close_all(nodes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_see_one_order),   cmocka_unit_test(killed_under_load),
        cmocka_unit_test(stopped_for_a_while), cmocka_unit_test(begins_from_a_saved_state),
        cmocka_unit_test(too_slow_to_follow),  cmocka_unit_test(withdrawn_entries_come_back_empty),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
