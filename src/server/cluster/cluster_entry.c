/* SPDX-License-Identifier: Apache-2.0 */
/* The start of a node that is in a cluster already, also a forced one (force_boot). */
#include "server/cluster/cluster_life_internal.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "server/cluster/cluster_outsiders.h"
#include "server/cluster/cluster_stamp.h"
#include "server/node/cluster_state.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define ROUNDS 10U
#define LOOK_MS 250U
#define PROBE_MS 500U
#define MARK_AGAIN_MS 5000U
/* A node that waits asks the others again so often. */
#define ASK_AGAIN_MS 2000U
/* A start that has waited so long looks for the cause, and again after the same time. */
#define SEARCH_MS 6000U
/* Links to this node's last run have timed out by then, even if its host lost power. */
#define OLD_LINKS_MS 15000U

static int disagree(const struct cluster_life *life, const char *other, struct lines *errors)
{
    lines_add(errors, "Node %s thinks it's clustered with node %s, but %s disagrees",
              life_name(life), other, other);
    lines_add(errors,
              "this node was forgotten, or replaced by a fresh node of the same name, or the other "
              "node is in another cluster now; its messages are still in %s",
              life_directory(life));
    return ERR_NOT_FOUND;
}

struct waiting {
    struct cluster_life *life;
    struct roll *roll;
    bool (*goes_on)(void *context);
    uint64_t round_ends_ms;
    uint32_t rounds_left;
    uint64_t ask_ms;
    uint64_t search_ms; /* when it next looks for nodes at other ports */
    bool has_news;      /* what it waits for will never come: the start has to begin again */
    bool defers; /* another node makes the forced start, so this one keeps its etcd out of it */
    struct awaited_nodes awaited; /* as it was logged last */
};

static void tell_waiting(const struct waiting *waiting, const char *reason)
{
    const struct awaited_nodes *awaited = &waiting->awaited;

    if (awaited->without_data[0] != '\0')
        log_warn("this node waits for other nodes of its cluster, and some run without their "
                 "data; " WITHOUT_DATA_ADVICE,
                 "waits_for='%s' without_data='%s' retries_left=%u", awaited->names,
                 awaited->without_data, waiting->rounds_left);
    else
        log_warn("this node waits for other nodes of its cluster; start them, or use force_boot if "
                 "they are lost",
                 "waits_for='%s' reason='%s' retries_left=%u", awaited->names, reason,
                 waiting->rounds_left);
}

static void tell_failure(const struct waiting *waiting, const char *reason, struct lines *errors)
{
    if (waiting->has_news)
        return;
    lines_add(errors, "this node cannot rejoin its cluster: %s", reason);
    if (waiting->awaited.names[0] != '\0')
        lines_add(errors, "it has waited for %s", waiting->awaited.names);
    if (waiting->awaited.without_data[0] != '\0')
        lines_add(errors, "these nodes run without their data: %s; " WITHOUT_DATA_ADVICE,
                  waiting->awaited.without_data);
}

static void show_awaited(struct cluster_life *life, const struct awaited_nodes *awaited)
{
    pthread_mutex_lock(&life->mutex);
    life->awaited = *awaited;
    pthread_mutex_unlock(&life->mutex);
}

/* The ports are saved when the node has the cluster's metadata. */
static bool finds_moved_nodes(struct waiting *waiting)
{
    bool has_moved;

    if (clock_mono_ms() < waiting->search_ms)
        return false;
    has_moved = life_look_for_others(waiting->life, waiting->roll);
    waiting->search_ms = clock_mono_ms() + SEARCH_MS;
    return has_moved;
}

