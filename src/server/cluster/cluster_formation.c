/* SPDX-License-Identifier: Apache-2.0 */
/* A blank node finds its cluster by peer discovery before it starts. The first one starts as a single node, and the others join it. */
#include "server/cluster/cluster_life_internal.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "cluster/discovery/next_step.h"
#include "server/cluster/cluster_outsiders.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* So long after the configured retries the start fails. */
#define GIVE_UP_MS (10ULL * ROUND_MS)
#define NAP_US (50 * 1000)
#define REGISTRATION_WAIT_MS (3ULL * DISCOVERY_CHECK_MS)

struct search {
    struct cluster_life *life;
    const struct discovery_settings *settings;
    bool (*goes_on)(void *context);
    uint64_t overdue_ms;
    char node[NODE_NAME_MAX];      /* of the last step; "": none */
    char reason[MEMBER_ERROR_MAX]; /* why it waits */
    uint64_t told;                 /* hash of the reason that was logged last */
    uint32_t refusals;
    uint64_t listed_since_ms; /* Peer discovery has answered since then; 0: it does not answer. */
    json_t *answer;           /* This is what the node of the last step has said, or NULL. */
    json_t *former; /* life_list_former_nodes; NULL until this node would begin a cluster */
};

enum sighting sighting_of(const char *name, const json_t *answer)
{
    const char *who = json_string_value(json_object_get(answer, "node"));
    json_int_t seeking = json_integer_value(json_object_get(answer, "seeking"));

    if (!who || strcmp(who, name) != 0)
        return SIGHTING_SILENT;
    if (json_is_true(json_object_get(answer, "running")))
        return json_array_size(json_object_get(answer, "nodes")) > 0 ? SIGHTING_MEMBER
                                                                     : SIGHTING_SINGLE;
    if (seeking == SEEKING_NOT)
        return SIGHTING_BUSY;
    return seeking == SEEKING_AS_WITNESS ? SIGHTING_BLANK_WITNESS : SIGHTING_BLANK;
}

static void ask_all(const struct cluster_life *life, const json_t *names, enum sighting *seen,
                    struct neighbour_reply *replies)
{
    const struct neighbour_request request = {"GET", "/api/cluster/roll", NULL, ASK_MS};
    uint32_t count = (uint32_t)json_array_size(names);
    struct neighbour *nodes = mem_alloc_zero((count + 1) * sizeof *nodes);

    for (uint32_t i = 0; i < count; i++)
        nodes[i].name = json_string_value(json_array_get(names, i));
    neighbours_ask(life->neighbours, nodes, count, &request, replies);
    for (uint32_t i = 0; i < count; i++) {
        if (strcmp(nodes[i].name, life_name(life)) != 0)
            seen[i] = sighting_of(nodes[i].name, replies[i].body);
        else
            seen[i] = life->seeking == SEEKING_AS_WITNESS ? SIGHTING_BLANK_WITNESS : SIGHTING_SELF;
    }
    mem_free(nodes);
}

static void free_replies(struct neighbour_reply *replies, size_t count)
{
    for (size_t i = 0; i < count; i++)
        json_decref(replies[i].body);
    mem_free(replies);
}

/* A member that has refused may be cut off from the majority, so the next one gets its turn. */
static uint32_t take_turns(const enum sighting *seen, uint32_t count, uint32_t at,
                           uint32_t refusals)
{
    for (uint32_t i = 0; i < refusals; i++)
        do
            at = (at + 1) % count;
        while (seen[at] != SIGHTING_MEMBER);
    return at;
}

static struct next_step judge(struct search *search, const json_t *names)
{
    uint32_t count = (uint32_t)json_array_size(names);
    struct neighbour_reply *replies = mem_alloc_zero((count + 1) * sizeof *replies);
    enum sighting *seen = mem_alloc_zero((count + 1) * sizeof *seen);
    struct next_step step;
    const char *error;

    ask_all(search->life, names, seen, replies);
    step = next_step_of(seen, count, search->settings->size_hint,
                        clock_mono_ms() >= search->overdue_ms);
    if (seen[step.node] == SIGHTING_MEMBER)
        step.node = take_turns(seen, count, step.node, search->refusals);
    if (step.node < count)
        snprintf(search->node, sizeof search->node, "%s",
                 json_string_value(json_array_get(names, step.node)));
    error = replies[step.node].error;
    snprintf(search->reason, sizeof search->reason, "%s%s%s", step.reason, error[0] ? ": " : "",
             error);
    json_decref(search->answer);
    search->answer = json_incref(replies[step.node].body);
    mem_free(seen);
    free_replies(replies, count);
    return step;
}

static void warn_of_absent(const struct search *search)
{
    log_warn("peer discovery: this node waits no longer; if that node has a cluster, add this "
             "one to it with join_cluster",
             "for=%s", search->node);
}

/* A node of an earlier cluster may still have its data, unless it says that it has none. Without a size hint, nodes may start
 * one after the other, so such a node is awaited no longer than a listed one. */
