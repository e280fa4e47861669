/* SPDX-License-Identifier: Apache-2.0 */
/* Members of the real etcd, on loopback. */
#include "cluster/etcd/member.h"
#include "cluster/etcd/member_command.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/logger/directory_fixture.h"
#include "cluster/net/authority.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <arpa/inet.h>
#include <dirent.h>
#include <fcntl.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#define PATIENCE_MS 60000U

/* ---- a node ---- */

struct test_node {
    char directory[40];
    char name[40];
    struct cookie cookie;
    struct member_setup setup;
    char url[MEMBER_URL_MAX];
    struct member *member;
};

static uint16_t free_port(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof address;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert_int_equal(bind(fd, (const struct sockaddr *)&address, len), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &len), 0);
    close(fd);
    return ntohs(address.sin_port);
}

static void node_init(struct test_node *node, const char *name)
{
    uint16_t port = free_port();

    *node = (struct test_node){.directory = "/tmp/tokki-member-XXXXXX",
                               .cookie = {.text = "ABCDEFGHIJKLMNOPQRST"}};
    assert_non_null(mkdtemp(node->directory));
    snprintf(node->name, sizeof node->name, "%s", name);
    node->setup = (struct member_setup){
        .directory = node->directory,
        .cookie = &node->cookie,
        .name = node->name,
        .host = "localhost",
        .port = port,
        .address = "127.0.0.1",
        .address_port = port,
        .client_port = free_port(),
    };
    member_url("localhost", port, node->url);
}

static void node_start(struct test_node *node)
{
    char error[MEMBER_ERROR_MAX] = "";

    if (member_start(&node->setup, &node->member, error) != 0)
        fail_msg("%s", error);
}

static void node_stop(struct test_node *node)
{
    member_stop(node->member);
    node->member = NULL;
}

static void node_fini(struct test_node *node)
{
    node_stop(node);
    assert_int_equal(remove_directory(node->directory), 0);
}

static void wait_for(const struct test_node *node, enum member_state state)
{
    uint64_t end_ms = clock_mono_ms() + PATIENCE_MS;

    while (member_state(node->member) != state) {
        if (clock_mono_ms() > end_ms)
            fail_msg("%s is in state %d, not in %d", node->name, (int)member_state(node->member),
                     (int)state);
        usleep(10000);
    }
}

static bool is_called_with(const char *process, const char *word)
{
    char path[300];
    char words[4096];
    size_t len;
    FILE *file;

    snprintf(path, sizeof path, "/proc/%s/cmdline", process);
    file = fopen(path, "r");
    if (!file)
        return false;
    len = fread(words, 1, sizeof words, file);
    fclose(file);
    return memmem(words, len, word, strlen(word)) != NULL;
}

/* The node's etcd; 0: there is none. */
static pid_t find_process(const struct test_node *node)
{
    DIR *processes = opendir("/proc");
    struct dirent *process;
    pid_t found = 0;

    while (found == 0 && (process = readdir(processes)))
        if (is_called_with(process->d_name, node->directory))
            found = (pid_t)strtol(process->d_name, NULL, 10);
    closedir(processes);
    return found;
}

/* ---- its clients ---- */

/* With the files that the member writes for its clients. */
static SSL_CTX *with_files(const struct test_node *node)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    char path[100];

    snprintf(path, sizeof path, "%s/etcd/" AUTHORITY_FILE, node->directory);
    assert_int_equal(SSL_CTX_load_verify_file(context, path), 1);
    snprintf(path, sizeof path, "%s/etcd/" AUTHORITY_NODE_FILE, node->directory);
    assert_int_equal(SSL_CTX_use_certificate_file(context, path, SSL_FILETYPE_PEM), 1);
    snprintf(path, sizeof path, "%s/etcd/" AUTHORITY_KEY_FILE, node->directory);
    assert_int_equal(SSL_CTX_use_PrivateKey_file(context, path, SSL_FILETYPE_PEM), 1);
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    return context;
}

