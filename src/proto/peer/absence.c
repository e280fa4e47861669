/* SPDX-License-Identifier: Apache-2.0 */
/* Each node measures an absence with its own clock, so a report carries no time. */
#include "proto/peer/absence.h"

#include "base/mem.h"
#include "proto/peer/client.h"
#include "proto/peer/server.h"

#define REPORT_COUNTS_MS 3000U
/* The search visits all queues. It is repeated because a late declare, or another node's copy of ephemeral queues, may add some. */
#define END_AGAIN_MS 10000U

struct absence_report {
    uint32_t reporter;
    bool is_early;
    uint64_t received_ms;
};

static uint64_t now_of(const struct peer_links *links)
{
    return links->here->shard->now_ms;
}

static bool is_majority(const struct peer_links *links, uint32_t count)
{
    uint32_t nodes = 1;

    LIST_FOR_EACH (link, &links->clients)
        nodes += !CONTAINER_OF(link, struct peer_client, link)->has_left;
    return 2 * count > nodes;
}

/* ---- what this node finds ---- */

static bool is_linked_with_majority(const struct peer_links *links)
{
    uint32_t linked = 1;

    LIST_FOR_EACH (link, &links->clients)
        linked += CONTAINER_OF(link, struct peer_client, link)->is_up;
    return is_majority(links, linked);
}

/* On the open links to and from that node; 0: there is none. */
static uint64_t last_heard_ms(const struct peer_client *client)
{
    uint64_t last_ms = client->is_up ? client->wire.stream.last_received_ms : 0;

    LIST_FOR_EACH (link, &client->links->servers) {
        const struct peer_server *server = CONTAINER_OF(link, struct peer_server, link);

        if (server->home == client->home && link_is_open(&server->wire) && server->wire.is_greeted)
            last_ms = MAX(last_ms, server->wire.stream.last_received_ms);
    }
    return last_ms;
}

static bool has_been_away(const struct peer_client *client, uint64_t least_ms)
{
    uint64_t since_ms = client->absence.since_ms;

    return since_ms != 0 && now_of(client->links) >= since_ms + least_ms && !client->has_left &&
           last_heard_ms(client) == 0 && !peers_have_older(client->links->node, PEER_VERSION_0_12);
}

static void report(const struct peer_client *absent, bool is_early)
{
    LIST_FOR_EACH (link, &absent->links->clients) {
        struct peer_client *client = CONTAINER_OF(link, struct peer_client, link);

        if (client->is_up)
            link_send_note(&client->wire, PEER_ABSENT,
                           &(struct peer_note){.how = is_early, .consumer = absent->home});
    }
}

/* ---- what a majority finds ---- */

void absence_take_report(struct peer_links *links, uint32_t reporter, uint32_t absent,
                         bool is_early)
{
    struct peer_client *client = client_by_home(links, absent);
    struct ring *reports;
    uint32_t i = 0;

    if (!client || !client_by_home(links, reporter))
        return;
    reports = &client->absence.reports;
    while (i < reports->count && RING_AT(reports, struct absence_report, i)->reporter != reporter)
        i++;
    *(i < reports->count ? RING_AT(reports, struct absence_report, i)
                         : RING_PUSH(reports, struct absence_report)) =
        (struct absence_report){reporter, is_early, now_of(links)};
}

/* This node counts as one that agrees. */
static bool does_majority_agree(const struct peer_client *client, bool counts_early)
{
    const struct ring *reports = &client->absence.reports;
    uint32_t agreeing = 1;

    for (uint32_t i = 0; i < reports->count; i++) {
        const struct absence_report *one = RING_AT(reports, struct absence_report, i);

        agreeing += (counts_early || !one->is_early) &&
                    now_of(client->links) < one->received_ms + REPORT_COUNTS_MS;
    }
    return is_majority(client->links, agreeing);
}

enum far_absence absence_of(struct broker_shard *here, uint32_t peer)
{
    const struct peer_client *client = client_by_number(links_of(here), peer);

    if (!client || client->is_up || !is_linked_with_majority(client->links) ||
        peers_have_older(here->node, PEER_VERSION_0_12))
        return FAR_MAY_RUN;
    if (!has_been_away(client, client->absence.is_refusing ? 0 : ABSENT_SILENT_MS))
        return client->is_cut_off ? FAR_MAY_RUN : FAR_UNDECIDED;
    return does_majority_agree(client, true) ? FAR_LOST : FAR_UNDECIDED;
}

/* An early report must not take back what a later one has settled. */
static void end_queues(struct peer_client *client, enum absent_scope scope)
{
    struct absence *absence = &client->absence;

    if (absence->is_refusing && (!absence->is_dead || scope > absence->dead_scope)) {
        absence->is_dead = true;
        absence->dead_scope = scope;
        skipped_queues_clear(&client->skipped_queues);
    }
    queues_end_of_absent_start(client->links->here, client->home, scope);
}

/* This node finds it absent. */
static void end_queues_if_agreed(struct peer_client *client)
{
    struct peer_links *links = client->links;
    struct absence *absence = &client->absence;

    if (!does_majority_agree(client, false) || now_of(links) < absence->next_end_ms ||
        links->is_stopping)
        return;
    absence->next_end_ms = now_of(links) + END_AGAIN_MS;
    end_queues(client, client->absence.is_refusing ? ABSENT_ALL : ABSENT_OF_CLIENTS);
}

static void on_early_refusal(struct peer_client *client)
{
    struct peer_links *links = client->links;

    report(client, true);
    if (!does_majority_agree(client, true) || now_of(links) < client->absence.next_early_ms ||
        links->is_stopping)
        return;
    client->absence.next_early_ms = now_of(links) + REPORT_COUNTS_MS;
    end_queues(client, client->absence.has_stopped ? ABSENT_STOPPED : ABSENT_MQTT);
}

/* The shorter time applies only right after a refusal. Between two dials the node may have started and declared new queues. */
void absence_on_failure(struct peer_client *client, bool is_refusal)
{
    client->absence.is_refusing = is_refusal;
    if (!is_refusal)
        return;
    if (has_been_away(client, ABSENT_REFUSED_MS))
        end_queues_if_agreed(client);
    else if (has_been_away(client, 0))
        on_early_refusal(client);
}

void absences_look(struct peer_links *links)
{
    bool has_majority = is_linked_with_majority(links);

    LIST_FOR_EACH (link, &links->clients) {
        struct peer_client *client = CONTAINER_OF(link, struct peer_client, link);
        struct absence *absence = &client->absence;

        if (!has_majority || absence->since_ms == 0)
            absence->since_ms = now_of(links);
        absence->since_ms = MAX(absence->since_ms, last_heard_ms(client));
        if (has_been_away(client,
                          client->absence.is_refusing ? ABSENT_REFUSED_MS : ABSENT_SILENT_MS))
            report(client, false);
        if (has_been_away(client, ABSENT_SILENT_MS))
            end_queues_if_agreed(client);
    }
}

void absence_fini(struct absence *absence)
{
    mem_free(absence->reports.items);
}
