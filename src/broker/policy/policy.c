/* SPDX-License-Identifier: Apache-2.0 */
/* Compiled policies, and the search for that of an object. */
#include "broker/policy/policy.h"

#include "auth/user/pattern.h"
#include "base/id_map.h"
#include "base/log.h"
#include "base/mem.h"

#include <stdlib.h>
#include "broker/policy/queue_controls.h"
#include "core/routing/migration_names.h"
#include "core/mqtt_names.h"

struct policy {
    struct str name; /* the catalog's, like the definition */
    struct str definition;
    unsigned types; /* of objects that it can be for */
    double priority;
    struct str source; /* of the pattern */
    struct pattern_prefix prefix;
    struct policy *next; /* the next in the list whose prefix has the same hash */
    bool is_compiled;    /* that happens when the first name gets past the prefix */
    struct pattern pattern;
};

/* All of one kind in a vhost. The first one that matches holds. A name is tried only against those whose prefix it
 * begins with, so that a policy for each team or queue does not multiply the cost of every queue. */
struct policy_list {
    uint64_t generation; /* whoever sees a view with this one finds the strings valid */
    uint32_t count;
    bool divides;            /* at least one of them an exchange */
    uint64_t prefix_lengths; /* bit n: a prefix has n bytes */
    struct id_map by_prefix; /* the first policy, by the hash of its prefix */
    struct policy all[];
};

/* ---- reading ---- */

void policy_read(struct str setting, struct policy_value *out)
{
    struct table_value value;

    *out = (struct policy_value){.apply_to = STR("all")};
    (void)table_find_longstr(setting, STR("pattern"), &out->pattern);
    (void)table_find_longstr(setting, STR("apply-to"), &out->apply_to);
    if (table_find(setting, STR("definition"), &value) && value.tag == 'F')
        out->definition = value.bytes;
    if (table_find(setting, STR("priority"), &value))
        out->priority = value.tag == 'd' ? value.real : (double)value.integer;
}

unsigned policy_types(struct str apply_to)
{
    static const struct {
        struct str word;
        unsigned types;
    } words[] = {
        {{"all", 3}, TYPE_ALL | TYPE_EXCHANGE},
        {{"exchanges", 9}, TYPE_EXCHANGE},
        {{"queues", 6}, TYPE_ALL},
        {{"classic_queues", 14}, TYPE_CLASSIC},
        {{"quorum_queues", 13}, TYPE_QUORUM},
        {{"streams", 7}, TYPE_STREAM},
    };

    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (str_equals(words[i].word, apply_to))
            return words[i].types;
    return 0;
}

/* Returns the types that a policy applies to, without the queue types that do not know one of its keys. A key that only caps
 * a value excludes no type, because those queues would lose the operator policy's other limits. */
static unsigned types_of(const struct policy_value *value, bool is_of_operator)
{
    unsigned asked = policy_types(value->apply_to);
    unsigned types = asked;
    struct table_iter iter;
    struct table_value ignored;
    struct str key;

    table_iter_init(&iter, value->definition);
    while (table_next(&iter, &key, &ignored)) {
        const struct argument_rule *rule = rule_of_key(key);
        if (rule && !(is_of_operator && rule->is_only_bound) && (asked & ~rule->asked_types) != 0)
            types &= rule->policy_types | TYPE_EXCHANGE;
    }
    return types;
}

/* ---- compiling ---- */

/* The highest priority first; RabbitMQ leaves open who wins among equals, here the names decide. */
static int compare(const void *a, const void *b)
{
    const struct policy *first = a;
    const struct policy *second = b;

    if (first->priority != second->priority)
        return first->priority > second->priority ? -1 : 1;
    return str_compare(first->name, second->name);
}

static void policy_init(struct policy *policy, const struct setting *setting,
                        enum setting_kind kind)
{
    struct policy_value value;

    policy_read(setting->value, &value);
    /* An empty pattern is found in every name; that of a permission is not. */
    *policy = (struct policy){.name = setting->name,
                              .definition = value.definition,
                              .types = types_of(&value, kind == SETTING_OPERATOR_POLICY),
                              .priority = value.priority,
                              .source = value.pattern.len ? value.pattern : STR(".*"),
                              .prefix = pattern_prefix_of(value.pattern)};
}

static void compile(struct policy *policy)
{
    char error[200];

    policy->is_compiled = true;
    if (pattern_init_counted(&policy->pattern, policy->source, error, sizeof error) == 0)
        return;
    log_warn(
        "a policy's pattern is not a valid regular expression and matches nothing; set it again",
        "policy='%.*s' error='%s'", STR_ARG(policy->name), error);
    policy->types = 0;
}

