/* SPDX-License-Identifier: Apache-2.0 */
/* The flags for etcd 3.4 and later. */
#include "cluster/etcd/member_command.h"

#include "base/bug.h"
#include "base/programs.h"
#include "cluster/net/authority.h"
#include "cluster/util/child.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/wait.h>
#include <unistd.h>

#define VERSION_LABEL "etcd Version: "
#define VERSION_MS 10000

static const char *const fixed[] = {
    "--logger=zap",
    "--log-outputs=stderr",
    /* Who was away for a while must not end the leader's term when it comes back. */
    "--pre-vote=true",
    /* Half of etcd's default: when its leader dies with a node, that node's queues wait for this election. */
    "--election-timeout=500",
    /* The rules in membership.c keep the majority. etcd's own ones would let no node join while another one is away, and
     * none within five seconds of the last. */
    "--strict-reconfig-check=false",
    "--client-cert-auth=true",
    "--peer-client-cert-auth=true",
    /* Old revisions go every five minutes; who misses one reads the keys anew. Pages of the file are then used again, so
     * years do not fill it. */
    "--auto-compaction-mode=revision",
    "--auto-compaction-retention=10000",
    /* Entries since the last snapshot are in memory, too, and can have a megabyte each. */
    "--snapshot-count=10000",
};

struct words {
    struct arena *arena;
    char **all;
    size_t count;
};

static void add(struct words *words, struct str text)
{
    BUG_ON(words->count + 1 >= MEMBER_WORDS_MAX, "%zu words are too many", words->count);
    words->all[words->count++] = (char *)text.data;
}

static void add_pair(struct words *words, const char *option, const char *value)
{
    add(words, arena_print(words->arena, "--%s=%s", option, value));
}

static void add_file(struct words *words, const char *option, const char *directory,
                     const char *name)
{
    add(words, arena_print(words->arena, "--%s=%s/%s", option, directory, name));
    add(words, arena_print(words->arena, "--peer-%s=%s/%s", option, directory, name));
}

static void add_addresses(struct words *words, const struct member_setup *setup, const char *url)
{
    char own[MEMBER_URL_MAX];

    add_pair(words, "initial-advertise-peer-urls", url);
    member_url(setup->address, setup->address_port, own);
    add_pair(words, "listen-peer-urls", own);
    member_url("127.0.0.1", setup->client_port, own);
    add_pair(words, "listen-client-urls", own);
    add_pair(words, "advertise-client-urls", own);
}

/* Of others only the URLs count, but each needs a name. */
static void add_cluster(struct words *words, const struct member_setup *setup, const char *url)
{
    struct str all = arena_print(words->arena, "%s=%s", setup->name, url);
    uint64_t token;

    for (size_t i = 0; setup->others && setup->others[i]; i++)
        all = arena_print(words->arena, "%s,other-%zu=%s", all.data, i, setup->others[i]);
    add_pair(words, "initial-cluster", all.data);
    add_pair(words, "initial-cluster-state", setup->others ? "existing" : "new");
    /* A cluster that begins where another one was must not be taken for that. */
    if (getrandom(&token, sizeof token, 0) != (ssize_t)sizeof token)
        token = 0;
    add(words,
        arena_print(words->arena, "--initial-cluster-token=%016llx", (unsigned long long)token));
}

bool member_find_program(char path[PATH_MAX])
{
    if (program_find_beside("etcd", path) || program_find_on_path("etcd", path))
        return true;
    (void)snprintf(path, PATH_MAX, "/usr/bin/etcd");
    return access(path, X_OK) == 0;
}

char **member_command(struct arena *arena, const char *program, const struct member_setup *setup,
                      const char *directory)
{
    struct words words = {.arena = arena,
                          .all = arena_take(arena, MEMBER_WORDS_MAX * sizeof(char *))};
    char url[MEMBER_URL_MAX];

    add(&words, arena_copy(arena, str_from_c(program)));
    for (size_t i = 0; i < ARRAY_LEN(fixed); i++)
        add(&words, arena_copy(arena, str_from_c(fixed[i])));
    add_pair(&words, "name", setup->name);
    add(&words, arena_print(arena, "--data-dir=%s/" MEMBER_DATA, directory));
    add_file(&words, "cert-file", directory, AUTHORITY_NODE_FILE);
    add_file(&words, "key-file", directory, AUTHORITY_KEY_FILE);
    add_file(&words, "trusted-ca-file", directory, AUTHORITY_FILE);
    member_url(setup->host, setup->port, url);
    add(&words, arena_print(arena, "--quota-backend-bytes=%llu", MEMBER_QUOTA_BYTES));
    add_addresses(&words, setup, url);
    add_cluster(&words, setup, url);
    return words.all;
}

void member_command_for(char *const *command, uint32_t version, char *out[MEMBER_WORDS_MAX])
{
    /* The cookie's certificate is enough. Names would have to fit the address a connection comes from, which behind the
     * broker's port, and behind that of a container, is another one. etcd 3.6 renames the flag, and 3.7 drops the old name. */
    static char skip_names[] = "--peer-skip-client-san-verification=true";
    static char skip_names_before_3_6[] = "--experimental-peer-skip-client-san-verification=true";
    size_t count = 0;

    for (; command[count]; count++)
        out[count] = command[count];
    BUG_ON(count + 2 > MEMBER_WORDS_MAX, "%zu words are too many", count);
    out[count++] = version >= MEMBER_VERSION(3, 6) ? skip_names : skip_names_before_3_6;
    out[count] = NULL;
}

uint32_t member_parse_version(const char *output)
{
    const char *label = strstr(output, VERSION_LABEL);
    unsigned long major;
    char *end;

    if (!label)
        return 0;
    major = strtoul(label + strlen(VERSION_LABEL), &end, 10);
    return *end == '.' ? (uint32_t)MEMBER_VERSION(major, strtoul(end + 1, NULL, 10)) : 0;
}

uint32_t member_program_version(char *program, char *const environment[])
{
    static char flag[] = "--version";
    struct pollfd readable = {.events = POLLIN};
    char output[1000];
    size_t len = 0;
    ssize_t got;
    pid_t child;
    int ends[2];

    if (pipe2(ends, O_CLOEXEC) != 0)
        return 0;
    child = child_start((char *[]){program, flag, NULL}, environment, ends[1]);
    close(ends[1]);
    readable.fd = ends[0];
    while (poll(&readable, 1, VERSION_MS) > 0 &&
           (got = read(ends[0], output + len, sizeof output - 1 - len)) > 0)
        len += (size_t)got;
    close(ends[0]);
    if (child > 0) {
        (void)kill(child, SIGKILL);
        (void)waitpid(child, NULL, 0);
    }
    output[len] = '\0';
    return member_parse_version(output);
}

void member_url(const char *host, uint16_t port, char url[MEMBER_URL_MAX])
{
    bool is_ipv6 = strchr(host, ':') != NULL;

    (void)snprintf(url, MEMBER_URL_MAX, is_ipv6 ? "https://[%s]:%u" : "https://%s:%u", host, port);
}
