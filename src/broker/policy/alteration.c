/* SPDX-License-Identifier: Apache-2.0 */
/* The new arguments pass the checks of a declaration. Risks are found by comparing effective settings, because another type
 * may also bring other policies and defaults. */
#include "broker/policy/alteration.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/spelling.h"
#include "broker/policy/arguments.h"
#include "core/mqtt_names.h"
#include "core/queue/classic/classic.h"
#include "core/queue/features/alter.h"
#include "core/queue/model/total.h"

#define TYPE_ARGUMENT STR("x-queue-type")
/* A declaration is compared with each of these sets, and the new and the former arguments are in one record. */
#define FORMER_SETS_MAX 16U
#define ALL_ARGUMENTS_BYTES_MAX 65536U

/* ---- the arguments ---- */

static bool is_set(struct str table, struct str name)
{
    struct table_value value;

    return table_find(table, name, &value);
}

static enum queue_type wanted_type(const struct alteration_request *request)
{
    return is_set(request->changes, TYPE_ARGUMENT) ? queue_arguments_type(request->changes)
                                                   : (enum queue_type)request->queue->ref.type;
}

/* A conversion removes the arguments that the new type refuses. Priorities matter too much to go unasked. */
static bool goes_with_old_type(const struct alteration_request *request, struct str name)
{
    const struct argument_rule *rule = rule_of_argument(name);

    return rule && wanted_type(request) != request->queue->ref.type && !rule->is_taken_by_all &&
           !(rule->types & type_bit_of(wanted_type(request))) &&
           !str_equals(name, STR("x-max-priority"));
}

/* An argument that keeps its value keeps its bytes, so that a repeated request is seen to change nothing. */
static struct str merge_arguments(const struct alteration_request *request)
{
    struct str old = request->queue->arguments;
    size_t size = old.len + request->changes.len;
    struct writer w = writer_of(mem_alloc(size + 1), size);
    struct table_value change;
    struct table_value value;
    struct table_iter iter;
    struct str name;

    table_iter_init(&iter, old);
    while (table_next(&iter, &name, &value))
        if (table_find(request->changes, name, &change)
                ? table_value_equals(&value, &change, TABLE_EQUAL_VALUE)
                : !goes_with_old_type(request, name))
            table_put(&w, name, &value);
    table_iter_init(&iter, request->changes);
    while (table_next(&iter, &name, &change))
        if (change.tag != 'V' && !is_set(writer_text(&w), name))
            table_put(&w, name, &change);
    return writer_text(&w);
}

/* Fills the command's former arguments, and returns how many sets they are. */
static uint32_t list_former_arguments(const struct alteration_request *request,
                                      struct catalog_queue_alter *command)
{
    const struct queue_record *queue = request->queue;
    struct str former = request->resumed_rollout.len > 0 && queue->former_arguments.len == 0
                            ? request->resumed_rollout
                            : queue->former_arguments;
    size_t size = former.len + sizeof(uint32_t) + queue->arguments.len;
    struct writer w = writer_of(mem_alloc(size), size);
    struct cursor earlier = cursor_of_str(former);
    uint32_t count = 0;

    for (struct str set = queue->arguments; !request->ends_rollout && !earlier.failed;
         set = cursor_longstr(&earlier)) {
        if (str_equals(set, command->arguments))
            continue;
        writer_longstr(&w, set);
        count++;
    }
    command->former_arguments = writer_text(&w);
    return count;
}

/* ---- what has no meaning ---- */

static bool needs_classic_type(const struct vhost_view *view, const struct queue_record *queue)
{
    const struct binding *binding;
    struct hamt_iter iter;

    hamt_iter_init(&iter, &queue->bindings_to);
    while ((binding = view_next_binding_to(view, &iter)))
        if (view_find_exchange(view, binding->source)->ops->takes_classic_queues_only)
            return true;
    return false;
}

static bool is_declared_by_broker(struct str name)
{
    return str_starts_with(name, STR(MQTT_QUEUE_PREFIX)) ||
           str_starts_with(name, STR(MQTT_SHARE_PREFIX)) ||
           str_starts_with(name, STR(DIVIDED_QUEUE_PREFIX)) ||
           str_starts_with(name, STR(RESCUE_QUEUE_PREFIX)) || str_equals(name, STR(OUTBOX_QUEUE));
}

