/* SPDX-License-Identifier: Apache-2.0 */
/* For tests only: random commands, which often concern the same few things. */
#ifndef TOKKI_CORE_CATALOG_RANDOM_FIXTURE_H
#define TOKKI_CORE_CATALOG_RANDOM_FIXTURE_H

#include "core/catalog/journal_fixture.h"

enum { VHOSTS = 2, QUEUES = 8, EXCHANGES = 8 };

struct history {
    struct fixture f;
    struct record_list log;
    uint64_t seed;
    size_t cascades; /* exchanges that went by auto-delete */
    /* Does what a command says, now or later; strings are borrowed for the call. */
    void (*apply)(struct history *h, struct catalog_command *command);
};

static inline unsigned pick(struct history *h, unsigned below)
{
    h->seed = h->seed * 6364136223846793005U + 1442695040888963407U;
    return (unsigned)(h->seed >> 33) % below;
}

static inline struct str pick_exchange(struct history *h)
{
    static const struct str names[] = {STR("x0"),         STR("x1"),          STR("x2"),
                                       STR("x3"),         STR("x4"),          STR("x5"),
                                       STR("x6"),         STR("x7"),          STR("amq.direct"),
                                       STR("amq.fanout"), STR("amq.headers"), STR("amq.topic")};
    static_assert(ARRAY_LEN(names) > EXCHANGES, "predeclared ones, too");
    return names[pick(h, ARRAY_LEN(names))];
}

static const struct str queue_names[QUEUES] = {STR("q0"), STR("q1"), STR("q2"), STR("q3"),
                                               STR("q4"), STR("q5"), STR("q6"), STR("")};

static inline struct str pick_table(struct history *h)
{
    static const struct str tables[] = {
        {NULL, 0},
        STR("\1aI\0\0\0\1\1bt\1"),
        STR("\1bt\1\1aI\0\0\0\1"),   /* the same binding */
        STR("\1aL\0\0\0\0\0\0\0\1"), /* kept as l */
        STR("\7x-matchS\0\0\0\3any\1aS\0\0\0\1v"),
        STR("\22alternate-exchangeS\0\0\0\2x0"),
    };
    return tables[pick(h, ARRAY_LEN(tables))];
}

static inline void random_declare_exchange(struct history *h, struct catalog_command *command)
{
    command->kind = CATALOG_EXCHANGE_DECLARE;
    command->exchange_declare =
        (struct catalog_exchange_declare){.name = pick_exchange(h),
                                          .type = (enum exchange_type)pick(h, EXCHANGE_TYPE_COUNT),
                                          .durable = pick(h, 4) > 0,
                                          .auto_delete = pick(h, 2) > 0,
                                          .internal = pick(h, 8) == 0,
                                          .arguments = pick_table(h)};
}

static inline void random_declare_queue(struct history *h, struct catalog_command *command)
{
    unsigned queue = pick(h, QUEUES);
    command->kind = CATALOG_QUEUE_DECLARE;
    command->queue_declare = (struct catalog_queue_declare){.name = queue_names[queue],
                                                            .durable = pick(h, 4) > 0,
                                                            .auto_delete = pick(h, 4) == 0,
                                                            .arguments = pick_table(h),
                                                            .shard = (uint16_t)pick(h, 4),
                                                            .slot = pick(h, 1000)};
    if (!command->queue_declare.durable && pick(h, 2)) {
        command->queue_declare.exclusive = true;
        command->queue_declare.owner = 1 + pick(h, 9);
    }
    h->apply(h, command);
}

/* 1: there is none, and nothing happens. */
static inline uint64_t queue_incarnation(const struct history *h, struct str vhost_name,
                                         struct str name)
{
    const struct vhost *vhost = catalog_find_working_vhost(h->f.catalog, vhost_name);
    const struct queue_record *queue =
        vhost ? view_find_queue(catalog_working_view(vhost), name) : NULL;
    return queue ? queue->ref.incarnation : 1;
}