/* NULL: shows no certificate. Does not care who answers. */
static SSL_CTX *with_cookie(const char *text)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    struct cookie cookie = {0};

    if (text) {
        snprintf(cookie.text, sizeof cookie.text, "%s", text);
        assert_true(authority_equip(&cookie, context));
    }
    SSL_CTX_set_verify(context, SSL_VERIFY_NONE, NULL);
    return context;
}

static SSL *call(SSL_CTX *context, uint16_t port)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    SSL *ssl = SSL_new(context);

    SSL_CTX_free(context);
    assert_int_equal(connect(fd, (const struct sockaddr *)&address, sizeof address), 0);
    assert_int_equal(SSL_set_fd(ssl, fd), 1);
    assert_int_equal(X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), "127.0.0.1"), 1);
    return ssl;
}

/* Takes `context`. Returns how long the answer was; 0: there was none. */
static size_t ask(SSL_CTX *context, uint16_t port, const char *path, const char *body,
                  char answer[4096])
{
    char request[1024];
    SSL *ssl = call(context, port);
    size_t len = 0;
    int n = snprintf(request, sizeof request,
                     "POST %s HTTP/1.1\r\nHost: member\r\nConnection: close\r\n"
                     "Content-Length: %zu\r\n\r\n%s",
                     path, strlen(body), body);

    if (SSL_connect(ssl) == 1 && SSL_write(ssl, request, n) == n)
        while (len < 4095 && (n = SSL_read(ssl, answer + len, (int)(4095 - len))) > 0)
            len += (size_t)n;
    answer[len] = '\0';
    close(SSL_get_fd(ssl));
    SSL_free(ssl);
    return len;
}

/* As a client of this member, again and again until the answer contains `wanted`: etcd refuses changes of its members for
 * some seconds after the last one. */
static void tell(const struct test_node *node, const char *path, const char *body,
                 const char *wanted, char answer[4096])
{
    uint64_t end_ms = clock_mono_ms() + PATIENCE_MS;

    while (ask(with_files(node), node->setup.client_port, path, body, answer) == 0 ||
           !strstr(answer, wanted)) {
        if (clock_mono_ms() > end_ms)
            fail_msg("%s %s: no '%s' in '%s'", path, body, wanted, answer);
        usleep(100000);
    }
}

#define LIST "/v3/cluster/member/list"
#define PUT "/v3/kv/put"
#define RANGE "/v3/kv/range"
#define REMOVE "/v3/cluster/member/remove"

static void put(const struct test_node *node)
{
    char answer[4096];

    tell(node, PUT, "{\"key\":\"a2V5\",\"value\":\"dmFsdWU=\"}", "revision", answer);
}

static void assert_has_value(const struct test_node *node)
{
    char answer[4096];

    tell(node, RANGE, "{\"key\":\"a2V5\"}", "dmFsdWU=", answer);
}

/* ---- tests ---- */

static void only_the_cookie_opens_it(void **state)
{
    struct test_node node;
    char answer[4096];

    node_init(&node, "rabbit@a");
    node_start(&node);
    wait_for(&node, MEMBER_SERVES);
    tell(&node, LIST, "{}", node.url, answer);
    assert_true(ask(with_cookie(node.cookie.text), node.setup.client_port, LIST, "{}", answer) > 0);
    assert_true(ask(with_cookie(node.cookie.text), node.setup.port, "/version", "", answer) > 0);
    for (int i = 0; i < 2; i++) {
        const char *cookie = i == 0 ? NULL : "ABCDEFGHIJKLMNOPQRSU";
        assert_int_equal(ask(with_cookie(cookie), node.setup.client_port, LIST, "{}", answer), 0);
        assert_int_equal(ask(with_cookie(cookie), node.setup.port, "/version", "", answer), 0);
    }
    node_fini(&node);
}

