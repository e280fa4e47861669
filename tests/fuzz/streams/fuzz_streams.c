/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes a frame of the stream protocol, and the tables that are made of its properties. */
#include "base/mem.h"
#include "broker/control/stream_declaration.h"
#include "core/table.h"
#include "proto/stream/consumer.h"

static void check_tables(const struct rsp_request *request)
{
    struct str table = rsp_properties_table(request->properties);
    struct str arguments = rsp_reader_arguments(request->start, table, true);
    struct stream_arguments declared;
    struct refusal refusal;

    BUG_ON(table_validate(table) != 0 || table_validate(arguments) != 0, "a broken table");
    if (stream_arguments_make(table, &declared, &refusal) == 0)
        BUG_ON(table_validate(declared.table) != 0, "broken arguments");
    (void)rsp_property(request->properties, request->stream);
    str_free(arguments);
    str_free(table);
}

static void check_public_batch(struct rsp_request request, uint8_t *ids,
                               const struct rsp_batch_facts *before)
{
    struct str sent = request.batch.bytes;
    struct writer w = writer_of(mem_alloc(sent.len), sent.len);
    struct rsp_batch_facts after;

    rsp_batch_write_public(&w, &request);
    request.batch.bytes = writer_text(&w);
    BUG_ON(w.failed || !rsp_batch_read(&request, ids, &after) || after.records != before->records,
           "the copy of a batch is broken");
    BUG_ON(after.has_private_annotations, "a private annotation has stayed");
    BUG_ON(!before->has_private_annotations && !str_equals(sent, request.batch.bytes),
           "an ordinary batch has changed");
    mem_free(w.start);
}

static void check_batch(const struct rsp_request *request)
{
    uint8_t *ids = mem_alloc((size_t)request->batch.count * RSP_ID_BYTES);
    struct rsp_batch_facts facts;

    if (rsp_batch_read(request, ids, &facts)) {
        BUG_ON(facts.records < request->batch.count, "an entry without a record");
        check_public_batch(*request, ids, &facts);
    }
    mem_free(ids);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct rsp_request request;

    if (!rsp_request_read(str_of(data, size), &request))
        return 0;
    check_tables(&request);
    if (request.batch.count > 0)
        check_batch(&request);
    return 0;
}
