/* SPDX-License-Identifier: Apache-2.0 */
/* etcd's version 3 API as JSON over HTTP: requests that wait for their answer, and a watch. */
#ifndef TOKKI_CLUSTER_ETCD_H
#define TOKKI_CLUSTER_ETCD_H

#include "base/attr.h"
#include "base/str.h"
#include "io/tls_client.h"

#include <stdatomic.h>
#include <stdint.h>

#include <jansson.h>

/* What only an etcd needs that others run. NULL: none. */
struct etcd_login {
    const char *user;
    const char *password;
};

/* Texts outlive the client. */
struct etcd_settings {
    const char *const *endpoints; /* "http://10.0.0.1:2379"; asked in turn until one answers */
    uint32_t endpoint_count;
    uint32_t total_ms; /* for one request to one endpoint */
    bool resends;      /* requests may run twice, so a late one is sent again within that time */
    struct tls_client_options tls;
    struct etcd_login login;
    bool is_behind_door;       /* endpoints may be doors of other nodes (door.h) */
    const _Atomic bool *stops; /* when it becomes true, requests fail within a second */
};

/* Remembers who answered. Thread: one at a time. */
struct etcd;

#define ETCD_ERROR_MAX 256U
/* ERR_USAGE: `error` says why there can be none. Nobody is asked yet. */
MUST_CHECK int etcd_new(const struct etcd_settings *settings, struct etcd **out,
                        char error[ETCD_ERROR_MAX]);
void etcd_free(struct etcd *etcd);

/* What `call` ("kv/txn") answers; the caller's (json_decref). Takes `request`.
 * ERR_REFUSED: no endpoint has given an answer, etcd_error says why; it may have done the work all the same.
 * ERR_NOT_FOUND: the revision that was asked for is compacted away, or never was. */
MUST_CHECK int etcd_ask(struct etcd *etcd, const char *call, json_t *request, json_t **answer);
/* The same, for a caller that needs no answer. */
MUST_CHECK int etcd_tell(struct etcd *etcd, const char *call, json_t *request);
const char *etcd_error(const struct etcd *etcd);
/* etcd's own words if it refused the last request for another reason than a missing majority, such as
 * "etcdserver: mvcc: database space exceeded". Otherwise "". */
const char *etcd_refusal(const struct etcd *etcd);

/* Borrowed for the call. */
struct etcd_watch {
    struct str first; /* keys from here ... */
    struct str end;   /* ... to before this one */
    uint64_t revision;
    /* A key that was put at `revision` or later, in order. Borrowed for the call. */
    void (*put)(void *context, const json_t *kv);
    /* Asked about once a second. False: end the watch. */
    bool (*goes_on)(void *context);
    void *context;
};

/* Returns when the watch has ended. ERR_NOT_FOUND: `revision` is compacted away. ERR_REFUSED: anything else; the next
 * watch goes to the next endpoint. */
MUST_CHECK int etcd_watch(struct etcd *etcd, const struct etcd_watch *watch);

/* ---- keys, values and numbers, which are all strings there ---- */

json_t *etcd_bytes(struct str bytes);
json_t *etcd_number(uint64_t number);
/* Member `name`, the caller's (heap). Nothing there: no bytes. */
MUST_CHECK struct str etcd_read_bytes(const json_t *object, const char *name);
/* 0 when there is none: etcd leaves zeros out. */
uint64_t etcd_read_number(const json_t *object, const char *name);
/* The revision at which the answer was made. */
uint64_t etcd_revision(const json_t *answer);

#endif
