/* SPDX-License-Identifier: Apache-2.0 */
/* Duties are in the cluster's metadata and in no log, so the manifest of each part lists those of its node. */
#include "backup/letters.h"

#include "base/err.h"
#include "broker/ops/letter_duties.h"
#include "broker/state/peers.h"
#include "core/table.h"

static bool still_exists(const struct vhost_view *view, const struct stored_queue *queue)
{
    const struct queue_record *record = view_find_queue(view, queue->name);

    return record && record->ref.incarnation == queue->incarnation;
}

/* ---- a backup is made ---- */

static bool is_among(const json_t *nodes, struct str name)
{
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);

        if (str_equals(name, str_of(json_string_value(node), json_string_length(node))))
            return true;
    }
    return false;
}

/* A node that stands by was in sync, so it can replace any other. The deleting node may not have been. */
static bool is_covered(const struct letter_duties *duties, const struct setting *duty,
                       const json_t *nodes)
{
    bool needs_synced = table_is_true(duty->value, DUTY_STANDS_BY);
    struct peer_facts peer;
    struct hamt_iter iter;

    peers_iter_init(&iter, duties->node);
    while (peer_next(&iter, &peer)) {
        struct str other = letter_duty_of(duties, peer.home);

        if (other.data && is_among(nodes, peer.name) &&
            (!needs_synced || table_is_true(other, DUTY_STANDS_BY)))
            return true;
    }
    return false;
}

static int note_vhost(struct letter_duties duties, const json_t *nodes, json_t *own,
                      struct backup_failure *failure)
{
    const struct setting *duty;
    char key[QUEUE_KEY_MAX];
    struct hamt_iter iter;

    settings_iter_init(&iter, duties.view->settings, SETTING_LAST_LETTERS);
    while ((duty = setting_next(&iter))) {
        struct cursor name = cursor_of_str(duty->name);
        struct stored_queue queue = {.incarnation = cursor_u64(&name)};

        duties.incarnation = queue.incarnation;
        if (letter_duty_find(&duties).data)
            json_object_set_new(own, manifest_queue_key(queue.incarnation, key), json_true());
        if (table_find_longstr(duty->value, STR("name"), &queue.name) &&
            !still_exists(duties.view, &queue) && !is_covered(&duties, duty, nodes))
            return backup_fail(failure, ERR_NOT_FOUND,
                               "a node with unsent dead letters of the deleted queue '%.*s' in "
                               "vhost '%.*s' is down. Start it, or remove it from the cluster",
                               STR_ARG(queue.name), STR_ARG(duties.vhost->name));
    }
    return 0;
}

int letters_note_duties(const struct node *node, const json_t *nodes, json_t *own,
                        struct backup_failure *failure)
{
    const struct vhost *vhost;
    struct reclaim_pin pin;
    struct hamt_iter iter;
    int rc = 0;

    reclaim_pin(node->reclaim, &pin);
    hamt_iter_init(&iter, catalog_vhosts(node->catalog));
    while (rc == 0 && (vhost = catalog_next_vhost(&iter)))
        rc = note_vhost(
            (struct letter_duties){.node = node, .vhost = vhost, .view = catalog_view(vhost)},
            nodes, own, failure);
    reclaim_unpin(node->reclaim, &pin);
    return rc;
}

/* ---- a backup is read ---- */

bool letters_are_settled(const struct manifest *manifest, const struct recovered_queue *model)
{
    return model->deleted_s != 0 && table_is_true(model->description, DUTY_STANDS_BY) &&
           json_object_get(manifest->about, "duties") &&
           !manifest_of_queue(manifest, "duties", model->incarnation);
}

uint64_t letters_unsent(const struct manifest *manifest, const struct contents *contents,
                        const struct recovered_queue *model, struct stored_queue *out)
{
    const struct vhost *vhost;
    struct str exchange;

    if (!model || model->deleted_s == 0 || model->headless != 0 ||
        letters_are_settled(manifest, model))
        return 0;
    *out = (struct stored_queue){
        .arguments = STR(""), .incarnation = model->incarnation, .type = QUEUE_CLASSIC};
    if (!table_find_longstr(model->description, DUTY_EXCHANGE, &exchange) ||
        !table_find_longstr(model->description, STR("vhost"), &out->vhost) ||
        !table_find_longstr(model->description, STR("name"), &out->name))
        return 0;
    vhost = catalog_find_working_vhost(contents->recovery.catalog, out->vhost);
    if (!vhost || vhost->incarnation >= model->incarnation ||
        still_exists(catalog_working_view(vhost), out))
        return 0;
    return contents_messages(contents, out);
}

uint64_t letters_rank(const struct contents *contents, const struct stored_queue *queue)
{
    const struct recovered_queue *model = recovery_find(&contents->recovery, queue->incarnation);
    bool was_in_sync =
        model && model->deleted_s != 0 && table_is_true(model->description, DUTY_STANDS_BY);

    return (was_in_sync ? UINT64_MAX / 2 : 0) + contents_messages(contents, queue);
}

struct str letters_queue_name(struct arena *texts, uint64_t incarnation, struct str name)
{
    struct str whole = arena_print(texts, "dead-letters.%llu.%.*s", (unsigned long long)incarnation,
                                   STR_ARG(name));

    return str_valid_utf8(str_of(whole.data, MIN(whole.len, (size_t)UINT8_MAX)));
}
