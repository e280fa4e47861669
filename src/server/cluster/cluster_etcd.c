/* SPDX-License-Identifier: Apache-2.0 */
/* How this node reaches etcd: by its own member or as a client of an external one, with the agreement on top. */
#include "server/cluster/cluster_life_internal.h"

#include "base/err.h"
#include "base/log.h"
#include "cluster/metadata/agreement_keys.h"
#include "server/node/cluster_state.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define KEYS "/tokki/cluster/"

#define COOKIE_LEAST 16U
#define PROBE_PAUSE_MS 500U

bool life_has_external_etcd(const struct cluster_life *life)
{
    return life_formation(life)->etcd.client.endpoint_count > 0;
}

static struct agreement_etcd_settings external_settings(const struct cluster_life *life,
                                                        uint64_t author)
{
    const struct etcd_settings *client = &life_formation(life)->etcd.client;

    return (struct agreement_etcd_settings){
        .endpoints = client->endpoints,
        .endpoint_count = client->endpoint_count,
        .prefix = life->keys,
        .author = author,
        .tls = client->tls,
        .login = client->login,
        .is_shared = true,
    };
}

static struct agreement_etcd_settings member_settings(const struct cluster_life *life,
                                                      uint64_t author)
{
    const struct membership_access *access = membership_access(life->membership);

    return (struct agreement_etcd_settings){
        .endpoints = access->endpoints,
        .endpoint_count = access->endpoint_count,
        .prefix = KEYS,
        .author = author,
        .tls = {.ca_file = access->authority,
                .cert_file = access->certificate,
                .key_file = access->key},
        .is_behind_door = true,
    };
}

struct agreement_etcd_settings life_agreement_settings(const struct cluster_life *life,
                                                       uint64_t author)
{
    return life->membership ? member_settings(life, author) : external_settings(life, author);
}

static int open_agreement(void *context, uint64_t author, const struct agreement_events *events,
                          struct agreement **out, char error[AGREED_ERROR_MAX])
{
    const struct agreement_etcd_settings settings = life_agreement_settings(context, author);
    char why[ETCD_ERROR_MAX] = "";
    int rc = agreement_etcd_open(&settings, events, out, why);

    if (rc != 0)
        snprintf(error, AGREED_ERROR_MAX, "%s", why);
    return rc;
}

static void on_lost(void *context)
{
    const struct cluster_life *life = context;
    life->lost(life->context);
}

/* The node restarts, and the checks of its start keep it out of the cluster. */
static void on_displaced(void *context)
{
    struct cluster_life *life = context;

    if (atomic_exchange(&life->is_displaced, true))
        return;
    log_error("the cluster has forgotten or replaced this node while it was unreachable, so it "
              "stops serving; "
              "shut it down, or run 'rabbitmqctl force_reset' and let it join again",
              "name=%s", life_name(life));
    on_lost(life);
}

/* A node may get no metadata without a member of its own, so it asks the others. A start has its own checks. */
static bool may_join(void *context, bool has_successor)
{
    struct cluster_life *life = context;
    struct hearing heard;
    struct roll roll;

    if (!life->serves)
        return true;
    cluster_life_roll(life, &roll);
    history_ask(life, &roll, &heard);
    roll_fini(&roll);
    if (has_successor || heard.forgotten_by[0] != '\0')
        on_displaced(life);
    return !life->is_displaced;
}

int life_open_agreed(struct cluster_life *life, const struct roll *roll, struct agreed **agreed,
                     char error[MEMBER_ERROR_MAX])
{
    const struct agreed_setup setup = {
        .open = open_agreement,
        .lost = on_lost,
        .displaced = on_displaced,
        .context = life,
        .journal_directory = roll->has_external_etcd ? life_directory(life) : NULL,
        .history = roll->cluster,
    };
    char why[AGREED_ERROR_MAX] = "";
    int rc = agreed_open(&setup, agreed, why);

    if (rc != 0)
        snprintf(error, MEMBER_ERROR_MAX, "%s", why);
    return rc;
}