static bool hears_news(struct waiting *waiting, const char *reason)
{
    struct hearing heard;

    if (waiting->life->begins_again || clock_mono_ms() < waiting->ask_ms)
        return false;
    history_ask(waiting->life, waiting->roll, &heard);
    waiting->ask_ms = clock_mono_ms() + ASK_AGAIN_MS;
    waiting->has_news = heard.cluster != waiting->roll->cluster || heard.forgotten_by[0] != '\0' ||
                        force_is_due(waiting->life, &heard) ||
                        (waiting->defers && heard.does_any_run) || finds_moved_nodes(waiting);
    if (waiting->has_news ||
        (strcmp(heard.awaited.names, waiting->awaited.names) == 0 &&
         strcmp(heard.awaited.without_data, waiting->awaited.without_data) == 0))
        return waiting->has_news;
    waiting->awaited = heard.awaited;
    show_awaited(waiting->life, &heard.awaited);
    /* While another node runs, a majority is usually only seconds away. */
    if (heard.awaited.names[0] != '\0' && !heard.does_any_run && !waiting->defers)
        tell_waiting(waiting, reason);
    return false;
}

/* False: that was long enough. */
static bool waits_on(struct waiting *waiting, const char *reason)
{
    if (!waiting->goes_on(waiting->life->context) || hears_news(waiting, reason))
        return false;
    if (clock_mono_ms() < waiting->round_ends_ms)
        return true;
    if (waiting->rounds_left == 0)
        return false;
    waiting->rounds_left--;
    waiting->round_ends_ms = clock_mono_ms() + ROUND_MS;
    tell_waiting(waiting, reason);
    return true;
}

static int wait_for_others(const struct cluster_life *life, struct waiting *waiting,
                           char reason[MEMBER_ERROR_MAX])
{
    while (!life_await_etcd(life, LOOK_MS, reason))
        if (!waits_on(waiting, reason))
            return -ETIMEDOUT;
    return 0;
}

static void explain_missing_data(const struct cluster_life *life, char reason[MEMBER_ERROR_MAX])
{
    snprintf(
        reason, MEMBER_ERROR_MAX,
        "etcd has no data of this cluster; %sif it has lost its data, start all nodes, and "
        "use force_boot on one of them when all wait. Upgrade a node that exits instead, as "
        "0.11.0 does, or the queues that only it knows are dropped",
        life_has_external_etcd(life)
            ? "check the endpoints, key_prefix and cluster_name of cluster_formation.etcd. Only "
            : "");
}

/* An external etcd without the cluster's data counts as down. The node offers its own metadata meanwhile, so that a forced
 * start of another node can take the newest. */
static int wait_for_external_data(struct waiting *waiting, char reason[MEMBER_ERROR_MAX])
{
    struct cluster_life *life = waiting->life;
    int rc;

    if (life->membership || life->begins_again ||
        life_probe_external(life, reason) != ERR_NOT_FOUND)
        return 0;
    if ((rc = standing_recover_snapshot(life)) != 0)
        log_warn("this node cannot offer its metadata to a forced start of another node; check "
                 "the disk of the data directory",
                 "error='%s'", err_text(rc));
    explain_missing_data(life, reason);
    log_warn("this node waits for its cluster's metadata", "reason='%s'", reason);
    while (waits_on(waiting, reason)) {
        char ignored[MEMBER_ERROR_MAX];

        usleep(PROBE_MS * 1000);
        if (life_probe_external(life, ignored) == 0)
            return 0;
    }
    return -ETIMEDOUT;
}

static int wait_for_catalog(struct agreed *agreed, struct waiting *waiting,
                            char reason[MEMBER_ERROR_MAX])
{
    uint64_t mark_ms = clock_mono_ms() + MARK_AGAIN_MS;
    struct agreement_trouble trouble;
    int rc;

    while ((rc = agreed_wait(agreed, LOOK_MS)) == -ETIMEDOUT) {
        agreed_trouble(agreed, &trouble);
        /* The wait ends when this node reads a mark of its own. It never reads one that another node has covered with
         * a saved state in the meantime. */
        if (trouble.text[0] == '\0' && clock_mono_ms() >= mark_ms) {
            (void)agreed_mark(agreed);
            mark_ms = clock_mono_ms() + MARK_AGAIN_MS;
        }
        snprintf(reason, MEMBER_ERROR_MAX, "%s (%s)",
                 trouble.is_refusal ? "etcd refuses changes" : "no majority of the nodes answers",
                 trouble.text[0] ? trouble.text : "etcd does not answer");
        if (!waits_on(waiting, reason))
            return rc;
    }
    if (rc == ERR_NOT_FOUND)
        explain_missing_data(waiting->life, reason);
    else if (rc != 0)
        snprintf(reason, MEMBER_ERROR_MAX, "%s; see the log for details", err_text(rc));
    return rc;
}

