/* SPDX-License-Identifier: Apache-2.0 */
/* Without a majority, a node keeps the changes of retained messages as pending: they are on its disk and its subscribers get
 * them, but the other nodes do not know them. When the majority is back, it proposes them to the cluster.
 *
 * Several nodes may have changed the same topic by then. Each change has a time, and the latest one wins. A time is never
 * before that of the message which the node has seen under that topic, so clocks decide only between concurrent changes.
 *
 * While another node may have pending changes, a deletion leaves a note with its time, so that an earlier change cannot undo it.
 * The notes go when all nodes have been linked for a while. */
#include "proto/mqtt/store/retained_internal.h"

#include "broker/metadata/agreed.h"
#include "broker/state/peers.h"
#include "core/catalog/session_guard.h"
#include "core/table.h"

#include <stdio.h>

#define POLL_MS 250U
/* So many pending changes are proposed at a time. */
#define BATCH_CHANGES 256U
#define NOTE_BYTES 32U
/* Deletions count for no limit of bytes, so a vhost keeps at most this many of each kind. */
#define DELETIONS_MAX 10000U
/* Nodes that have been linked for this long have proposed their pending changes. */
#define SETTLE_MS 60000U

struct str retained_time_guard(struct str value, char text[TIME_GUARD_BYTES])
{
    (void)snprintf(text, TIME_GUARD_BYTES, TIME_GUARD_PREFIX "%llu",
                   (unsigned long long)table_number(value, TIME_GUARD_FIELD));
    return str_from_c(text);
}

static bool is_deletion(struct str value)
{
    return table_number(value, STR("size")) == 0;
}

static uint64_t count_of(const struct vhost_view *view, enum setting_kind kind)
{
    return view->settings->kinds[kind].entries.count;
}

/* ---- notes of deletions ---- */

static bool is_cluster_apart(const struct broker_shard *here)
{
    return here->node->agreed && (agreed_may_be_outdated(here) || !peers_are_all_up(here->node));
}

static bool is_unsettled(const struct broker_shard *here)
{
    return is_cluster_apart(here) ||
           here->shard->now_ms < mqtt_service_of(here->node)->unsettled_until_ms;
}

static void change_note(struct broker_shard *here, const struct vhost *vhost, struct str key,
                        struct str note, bool is_removal)
{
    char guard[TIME_GUARD_BYTES];
    const struct setting_change change = {.vhost = vhost->name,
                                          .setting = {.kind = SETTING_MQTT_DELETED,
                                                      .name = key,
                                                      .second = retained_time_guard(note, guard),
                                                      .value = note},
                                          .is_deletion = is_removal,
                                          .skips_disk = true};

    setting_change_start(here, &change);
}

void retained_note_deletion(struct broker_shard *here, const struct vhost *vhost, struct str key,
                            uint64_t time_ms)
{
    uint8_t note[NOTE_BYTES];
    struct writer w = writer_of(note, sizeof note);

    if (time_ms == 0 || !is_unsettled(here) || peers_have_older(here->node, PEER_VERSION_0_12) ||
        count_of(broker_view(here, vhost), SETTING_MQTT_DELETED) >= DELETIONS_MAX)
        return;
    table_put_i64(&w, TIME_GUARD_FIELD, (int64_t)time_ms);
    table_put_i64(&w, STR("home"), here->node->home);
    change_note(here, vhost, key, writer_text(&w), false);
}

/* A note is removed by the node that wrote it, or by all if that node has left. */
static bool is_own_note(const struct node *node, const struct setting *note)
{
    uint32_t home = (uint32_t)table_number(note->value, STR("home"));
    struct peer_facts facts;

    return home == node->home || !peer_find(node, home, &facts);
}

/* Returns whether there are any notes. */
static bool remove_needless_notes(struct broker_shard *here)
{
    bool are_needed = is_unsettled(here);
    uint32_t left = are_needed ? 0 : BATCH_CHANGES;
    const struct setting *note;
    const struct vhost *vhost;
    struct hamt_iter vhosts;
    struct hamt_iter iter;
    bool has_any = false;

    hamt_iter_init(&vhosts, catalog_vhosts(here->node->catalog));
    while ((vhost = catalog_next_vhost(&vhosts))) {
        has_any |= count_of(catalog_view(vhost), SETTING_MQTT_DELETED) > 0;
        settings_iter_init(&iter, catalog_view(vhost)->settings, SETTING_MQTT_DELETED);
        while (left > 0 && (note = setting_next(&iter))) {
            if (!is_own_note(here->node, note))
                continue;
            change_note(here, vhost, note->name, note->value, true);
            left--;
        }
    }
    return has_any;
}

/* ---- keeping a change ---- */

/* Older nodes know no guard by time. Pieces are not kept apart by node, so neither message may have more than one. */
bool retained_may_be_pending(struct broker_shard *here, const struct vhost *vhost, struct str key,
                             uint64_t size_bytes)
{
    return !peers_have_older(here->node, PEER_VERSION_0_12) &&
           MAX(size_bytes, retained_size(here, vhost, key)) <= RETAINED_PIECE_BYTES;
}

