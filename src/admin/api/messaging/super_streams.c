/* SPDX-License-Identifier: Apache-2.0 */
/* Super streams are created and deleted; names are vhost and super stream. */
#include "admin/api/routes.h"
#include "admin/request/object_answer.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"
#include "broker/control/stream_declaration.h"
#include "core/table.h"

#include <stdio.h>

#define TABLE_BYTES (PARTITIONS_MAX * 2U * (STREAM_NAME_MAX + 4U))

/* Each partition needs permissions of its own: more than server.c would ask another backend for. */
static bool make(struct request *request, const struct object_change *change)
{
    struct rights *rights = request->caller.identity.rights;

    for (uint32_t asked = 0; !object_change_make(request, change, NULL); asked++) {
        if (!request->must_ask || rights_are_relayed(rights) || asked > 2 * PARTITIONS_MAX)
            return false;
        json_decref(request->answer);
        request->answer = NULL;
        request->must_ask = false;
        rights_find_out(rights);
    }
    return true;
}

static void put_partition(struct writer *table, struct str name, struct str key)
{
    uint8_t text[STREAM_NAME_MAX];
    struct writer stream = writer_of(text, sizeof text);

    writer_str(&stream, name);
    writer_u8(&stream, '-');
    writer_str(&stream, key);
    table_put_longstr(table, writer_text(&stream), key);
    table->failed |= stream.failed || key.len == 0;
}

/* The keys are "binding-keys", or the numbers below "partitions". Returns what is wrong, or NULL. */
static const char *read_partitions(const struct request *request, struct writer *table)
{
    const json_t *given = json_object_get(request->body, "partitions");
    struct str keys = json_text(json_object_get(request->body, "binding-keys"));
    uint64_t count = (uint64_t)json_integer_value(given);
    char number[24];

    if (!given == (keys.len == 0))
        return "Specify either partitions or binding-keys";
    if (given &&
        ((json_is_string(given) && !text_to_number(json_text(given), UINT64_MAX, &count)) ||
         count == 0))
        return "The number of partitions must be greater than 0";
    for (uint32_t i = 0; i < count && i <= PARTITIONS_MAX; i++) {
        snprintf(number, sizeof number, "%u", i);
        put_partition(table, request->names[1], str_from_c(number));
    }
    while (keys.len > 0)
        put_partition(table, request->names[1], text_trim(text_cut(&keys, ',')));
    return table->failed
               ? "One of the binding-keys is empty, or the name of a partition is above 255 bytes"
               : NULL;
}

static void create(struct request *request, struct str partitions, struct str options)
{
    struct object_change change = {
        .kind = SUPER_STREAM_CREATE, .name = request->names[1], .partitions = partitions};
    struct stream_arguments arguments;
    struct refusal refusal;

    if (stream_arguments_make(options, &arguments, &refusal) != 0) {
        object_refuse(request, ERR_REFUSED, &refusal);
        return;
    }
    stream_arguments_balance(&arguments);
    change.arguments = arguments.table;
    if (make(request, &change))
        request_end(request, 0);
}

static void put_super_stream(struct request *request)
{
    struct writer partitions = writer_of(mem_alloc(TABLE_BYTES), TABLE_BYTES);
    const char *mistake = read_partitions(request, &partitions);
    struct str options = {0};

    if (mistake)
        request_refuse(request, REQUEST_BAD, "%s", mistake);
    else if (request->must_be_new && object_is_there(request, false))
        request_end(request, ERR_EXISTS);
    else if (object_arguments_read(request, &options))
        create(request, writer_text(&partitions), options);
    str_free(options);
    mem_free(partitions.start);
}

static void delete_super_stream(struct request *request)
{
    if (make(request,
             &(struct object_change){.kind = SUPER_STREAM_DELETE, .name = request->names[1]}))
        request_end(request, 0);
}

/* ---- routes ---- */

static const struct admin_operation super_stream_operations[] = {
    ROUTE("PUT", "/api/stream/super-streams/*/*", put_super_stream, FOR_MANAGEMENT,
          .help = "create a super stream: {\"partitions\": 3} or {\"binding-keys\": \"a,b\"}",
          .vhost = 1, .is_parallel = true),
    ROUTE("DELETE", "/api/stream/super-streams/*/*", delete_super_stream, FOR_MANAGEMENT,
          .help = "delete a super stream and its partitions", .vhost = 1, .is_parallel = true),
};
const struct route_table super_stream_routes = ROUTE_TABLE(super_stream_operations);
