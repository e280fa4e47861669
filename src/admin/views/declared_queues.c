/* SPDX-License-Identifier: Apache-2.0 */
/* Nodes list the queues that they lead, each at another moment. So a queue may come twice, or not at all. */
#include "admin/views/declared_queues.h"

#include "admin/json/json.h"
#include "admin/request/missing_nodes.h"
#include "admin/request/reach.h"
#include "admin/request/row.h"
#include "admin/views/copies.h"
#include "broker/policy/policy.h"
#include "broker/policy/queue_controls.h"
#include "broker/state/pid.h"

/* Only a queue whose rollout has not ended has this field. */
static void add_former_arguments(const struct request *request, json_t *row,
                                 const struct queue_record *record)
{
    struct cursor sets = cursor_of_str(record->former_arguments);
    json_t *list;

    if (cursor_left(&sets) == 0 || !request_wants(request, "former_arguments"))
        return;
    list = json_array();
    while (cursor_left(&sets) > 0)
        json_array_append_new(list, json_of_table(cursor_longstr(&sets)));
    json_object_set_new(row, "former_arguments", list);
}

json_t *declared_queue_describe(const struct request *request, struct policy_cache *policies,
                                struct str vhost, const struct vhost_view *view,
                                const struct queue_record *record)
{
    json_t *row = json_object();
    struct queue_controls controls = queue_controls_read(view, record->ref.incarnation);
    struct copies copies;

    row_add_text(request, row, "name", record->name);
    row_add_text(request, row, "vhost", vhost);
    row_add_flag(request, row, "durable", record->durable);
    row_add_flag(request, row, "auto_delete", record->auto_delete);
    row_add_flag(request, row, "exclusive", record->exclusive);
    row_add_flag(request, row, CONTROL_DELIVERY_PAUSED, controls.is_delivery_paused);
    row_add_flag(request, row, CONTROL_PUBLISHING_PAUSED, controls.is_publishing_paused);
    row_add_number(request, row, "max_publish_rate", controls.publish_rate);
    request_add_arguments(request, row, record->arguments);
    add_former_arguments(request, row, record);
    copies_read(request->node, policies, view, record, &copies);
    row_add_copies(request, row, &copies, record->ref.incarnation);
    request_add_policies(request, row, policies, view, type_bit_of(record->ref.type), record->name);
    return row;
}

json_t *declared_queue_find(const struct request *request, struct policy_cache *policies)
{
    const struct vhost *vhost = catalog_find_vhost(request->node->catalog, request->names[0]);
    const struct vhost_view *view = vhost ? catalog_view(vhost) : NULL;
    const struct queue_record *record = view ? view_find_queue(view, request->names[1]) : NULL;

    if (!record || record->is_hidden || !request->node->agreed)
        return NULL;
    return declared_queue_describe(request, policies, vhost->name, view, record);
}

static bool has_argument(const struct request *request, const char *name, const char *value)
{
    const char *given = request_argument(request, name);

    return given && strcmp(given, value) == 0;
}

bool request_skips_served_queues(const struct request *request)
{
    return has_argument(request, "only", "offline") ||
           (has_argument(request, "only", "local") && request_argument(request, REACH_ARGUMENT));
}

/* ---- the list of all nodes ---- */

struct completion {
    const struct request *request;
    struct policy_cache policies;
    bool is_of_user;   /* The path names the user who declared the queues, not their vhost. */
    json_t *listed;    /* a set; keys are the bytes of incarnations */
    bool wants_down;   /* queues without a leader */
    bool wants_moving; /* queues that changed their leader while the nodes were asked */
};

/* False: it was there. */
static bool remember(json_t *listed, uint64_t id)
{
    size_t before = json_object_size(listed);

    json_object_setn_new_nocheck(listed, (const char *)&id, sizeof id, json_true());
    return json_object_size(listed) > before;
}

static void drop_repeated(json_t *rows, json_t *listed)
{
    for (size_t i = json_array_size(rows); i-- > 0;) {
        json_t *row = json_array_get(rows, i);
        uint64_t id = json_count(row, QUEUE_ROW_ID);
        if (json_object_del(row, QUEUE_ROW_ID) == 0 && !remember(listed, id))
            json_array_remove(rows, i);
    }
}

/* Its pid tells operators which node the queue waits for. */
static json_t *describe_missing(struct completion *all, const struct visited_queue *queue)
{
    const struct request *request = all->request;
    struct str home = home_name(request->node, queue->copies.group.leader);
    json_t *row = declared_queue_describe(request, &all->policies, queue->vhost->name,
                                          catalog_view(queue->vhost), queue->record);
    char pid[PID_TEXT_MAX];

    if (home.data && request->caller.is_local)
        row_add_text(request, row, "pid", copy_pid(home, queue->record->ref.incarnation, pid));
    return row;
}

static void add_if_missing(const struct visited_queue *queue, void *context)
{
    struct completion *all = context;
    const struct request *request = all->request;
    bool is_replicated = queue->copies.group.revision != 0;
    bool is_unanswered =
        json_object_size(request->missing_nodes) > 0 &&
        missing_nodes_have(request, home_name(request->node, queue->copies.group.leader));
    /* A transient queue that is down is listed too, because it makes publishes fail. */
    bool is_wanted = queue->copies.has_leader && !is_unanswered ? all->wants_moving && is_replicated
                                                                : all->wants_down;

    if (is_wanted &&
        (!request->names[0].data ||
         str_equals(request->names[0],
                    all->is_of_user ? queue->record->declarer : queue->vhost->name)) &&
        remember(all->listed, queue->record->ref.incarnation))
        json_array_append_new(request->answer, describe_missing(all, queue));
}

static void complete(struct request *request, bool is_of_user)
{
    bool wants_all = !request_argument(request, "only");
    struct completion all = {.request = request,
                             .is_of_user = is_of_user,
                             .listed = json_object(),
                             .wants_down = wants_all || has_argument(request, "only", "offline"),
                             .wants_moving = wants_all || has_argument(request, "only", "online")};

    drop_repeated(request->answer, all.listed);
    (void)copies_visit(request, STR(""), STR(""), add_if_missing, &all);
    policy_cache_fini(&all.policies);
    json_decref(all.listed);
}

void complete_queues(struct request *request)
{
    complete(request, false);
}

void complete_queues_of_user(struct request *request)
{
    complete(request, true);
}