static int restore_state(const struct cluster_life *life, char reason[MEMBER_ERROR_MAX])
{
    const struct agreement_etcd_settings settings =
        life_agreement_settings(life, cluster_new_number());
    int rc = cluster_state_restore(life_directory(life), &settings);

    if (rc == ERR_NOT_FOUND) {
        /* The force_boot would otherwise act at a later start, with whatever metadata another node has then. */
        (void)life_take_force(life);
        snprintf(reason, MEMBER_ERROR_MAX,
                 "it has no usable copy of the metadata (see the log), so force_boot is "
                 "cancelled. Force another node, or restore etcd's data");
    } else if (rc != 0) {
        snprintf(reason, MEMBER_ERROR_MAX, "the cluster metadata snapshot cannot be restored: %s",
                 err_text(rc));
    }
    return rc;
}

/* A node is known by its home, since it may have been renamed. */
static int check_listed(const struct cluster_life *life, const struct cluster_seat *seat,
                        struct lines *errors)
{
    const struct roll_node *namesake;
    struct roll listed = {0};
    bool is_listed;

    roll_from_catalog(agreed_first(seat->agreed), &listed);
    namesake = roll_find(&listed, life_name(life));
    is_listed =
        namesake ? namesake->home == seat->home : roll_find_home(&listed, seat->home) != NULL;
    roll_fini(&listed);
    return is_listed ? 0 : disagree(life, "any other", errors);
}

/* After a crash, only the journal or the files of this node's etcd had its metadata. Those files were replaced before it could
 * be compared. */
static void keep_own_metadata(const struct cluster_life *life)
{
    int rc = standing_recover_snapshot(life);

    if (membership_was_rebuilt(life->membership) && !cluster_state_exists(life_directory(life)))
        rc = member_keep_quarantined(life_directory(life));
    if (rc != 0)
        log_error("cannot keep this node's metadata for force_boot; check the disk and "
                  "the directory's permissions",
                  "error='%s'", err_text(rc));
}

void cluster_life_refuse_past(const struct cluster_life *life, struct lines *errors)
{
    const char *directory = life_directory(life);

    keep_own_metadata(life);
    lines_add(errors, "the cluster's metadata is older than this node's or differs from it, "
                      "so this node or others "
                      "were restored from a snapshot. This node's messages are untouched");
    if (cluster_state_exists(directory) && life_has_external_etcd(life))
        lines_add(errors,
                  "only if this node was not restored: to go on with its metadata, stop all nodes, "
                  "delete the keys below %s in etcd, and start this node first, after 'rabbitmqctl "
                  "force_boot'. " GIVES_UP_QUEUES,
                  life_formation(life)->etcd.prefix);
    else if (cluster_state_exists(directory) || member_has_kept(directory))
        lines_add(errors,
                  "only if this node was not restored: to go on with its metadata, stop all nodes, "
                  "and start this node first, after 'rabbitmqctl force_boot'. " GIVES_UP_QUEUES);
    else
        lines_add(
            errors,
            "force_boot cannot bring back this node's metadata, because it has no copy of it");
    lines_add(errors,
              "to read this node's messages outside the cluster, move %s/cluster.json away. To "
              "accept the cluster's queues and limits instead, and lose what they do not keep, "
              "remove %s/" CLUSTER_STAMP_FILE,
              directory, directory);
}

static int refuse_replaced(const struct cluster_life *life, struct lines *errors)
{
    lines_add(errors,
              "node %s has run with a new data directory since it last used %s. The messages in "
              "both are untouched",
              life_name(life), life_directory(life));
    lines_add(errors,
              "start it with the newer directory. To go on with this one, without the unreplicated "
              "messages of the newer one, remove %s/" CLUSTER_STAMP_FILE,
              life_directory(life));
    return ERR_REFUSED;
}

/* Only a new history may give up declarations. Else the node that ran alone has come from a snapshot, and following it would drop
 * the newer queues of this node with their messages. The recovery of the log finds out whether there are such queues. */
