/* SPDX-License-Identifier: Apache-2.0 */
/* What has begun or ended is the difference between the findings of the cluster and those that were announced. */
#include "admin/findings/announcer.h"

#include "admin/findings/finding_rows.h"
#include "admin/findings/webhook.h"
#include "admin/request/missing_nodes.h"
#include "base/mem.h"
#include "broker/events/event.h"

/* A node that has started needs this long to find again what it had found before. */
#define WARM_UP_S 75U
/* A node that misses an answer may only be slow, and still announce. The next one waits so many rounds to take over. */
#define TAKEOVER_ROUNDS 2U
#define OBJECTS_LISTED 100U
#define EVENT_BYTES 8192U

struct announcer {
    struct webhook *webhook; /* or NULL */
    uint64_t version;        /* It rises with each round in which a node has had the duty. */
    json_t *announced;       /* rows by their ids */
    json_t *outbox;          /* messages that the webhook has not accepted yet */
    uint32_t rounds_to_wait;
};

struct announcer *announcer_new(const char *url, const struct tls_client_options *tls,
                                const _Atomic bool *stops)
{
    struct announcer *announcer = mem_alloc_zero(sizeof *announcer);

    announcer->webhook = url ? webhook_new(url, tls, stops) : NULL;
    announcer->announced = json_object();
    announcer->outbox = json_array();
    return announcer;
}

void announcer_free(struct announcer *announcer)
{
    webhook_free(announcer->webhook);
    json_decref(announcer->announced);
    json_decref(announcer->outbox);
    mem_free(announcer);
}

bool announcer_is_candidate(const struct announcer *announcer, const struct node *node)
{
    return announcer->webhook || events_have_listeners(node);
}

/* ---- who announces ---- */

static bool has_precedence(const struct announcer *announcer, const struct node *node,
                           const char *name, const json_t *state)
{
    bool has_webhook = json_is_true(json_object_get(state, "webhook"));

    if (has_webhook != (announcer->webhook != NULL))
        return has_webhook;
    if (json_count(state, "started") != node->started_s)
        return json_count(state, "started") < node->started_s;
    return str_compare(str_from_c(name), node->settings.name) < 0;
}

static void copy_if_newer(struct announcer *announcer, const json_t *state)
{
    if (json_count(state, "version") <= announcer->version)
        return;
    announcer->version = json_count(state, "version");
    json_object_clear(announcer->announced);
    json_object_update(announcer->announced, json_object_get(state, "announced"));
    json_array_clear(announcer->outbox);
    json_array_extend(announcer->outbox, json_object_get(state, "outbox"));
}

/* Takes the newest state that a node has. Returns whether this node has the duty. */
static bool follow_peers(struct announcer *announcer, const struct node *node, json_t *peers)
{
    bool has_duty = true;
    const char *name;
    json_t *answer;

    json_object_foreach(peers, name, answer)
    {
        const json_t *state = json_object_get(json_object_get(answer, "body"), "announcer");

        if (!state)
            continue;
        copy_if_newer(announcer, state);
        has_duty &= !has_precedence(announcer, node, name, state);
    }
    if (has_duty && announcer->rounds_to_wait == 0)
        return true;
    announcer->rounds_to_wait = has_duty ? announcer->rounds_to_wait - 1 : TAKEOVER_ROUNDS;
    return false;
}

/* ---- announcing ---- */

/* Returns false if the node that found it cannot tell now whether the finding goes on. */
static bool can_end(const struct request *request, const json_t *peers, const json_t *row)
{
    const char *node = json_string_in(row, "node");
    const json_t *answer = json_object_get(json_object_get(peers, node), "body");
    uint64_t uptime_s = answer ? json_count(answer, "uptime") : node_uptime_s(request->node);

    return !missing_nodes_have(request, str_from_c(node)) &&
           (uptime_s >= WARM_UP_S ||
            json_count(row, "since") + uptime_s + ROUND_S >= clock_wall_s());
}

static void publish_event(struct node *node, json_t *entry, bool has_begun)
{
    uint8_t table[EVENT_BYTES];
    struct writer headers = writer_of(table, sizeof table);

    if (json_write_table(entry, &headers) == 0)
        event_post(node, has_begun ? "finding.began" : "finding.ended", writer_text(&headers));
}

/* Programs read events, so each object has its own. People read the webhook, so it gets one message for many objects. */
static void announce(struct announcer *announcer, struct node *node, json_t *rows, bool has_begun)
{
    json_t *entries;
    const char *id;
    json_t *row;

    json_object_foreach(rows, id, row)
    {
        json_t *alone = json_pack("{s:o}", id, json_copy(row));

        json_object_del(json_object_get(alone, id), "unlisted");
        entries = finding_entries(alone, 1, false);
        if (json_array_size(entries) > 0)
            publish_event(node, json_array_get(entries, 0), has_begun);
        json_decref(entries);
        json_decref(alone);
    }
    entries = announcer->webhook ? finding_entries(rows, OBJECTS_LISTED, false) : NULL;
    for (size_t i = 0; i < json_array_size(entries); i++)
        webhook_add(announcer->outbox, node, json_array_get(entries, i), has_begun);
    json_decref(entries);
}

static void announce_changes(struct announcer *announcer, const struct request *request,
                             json_t *rows, const json_t *peers)
{
    json_t *begun = json_copy(rows);
    json_t *ended = json_object();
    const char *id;
    json_t *row;
    void *next;

    json_object_foreach_safe(announcer->announced, next, id, row)
    {
        if (json_object_del(begun, id) == 0 || !can_end(request, peers, row))
            continue;
        json_object_set(ended, id, row);
        json_object_del(announcer->announced, id);
    }
    json_object_update(announcer->announced, rows);
    announce(announcer, request->node, ended, false);
    announce(announcer, request->node, begun, true);
    json_decref(ended);
    json_decref(begun);
}

json_t *announcer_round(struct announcer *announcer, const struct request *request, json_t *rows,
                        json_t *peers)
{
    if (follow_peers(announcer, request->node, peers)) {
        announcer->version++;
        announce_changes(announcer, request, rows, peers);
        if (announcer->webhook)
            webhook_send(announcer->webhook, announcer->outbox);
    }
    return json_pack("{s:b, s:I, s:I, s:o, s:o}", "webhook", announcer->webhook != NULL, "started",
                     (json_int_t)request->node->started_s, "version",
                     (json_int_t)announcer->version, "announced",
                     json_deep_copy(announcer->announced), "outbox",
                     json_deep_copy(announcer->outbox));
}
