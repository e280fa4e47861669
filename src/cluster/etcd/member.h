/* SPDX-License-Identifier: Apache-2.0 */
/* A member of etcd that this node runs and watches over. The members of all nodes are the store in which a cluster decides. */
#ifndef TOKKI_CLUSTER_MEMBER_H
#define TOKKI_CLUSTER_MEMBER_H

#include "cluster/net/cookie.h"

#include <limits.h>
#include <stdint.h>

#define MEMBER_URL_MAX 300U
#define MEMBER_CAUSE_MAX 300U
#define MEMBER_ERROR_MAX (PATH_MAX + 200U)

/* Borrowed for member_start. */
struct member_setup {
    const char *directory; /* the node's data; the member has all of its own in etcd/ there */
    const struct cookie *cookie;
    const char *name; /* the node's: rabbit@a */

    /* Where other members reach this one, by name or address. The cluster keeps it. */
    const char *host;
    uint16_t port;
    /* Where it waits for them, an address: 127.0.0.1 if the broker takes their connections and passes them on. */
    const char *address;
    uint16_t address_port;
    uint16_t client_port; /* on 127.0.0.1, for this node's own client */

    /* URLs of all other members as their cluster lists them, the last is NULL; that cluster must have this one's on its
     * list already. NULL: begin a new cluster. A member that has data knows better, and does not look here. */
    const char *const *others;
    /* The others will never come back: go on with the data as the only member. */
    bool is_last;
};

enum member_state {
    MEMBER_STARTS, /* it looks for a majority, or has ended and will be started again */
    MEMBER_SERVES, /* it has found one; whether that is still there, its clients know */
    MEMBER_REMOVED, /* the cluster took it off its list: it does not run, and needs member_erase to join again */
    /* It has exited several times in a row, and is still restarted. member_cause says why. */
    MEMBER_DAMAGED, /* because of its files */
    MEMBER_BLOCKED, /* because of the machine, so new files would not help */
};

struct member;

/* Says what member_start would find wrong with this machine or the node's `name`. Errors: ERR_NOT_FOUND, ERR_USAGE. */
MUST_CHECK int member_check(const char *name, char error[MEMBER_ERROR_MAX]);
/* Start it, and again whenever it ends. Returns when its files are there, in a tenth of a second; member_state tells how it
 * goes on. `error` says what is wrong. Errors: ERR_NOT_FOUND (etcd is not installed), ERR_REFUSED, ERR_USAGE, -errno. */
MUST_CHECK int member_start(const struct member_setup *setup, struct member **out,
                            char error[MEMBER_ERROR_MAX]);
/* End it in good order, by force after ten seconds; waits for that. NULL is fine. */
void member_stop(struct member *member);

/* Thread: any. */
enum member_state member_state(const struct member *member);
/* etcd's own words for its last exit. Thread: any. */
void member_cause(struct member *member, char cause[MEMBER_CAUSE_MAX]);
/* The age of the etcd process; 0: none runs. Thread: any. */
uint64_t member_running_ms(const struct member *member);

/* The URL of a member in the cluster's list, to add it there or to find it. */
void member_url(const char *host, uint16_t port, char url[MEMBER_URL_MAX]);
/* Was there a member in this directory that belonged to a cluster? */
bool member_has_data(const char *directory);
/* Forget that cluster and all its data. Only while the member does not run. Errors: -errno. */
MUST_CHECK int member_erase(const char *directory);
/* The same, but the files are kept in etcd/data.old, where they replace earlier ones. */
MUST_CHECK int member_quarantine(const char *directory);
/* Erases etcd/data, and its former versions etcd/data.old and etcd/data.kept. */
MUST_CHECK int member_erase_all(const char *directory);

/* Quarantined files may turn out to be the only copy of newer metadata. They then move to etcd/data.kept, where no later
 * quarantine replaces them. Errors: -errno. */
MUST_CHECK int member_keep_quarantined(const char *directory);
bool member_has_kept(const char *directory);
/* Moves etcd/data to etcd/data.old, and etcd/data.kept to etcd/data. */
MUST_CHECK int member_take_kept(const char *directory);
/* Moves etcd/data.kept, if it exists, back to etcd/data.old. */
MUST_CHECK int member_release_kept(const char *directory);

#endif
