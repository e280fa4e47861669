/* SPDX-License-Identifier: Apache-2.0 */
/* A leader's log has all that was confirmed. If it has led in one epoch before and after the pin, it led at the pin. */
#include "backup/leaders.h"

#include "core/catalog/replicated.h"

#include <stdio.h>

/* In a sample, in place of an epoch. */
#define LED_ELSEWHERE (-2)
#define ONLY_COPY (-1)

static json_int_t role_of(const struct node *node, const struct vhost_view *view,
                          const struct queue_record *queue)
{
    const struct replicated_queue *replicated = view_find_replicated(view, queue->ref.incarnation);

    if (!replicated)
        return queue_home(queue) == node->home ? ONLY_COPY : LED_ELSEWHERE;
    if (replicated->group.leader != node->home || replicated->group.leader_run != node->run)
        return LED_ELSEWHERE;
    return replicated->group.epoch;
}

static void sample_vhost(const struct node *node, const struct vhost_view *view, json_t *sample)
{
    const struct queue_record *queue;
    char key[QUEUE_KEY_MAX];
    struct hamt_iter iter;

    hamt_iter_init(&iter, &view->queues);
    while ((queue = (const struct queue_record *)hamt_iter_next(&iter))) /* hidden ones, too */
        if (queue->durable)
            json_object_set_new(sample, manifest_queue_key(queue->ref.incarnation, key),
                                json_integer(role_of(node, view, queue)));
}

json_t *leaders_sample(const struct node *node)
{
    json_t *sample = json_object();
    const struct vhost *vhost;
    struct reclaim_pin pin;
    struct hamt_iter iter;

    reclaim_pin(node->reclaim, &pin);
    hamt_iter_init(&iter, catalog_vhosts(node->catalog));
    while ((vhost = catalog_next_vhost(&iter)))
        sample_vhost(node, catalog_view(vhost), sample);
    reclaim_unpin(node->reclaim, &pin);
    return sample;
}

/* A sample that lacks the queue says nothing against this node. */
static json_int_t role_in(const json_t *sample, const char *key)
{
    const json_t *role = json_object_get(sample, key);

    return role ? json_integer_value(role) : ONLY_COPY;
}

static json_t *name_for_people(const struct stored_queue *queue)
{
    char text[600];
    struct str valid;

    (void)snprintf(text, sizeof text, "queue '%.*s' in vhost '%.*s'", STR_ARG(queue->name),
                   STR_ARG(queue->vhost));
    valid = str_valid_utf8(str_from_c(text));
    return json_stringn(valid.data, valid.len);
}

void leaders_choose(const json_t *before, const json_t *after, const struct contents *contents,
                    struct manifest *manifest)
{
    json_t *left_out = json_object();
    json_t *epochs = json_object();
    char key[QUEUE_KEY_MAX];

    for (size_t i = 0; i < contents->count; i++) {
        json_int_t first =
            role_in(before, manifest_queue_key(contents->queues[i].incarnation, key));
        json_int_t last = role_in(after, key);

        if (first == LED_ELSEWHERE || last == LED_ELSEWHERE ||
            (first != last && first != ONLY_COPY && last != ONLY_COPY))
            json_object_set_new(left_out, key, name_for_people(&contents->queues[i]));
        else if (MAX(first, last) != ONLY_COPY)
            json_object_set_new(epochs, key, json_integer(MAX(first, last)));
    }
    json_object_set_new(manifest->about, "left_out", left_out);
    json_object_set_new(manifest->about, "epochs", epochs);
}

const char *leaders_find_missing(const json_t *left_outs)
{
    const char *key;
    json_t *name;

    json_object_foreach(json_array_get(left_outs, 0), key, name)
    {
        size_t i = 1;

        while (json_object_get(json_array_get(left_outs, i), key))
            i++;
        if (i == json_array_size(left_outs))
            return json_is_string(name) ? json_string_value(name) : key;
    }
    return NULL;
}