int life_check_door(const struct cluster_life *life, char error[MEMBER_ERROR_MAX])
{
    if (!life->door)
        snprintf(error, MEMBER_ERROR_MAX,
                 "other nodes cannot reach this one: see its log for the problem with the "
                 "distribution port");
    else if (strlen(life->cookie->text) < COOKIE_LEAST)
        snprintf(error, MEMBER_ERROR_MAX,
                 "the cookie has fewer than %u characters; a cluster needs a longer one, because "
                 "the cookie is its only protection",
                 COOKIE_LEAST);
    else
        return 0;
    return ERR_REFUSED;
}

static int open_membership(struct cluster_life *life, const struct roll *roll, bool is_alone,
                           char error[MEMBER_ERROR_MAX])
{
    struct arena texts = {0};
    struct cookie cookie;
    const struct membership_setup setup = {
        .directory = life_directory(life),
        .cookie = &cookie,
        .name = life_name(life),
        .host = life_host(life),
        .port = door_port(life->door),
        .door = life->door,
        .others = is_alone ? NULL : life_doors(life, roll, &texts),
        .is_last = is_alone && member_has_data(life_directory(life)),
        .may_join = may_join,
        .compared_keys = KEYS "author",
        .diverged = on_lost,
        .context = life,
    };
    int rc;

    history_cookie(life, roll, &cookie);
    rc = membership_open(&setup, &life->membership, error);
    explicit_bzero(&cookie, sizeof cookie);
    arena_fini(&texts);
    return rc;
}

int life_open_etcd(struct cluster_life *life, const struct roll *roll, bool is_alone,
                   char error[MEMBER_ERROR_MAX])
{
    int rc = life_check_door(life, error);

    if (roll->has_external_etcd)
        snprintf(life->keys, sizeof life->keys, "%s%016llx/", life_formation(life)->etcd.prefix,
                 (unsigned long long)roll->cluster);
    else if (rc == 0)
        rc = open_membership(life, roll, is_alone, error);
    life->takes_part = rc == 0;
    return rc;
}

int life_probe_external(const struct cluster_life *life, char error[MEMBER_ERROR_MAX])
{
    struct saved saved = {0};
    uint64_t revision;
    struct etcd *etcd;
    int rc = etcd_new(&life_formation(life)->etcd.client, &etcd, error);

    if (rc == 0 && (rc = saved_find(etcd, life->keys, &saved, &revision)) != 0)
        snprintf(error, MEMBER_ERROR_MAX, "etcd at %s", etcd_error(etcd));
    etcd_free(etcd);
    if (rc != 0)
        return ERR_REFUSED;
    return saved.place > 0 ? 0 : ERR_NOT_FOUND;
}

void cluster_life_keep_metadata(struct cluster_life *life, const struct node *node)
{
    struct agreement_trouble trouble;

    if (!node || !node->agreed)
        return;
    agreed_trouble(node->agreed, &trouble);
    if (trouble.is_emptied && !life->keeps_metadata) {
        cluster_state_save_running(life_directory(life), node);
        life->keeps_metadata = true;
    } else if (trouble.text[0] == '\0' && life->keeps_metadata) {
        cluster_state_forget(life_directory(life));
        life->keeps_metadata = false;
    }
}

bool life_await_etcd(const struct cluster_life *life, uint32_t timeout_ms,
                     char error[MEMBER_ERROR_MAX])
{
    if (life->membership)
        return membership_wait(life->membership, timeout_ms, error);
    if (life_probe_external(life, error) != ERR_REFUSED)
        return true;
    usleep(MIN(timeout_ms, PROBE_PAUSE_MS) * 1000);
    return false;
}

void life_leave_etcd(struct cluster_life *life, struct stop_order *order)
{
    life->takes_part = false;
    *order = (struct stop_order){0};
    if (life->is_displaced) /* The vote under its URL may be that of its successor. */
        membership_close(life->membership);
    else
        membership_leave(life->membership, order);
    life->membership = NULL;
    life->is_displaced = false;
}

void life_close_etcd(struct cluster_life *life)
{
    struct stop_order order;

    life_leave_etcd(life, &order);
}
