/* SPDX-License-Identifier: Apache-2.0 */
/* What a policy would do if it were put: which queues and exchanges it matches, and what they would drop. The same search as
 * for real policies gives the answer, with one more among them. */
#include "admin/api/routes.h"
#include "admin/request/row.h"
#include "admin/views/queue_lengths.h"
#include "base/array.h"
#include "base/err.h"
#include "base/mem.h"
#include "broker/policy/policy.h"
#include "broker/stats/listing.h"
#include "core/catalog/catalog.h"
#include "core/queue/model/total.h"

#include <stdlib.h>

/* Matches that are shown unless the request has a limit of its own; all are counted. */
#define SHOWN_DEFAULT 500U

/* ---- what would be ---- */

/* Of one queue or exchange that the pattern matches. Strings are the catalog's or the listing's. */
struct match {
    bool is_exchange;
    bool is_unknown; /* the queue's node has not reported its length */
    bool may_drop;   /* a limit would drop an unknown amount */
    struct str name;
    struct str now;   /* its policy of this kind; "" for none */
    struct str after; /* and with the new one */
    uint64_t messages;
    uint64_t dropped;
    uint64_t dropped_letters; /* the part of `dropped` that is dead letters */
    uint64_t dropped_bytes;   /* at least so many; then `dropped` is not known */
    struct str dead_letter_exchange;
    uint64_t expires_ms; /* it would be deleted; QUEUE_NO_TTL: not by this */
};

struct preview {
    struct policy_draft draft;
    struct policy_draft alone;
    struct policy_cache now;
    struct policy_cache after;
    struct policy_cache only; /* there is no policy but the new one */
    const struct vhost_view *view;
    struct match *matches;
    size_t count;
    size_t capacity;
};

static struct str policy_in(struct preview *preview, struct policy_cache *cache, enum type_bit type,
                            struct str name)
{
    struct policy_match match;

    (void)policy_find(cache, preview->view, type, name, &match);
    return preview->draft.kind == SETTING_POLICY ? match.name : match.operator_name;
}

static bool is_matched(struct preview *preview, enum type_bit type, struct str name)
{
    struct policy_match match;

    (void)policy_find(&preview->only, preview->view, type, name, &match);
    return (preview->draft.kind == SETTING_POLICY ? match.definition : match.operator_definition)
               .len > 0;
}

static struct match match_of(struct preview *preview, enum type_bit type, struct str name)
{
    return (struct match){.is_exchange = type == TYPE_EXCHANGE,
                          .name = name,
                          .now = policy_in(preview, &preview->now, type, name),
                          .after = policy_in(preview, &preview->after, type, name),
                          .expires_ms = QUEUE_NO_TTL};
}

static void add_match(struct preview *preview, struct match match)
{
    ARRAY_RESERVE(preview->matches, preview->capacity, preview->count + 1, 64);
    preview->matches[preview->count++] = match;
}

/* A stream deletes whole segments, whose sizes and ages are not known here. */
static bool may_stream_drop(struct preview *preview, const struct queue_record *record,
                            const struct queue_length *row, const struct queue_effective *after)
{
    const struct queue_effective now =
        policy_queue_effective(&preview->now, preview->view, record->name, record->arguments);

    return (after->stream.max_age_ms < now.stream.max_age_ms && (!row || row->counts.ready > 0)) ||
           (after->max_bytes < now.max_bytes &&
            (!row || row->counts.ready_bytes > after->max_bytes));
}

/* Dead letters that wait for a target get at most one more attempt when the queue stops keeping them. */
static void count_lost_letters(struct preview *preview, const struct queue_record *record,
                               const struct queue_length *row, const struct queue_effective *after,
                               struct match *match)
{
    const struct queue_effective now =
        policy_queue_effective(&preview->now, preview->view, record->name, record->arguments);
    uint64_t others = row ? row->counts.ready + row->counts.unacked + row->counts.delayed : 0;

    if (!dead_letters_are_kept(&now) || dead_letters_are_kept(after))
        return;
    match->may_drop = !row;
    match->dropped_letters = match->messages - MIN(match->messages, others);
    match->dropped = match->dropped_letters;
}