static struct str prefix_of(const struct policy *policy)
{
    return str_of(policy->prefix.bytes, policy->prefix.len);
}

static bool is_for(struct policy *policy, enum type_bit type, struct str name,
                   uint32_t *shared_steps)
{
    if (!(policy->types & type) || !str_starts_with(name, prefix_of(policy)))
        return false;
    if (policy->prefix.is_sufficient)
        return true;
    if (*shared_steps == 0 && policy->source.len > PATTERN_OWN_STEPS)
        return false; /* not even compiled */
    if (!policy->is_compiled)
        compile(policy);
    return policy->types != 0 && pattern_matches_counted(&policy->pattern, name, shared_steps);
}

static void add_policy(struct policy_list *list, const struct setting *setting,
                       enum setting_kind kind)
{
    struct policy *policy = &list->all[list->count++];
    struct table_value value;

    policy_init(policy, setting, kind);
    list->divides |= table_find(policy->definition, STR("shards-per-node"), &value);
}

static bool is_replaced(const struct setting *setting, const struct policy_draft *draft)
{
    return draft && (draft->is_alone || str_equals(setting->name, draft->setting->name));
}

bool policy_matches(const struct setting *setting, enum type_bit type, struct str name)
{
    struct policy policy;
    bool matches;

    policy_init(&policy, setting, SETTING_POLICY);
    matches = is_for(&policy, type, name, &(uint32_t){PATTERN_SHARED_STEPS});
    pattern_fini(&policy.pattern);
    return matches;
}

static void index_prefixes(struct policy_list *list)
{
    for (uint32_t i = list->count; i-- > 0;) {
        struct policy *policy = &list->all[i];
        uint64_t hash = str_hash(prefix_of(policy), list->generation);
        policy->next = id_map_remove(&list->by_prefix, hash);
        id_map_add(&list->by_prefix, hash, policy);
        list->prefix_lengths |= UINT64_C(1) << policy->prefix.len;
    }
}

/* `draft` may be NULL. */
static struct policy_list *list_new(const struct settings_of_kind *settings, enum setting_kind kind,
                                    const struct policy_draft *draft)
{
    struct policy_list *list =
        mem_alloc(sizeof *list + (settings->entries.count + 1) * sizeof list->all[0]);
    const struct setting *setting;
    struct hamt_iter iter;

    *list = (struct policy_list){.generation = settings->generation};
    hamt_iter_init(&iter, &settings->entries);
    while ((setting = setting_next(&iter)))
        if (!is_replaced(setting, draft))
            add_policy(list, setting, kind);
    if (draft)
        add_policy(list, draft->setting, kind);
    qsort(list->all, list->count, sizeof list->all[0], compare);
    index_prefixes(list);
    return list;
}

static void list_free(struct policy_list *list)
{
    if (!list)
        return;
    for (uint32_t i = 0; i < list->count; i++)
        pattern_fini(&list->all[i].pattern);
    mem_free(list->by_prefix.slots);
    mem_free(list);
}

void policy_cache_fini(struct policy_cache *cache)
{
    for (size_t i = 0; i < POLICY_LISTS; i++)
        list_free(cache->lists[i]);
    *cache = (struct policy_cache){0};
}

/* Two lists may want the same place: with very many vhosts some are compiled again and again. */
static struct policy_list *find_list(struct policy_cache *cache,
                                     const struct settings_of_kind *settings,
                                     enum setting_kind kind, const struct policy_draft *draft)
{
    struct policy_list **place = &cache->lists[settings->generation % POLICY_LISTS];

    if (!*place || (*place)->generation != settings->generation) {
        list_free(*place);
        *place = list_new(settings, kind, draft);
    }
    return *place;
}

/* ---- which policy ---- */

/* Long prefixes come first: what they find spares the patterns without one, which are the most to try. */
static const struct policy *find_first(struct policy_list *list, enum type_bit type,
                                       struct str name)
{
    const struct policy *end = &list->all[list->count];
    const struct policy *first = end;
    uint32_t shared_steps = PATTERN_SHARED_STEPS;

    for (size_t len = MIN(name.len, (size_t)PATTERN_PREFIX_MAX) + 1; len-- > 0;) {
        struct policy *policy;
        if (!(list->prefix_lengths >> len & 1))
            continue;
        policy = id_map_find(&list->by_prefix, str_hash(str_of(name.data, len), list->generation));
        for (; policy && policy < first; policy = policy->next)
            if (is_for(policy, type, name, &shared_steps))
                first = policy;
    }
    if (shared_steps == 0)
        log_warn_rarely("the patterns of policies take too many steps for a name, so the costly "
                        "ones do not match it; simplify them",
                        "name='%.*s'", STR_ARG(name));
    return first == end ? NULL : first;
}