static int check_not_behind(struct cluster_life *life, struct waiting *waiting,
                            struct cluster_seat *seat, struct lines *errors)
{
    char reason[MEMBER_ERROR_MAX];
    int rc;

    life->first_incarnation = catalog_last_incarnation(agreed_first(seat->agreed));
    while ((rc = cluster_stamp_check(life, seat, reason)) != 0) {
        if (rc == ERR_EXISTS)
            return refuse_replaced(life, errors);
        if (!waits_on(waiting, reason)) {
            tell_failure(waiting, reason, errors);
            return -ETIMEDOUT;
        }
        usleep(LOOK_MS * 1000);
    }
    if (seat->check.history == 0 ||
        !cluster_state_is_ahead(life_directory(life), agreed_first(seat->agreed)))
        return 0;
    cluster_life_refuse_past(life, errors);
    return ERR_REFUSED;
}

static int check_forced_is_alone(const struct cluster_life *life, const struct cluster_seat *seat,
                                 struct lines *errors)
{
    struct roll listed = {0};
    int rc;

    roll_from_catalog(agreed_first(seat->agreed), &listed);
    rc = force_check_none_runs(life, &listed, seat->history, errors);
    roll_fini(&listed);
    return rc;
}

static int take_seat(struct cluster_life *life, const struct roll *roll, struct waiting *waiting,
                     struct cluster_seat *seat, struct lines *errors)
{
    char reason[MEMBER_ERROR_MAX] = "";
    bool needs_state = life->begins_again && !member_has_data(life_directory(life));
    int rc = life_open_etcd(life, roll, life->begins_again, reason);

    if (rc == 0)
        rc = wait_for_others(life, waiting, reason);
    if (rc == 0)
        rc = wait_for_external_data(waiting, reason);
    if (rc == 0 && needs_state &&
        (life->membership || life_probe_external(life, reason) == ERR_NOT_FOUND))
        rc = restore_state(life, reason);
    if (rc == 0)
        rc = life_open_agreed(life, roll, &seat->agreed, reason);
    if (rc == 0)
        rc = wait_for_catalog(seat->agreed, waiting, reason);
    if (rc != 0)
        tell_failure(waiting, reason, errors);
    seat->home = roll_find(roll, life_name(life))->home;
    seat->history = roll->cluster;
    if (rc == 0 && life->begins_again && roll->has_external_etcd)
        rc = check_forced_is_alone(life, seat, errors);
    if (rc == 0)
        rc = check_not_behind(life, waiting, seat, errors);
    return rc == 0 ? check_listed(life, seat, errors) : rc;
}

/* An external etcd has the one history, whichever nodes run. A forced start needs a new one only if etcd has lost it. */
static bool needs_new_history(struct cluster_life *life, const struct roll *roll)
{
    char error[MEMBER_ERROR_MAX];
    bool is_lost;

    if (!roll->has_external_etcd)
        return true;
    is_lost = life_open_etcd(life, roll, true, error) == 0 &&
              life_probe_external(life, error) == ERR_NOT_FOUND;
    life_close_etcd(life);
    return is_lost;
}

/* Others drop their data when they hear of the new history, so it is saved only when it works. */
static int force_seat(struct cluster_life *life, struct roll *roll, struct waiting *waiting,
                      struct cluster_seat *seat, struct lines *errors)
{
    int rc = 0;

    history_begin(roll);
    log_warn("forced start: this node begins a new cluster generation. Other nodes that run "
             "without reaching it are a separate cluster until they restart",
             "generation=%u", roll->generation);
    /* After an orderly stop the snapshot has all that the node knew, and etcd's files may be damaged. */
    if (cluster_state_exists(life_directory(life)))
        rc = member_quarantine(life_directory(life));
    else if (member_has_kept(life_directory(life)))
        rc = member_take_kept(life_directory(life));
    if (rc != 0)
        lines_add(errors, "cannot move the old etcd data aside: %s", err_text(rc));
    else
        rc = take_seat(life, roll, waiting, seat, errors);
    return rc == 0 ? cluster_life_set_roll(life, roll) : rc;
}