/* Counts what the new limits would drop, as classic_length.c does. A TTL applies only to new messages. */
static void count_loss(struct preview *preview, const struct queue_record *record,
                       const struct queue_length *row, struct match *match)
{
    const struct queue_effective effective =
        policy_queue_effective(&preview->after, preview->view, record->name, record->arguments);

    match->is_unknown = !row;
    match->messages = row ? row->messages : 0;
    if (record->ref.type == QUEUE_STREAM) {
        match->may_drop = may_stream_drop(preview, record, row, &effective);
        return;
    }
    if (!row || row->consumers == 0)
        match->expires_ms = effective.expires_ms;
    count_lost_letters(preview, record, row, &effective, match);
    if (effective.overflow != OVERFLOW_DROP_HEAD)
        return;
    if (match->dropped_letters == 0 && !match->may_drop && effective.dead_letter_exchange.data &&
        view_find_exchange(preview->view, effective.dead_letter_exchange))
        match->dead_letter_exchange = effective.dead_letter_exchange;
    if (!row) {
        match->may_drop |= effective_limits_length(&effective);
        return;
    }
    match->dropped += row->counts.ready - MIN(row->counts.ready, effective.max_length);
    match->dropped_bytes =
        row->counts.ready_bytes - MIN(row->counts.ready_bytes, effective.max_bytes);
}

static bool is_loss_known(const struct match *match)
{
    return match->dropped_bytes == 0 && !match->may_drop;
}

/* A queue that the policy no longer matches gets the next policy. It is listed if that one costs it something. */
static void match_queue(struct preview *preview, const struct queue_record *record,
                        const struct listing *lengths)
{
    enum type_bit type = type_bit_of(record->ref.type);
    struct match match = match_of(preview, type, record->name);
    bool is_meant = is_matched(preview, type, record->name);

    if (!is_meant && str_equals(match.now, match.after))
        return;
    count_loss(preview, record, queue_lengths_find(lengths, record->name), &match);
    if (is_meant || match.dropped > 0 || !is_loss_known(&match) || match.expires_ms != QUEUE_NO_TTL)
        add_match(preview, match);
}

/* What loses most comes first. */
static int compare(const void *a, const void *b)
{
    const struct match *one = a;
    const struct match *two = b;

    if (one->dropped != two->dropped)
        return one->dropped > two->dropped ? -1 : 1;
    if (one->dropped_bytes != two->dropped_bytes)
        return one->dropped_bytes > two->dropped_bytes ? -1 : 1;
    if (one->may_drop != two->may_drop)
        return one->may_drop ? -1 : 1;
    if (one->expires_ms != two->expires_ms)
        return one->expires_ms < two->expires_ms ? -1 : 1;
    return str_compare(one->name, two->name);
}

static void find_matches(struct preview *preview, const struct listing *queues)
{
    const struct queue_record *queue;
    const struct exchange *exchange;
    struct hamt_iter iter;

    hamt_iter_init(&iter, &preview->view->queues);
    while ((queue = view_next_queue(&iter)))
        match_queue(preview, queue, queues);
    hamt_iter_init(&iter, &preview->view->exchanges);
    while ((exchange = view_next_exchange(&iter)))
        if (exchange->name.len > 0 && is_matched(preview, TYPE_EXCHANGE, exchange->name))
            add_match(preview, match_of(preview, TYPE_EXCHANGE, exchange->name));
    if (preview->count > 0)
        qsort(preview->matches, preview->count, sizeof *preview->matches, compare);
}

/* ---- as JSON ---- */

static json_t *text_or_null(struct str text)
{
    return text.len > 0 ? json_of_text(text) : json_null();
}

static json_t *describe(const struct match *match)
{
    bool is_known = is_loss_known(match);
    bool expires = match->expires_ms != QUEUE_NO_TTL;
    json_t *json =
        json_pack("{s:s, s:o, s:o, s:o}", "type", match->is_exchange ? "exchange" : "queue", "name",
                  json_of_text(match->name), "policy_now", text_or_null(match->now), "policy_after",
                  text_or_null(match->after));

    if (match->is_exchange)
        return json;
    json_object_set_new(json, "messages",
                        match->is_unknown ? json_null()
                                          : json_integer((json_int_t)match->messages));
    json_object_set_new(json, "messages_dropped",
                        is_known ? json_integer((json_int_t)match->dropped) : json_null());
    if (match->dropped_letters > 0)
        json_object_set_new(json, "dead_letters_dropped",
                            json_integer((json_int_t)match->dropped_letters));
    json_object_set_new(json, "message_bytes_dropped_at_least",
                        json_integer((json_int_t)match->dropped_bytes));
    json_object_set_new(json, "dead_letter_exchange",
                        match->dead_letter_exchange.data ? json_of_text(match->dead_letter_exchange)
                                                         : json_null());
    json_object_set_new(json, "seconds_to_deletion",
                        expires ? json_real((double)match->expires_ms / 1000) : json_null());
    return json;
}