static bool awaits_former_node(struct search *search)
{
    bool is_patient = search->settings->size_hint > 0 || clock_mono_ms() < search->overdue_ms;
    struct neighbour_reply *replies;
    enum sighting *seen;
    size_t count;
    size_t at = 0;

    if (!search->former)
        search->former = life_list_former_nodes(search->life);
    count = json_array_size(search->former);
    replies = mem_alloc_zero((count + 1) * sizeof *replies);
    seen = mem_alloc_zero((count + 1) * sizeof *seen);
    ask_all(search->life, search->former, seen, replies);
    while (at < count && seen[at] != SIGHTING_SILENT && seen[at] != SIGHTING_BUSY &&
           seen[at] != SIGHTING_MEMBER)
        at++;
    mem_free(seen);
    free_replies(replies, count);
    if (at == count)
        return false;
    snprintf(search->node, sizeof search->node, "%s",
             json_string_value(json_array_get(search->former, at)));
    if (!is_patient)
        warn_of_absent(search);
    snprintf(search->reason, sizeof search->reason,
             "etcd has the metadata of a cluster with that node, which may still have its data. "
             "Start it. If that cluster is gone, delete its keys below %s, or use force_boot",
             search->settings->etcd.prefix);
    return is_patient;
}

/* A new etcd looks like one that has just lost its data, until the running nodes have registered there again. */
static bool awaits_registrations(struct search *search)
{
    if (search->settings->backend != discovery_backend_find("etcd") ||
        clock_mono_ms() >= search->listed_since_ms + REGISTRATION_WAIT_MS)
        return false;
    snprintf(search->reason, sizeof search->reason,
             "running nodes get a moment to register again, in case etcd has lost its data");
    return true;
}

static struct next_step look(struct search *search)
{
    json_t *names = discovery_list(search->settings, life_name(search->life), search->reason);
    struct next_step step = {.action = NEXT_WAIT};

    search->node[0] = '\0';
    if (!names || search->listed_since_ms == 0)
        search->listed_since_ms = names ? clock_mono_ms() : 0;
    if (names)
        step = judge(search, names);
    json_decref(names);
    return step;
}

static int join(struct search *search)
{
    struct roll roll;
    int rc;

    log_info("peer discovery: this node joins a cluster", "node=%s", search->node);
    if (life_compare_cookies(search->life, search->node, search->reason) != 0 ||
        life_ask_admission(search->life, search->node, search->settings->is_ram ? "ram" : "disc",
                           &roll, search->reason) != 0) {
        search->refusals++;
        return ERR_AGAIN;
    }
    rc = member_erase(life_directory(search->life));
    if (rc == 0)
        rc = cluster_life_set_roll(search->life, &roll);
    if (rc == 0)
        cluster_outsiders_note_joining(search->life, search->answer);
    else
        snprintf(search->reason, sizeof search->reason, "%s", err_text(rc));
    roll_fini(&roll);
    return rc;
}

/* ERR_AGAIN: it has to wait. */
static int try_once(struct search *search)
{
    struct cluster_life *life = search->life;
    struct next_step step = look(search);

    if (step.action == NEXT_BEGIN && (awaits_registrations(search) || awaits_former_node(search)))
        step.action = NEXT_WAIT;
    if (step.action == NEXT_BEGIN) {
        life->seeking = SEEKING_NOT; /* next_step.h says why it looks twice */
        step = look(search);
        if (step.action != NEXT_BEGIN)
            life->seeking = SEEKING_AS_NODE;
    }
    if (step.action == NEXT_JOIN)
        return join(search);
    if (step.action == NEXT_WAIT && (life->seeking == SEEKING_AS_WITNESS || !life_take_force(life)))
        return ERR_AGAIN;
    if (step.action == NEXT_BEGIN && !life_take_force(life))
        cluster_outsiders_note_founding(life);
    if (search->node[0] != '\0')
        warn_of_absent(search);
    log_info("peer discovery: this node is the first of a new cluster", "name=%s", life_name(life));
    return 0;
}

/* False: that was long enough. */
static bool wait_a_while(struct search *search)
{
    uint64_t until_ms = clock_mono_ms() + search->settings->retry_interval_ms;
    uint64_t reason = str_hash(str_from_c(search->reason), clock_mono_ms() / ROUND_MS);

    if (reason != search->told)
        log_info("peer discovery: this node waits", "for='%s' reason='%s'", search->node,
                 search->reason);
    search->told = reason;
    while (search->goes_on(search->life->context)) {
        if (clock_mono_ms() >= until_ms)
            return until_ms < search->overdue_ms + GIVE_UP_MS;
        usleep(NAP_US);
    }
    return false;
}

int life_discover(struct cluster_life *life, bool (*goes_on)(void *context), struct lines *errors)
{
    const struct discovery_settings *settings = life_formation(life);
    struct search search = {
        .life = life,
        .settings = settings,
        .goes_on = goes_on,
        .overdue_ms =
            clock_mono_ms() + (uint64_t)settings->retry_limit * settings->retry_interval_ms,
    };
    int rc = life_check_door(life, search.reason);

    if (rc == 0) {
        life->seeking =
            life->configuration->settings.node.is_witness ? SEEKING_AS_WITNESS : SEEKING_AS_NODE;
        while ((rc = try_once(&search)) == ERR_AGAIN && wait_a_while(&search))
            continue;
        life->seeking = SEEKING_NOT;
    }
    json_decref(search.former);
    json_decref(search.answer);
    if (rc == 0)
        (void)life_take_force(life); /* it was meant for this start */
    else
        lines_add(errors, "peer discovery has found no cluster: %s", search.reason);
    return rc == ERR_AGAIN ? -ETIMEDOUT : rc;
}
