/* SPDX-License-Identifier: Apache-2.0 */
/* Options that both Debian 12 (etcd 3.4) and 13 (3.5) know. */
#include "cluster/member_command.h"

#include "base/bug.h"
#include "cluster/authority.h"

#include <stdio.h>
#include <string.h>
#include <sys/random.h>

#define WORDS_MAX 48U

static const char *const fixed[] = {
    "--logger=zap",
    "--log-outputs=stderr",
    /* Who was away for a while must not end the leader's term when it comes back. */
    "--pre-vote=true",
    /* Half of etcd's default: when its leader dies with a node, that node's queues wait for this election. */
    "--election-timeout=500",
    /* The cookie's certificate is enough. Names would have to fit the address a connection comes from, which behind the
     * broker's port, and behind that of a container, is another one. */
    "--experimental-peer-skip-client-san-verification=true",
    /* The rules in membership.c keep the majority. etcd's own ones would let no node join while another one is away, and
     * none within five seconds of the last. */
    "--strict-reconfig-check=false",
    "--client-cert-auth=true",
    "--peer-client-cert-auth=true",
    /* Old revisions go every five minutes; who misses one reads the keys anew. Pages of the file are then used again, so
     * years do not fill it. The most that etcd's authors support is allowed, as a full one takes no change at all. */
    "--auto-compaction-mode=revision",
    "--auto-compaction-retention=10000",
    "--quota-backend-bytes=8589934592",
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
    BUG_ON(words->count + 1 >= WORDS_MAX, "%zu words are too many", words->count);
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

char **member_command(struct arena *arena, const struct member_setup *setup, const char *directory)
{
    struct words words = {.arena = arena, .all = arena_take(arena, WORDS_MAX * sizeof(char *))};
    char url[MEMBER_URL_MAX];

    add(&words, arena_copy(arena, STR(MEMBER_PROGRAM)));
    for (size_t i = 0; i < ARRAY_LEN(fixed); i++)
        add(&words, arena_copy(arena, str_from_c(fixed[i])));
    add_pair(&words, "name", setup->name);
    add(&words, arena_print(arena, "--data-dir=%s/" MEMBER_DATA, directory));
    add_file(&words, "cert-file", directory, AUTHORITY_NODE_FILE);
    add_file(&words, "key-file", directory, AUTHORITY_KEY_FILE);
    add_file(&words, "trusted-ca-file", directory, AUTHORITY_FILE);
    member_url(setup->host, setup->port, url);
    add_addresses(&words, setup, url);
    add_cluster(&words, setup, url);
    return words.all;
}

void member_url(const char *host, uint16_t port, char url[MEMBER_URL_MAX])
{
    bool is_ipv6 = strchr(host, ':') != NULL;

    (void)snprintf(url, MEMBER_URL_MAX, is_ipv6 ? "https://[%s]:%u" : "https://%s:%u", host, port);
}