static const struct policy *find_policy(struct policy_cache *cache, const struct vhost_view *view,
                                        enum setting_kind kind, enum type_bit type, struct str name)
{
    const struct settings_of_kind *settings = &view->settings->kinds[kind];
    const struct policy_draft *draft = cache->draft;

    if (draft && draft->kind != kind)
        draft = NULL;
    if (LIKELY(settings->entries.count == 0 && !draft) || queue_name_is_hidden(name))
        return NULL;
    if (migration_names_queue(name))
        return NULL;
    /* A policy for all queues must not expire rescued messages. Operator policies do apply, or a client could avoid
     * them by its choice of a name. */
    if (kind == SETTING_POLICY && str_starts_with(name, STR(RESCUE_QUEUE_PREFIX)))
        return NULL;
    return find_first(find_list(cache, settings, kind, draft), type, name);
}

/* Copy the first result before the second search, which may evict it from the cache. */
bool policy_find(struct policy_cache *cache, const struct vhost_view *view, enum type_bit type,
                 struct str name, struct policy_match *out)
{
    const struct policy *found = find_policy(cache, view, SETTING_POLICY, type, name);

    *out = (struct policy_match){0};
    if (found)
        out->name = found->name, out->definition = found->definition;
    found = find_policy(cache, view, SETTING_OPERATOR_POLICY, type, name);
    if (found)
        out->operator_name = found->name, out->operator_definition = found->definition;
    return out->definition.len + out->operator_definition.len > 0;
}

/* Higher for more mirrors: none < nodes < exactly, by its number < all. */
static uint64_t mirroring_rank(struct str definition)
{
    int64_t count = 0;
    struct str mode;

    if (!table_find_longstr(definition, STR("ha-mode"), &mode))
        return 0;
    if (str_equals(mode, STR("all")))
        return UINT64_MAX;
    return table_find_integer(definition, STR("ha-params"), &count) && count > 0
               ? 1 + (uint64_t)count
               : 1;
}

/* The entries of `definition` that count beside those of `other`. */
static void write_winners(struct str definition, struct str other, bool wins_ties,
                          struct writer *table)
{
    struct table_value value;
    struct table_value rival;
    struct table_iter iter;
    struct str key;

    table_iter_init(&iter, definition);
    while (table_next(&iter, &key, &value)) {
        const struct argument_rule *rule = rule_of_key(key);
        bool has_rival = table_find(other, key, &rival);
        bool is_better = has_rival && rule && rule_prefers(rule, &value, &rival);
        bool is_worse = has_rival && rule && rule_prefers(rule, &rival, &value);
        if (str_equals(key, STR("ha-mode")) || str_equals(key, STR("ha-params"))) {
            has_rival = true; /* both keys come from the same policy */
            is_better = mirroring_rank(definition) > mirroring_rank(other);
            is_worse = mirroring_rank(definition) < mirroring_rank(other);
        }
        if (!has_rival || is_better || (wins_ties && !is_worse))
            table_put(table, key, &value);
    }
}

void policy_write_effective(const struct policy_match *match, struct writer *table)
{
    write_winners(match->definition, match->operator_definition, false, table);
    write_winners(match->operator_definition, match->definition, true, table);
}

uint64_t policy_exchange_limit(struct policy_cache *cache, const struct vhost_view *view,
                               struct str exchange, struct str key)
{
    struct policy_match match;
    struct table_value value;

    if (!policy_find(cache, view, TYPE_EXCHANGE, exchange, &match) ||
        rule_find_value(rule_of_key(key),
                        &(struct rule_tables){.type = TYPE_EXCHANGE,
                                              .policy = match.definition,
                                              .operator_policy = match.operator_definition},
                        &value) == SOURCE_NONE)
        return UINT64_MAX;
    return (uint64_t)value.integer;
}

void policy_bound_hidden_queue(struct policy_cache *cache, const struct vhost_view *view,
                               struct queue_effective *effective)
{
    if (!effective->dead_letter_exchange.data)
        return; /* it is an exchange's memory, whose records carry their limit */
    effective->max_delayed_bytes = policy_exchange_limit(
        cache, view, effective->dead_letter_exchange, STR("max-delayed-bytes"));
}

/* Only the newest state of an MQTT session counts. The limit keeps clients from avoiding policies by such a name. */
#define MQTT_STATES_MAX 16U

