/* SPDX-License-Identifier: Apache-2.0 */
/* The listings come from another machine, so a name that AMQP cannot carry is ignored. */
#include "links/run/topology.h"

#include "auth/user/pattern.h"
#include "base/array.h"
#include "base/compare.h"
#include "base/mem.h"
#include "core/table.h"
#include "links/run/forwarding_names.h"
#include "links/run/listed_limits.h"
#include "links/run/listed_text.h"

#include <stdlib.h>

#define ARGUMENTS_BYTES_MAX 16384U
/* The shortest entry with an integer has 3 bytes, and 10 when it is widened. */
#define WIDENING_MAX 4U
#define LIMITS_BYTES_MAX 256U

/* ---- sets of bindings ---- */

static int compare_bindings(const void *left, const void *right)
{
    const struct topology_binding *a = left;
    const struct topology_binding *b = right;
    int order = str_compare(a->source, b->source);

    order = order != 0 ? order : str_compare(a->destination, b->destination);
    order = order != 0 ? order : str_compare(a->key, b->key);
    order = order != 0 ? order : str_compare(a->arguments, b->arguments);
    order = order != 0 ? order : str_compare(a->routes_like, b->routes_like);
    return order != 0 ? order : a->is_to_exchange - b->is_to_exchange;
}

static struct str widen_integers(struct arena *arena, struct str arguments)
{
    size_t room = WIDENING_MAX * arguments.len + 1;
    struct writer w = writer_of(arena_take(arena, room), room);
    struct table_value value;
    struct table_iter iter;
    struct str name;

    table_iter_init(&iter, arguments);
    while (table_next(&iter, &name, &value)) {
        if (table_tag_is_integer(value.tag))
            value.tag = 'l';
        table_put(&w, name, &value);
    }
    return writer_text(&w);
}

void binding_set_add(struct binding_set *set, struct topology_binding binding)
{
    binding.source = arena_copy(&set->arena, binding.source);
    binding.destination = arena_copy(&set->arena, binding.destination);
    binding.key = arena_copy(&set->arena, binding.key);
    binding.routes_like = arena_copy(&set->arena, binding.routes_like);
    binding.arguments = widen_integers(&set->arena, binding.arguments);
    ARRAY_RESERVE(set->all, set->capacity, set->count + 1, 16);
    set->all[set->count++] = binding;
}

void binding_set_sort(struct binding_set *set)
{
    uint32_t kept = 1;

    if (set->count == 0)
        return;
    qsort(set->all, set->count, sizeof *set->all, compare_bindings);
    for (uint32_t i = 1; i < set->count; i++)
        if (compare_bindings(&set->all[kept - 1], &set->all[i]) != 0)
            set->all[kept++] = set->all[i];
    set->count = kept;
}

bool binding_set_has(const struct binding_set *set, const struct topology_binding *binding)
{
    return set->count > 0 &&
           bsearch(binding, set->all, set->count, sizeof *set->all, compare_bindings);
}

void binding_set_clear(struct binding_set *set)
{
    arena_fini(&set->arena);
    mem_free(set->all);
    *set = (struct binding_set){0};
}

/* ---- reading listings ---- */

/* This also compares objects, which begin with their name. */
static bool rejects(struct str overflow)
{
    return str_starts_with(overflow, STR("reject-publish"));
}

static struct topology_object read_queue(const json_t *row)
{
    const json_t *arguments = json_object_get(row, "arguments");
    bool is_lasting = json_is_true(json_object_get(row, "durable")) &&
                      !json_is_true(json_object_get(row, "exclusive"));

    return (struct topology_object){
        .home = is_lasting ? listed_text(row, "node") : STR(""),
        .is_private = json_is_true(json_object_get(row, "exclusive")),
        .is_auto_delete = json_is_true(json_object_get(row, "auto_delete")),
        .is_classic = !str_has_word(STR("quorum stream"), listed_text(row, "type")),
        .is_down = str_has_word(STR("down crashed stopped minority"), listed_text(row, "state")),
        .may_expire = json_object_get(arguments, "x-expires") != NULL,
        .has_limit = json_object_get(arguments, "x-max-length") ||
                     json_object_get(arguments, "x-max-length-bytes"),
        .rejects_overflow = rejects(listed_text(arguments, "x-overflow")),
    };
}