static void it_comes_back_with_its_data(void **state)
{
    struct test_node node;
    pid_t first;

    node_init(&node, "rabbit@a");
    assert_false(member_has_data(node.directory));
    node_start(&node);
    wait_for(&node, MEMBER_SERVES);
    assert_true(member_has_data(node.directory));
    put(&node);
    first = find_process(&node);
    assert_int_equal(kill(first, SIGKILL), 0);
    wait_for(&node, MEMBER_STARTS);
    wait_for(&node, MEMBER_SERVES);
    assert_int_not_equal(find_process(&node), first);
    assert_has_value(&node);
    node_stop(&node);
    assert_int_equal(find_process(&node), 0);
    node_start(&node);
    wait_for(&node, MEMBER_SERVES);
    assert_has_value(&node);
    node_fini(&node);
}

/* It may not even do so when it is asked to end. */
static void one_that_hangs_is_killed(void **state)
{
    struct test_node node;

    node_init(&node, "rabbit@a");
    node_start(&node);
    wait_for(&node, MEMBER_SERVES);
    assert_int_equal(kill(find_process(&node), SIGSTOP), 0);
    node_stop(&node);
    assert_int_equal(find_process(&node), 0);
    node_fini(&node);
}

/* Do something with the member that has this URL. */
static void change(const struct test_node *through, const char *path, const char *url)
{
    char body[100];
    char answer[4096];
    char *at;

    tell(through, LIST, "{}", url, answer);
    at = strstr(answer, url);
    while (strncmp(at, "{\"ID\":", 6) != 0)
        at--;
    snprintf(body, sizeof body, "%.*s}", (int)strcspn(at, ","), at);
    tell(through, path, body, "members", answer);
}

/* First without a vote: if it never came, the others could else have lost their majority. */
static void join(struct test_node *node, const struct test_node *through,
                 const char *const others[])
{
    char body[MEMBER_URL_MAX + 50];
    char answer[4096];

    snprintf(body, sizeof body, "{\"peerURLs\":[\"%s\"],\"isLearner\":true}", node->url);
    tell(through, "/v3/cluster/member/add", body, node->url, answer);
    node->setup.others = others;
    node_start(node);
    wait_for(node, MEMBER_SERVES);
    change(through, "/v3/cluster/member/promote", node->url);
}

static void three_are_a_cluster(void **state)
{
    struct test_node a;
    struct test_node b;
    struct test_node c;

    node_init(&a, "rabbit@a");
    node_init(&b, "rabbit@b");
    node_init(&c, "rabbit@c");
    node_start(&a);
    wait_for(&a, MEMBER_SERVES);
    put(&a);
    join(&b, &a, (const char *const[]){a.url, NULL});
    join(&c, &a, (const char *const[]){b.url, a.url, NULL});
    assert_has_value(&c);

    /* A wiped disk: the old member goes from the list, a new one of the same name comes. */
    change(&a, REMOVE, c.url);
    wait_for(&c, MEMBER_REMOVED);
    node_stop(&c);
    node_start(&c); /* it may have been away when that happened */
    wait_for(&c, MEMBER_REMOVED);
    node_stop(&c);
    assert_int_equal(member_erase(c.directory), 0);
    assert_false(member_has_data(c.directory));
    join(&c, &b, (const char *const[]){a.url, b.url, NULL});
    assert_has_value(&c);

    /* One goes in good order, another does not come back. */
    change(&a, REMOVE, a.url);
    wait_for(&a, MEMBER_REMOVED);
    node_fini(&a);
    assert_has_value(&b);
    node_fini(&b);
    node_stop(&c);
    c.setup.is_last = true;
    node_start(&c);
    wait_for(&c, MEMBER_SERVES);
    assert_has_value(&c);
    node_fini(&c);
}

/* The parent of `node` in another process, which tells which one etcd is. */
static pid_t start_apart(struct test_node *node, pid_t *etcd)
{
    int ends[2];
    pid_t parent;

    assert_int_equal(pipe(ends), 0);
    parent = fork();
    if (parent == 0) {
        node_start(node);
        wait_for(node, MEMBER_SERVES);
        *etcd = find_process(node);
        _exit(write(ends[1], etcd, sizeof *etcd) == sizeof *etcd && pause());
    }
    close(ends[1]);
    assert_int_equal(read(ends[0], etcd, sizeof *etcd), sizeof *etcd);
    close(ends[0]);
    return parent;
}