struct queue_effective policy_apply(const struct policy_match *match,
                                    enum compatibility_level level, struct str name,
                                    struct str arguments, bool is_exclusive)
{
    bool is_mqtt_buffer = is_exclusive && mqtt_names_queue_of_qos(name, 0);
    struct queue_effective effective;

    if (!mqtt_names_state_queue(name))
        return queue_effective_of(level, arguments, is_mqtt_buffer ? STR("") : match->definition,
                                  match->operator_definition);
    effective = queue_effective_of(level, arguments, STR(""), STR(""));
    effective.max_length = MQTT_STATES_MAX;
    return effective;
}

static uint32_t digest_of(const struct policy_match *match)
{
    const struct str parts[] = {match->name, match->definition, match->operator_name,
                                match->operator_definition};
    uint64_t digest = 0;

    for (size_t i = 0; i < ARRAY_LEN(parts); i++)
        if (parts[i].len > 0)
            digest = str_hash(parts[i], digest + i);
    return (uint32_t)digest;
}

struct queue_effective policy_queue_effective(struct policy_cache *cache,
                                              const struct vhost_view *view, struct str name,
                                              struct str arguments)
{
    enum type_bit type = type_bit_of(queue_arguments_type(arguments));
    const struct queue_record *queue = view_find_queue(view, name);
    struct queue_effective effective;
    struct policy_match match;

    (void)policy_find(cache, view, type, name, &match);
    effective = policy_apply(&match, queue ? queue->level : COMPATIBILITY_3_13, name, arguments,
                             queue && queue->exclusive);
    if (queue_name_is_hidden(name))
        policy_bound_hidden_queue(cache, view, &effective);
    effective.policy_digest = mqtt_names_state_queue(name) ? 0 : digest_of(&match);
    effective.is_traced = view_has_biographies(view);
    effective.is_paused =
        queue && queue_controls_read(view, queue->ref.incarnation).is_delivery_paused;
    return effective;
}

static struct str find_alternate(struct policy_cache *cache, const struct vhost_view *view,
                                 const struct exchange *exchange)
{
    struct str alternate = STR("");
    struct table_value value;
    struct policy_match match;

    /* The default exchange never has one. An argument counts more, even when it says "". */
    if (exchange->name.len > 0 && policy_find(cache, view, TYPE_EXCHANGE, exchange->name, &match) &&
        !table_find(exchange->arguments, STR("alternate-exchange"), &value))
        (void)table_find_longstr(match.definition, STR("alternate-exchange"), &alternate);
    return alternate;
}

/* Asked for each message that no binding takes: a pattern may cost half a millisecond. */
struct str policy_alternate(struct policy_cache *cache, const struct vhost_view *view,
                            const struct exchange *exchange)
{
    struct alternate_found *found = &cache->alternates[exchange->incarnation % ALTERNATES_KEPT];
    uint64_t generation = policy_generation(view);

    if (found->exchange != exchange->incarnation || found->generation != generation)
        *found = (struct alternate_found){exchange->incarnation, generation,
                                          find_alternate(cache, view, exchange)};
    return found->name;
}

bool policies_divide(struct policy_cache *cache, const struct vhost_view *view)
{
    const struct settings_of_kind *policies = &view->settings->kinds[SETTING_POLICY];
    return UNLIKELY(policies->entries.count > 0) &&
           find_list(cache, policies, SETTING_POLICY, NULL)->divides;
}

bool policy_federates(struct policy_cache *cache, const struct vhost_view *view,
                      struct str exchange)
{
    struct policy_match match;
    struct table_value value;
    struct table_iter iter;
    struct str key;

    if (!policy_find(cache, view, TYPE_EXCHANGE, exchange, &match))
        return false;
    table_iter_init(&iter, match.definition);
    while (table_next(&iter, &key, &value))
        if (str_starts_with(key, STR("federation-upstream")))
            return true;
    return false;
}

bool policy_divides(struct policy_cache *cache, const struct vhost_view *view, struct str exchange,
                    struct division *out)
{
    struct policy_match match;
    int64_t queues = 0;

    *out = (struct division){.routing_key = STR("")};
    if (!policies_divide(cache, view) || exchange.len == 0 ||
        !policy_find(cache, view, TYPE_EXCHANGE, exchange, &match))
        return false;
    (void)table_find_integer(match.definition, STR("shards-per-node"), &queues);
    (void)table_find_longstr(match.definition, STR("routing-key"), &out->routing_key);
    out->queues = (uint32_t)MIN(queues, (int64_t)UINT32_MAX);
    return out->queues > 0;
}
