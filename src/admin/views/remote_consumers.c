/* SPDX-License-Identifier: Apache-2.0 */
/* A node of an older release does not know the route, and its consumers stay without the queue's state. */
#include "admin/views/remote_consumers.h"

#include "admin/request/missing_nodes.h"
#include "admin/request/row.h"
#include "admin/views/copies.h"
#include "base/clock.h"
#include "core/queue/model/consumed.h"

#include <stdio.h>

#define KEY_MAX 40U

/* A number is used again when its consumer has gone, so the key names the queue, too. */
static const char *key_of(const struct consumer_row *row, char key[KEY_MAX])
{
    (void)snprintf(key, KEY_MAX, "%u/%llu", row->number, (unsigned long long)row->incarnation);
    return key;
}

/* The clocks of two nodes may differ, so a time travels as an age. */
static json_t *describe_state(const struct consumer_row *row)
{
    const struct consumed *consumed = row->consumed;
    uint64_t now_s = clock_wall_s();
    json_t *counts = json_array();

    for (size_t i = 0; consumed && i < CONSUMED_KINDS; i++)
        json_array_append_new(counts,
                              json_pack("{s:I, s:f}", "count", (json_int_t)consumed->counts[i],
                                        "rate", consumed->rates[i]));
    return json_pack("{s:i, s:I, s:I, s:b, s:o}", "obstacle", (int)row->trend.obstacle, "unacked",
                     (json_int_t)row->trend.unacked, "held_seconds",
                     (json_int_t)(now_s - MIN(now_s, row->trend.held_since)), "active",
                     row->is_active, "consumed", counts);
}

json_t *remote_consumer_states(const struct listing *consumers)
{
    const struct consumer_row *rows = consumers->rows;
    json_t *states = json_object();
    char key[KEY_MAX];

    for (size_t i = 0; i < consumers->count; i++)
        json_object_set_new(states, key_of(&rows[i], key), describe_state(&rows[i]));
    return states;
}

static void take_state(struct listing *consumers, struct consumer_row *row, const json_t *state)
{
    const json_t *counts = json_object_get(state, "consumed");
    uint64_t obstacle = json_count(state, "obstacle");
    uint64_t now_s = clock_wall_s();
    struct consumed *consumed;

    row->lacks_queue_state = false;
    row->is_active = json_is_true(json_object_get(state, "active"));
    row->trend = (struct consumer_trend){
        .obstacle = obstacle < OBSTACLES ? (enum obstacle)obstacle : OBSTACLE_NONE,
        .unacked = (uint32_t)json_count(state, "unacked"),
        .held_since = now_s - MIN(now_s, json_count(state, "held_seconds")),
    };
    if (json_array_size(counts) < CONSUMED_KINDS)
        return;
    row->consumed = consumed = listing_reserve(consumers, sizeof *consumed);
    for (size_t i = 0; i < CONSUMED_KINDS; i++) {
        consumed->counts[i] = json_count(json_array_get(counts, i), "count");
        consumed->rates[i] = json_number_value(json_object_get(json_array_get(counts, i), "rate"));
    }
}

static bool has_remote_queue(const struct consumer_row *row)
{
    return row->is_far;
}

/* Returns the names of the nodes that have the other half of the chosen consumers. */
static json_t *list_homes(const struct node *node, const struct listing *consumers,
                          bool (*is_chosen)(const struct consumer_row *row))
{
    const struct consumer_row *rows = consumers->rows;
    json_t *names = json_array();
    uint32_t homes[PEERS_MAX];
    struct reclaim_pin pin;
    size_t count = 0;

    reclaim_pin(node->reclaim, &pin);
    for (size_t i = 0; i < consumers->count && count < PEERS_MAX; i++) {
        size_t at = 0;

        while (at < count && homes[at] != rows[i].other_home)
            at++;
        if (!is_chosen(&rows[i]) || at < count)
            continue;
        homes[count++] = rows[i].other_home;
        json_array_append_new(names, json_of_text(home_name(node, rows[i].other_home)));
    }
    reclaim_unpin(node->reclaim, &pin);
    return names;
}

void remote_consumers_complete(const struct request *request, struct listing *consumers,
                               uint64_t queue, bool wants_counts)
{
    struct consumer_row *rows = consumers->rows;
    json_t *homes = list_homes(request->node, consumers, has_remote_queue);
    char path[sizeof CONSUMER_STATES_PATH + 80];
    char key[KEY_MAX];
    const char *name;
    json_t *answers;
    json_t *answer;

    (void)snprintf(path, sizeof path, CONSUMER_STATES_PATH "?home=%u&queue=%llu&counts=%s",
                   request->node->home, (unsigned long long)queue, wants_counts ? "true" : "false");
    answers = nodes_read(request, homes, path);
    json_object_foreach(answers, name, answer)
    {
        const json_t *states = json_object_get(answer, "body");

        for (size_t i = 0; i < consumers->count; i++) {
            const json_t *state =
                rows[i].is_far ? json_object_get(states, key_of(&rows[i], key)) : NULL;

            if (state)
                take_state(consumers, &rows[i], state);
        }
    }
    json_decref(answers);
    json_decref(homes);
}

/* ---- exclusive consumers ---- */

json_t *remote_exclusive_pids(const struct node *node, const struct listing *consumers)
{
    const struct consumer_row *rows = consumers->rows;
    json_t *pids = json_object();
    char pid[PID_TEXT_MAX];
    char key[KEY_MAX];

    for (size_t i = 0; i < consumers->count; i++)
        if (rows[i].is_far && rows[i].is_exclusive)
            json_object_set_new(
                pids, key_of(&rows[i], key),
                json_of_text(connection_pid(node, rows[i].connection, rows[i].channel, pid)));
    return pids;
}

static bool is_exclusive_and_relayed(const struct consumer_row *row)
{
    return row->is_exclusive && row->is_relayed;
}

json_t *remote_exclusive_pids_read(const struct request *request, const struct listing *consumers)
{
    json_t *homes = list_homes(request->node, consumers, is_exclusive_and_relayed);
    json_t *answers = nodes_read(request, homes, EXCLUSIVE_PIDS_PATH);
    json_t *pids = json_object();
    const char *name;
    json_t *answer;

    json_object_foreach(answers, name, answer)
    {
        json_object_update(pids, json_object_get(answer, "body"));
    }
    json_decref(answers);
    json_decref(homes);
    return pids;
}

json_t *remote_exclusive_pid(const json_t *pids, const struct consumer_row *row)
{
    char key[KEY_MAX];

    return json_object_get(pids, key_of(row, key));
}