static bool has_ended(pid_t child)
{
    uint64_t end_ms = clock_mono_ms() + 5000;

    while (waitpid(child, NULL, WNOHANG) != child) {
        if (clock_mono_ms() > end_ms) {
            kill(child, SIGKILL);
            return false;
        }
        usleep(10000);
    }
    return true;
}

static void it_ends_with_its_parent(void **state)
{
    struct test_node node;
    pid_t parent;
    pid_t etcd;
    int status;

    node_init(&node, "rabbit@a");
    assert_int_equal(prctl(PR_SET_CHILD_SUBREAPER, 1), 0); /* etcd's next parent is this process */
    parent = start_apart(&node, &etcd);
    assert_int_equal(kill(parent, SIGKILL), 0);
    assert_int_equal(waitpid(parent, &status, 0), parent);
    assert_true(has_ended(etcd));
    node_start(&node);
    wait_for(&node, MEMBER_SERVES);
    node_fini(&node);
}

static bool has_open(pid_t process, const char *path)
{
    char name[PATH_MAX];
    char target[PATH_MAX];
    bool is_found = false;

    for (int fd = 0; fd < 256 && !is_found; fd++) {
        ssize_t len;
        snprintf(name, sizeof name, "/proc/%d/fd/%d", (int)process, fd);
        len = readlink(name, target, sizeof target - 1);
        target[len > 0 ? len : 0] = '\0';
        is_found = strcmp(target, path) == 0;
    }
    return is_found;
}

static void it_gets_no_files_and_fills_no_disk(void **state)
{
    struct test_node node;
    struct stat status;
    char path[100];
    int fd;

    node_init(&node, "rabbit@a");
    snprintf(path, sizeof path, "%s/etcd", node.directory);
    assert_int_equal(mkdir(path, 0700), 0);
    snprintf(path, sizeof path, "%s/etcd/log", node.directory);
    fd = open(path, O_WRONLY | O_CREAT, 0600); /* without O_CLOEXEC, on purpose */
    assert_int_equal(ftruncate(fd, 10 << 20), 0);
    node_start(&node);
    wait_for(&node, MEMBER_SERVES);

    snprintf(path, sizeof path, "%s/etcd/log.0", node.directory);
    assert_int_equal(stat(path, &status), 0);
    assert_true(has_open(getpid(), path));
    assert_false(has_open(find_process(&node), path));
    close(fd);
    snprintf(path, sizeof path, "%s/etcd/log", node.directory);
    assert_int_equal(stat(path, &status), 0);
    assert_in_range(status.st_size, 1, 100000);
    snprintf(path, sizeof path, "%s/etcd/" AUTHORITY_KEY_FILE, node.directory);
    assert_int_equal(stat(path, &status), 0);
    assert_int_equal(status.st_mode & 0777, 0600);
    node_fini(&node);
}

static void without_etcd_it_says_what_to_install(void **state)
{
    struct member_setup setup = {.name = "rabbit@a"};
    struct member *member;
    char error[MEMBER_ERROR_MAX];

    assert_int_equal(member_start(&setup, &member, error), ERR_NOT_FOUND);
    assert_non_null(strstr(error, "etcd-server"));
}

int main(void)
{
    static const struct CMUnitTest without[] = {
        cmocka_unit_test(without_etcd_it_says_what_to_install),
    };
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_ends_with_its_parent), /* first: it forks, so there are no threads */
        cmocka_unit_test(only_the_cookie_opens_it),
        cmocka_unit_test(it_comes_back_with_its_data),
        cmocka_unit_test(one_that_hangs_is_killed),
        cmocka_unit_test(three_are_a_cluster),
        cmocka_unit_test(it_gets_no_files_and_fills_no_disk),
    };

    if (member_find_program((char[PATH_MAX]){0}))
        return cmocka_run_group_tests(tests, NULL, NULL);
    if (cmocka_run_group_tests(without, NULL, NULL) != 0)
        return 1;
    printf("[  SKIPPED ] etcd is not installed (package etcd-server)\n");
    return 77;
}