/* Returns why the queue cannot get these arguments, or NULL. */
static const char *find_obstacle(const struct alteration_request *request, struct str arguments)
{
    const struct str first_offset = STR("x-stream-initial-offset");
    const struct queue_record *queue = request->queue;
    enum queue_type type = wanted_type(request);

    if (queue->exclusive)
        return "it is exclusive to one connection";
    if (is_declared_by_broker(queue->name))
        return "the broker declares it; use a policy";
    if ((type == QUEUE_STREAM) != (queue->ref.type == QUEUE_STREAM))
        return "a stream cannot become a queue, nor a queue a stream";
    if (type == QUEUE_STREAM &&
        table_number(arguments, first_offset) != table_number(queue->arguments, first_offset))
        return "x-stream-initial-offset applies only to a new stream";
    if (type != QUEUE_QUORUM)
        return NULL;
    if (!queue->durable || queue->auto_delete)
        return "a quorum queue must be durable, and cannot be auto-delete";
    if (is_set(arguments, STR("x-max-priority")))
        return "a quorum queue takes no x-max-priority; set that argument to null";
    if (needs_classic_type(request->view, queue))
        return "it is bound to an exchange that routes only to classic queues";
    return NULL;
}

static int refuse_alteration(const struct alteration_request *request, const char *reason,
                             struct refusal *refusal)
{
    return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                  "cannot alter queue '%.*s' in vhost '%.*s': %s", STR_ARG(request->queue->name),
                  STR_ARG(request->vhost), reason);
}

/* Applications may have arguments of their own, so an unknown name is refused only if it looks like a setting. */
static int check_unknown_name(struct str name, struct refusal *refusal)
{
    const struct argument_rule *rule = rule_of_key(name);
    struct spelling spelling = {.typed = name};
    const char *meant;

    for (size_t i = 0; i < queue_rule_count; i++)
        spelling_offer(&spelling, queue_rules[i].argument);
    meant = rule && rule->argument.len > 0 ? rule->argument.data : spelling_best(&spelling);
    if (meant)
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "'%.*s' would have no effect; did you mean '%s'?", STR_ARG(name), meant);
    if (rule || str_has_word(STR("durable exclusive auto_delete auto-delete"), name))
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "'%.*s' is not an argument, so it cannot be altered", STR_ARG(name));
    return 0;
}

static int check_new_names(const struct alteration_request *request, struct str arguments,
                           struct refusal *refusal)
{
    struct table_value value;
    struct table_iter iter;
    struct str name;

    table_iter_init(&iter, arguments);
    while (table_next(&iter, &name, &value))
        if (!rule_of_argument(name) && !is_set(request->queue->arguments, name) &&
            check_unknown_name(name, refusal) != 0)
            return ERR_REFUSED;
    return 0;
}

/* ---- risks ---- */

static struct queue_effective effective_with(const struct alteration_request *request,
                                             uint8_t level, struct str arguments)
{
    struct str name = request->queue->name;
    struct policy_match match;

    (void)policy_find(request->policies, request->view,
                      type_bit_of(queue_arguments_type(arguments)), name, &match);
    return policy_apply(&match, level, name, arguments, false);
}

static bool drops_more_at_head(const struct queue_effective *old,
                               const struct queue_effective *next)
{
    if (next->overflow != OVERFLOW_DROP_HEAD)
        return false;
    if (old->overflow != OVERFLOW_DROP_HEAD)
        return next->max_length != QUEUE_NO_LIMIT || next->max_bytes != QUEUE_NO_LIMIT;
    return next->max_length < old->max_length || next->max_bytes < old->max_bytes;
}

static bool drops_more_duplicates(const struct queue_effective *old,
                                  const struct queue_effective *next)
{
    return (next->deduplicates && !old->deduplicates) ||
           next->deduplication_window_ms > old->deduplication_window_ms;
}

static bool is_tighter_bound(uint64_t old, uint64_t next)
{
    return next != 0 && (old == 0 || next < old);
}

static bool keeps_less(struct retention old, struct retention next)
{
    return (old.ms != 0 || old.bytes != 0) &&
           ((next.ms == 0 && next.bytes == 0) || is_tighter_bound(old.ms, next.ms) ||
            is_tighter_bound(old.bytes, next.bytes));
}

static bool loses_dead_letters(const struct alteration_request *request,
                               const struct queue_effective *old,
                               const struct queue_effective *next)
{
    if (!old->dead_letter_exchange.data)
        return false;
    return !next->dead_letter_exchange.data ||
           (old->dead_letters_on_delete && !next->dead_letters_on_delete) ||
           next->dead_letter_strategy < old->dead_letter_strategy ||
           (dead_letters_are_kept(old) && !dead_letters_are_kept(next)) ||
           (view_find_exchange(request->view, old->dead_letter_exchange) &&
            !view_find_exchange(request->view, next->dead_letter_exchange));
}