static inline void random_delete_queues(struct history *h, struct catalog_command command)
{
    struct catalog_queue_id ids[4];
    unsigned count = 1 + pick(h, ARRAY_LEN(ids));
    unsigned first = pick(h, QUEUES);
    for (unsigned i = 0; i < count; i++) {
        unsigned queue = (first + i) % QUEUES;
        ids[i].name = queue_names[queue];
        ids[i].incarnation =
            queue_incarnation(h, command.vhost, queue_names[queue]) + (pick(h, 8) == 0);
    }
    command.kind = CATALOG_QUEUES_DELETE;
    command.queues_delete = (struct catalog_queues_delete){ids, count};
    h->apply(h, &command);
}

static inline void random_binding(struct history *h, enum catalog_command_kind kind,
                                  struct catalog_command *command)
{
    static const struct str keys[] = {STR(""), STR("k"), STR("k.*"), STR("#")};
    enum destination_kind to = pick(h, 3) == 0 ? DESTINATION_EXCHANGE : DESTINATION_QUEUE;
    command->kind = (uint8_t)kind;
    command->binding = (struct catalog_binding){
        .source = pick_exchange(h),
        .kind = to,
        .destination = to == DESTINATION_QUEUE ? queue_names[pick(h, QUEUES)] : pick_exchange(h),
        .routing_key = keys[pick(h, ARRAY_LEN(keys))],
        .arguments = pick(h, 2) ? str_of(NULL, 0) : pick_table(h)};
}

/* Unbind what is there; the strings are the binding's own, which goes meanwhile. */
static inline void unbind_one(struct history *h, struct catalog_command command)
{
    const struct vhost *vhost = catalog_find_working_vhost(h->f.catalog, command.vhost);
    const struct exchange *source =
        vhost ? view_find_exchange(catalog_working_view(vhost), pick_exchange(h)) : NULL;
    const struct binding *binding = NULL;
    struct hamt_iter iter;
    if (source)
        hamt_iter_init(&iter, &source->bindings_from);
    for (unsigned i = pick(h, 3); source && i < 3; i++) {
        const struct binding *next = view_next_binding(&iter);
        binding = next ? next : binding;
    }
    if (!binding)
        return;
    command.kind = CATALOG_UNBIND;
    command.binding = (struct catalog_binding){.source = binding->source,
                                               .kind = binding->kind,
                                               .destination = binding->destination,
                                               .routing_key = binding->routing_key,
                                               .arguments = binding->arguments};
    h->apply(h, &command);
}

static inline void random_setting(struct history *h, struct catalog_command *command)
{
    static const struct str names[] = {STR("u0"), STR("u1"), STR("u2"), STR("")};
    enum setting_kind kind = 1 + pick(h, SETTING_KINDS - 1);
    command->kind = pick(h, 4) > 0 ? CATALOG_SETTING_PUT : CATALOG_SETTING_DELETE;
    if (!setting_kind_is_of_vhost(kind))
        command->vhost = STR("");
    command->setting = (struct catalog_setting){
        .kind = kind,
        .name = names[pick(h, ARRAY_LEN(names))],
        .second = setting_kind_has_second(kind) ? pick_exchange(h) : STR(""),
        .value = pick_table(h),
        .condition = (enum setting_condition)pick(h, 3),
    };
}

static inline void random_command(struct history *h)
{
    struct catalog_command command = {.vhost = pick(h, VHOSTS) ? STR("v") : STR("/")};
    unsigned what = pick(h, 120);
    if (what < 10) {
        random_declare_queue(h, &command);
    } else if (what < 15) {
        random_delete_queues(h, command);
    } else if (what < 35) {
        unbind_one(h, command);
    } else {
        if (what < 47) {
            random_declare_exchange(h, &command);
        } else if (what < 51) {
            command.kind = CATALOG_EXCHANGE_DELETE;
            command.exchange_delete.name = pick_exchange(h);
            command.exchange_delete.if_unused = pick(h, 2) > 0;
        } else if (what < 90) {
            random_binding(h, CATALOG_BIND, &command);
        } else if (what < 94) {
            random_binding(h, CATALOG_UNBIND, &command);
        } else if (what >= 100) {
            random_setting(h, &command);
        } else {
            command.kind =
                what == 94 && pick(h, 10) == 0 ? CATALOG_VHOST_DELETE : CATALOG_VHOST_ADD;
        }
        h->apply(h, &command);
    }
}

#endif