/* If this node's etcd ran meanwhile, the two could find a majority in the history that the other one is about to leave. */
static int wait_for_forced(struct cluster_life *life, struct waiting *waiting, struct lines *errors)
{
    const char *reason = "the node with the newest metadata has not finished its forced start";

    life->begins_again = false;
    waiting->defers = true;
    while (waits_on(waiting, reason))
        usleep(LOOK_MS * 1000);
    waiting->defers = false;
    tell_failure(waiting, reason, errors);
    return -ETIMEDOUT;
}

/* This node accepts no links yet. If all running nodes keep one to its name, another node has replaced it, and the two
 * would take each other's vote, links and messages. */
static int check_name_is_free(const struct waiting *waiting, struct hearing *heard,
                              struct lines *errors)
{
    struct cluster_life *life = waiting->life;
    uint64_t end_ms = clock_mono_ms() + OLD_LINKS_MS;

    while (heard->linked > 0 && heard->unlinked == 0) {
        if (clock_mono_ms() > end_ms || !waiting->goes_on(life->context)) {
            lines_add(
                errors,
                "another node named %s runs in the cluster; this node's messages are still in %s",
                life_name(life), life_directory(life));
            return ERR_REFUSED;
        }
        usleep(LOOK_MS * 1000);
        history_ask(life, waiting->roll, heard);
    }
    return 0;
}

static int try_to_enter(struct cluster_life *life, struct roll *roll, struct waiting *waiting,
                        struct cluster_seat *seat, struct lines *errors)
{
    struct hearing heard;
    int rc;

    waiting->has_news = false;
    if ((rc = force_prepare(life, errors)) != 0)
        return rc;
    history_ask(life, roll, &heard);
    if ((rc = check_name_is_free(waiting, &heard, errors)) != 0)
        return rc;
    waiting->ask_ms = clock_mono_ms() + ASK_AGAIN_MS;
    if (heard.forgotten_by[0] != '\0') /* it may not become a member of etcd again */
        return disagree(life, heard.forgotten_by, errors);
    log_info("this node takes part in its cluster", "nodes=%u generation=%u", roll->count,
             heard.generation);
    life->begins_again = force_is_due(life, &heard);
    if (life->begins_again && needs_new_history(life, roll)) {
        rc = force_take_newest(life, roll, &heard, errors);
        if (rc != 0)
            return rc == ERR_AGAIN ? wait_for_forced(life, waiting, errors) : rc;
        roll->generation = heard.generation;
        return force_seat(life, roll, waiting, seat, errors);
    }
    rc = history_follow(life, roll, &heard);
    return rc == 0 ? take_seat(life, roll, waiting, seat, errors) : rc;
}

/* Is the node started as what it was when it joined? Under another member's name it would drop the directory's queues. */
static int check_role(const struct cluster_life *life, const struct roll *roll,
                      struct lines *errors)
{
    const struct roll_node *own = roll_find(roll, life_name(life));
    const struct roll_node *owner = cluster_stamp_find_owner(life_directory(life), roll);

    if (!own)
        lines_add(errors,
                  "the cluster of this data directory has no node %s: start it under its old name, "
                  "or use 'rabbitmqctl rename_cluster_node', unless it is a copy of a running node",
                  life_name(life));
    else if (owner && owner != own)
        lines_add(errors,
                  "the data directory %s belongs to node %s, not to %s; nothing was changed. Give "
                  "each node its own directory or volume",
                  life_directory(life), owner->name, own->name);
    else if (own->is_witness != life->configuration->settings.node.is_witness)
        lines_add(errors,
                  "this node joined its cluster %s --witness and has to start that way; to change "
                  "that, reset it and let it join again",
                  own->is_witness ? "with" : "without");
    else if (roll->has_external_etcd != life_has_external_etcd(life))
        lines_add(errors,
                  "this node's cluster was formed %s cluster_formation.etcd.endpoints, and cannot "
                  "move to another etcd",
                  roll->has_external_etcd ? "with" : "without");
    else
        return 0;
    return ERR_USAGE;
}