static struct topology_object read_exchange(const json_t *row)
{
    const json_t *arguments = json_object_get(row, "arguments");
    struct topology_object exchange = {
        .is_private = json_is_true(json_object_get(row, "internal")),
        .is_durable = json_is_true(json_object_get(row, "durable")),
        .is_copy = json_is_true(json_object_get(arguments, FORWARDING_COPY_MARK))};

    if (exchange.is_private || !json_is_true(json_object_get(row, "auto_delete")) ||
        json_object_get(arguments, "alternate-exchange"))
        return exchange;
    for (enum exchange_type type = EXCHANGE_DIRECT; type <= EXCHANGE_HEADERS; type++)
        if (str_equals(listed_text(row, "type"), str_from_c(exchange_type_name(type))))
            exchange.type_of_copy = exchange_type_name(type);
    return exchange;
}

static bool read_objects(struct arena *arena, struct str json,
                         struct topology_object (*read)(const json_t *row),
                         struct topology_objects *out)
{
    json_t *rows = json_loadb(json.data, json.len, JSON_ALLOW_NUL, NULL);
    bool is_list = json_is_array(rows);

    out->all = arena_take(arena, (json_array_size(rows) + 1) * sizeof *out->all);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        struct str name = listed_text(row, "name");
        if (name.len <= UINT8_MAX) {
            out->all[out->count] = read(row);
            out->all[out->count].home = arena_copy(arena, out->all[out->count].home);
            out->all[out->count++].name = arena_copy(arena, name);
        }
    }
    qsort(out->all, out->count, sizeof *out->all, compare_strs);
    json_decref(rows);
    return is_list;
}

bool topology_read_queues(struct topology *topology, struct str json)
{
    bool is_list = read_objects(&topology->arena, json, read_queue, &topology->queues);

    for (size_t i = 0; i < topology->queues.count; i++)
        topology->has_down_queue |= topology->queues.all[i].is_down;
    return is_list;
}

void topology_add_down_queues(struct topology *topology, const struct topology_objects *more)
{
    struct topology_objects *queues = &topology->queues;
    size_t count = queues->count + more->count;
    struct topology_object *all;

    if (more->count == 0)
        return;
    all = arena_take(&topology->arena, count * sizeof *all);
    memcpy(all, queues->all, queues->count * sizeof *all);
    memcpy(all + queues->count, more->all, more->count * sizeof *all);
    qsort(all, count, sizeof *all, compare_strs);
    *queues = (struct topology_objects){all, count};
    topology->has_down_queue = true;
}

static struct topology_object read_node(const json_t *row)
{
    (void)row;
    return (struct topology_object){0};
}

bool topology_read_nodes(struct topology *topology, struct str json)
{
    return read_objects(&topology->arena, json, read_node, &topology->nodes);
}

bool topology_read_vhost(struct topology *topology, struct str json)
{
    json_t *vhost = json_loadb(json.data, json.len, JSON_ALLOW_NUL, NULL);
    json_t *states = json_object_get(vhost, "cluster_state");
    struct topology_objects *nodes = &topology->nodes;
    bool is_object = json_is_object(vhost);

    for (size_t i = 0; i < nodes->count; i++)
        nodes->all[i].is_down =
            !str_equals(listed_text(states, nodes->all[i].name.data), STR("running"));
    json_decref(vhost);
    return is_object;
}

bool topology_read_exchanges(struct topology *topology, struct str json)
{
    return read_objects(&topology->arena, json, read_exchange, &topology->exchanges);
}

static void apply_policy(struct topology_objects *queues, const json_t *policy)
{
    const json_t *keys = json_object_get(policy, "definition");
    bool has_limit =
        json_object_get(keys, "max-length") || json_object_get(keys, "max-length-bytes");
    bool rejects_overflow = rejects(listed_text(keys, "overflow"));
    bool may_expire = json_object_get(keys, "expires") != NULL;
    struct str source = listed_text(policy, "pattern");
    struct pattern pattern;
    char error[128];
    bool matches_all;

    if (!has_limit && !rejects_overflow && !may_expire)
        return;
    matches_all = pattern_init(&pattern, source, error, sizeof error) != 0 || source.len == 0;
    for (size_t i = 0; i < queues->count; i++) {
        if (matches_all || pattern_matches(&pattern, queues->all[i].name)) {
            queues->all[i].may_expire |= may_expire;
            queues->all[i].has_limit |= has_limit;
            queues->all[i].rejects_overflow |= rejects_overflow;
        }
    }
    pattern_fini(&pattern);
}

