/* SPDX-License-Identifier: Apache-2.0 */
/* Reports which nodes vote in etcd, and which votes are missing. admin/request/program.h has the format. */
#include "server/cluster/cluster_tasks_internal.h"
#include "base/url_secrets.h"
#include "broker/metadata/agreed.h"
#include "broker/state/peers.h"

#include <string.h>

#define EXTERNAL_MS 2000U
#define EXTERNAL_NAME "external etcd"

static json_t *describe_member(const char *name, const char *membership,
                               const struct voter_status *status)
{
    const char *state = status->is_leader ? "leader" : "follower";

    if (!status->answers)
        return json_pack("{s:s, s:s, s:s}", "name", name, "membership", membership, "state",
                         "noproc");
    return json_pack("{s:s, s:s, s:s, s:I, s:I, s:I, s:s}", "name", name, "membership", membership,
                     "state", state, "term", (json_int_t)status->term, "committed",
                     (json_int_t)status->committed, "applied", (json_int_t)status->applied,
                     "version", status->version);
}

/* The nodes run no voters then, so the endpoints are listed instead. */
static void add_external(const struct cluster_life *life, json_t *members)
{
    const struct etcd_settings *client = &life_formation(life)->etcd.client;

    for (uint32_t i = 0; i < client->endpoint_count; i++) {
        struct etcd_settings one = *client;
        struct voter_status status = {0};
        char error[ETCD_ERROR_MAX];
        struct etcd *etcd;

        char shown[MEMBER_URL_MAX];
        one.endpoints = &client->endpoints[i];
        one.endpoint_count = 1;
        one.total_ms = EXTERNAL_MS;
        if (etcd_new(&one, &etcd, error) == 0)
            voters_ask_status(etcd, &status);
        etcd_free(etcd);
        (void)snprintf(shown, sizeof shown, "%s", client->endpoints[i]);
        url_secrets_hide_in(shown, sizeof shown);
        json_array_append_new(members, describe_member(shown, "external", &status));
    }
}

struct vote_count {
    json_t *members;
    json_t *missing;
    uint32_t votes;
    uint32_t online;
    uint32_t drained; /* So many of the other online voters are about to stop. */
    bool is_own_online;
};

static const struct voter *voter_of(const struct voters *voters, const struct roll_node *node)
{
    char url[MEMBER_URL_MAX];

    member_url(node->host, node->port, url);
    return voters_find(voters, url);
}

/* A voter whose node is not in the cluster goes by its URL. */
static const char *name_of(const struct voters *voters, const struct voter *voter,
                           const struct roll *roll)
{
    for (uint32_t i = 0; i < roll->count; i++)
        if (voter_of(voters, &roll->nodes[i]) == voter)
            return roll->nodes[i].name;
    return voter->url;
}

static bool is_drained(const struct node *node, const char *name)
{
    struct peer_facts facts;
    struct reclaim_pin pin;
    bool is;

    reclaim_pin(node->reclaim, &pin);
    is = peer_find_named(node, str_from_c(name), &facts) && facts.is_drained;
    reclaim_unpin(node->reclaim, &pin);
    return is;
}

static void add_listed(const struct cluster_life *life, const struct node *node,
                       const struct voters *voters, const struct roll *roll,
                       struct vote_count *tally)
{
    for (uint32_t i = 0; i < voters->count; i++) {
        const struct voter *voter = &voters->all[i];
        const char *name = name_of(voters, voter, roll);
        bool is_online = voter->status.answers && !voter->is_learner;
        bool is_own = strcmp(name, life_name(life)) == 0;

        json_array_append_new(
            tally->members,
            describe_member(name, voter->is_learner ? "promotable" : "voter", &voter->status));
        tally->votes += !voter->is_learner;
        tally->online += is_online;
        tally->is_own_online |= is_online && is_own;
        tally->drained += is_online && !is_own && is_drained(node, name);
        if (!is_online)
            json_array_append_new(tally->missing, json_string(name));
    }
}

/* While a seat is free, a node without one is a missing voter: it has given up its vote, or lost it. */
static void add_unlisted(const struct voters *voters, const struct roll *roll,
                         struct vote_count *tally)
{
    const struct voter_status none = {0};

    for (uint32_t i = 0; i < roll->count; i++) {
        const struct roll_node *node = &roll->nodes[i];

        if (voter_of(voters, node))
            continue;
        json_array_append_new(tally->members, describe_member(node->name, "non_voter", &none));
        if (voters->count < VOTERS_MAX)
            json_array_append_new(tally->missing, json_string(node->name));
    }
}

/* Endpoints may be load balancers or spare addresses, so an external etcd counts as one voter, which is missing
 * while it takes no changes. */
static void count_external(const struct node *node, struct vote_count *tally)
{
    if (agreed_lacks_majority(node))
        json_array_append_new(tally->missing, json_string(EXTERNAL_NAME));
    else
        tally->online = 1;
}

json_t *life_describe_voters(struct cluster_life *life, const struct node *node, bool is_fresh)
{
    struct vote_count tally = {.members = json_array(), .missing = json_array()};
    /* `life->membership` stays as long as a node that has joined its cluster is in use. */
    bool is_clustered = node && node->agreed;
    struct voters voters = {0};
    uint32_t seats = 0;
    struct roll roll;
    uint32_t staying;
    bool is_critical;

    if (is_clustered && life->membership)
        (is_fresh ? membership_survey : membership_last_survey)(life->membership, &voters);
    else if (is_clustered && is_fresh)
        add_external(life, tally.members);
    if (is_clustered && !life->membership) {
        count_external(node, &tally);
        seats = 1;
    } else if (voters.count > 0) {
        cluster_life_roll(life, &roll);
        add_listed(life, node, &voters, &roll, &tally);
        add_unlisted(&voters, &roll, &tally);
        seats = MAX(tally.votes, MIN(roll.count, VOTERS_MAX));
        roll_fini(&roll);
    }
    staying = tally.online - tally.drained;
    /* One of two whole nodes may stop, since it leaves the majority to the other. */
    is_critical = tally.is_own_online && staying < seats && staying - 1 <= seats / 2;
    return json_pack("{s:i, s:i, s:o, s:b, s:o}", "seats", (int)seats, "online", (int)tally.online,
                     "missing", tally.missing, "is_critical", is_critical, "members",
                     tally.members);
}

int task_voters(const struct errand *errand)
{
    cluster_life_follow(errand->life, errand->node);
    errand->answer->json = life_describe_voters(errand->life, errand->node, true);
    return 0;
}

int task_last_voters(const struct errand *errand)
{
    errand->answer->json = life_describe_voters(errand->life, errand->node, false);
    return 0;
}

/* Health checks come often and have short timeouts, so this waits for no other node's member. */
int task_own_voter(const struct errand *errand)
{
    struct cluster_life *life = errand->life;
    const struct roll_node *own;
    struct voters voters = {0};
    bool is_missing = false;
    struct roll roll;

    if (errand->node && errand->node->agreed && life->membership)
        membership_survey_own(life->membership, &voters);
    cluster_life_roll(life, &roll);
    own = roll_find(&roll, life_name(life));
    if (own && voters.count > 0) {
        const struct voter *voter = voter_of(&voters, own);

        is_missing =
            voter ? !voter->status.answers || voter->is_learner : voters.count < VOTERS_MAX;
    }
    roll_fini(&roll);
    errand->answer->json = json_boolean(is_missing);
    return 0;
}