static int enter(struct cluster_life *life, struct roll *roll, bool (*goes_on)(void *context),
                 struct cluster_seat *seat, struct lines *errors)
{
    struct waiting waiting = {.life = life,
                              .roll = roll,
                              .goes_on = goes_on,
                              .round_ends_ms = clock_mono_ms() + ROUND_MS,
                              .search_ms = clock_mono_ms() + SEARCH_MS,
                              .rounds_left = ROUNDS - 1};
    int rc = check_role(life, roll, errors);

    if (rc != 0)
        return rc;
    life_warn_of_pair(roll);
    while ((rc = try_to_enter(life, roll, &waiting, seat, errors)) != 0) {
        agreed_close(seat->agreed);
        seat->agreed = NULL;
        life_close_etcd(life);
        if (!waiting.has_news)
            break;
    }
    show_awaited(life, &(struct awaited_nodes){0});
    return rc;
}

int cluster_life_enter(struct cluster_life *life, bool is_blank, bool (*goes_on)(void *context),
                       struct cluster_seat *seat, struct lines *errors)
{
    struct roll roll;
    int rc = 0;

    *seat = (struct cluster_seat){.cookie = life->door ? life->cookie : NULL};
    cluster_life_roll(life, &roll);
    life_warn_of_lost_files(life, &roll, is_blank);
    if (!life->configuration->settings.node.is_witness) /* clients look in Consul, too */
        life->registration = registration_start(life_formation(life), life_name(life));
    if (roll.count == 0 && is_blank && life_formation(life)->backend) {
        rc = life_discover(life, goes_on, errors);
        cluster_life_roll(life, &roll);
    }
    if (rc == 0 && roll.count > 0)
        rc = enter(life, &roll, goes_on, seat, errors);
    if (rc == 0)
        life_warn_of_lone_witness(life, &roll);
    roll_fini(&roll);
    if (rc != 0)
        cluster_life_leave(life);
    return rc;
}

void cluster_life_leave(struct cluster_life *life)
{
    cluster_outsiders_stop(life);
    life_close_etcd(life);
    life->serves = false;
    life->keeps_metadata = false;
    registration_stop(life->registration);
    life->registration = NULL;
}

/* Those that were forgotten while the node was down. */
static int delete_forgotten(struct node *node, const struct roll *roll)
{
    struct roll found;
    int rc = 0;

    roll_from_node(node, &found);
    for (uint32_t i = 0; i < found.count && rc == 0; i++)
        if (!roll_find_home(roll, found.nodes[i].home))
            rc = life_delete_node(node, &found.nodes[i]);
    roll_fini(&found);
    return rc;
}

void cluster_life_started(struct cluster_life *life, struct node *node)
{
    struct roll roll;
    int rc = 0;

    if (life->begins_again) {
        cluster_life_roll(life, &roll);
        rc = delete_forgotten(node, &roll);
        roll_fini(&roll);
    }
    /* An order that came while the node was waiting is done with too, if the others have come. */
    if (rc == 0 && node->settings.agreed)
        rc = force_clear(life);
    if (rc != 0)
        log_error("cannot clear force_boot; the next start will be forced too. Check the disk "
                  "and the data directory's permissions",
                  "error='%s'", err_text(rc));
    /* The log may have records of dropped queues, whose numbers the new history gives to others. */
    if (life->has_followed)
        atomic_store(&node->wants_checkpoint, true);
    life->has_followed = false;
    life->serves = true;
    cluster_life_set_starting(life, NULL);
    life->begins_again = false;
    cluster_state_forget(life_directory(life));
    if ((rc = member_release_kept(life_directory(life))) != 0)
        log_error("cannot move etcd/data.kept, to whose outdated metadata a force_boot would "
                  "return; delete it from the data directory",
                  "error='%s'", err_text(rc));
    if (node->settings.agreed && (rc = cluster_life_forget_stop(life_directory(life))) != 0)
        log_warn("cannot delete the note of the last stop; check the disk of the data directory",
                 "error='%s'", err_text(rc));
    cluster_life_follow(life, node);
    /* The stamp comes last, since it would make the snapshot of an earlier history count for this one. */
    if (node->settings.agreed)
        cluster_stamp_start(life, node);
    cluster_outsiders_start(life, node);
}
