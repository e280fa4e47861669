/* SPDX-License-Identifier: Apache-2.0 */
/* A refusal of AMQP becomes a status of HTTP. */
#include "admin/request/object_answer.h"

#include "base/err.h"
#include "base/mem.h"
#include "broker/metadata/agreed.h"
#include "broker/state/names.h"
#include "core/catalog/catalog.h"

#define ARGUMENTS_MAX 65536U

struct str exchange_of_path(struct str name)
{
    return str_equals(name, STR("amq.default")) ? STR("") : name;
}

bool object_exists(const struct request *request, struct str name, bool is_queue)
{
    const struct vhost *vhost;
    struct reclaim_pin pin;
    bool is = false;

    reclaim_pin(request->node->reclaim, &pin);
    vhost = catalog_find_vhost(request->node->catalog, request->names[0]);
    if (vhost && is_queue)
        is = view_find_queue(catalog_view(vhost), name) != NULL;
    else if (vhost)
        is = view_find_exchange(catalog_view(vhost), name) != NULL;
    reclaim_unpin(request->node->reclaim, &pin);
    return is;
}

bool object_is_there(const struct request *request, bool is_queue)
{
    return object_exists(request, request->names[1], is_queue);
}

struct str object_name_meant(struct request *request, size_t index, bool is_queue)
{
    struct str name = request->names[index];

    if (!name_has_line_break(name) || name.len > UINT8_MAX || !caller_identity(&request->caller) ||
        object_exists(request, name, is_queue))
        return name;
    request->names[index] = name_without_line_breaks(name, request->mended_names[index]);
    return request->names[index];
}

bool object_arguments_read(struct request *request, struct str *out)
{
    const json_t *arguments = json_object_get(request->body, "arguments");
    struct writer table = writer_of(mem_alloc(ARGUMENTS_MAX), ARGUMENTS_MAX);

    /* An empty array: what PHP makes of an empty table. */
    if (!arguments || (json_is_array(arguments) && json_array_size(arguments) == 0) ||
        (json_is_object(arguments) && json_write_table(arguments, &table) == 0)) {
        *out = str_of(table.start, writer_len(&table));
        return true;
    }
    mem_free(table.start);
    *out = str_of(NULL, 0);
    request_refuse(request, REQUEST_BAD, "'arguments' must be an object of less than %u bytes",
                   ARGUMENTS_MAX);
    return false;
}

bool object_flag_read(struct request *request, const char *name, bool *out)
{
    const json_t *value = json_object_get(request->body, name);
    struct str text = json_text(value);

    *out = json_is_true(value) || str_equals(text, STR("true"));
    if (!value || json_is_boolean(value) || *out || str_equals(text, STR("false")))
        return true;
    request_refuse(request, REQUEST_BAD, "not_boolean: '%s'", name);
    return false;
}

static void refuse_change(struct request *request, const struct refusal *refusal)
{
    request->must_ask = refusal->code == REFUSAL_LATER;
    switch (refusal->code) {
    case REFUSAL_NOT_FOUND:
        request_refuse(request, REQUEST_NOT_FOUND, "%s", refusal->text);
        return;
    case REFUSAL_ACCESS_REFUSED:
        request_refuse(request, REQUEST_NOT_AUTHORISED, "%s", refusal->text);
        return;
    default:
        request_refuse(request, request->caller.is_local ? REQUEST_NOT_ALLOWED : REQUEST_BAD, "%s",
                       refusal->text);
    }
}

/* An HTTP client would take a 400 for its own fault, and not try again. */
static bool lacks_majority(const struct request *request, const struct refusal *refusal)
{
    return refusal->code == REFUSAL_INTERNAL_ERROR && agreed_lacks_majority(request->node);
}

void object_refuse(struct request *request, int rc, const struct refusal *refusal)
{
    if (rc == ERR_REFUSED && !request->caller.is_local && lacks_majority(request, refusal))
        request_refuse(request, REQUEST_UNAVAILABLE, "%s", refusal->text);
    else if (rc == ERR_REFUSED)
        refuse_change(request, refusal);
    else if (rc != ERR_NOT_FOUND)
        request_end(request, rc);
    else if (request_finds_vhost(request, request->names[0]))
        request_refuse(request, REQUEST_UNAVAILABLE, "The object was deleted or moved meanwhile");
}

/* AMQP has one code for a missing queue and for one whose node is down. An HTTP client would take a 404 for "already gone", and so
 * would a script that deletes the queue with a tool. */
static bool has_met_down_queue(const struct request *request, const struct object_change *change,
                               const struct refusal *refusal)
{
    return refusal->code == REFUSAL_NOT_FOUND &&
           (change->kind == QUEUE_DELETE ||
            (!request->caller.is_local &&
             (change->kind == QUEUE_DECLARE || change->kind == QUEUE_PURGE))) &&
           object_exists(request, change->name, true);
}

bool object_change_make(struct request *request, const struct object_change *change,
                        uint64_t *dropped)
{
    struct refusal refusal;
    int rc = objects_change(request->node, caller_identity(&request->caller), request->names[0],
                            change, dropped, &refusal);

    if (rc == ERR_REFUSED && (has_met_down_queue(request, change, &refusal) ||
                              (change->kind == QUEUE_DELETE && lacks_majority(request, &refusal))))
        request_refuse(request, REQUEST_UNAVAILABLE, "%s", refusal.text);
    else if (rc != 0)
        object_refuse(request, rc, &refusal);
    return rc == 0;
}