/* Beyond its limit, an outage keeps only the deletions that have an agreed message to delete. */
void retained_keep_pending(struct broker_shard *here, const struct vhost *vhost,
                           const struct setting_change *head)
{
    struct setting_change change = *head;
    char guard[TIME_GUARD_BYTES];

    change.setting.kind = SETTING_MQTT_PENDING_RETAINED;
    change.setting.second = retained_time_guard(head->setting.value, guard);
    change.is_deletion =
        head->is_deletion && agreed_lacks_majority(here->node) &&
        count_of(broker_view(here, vhost), SETTING_MQTT_PENDING_RETAINED) >= DELETIONS_MAX &&
        !settings_find(broker_view(here, vhost)->settings, SETTING_MQTT_RETAINED,
                       head->setting.name, STR(""));
    setting_change_start(here, &change);
}

bool retained_retry_as_pending(struct broker_shard *here, const struct operation *ended)
{
    const struct setting_change *old = CONTAINER_OF(ended, struct setting_change, operation);
    const struct setting_change head = {
        .operation = {.by = ended->by, .done = ended->done, .context = ended->context},
        .vhost = old->vhost,
        .setting = old->setting,
        .is_deletion = old->is_deletion,
        .skips_disk = true};
    const struct vhost *vhost;

    if (ended->refusal.code == 0 || !agreed_lacks_majority(here->node))
        return false;
    vhost = catalog_find_vhost(here->node->catalog, head.vhost);
    if (!vhost || !retained_may_be_pending(here, vhost, head.setting.name,
                                           table_number(head.setting.value, STR("size"))))
        return false;
    retained_keep_pending(here, vhost, &head);
    return true;
}

/* ---- proposing the changes ---- */

static void on_timer(struct timer *timer);

static void propose_in(struct mqtt_service *service, struct broker_shard *here, uint64_t wait_ms)
{
    if (service->pending_proposals > 0 || timer_is_running(&service->pending_timer))
        return;
    timer_init(&service->pending_timer, on_timer);
    timer_start(&here->shard->timers, &service->pending_timer, here->shard->now_ms + wait_ms);
}

/* A node that starts does not know how long the others have been back. */
void retained_plan_pending(struct mqtt_service *service, struct broker_shard *here)
{
    if (!service->has_loaded)
        service->unsettled_until_ms = here->shard->now_ms + SETTLE_MS;
    propose_in(service, here, POLL_MS);
}

/* The guard keeps a pending change that has replaced the proposed one. */
static void on_proposed(struct operation *operation, struct broker_shard *here)
{
    const struct setting_change *done = CONTAINER_OF(operation, struct setting_change, operation);
    struct mqtt_service *service = operation->context;
    bool is_agreed = operation->refusal.code == 0;

    if (is_agreed && !here->shard->stopping)
        setting_change_start(
            here, &(struct setting_change){.vhost = done->vhost,
                                           .setting = {.kind = SETTING_MQTT_PENDING_RETAINED,
                                                       .name = done->setting.name,
                                                       .second = done->setting.second},
                                           .is_deletion = true,
                                           .skips_disk = true});
    service->pending_proposals--;
    propose_in(service, here, is_agreed ? 1 : POLL_MS);
}

static void propose(struct mqtt_service *service, struct broker_shard *here,
                    const struct vhost *vhost, const struct setting *pending)
{
    char guard[TIME_GUARD_BYTES];
    const struct setting_change change = {
        .operation = {.done = on_proposed, .context = service},
        .vhost = vhost->name,
        .setting = {.kind = SETTING_MQTT_RETAINED,
                    .name = pending->name,
                    .second = retained_time_guard(pending->value, guard),
                    .value = pending->value},
        .is_deletion = is_deletion(pending->value),
        .skips_disk = true};

    service->unsettled_until_ms = here->shard->now_ms + SETTLE_MS;
    if (change.is_deletion)
        retained_note_deletion(here, vhost, pending->name,
                               table_number(pending->value, TIME_GUARD_FIELD));
    service->pending_proposals++;
    setting_change_start(here, &change);
}

static void propose_batch(struct mqtt_service *service, struct broker_shard *here)
{
    uint32_t left = BATCH_CHANGES;
    const struct setting *pending;
    const struct vhost *vhost;
    struct hamt_iter vhosts;
    struct hamt_iter iter;

    hamt_iter_init(&vhosts, catalog_vhosts(here->node->catalog));
    while (left > 0 && (vhost = catalog_next_vhost(&vhosts))) {
        settings_iter_init(&iter, catalog_view(vhost)->settings, SETTING_MQTT_PENDING_RETAINED);
        for (; left > 0 && (pending = setting_next(&iter)); left--)
            propose(service, here, vhost, pending);
    }
}

/* A node that has not caught up may not know that a vhost was deleted, and its name given to another tenant. */
static void on_timer(struct timer *timer)
{
    struct mqtt_service *service = CONTAINER_OF(timer, struct mqtt_service, pending_timer);
    struct broker_shard *here = service->shards[CATALOG_SHARD]->broker;

    if (here->shard->stopping)
        return;
    if (is_cluster_apart(here))
        service->unsettled_until_ms = here->shard->now_ms + SETTLE_MS;
    if (agreed_may_be_outdated(here) || peers_have_older(here->node, PEER_VERSION_0_12)) {
        propose_in(service, here, POLL_MS);
        return;
    }
    propose_batch(service, here);
    if (remove_needless_notes(here))
        propose_in(service, here, POLL_MS);
}