static json_t *answer_of(const struct preview *preview, uint64_t limit)
{
    json_t *rows = json_array();
    uint64_t exchanges = 0;
    uint64_t unknown = 0;
    uint64_t dropped = 0;
    bool is_known = true;

    for (size_t i = 0; i < preview->count; i++) {
        const struct match *match = &preview->matches[i];
        exchanges += match->is_exchange;
        dropped += match->dropped;
        unknown += match->is_unknown;
        is_known &= is_loss_known(match);
        if (i < limit)
            json_array_append_new(rows, describe(match));
    }
    return json_pack("{s:I, s:I, s:o*, s:o, s:o}", "queue_count",
                     (json_int_t)(preview->count - exchanges), "exchange_count",
                     (json_int_t)exchanges, "unknown_queue_count",
                     unknown > 0 ? json_integer((json_int_t)unknown) : NULL, "messages_dropped",
                     is_known ? json_integer((json_int_t)dropped) : json_null(), "matches", rows);
}

/* ---- the request ---- */

/* Takes nothing; `setting` is valid. */
static void preview_setting(struct request *request, enum setting_kind kind,
                            const struct setting *setting)
{
    struct preview preview = {.draft = {kind, setting, false}, .alone = {kind, setting, true}};
    const struct vhost *vhost;
    struct listing *queues;
    struct reclaim_pin pin;
    json_t *answer;

    reclaim_pin(request->node->reclaim, &pin);
    vhost = catalog_find_vhost(request->node->catalog, request->names[0]); /* stays valid */
    reclaim_unpin(request->node->reclaim, &pin);
    if (!vhost) {
        (void)request_finds_vhost(request, request->names[0]);
        return;
    }
    queues = queue_lengths_list(request, vhost->name);
    if (!queues)
        return;
    preview.after.draft = &preview.draft;
    preview.only.draft = &preview.alone;
    reclaim_pin(request->node->reclaim, &pin);
    preview.view = catalog_view(vhost);
    find_matches(&preview, queues);
    answer = answer_of(&preview, request->limit ? request->limit : SHOWN_DEFAULT);
    reclaim_unpin(request->node->reclaim, &pin);
    policy_cache_fini(&preview.now);
    policy_cache_fini(&preview.after);
    policy_cache_fini(&preview.only);
    mem_free(preview.matches);
    listing_free(queues);
    request_answer(request, answer);
}

static void preview_policy_of(struct request *request, enum setting_kind kind)
{
    struct writer table = writer_of(mem_alloc(SETTING_VALUE_MAX), SETTING_VALUE_MAX);
    struct setting setting = {.name = json_text(json_object_get(request->body, "name"))};
    json_t *body = json_copy((json_t *)(uintptr_t)request->body);
    struct refusal refusal;
    int rc;

    if (!setting.name.data)
        setting.name = STR("");
    json_object_del(body, "name");
    rc = json_write_table(body, &table);
    setting.value = str_of(table.start, writer_len(&table));
    if (rc == 0)
        rc = policy_check(kind, setting.name, setting.value, &refusal);
    if (rc == 0)
        preview_setting(request, kind, &setting);
    else if (rc == ERR_REFUSED)
        request_refuse(request, REQUEST_BAD, "%s", refusal.text);
    else
        request_end(request, rc);
    json_decref(body);
    mem_free(table.start);
}

static void preview_policy(struct request *request)
{
    preview_policy_of(request, SETTING_POLICY);
}

static void preview_operator_policy(struct request *request)
{
    preview_policy_of(request, SETTING_OPERATOR_POLICY);
}

/* ---- routes ---- */

static const struct admin_operation policy_preview_operations[] = {
    ROUTE("POST", "/api/policies/*/preview", preview_policy, FOR_POLICYMAKERS,
          .help = "preview what a policy would match and drop, without setting it", .vhost = 1,
          .is_parallel = true),
    ROUTE("POST", "/api/operator-policies/*/preview", preview_operator_policy, FOR_ADMINISTRATORS,
          .help = "preview an operator policy", .vhost = 1, .is_parallel = true),
};
const struct route_table policy_preview_routes = ROUTE_TABLE(policy_preview_operations);