/* The present length does not count: a queue that is short now may be long when the change arrives. */
static void find_risks(const struct alteration_request *request, struct alteration *out)
{
    const struct queue_effective old =
        effective_with(request, request->queue->level, request->queue->arguments);
    const struct queue_effective next =
        effective_with(request, out->command.level, out->command.arguments);
    const struct {
        bool applies;
        const char *text;
    } risks[] = {
        {drops_more_at_head(&old, &next), "a length limit drops the oldest messages"},
        {next.ttl_ms < old.ttl_ms, "new messages expire sooner"},
        {next.expires_ms < old.expires_ms, "the unused queue is deleted sooner"},
        {next.delivery_limit < MIN(old.delivery_limit, (uint64_t)INT64_MAX),
         "a delivery limit drops messages that are requeued too often"},
        {next.stream.max_age_ms < old.stream.max_age_ms, "old segments are deleted sooner"},
        {drops_more_duplicates(&old, &next), "duplicates are dropped"},
        {next.last_value_header.len > 0 &&
             !str_equals(next.last_value_header, old.last_value_header),
         "new messages replace older ones"},
        {loses_dead_letters(request, &old, &next), "dead letters may be dropped"},
        {keeps_less(old.history, next.history), "less history is kept"},
    };

    static_assert(ARRAY_LEN(risks) <= ALTERATION_RISKS_MAX, "all risks may apply at once");
    for (size_t i = 0; i < ARRAY_LEN(risks); i++)
        if (risks[i].applies)
            out->risks[out->risk_count++] = risks[i].text;
}

/* ---- the plan ---- */

static struct queue_settings settings_of(const struct queue_record *record)
{
    struct queue_settings settings = {.level = record->level, .alterations = record->alterations};

    arguments_apply(record->arguments, &settings);
    return settings;
}

/* A queue never returns to a lower level, which would misread its stored counts of returns. */
static void note_history(const struct alteration_request *request, struct alteration *out)
{
    const struct queue_record *queue = request->queue;
    const struct queue_settings old = settings_of(queue);
    struct catalog_queue_alter *command = &out->command;
    bool is_conversion = wanted_type(request) != queue->ref.type;

    command->alterations = (struct alterations){
        .count = old.alterations.count + 1,
        .last_lane = (uint8_t)(classic_lanes_needed(&old) - 1),
        .highest_level = (uint8_t)MAX(old.alterations.highest_level, old.level),
        .is_converted = old.alterations.is_converted || is_conversion,
    };
    out->becomes_quorum = is_conversion && wanted_type(request) == QUEUE_QUORUM;
    if (out->becomes_quorum)
        command->level = (uint8_t)MAX((uint8_t)request->level, old.alterations.highest_level);
    else if (!is_conversion)
        command->level = old.level;
}

int alteration_plan(const struct alteration_request *request, struct alteration *out,
                    struct refusal *refusal)
{
    const struct queue_record *queue = request->queue;
    struct catalog_queue_alter *command = &out->command;
    struct queue_settings settings = {0};
    const char *obstacle;
    uint32_t former_sets;

    *out = (struct alteration){.command = {.queue = {str_dup(queue->name), queue->ref.incarnation},
                                           .arguments = merge_arguments(request)}};
    former_sets = list_former_arguments(request, command);
    out->changes_arguments = !str_equals(command->arguments, queue->arguments);
    out->changes_queue =
        out->changes_arguments || !str_equals(command->former_arguments, queue->former_arguments);
    note_history(request, out);
    if (!out->changes_queue)
        return 0;
    obstacle = find_obstacle(request, command->arguments);
    if (obstacle)
        return refuse_alteration(request, obstacle, refusal);
    if (check_new_names(request, command->arguments, refusal) != 0 ||
        arguments_queue_settings(queue->name, request->vhost, command->arguments, &settings,
                                 refusal) != 0)
        return ERR_REFUSED;
    if (command->arguments.len + command->former_arguments.len > ALL_ARGUMENTS_BYTES_MAX)
        return refuse_alteration(request, "its new and former arguments exceed 64 KiB", refusal);
    if (former_sets > FORMER_SETS_MAX)
        return refuse_alteration(request, "it has too many former arguments; end the rollout",
                                 refusal);
    find_risks(request, out);
    return 0;
}

void alteration_fini(struct alteration *alteration)
{
    str_free(alteration->command.queue.name);
    str_free(alteration->command.arguments);
    str_free(alteration->command.former_arguments);
    *alteration = (struct alteration){0};
}

void alteration_follow(struct policy_cache *policies, const struct vhost_view *view,
                       struct queue *queue)
{
    const struct queue_record *record = view_find_queue(view, queue->name);
    struct queue_settings settings;

    if (!record || record->ref.incarnation != queue->ref.incarnation ||
        record->alterations.count <= queue->settings.alterations.count ||
        queue->state == QUEUE_DELETING)
        return;
    settings = settings_of(record);
    settings.effective = policy_queue_effective(policies, view, queue->name, record->arguments);
    queue_alter(queue, record->ref.type, &settings);
}