bool topology_read_policies(struct topology *topology, struct str json)
{
    json_t *rows = json_loadb(json.data, json.len, JSON_ALLOW_NUL, NULL);
    bool is_list = json_is_array(rows);

    for (size_t i = 0; i < json_array_size(rows); i++)
        apply_policy(&topology->queues, json_array_get(rows, i));
    json_decref(rows);
    return is_list;
}

/* Any other value becomes void, which matches every value of a header. A binding that matches too
 * much does no harm, because the other broker routes the message again. RabbitMQ lists void as "undefined". */
static void write_argument(struct writer *w, const json_t *arguments, struct str name)
{
    const json_t *value = json_object_get(arguments, name.data);

    if (json_is_string(value) && strcmp(json_string_value(value), "undefined") != 0)
        table_put_longstr(w, name, listed_text(arguments, name.data));
    else if (json_is_integer(value))
        table_put_i64(w, name, json_integer_value(value));
    else if (json_is_boolean(value))
        table_put_bool(w, name, json_is_true(value));
    else
        table_put(w, name, &(struct table_value){.tag = 'V'});
}

static void write_arguments(struct writer *w, json_t *arguments)
{
    struct str *names = mem_alloc((json_object_size(arguments) + 1) * sizeof *names);
    size_t count = 0;

    for (void *at = json_object_iter(arguments); at; at = json_object_iter_next(arguments, at))
        names[count++] = str_from_c(json_object_iter_key(at));
    qsort(names, count, sizeof *names, compare_strs);
    for (size_t i = 0; i < count; i++)
        write_argument(w, arguments, names[i]);
    mem_free(names);
}

void topology_read_limits(struct topology *topology, const json_t *queues, const json_t *policies,
                          const json_t *operator_policies)
{
    for (size_t i = 0; i < json_array_size(queues); i++) {
        const json_t *row = json_array_get(queues, i);
        const struct topology_object *queue =
            topology_find(&topology->queues, listed_text(row, "name"));
        uint8_t table[LIMITS_BYTES_MAX];
        struct writer w = writer_of(table, sizeof table);
        struct listed_limits limits;
        json_t *described;

        if (!queue || queue->is_private)
            continue;
        limits = listed_limits_find(row, policies, operator_policies);
        described = listed_limits_for_shovel(&limits);
        write_arguments(&w, described);
        json_decref(described);
        topology->queues.all[queue - topology->queues.all].limits =
            arena_copy(&topology->arena, writer_text(&w));
    }
}

static void read_binding(struct binding_set *set, const json_t *row)
{
    uint8_t arguments[ARGUMENTS_BYTES_MAX];
    struct writer w = writer_of(arguments, sizeof arguments);
    struct topology_binding binding = {
        .source = listed_text(row, "source"),
        .destination = listed_text(row, "destination"),
        .key = listed_text(row, "routing_key"),
        .is_to_exchange = str_equals(listed_text(row, "destination_type"), STR("exchange")),
    };

    write_arguments(&w, json_object_get(row, "arguments"));
    binding.arguments = w.failed ? STR("") : writer_text(&w);
    if (binding.source.len > 0 && binding.source.len <= UINT8_MAX &&
        binding.destination.len <= UINT8_MAX && binding.key.len <= UINT8_MAX)
        binding_set_add(set, binding);
}

bool topology_read_bindings(struct topology *topology, struct str json)
{
    json_t *rows = json_loadb(json.data, json.len, JSON_ALLOW_NUL, NULL);
    bool is_list = json_is_array(rows);

    for (size_t i = 0; i < json_array_size(rows); i++)
        read_binding(&topology->bindings, json_array_get(rows, i));
    binding_set_sort(&topology->bindings);
    json_decref(rows);
    return is_list;
}

const struct topology_object *topology_find(const struct topology_objects *objects, struct str name)
{
    if (objects->count == 0)
        return NULL;
    return bsearch(&name, objects->all, objects->count, sizeof *objects->all, compare_strs);
}

bool topology_is_down(const struct topology *topology, struct str queue)
{
    const struct topology_object *found = topology_find(&topology->queues, queue);

    return found && found->is_down;
}

void topology_clear(struct topology *topology)
{
    arena_fini(&topology->arena);
    binding_set_clear(&topology->bindings);
    *topology = (struct topology){0};
}
