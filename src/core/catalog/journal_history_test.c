/* SPDX-License-Identifier: Apache-2.0 */
/* Random histories of a catalog: replay of the journal and emission give its durable part back. */
#include "core/catalog/random_fixture.h"

static void apply(struct history *h, struct catalog_command *command)
{
    run(&h->f, command);
    h->cascades += h->f.result.exchanges_auto_deleted;
    if (pick(h, 6) == 0)
        catalog_commit(h->f.catalog);
}

static void start_history(struct history *h, uint64_t seed)
{
    *h = (struct history){.seed = seed, .apply = apply};
    start_journaled(&h->f, &h->log);
    run(&h->f, &(struct catalog_command){.kind = CATALOG_VHOST_ADD, .vhost = STR("v")});
}

static void stop_history(struct history *h)
{
    list_fini(&h->log);
    fixture_stop(&h->f);
}

static const struct binding *find_binding(const struct exchange *source,
                                          const struct binding *wanted)
{
    struct hamt_iter iter;
    const struct binding *binding;
    hamt_iter_init(&iter, &source->bindings_from);
    while ((binding = view_next_binding(&iter)))
        if (binding->kind == wanted->kind &&
            str_equals(binding->destination, wanted->destination) &&
            str_equals(binding->routing_key, wanted->routing_key) &&
            str_equals(binding->arguments, wanted->arguments))
            return binding;
    return NULL;
}

static void assert_durable_bindings(const struct exchange *from, const struct exchange *to)
{
    struct hamt_iter iter;
    const struct binding *binding;
    size_t durable = 0;
    hamt_iter_init(&iter, &from->bindings_from);
    while ((binding = view_next_binding(&iter)))
        if (binding->durable) {
            durable++;
            assert_non_null(find_binding(to, binding));
        }
    assert_int_equal(to->bindings_from.count, durable);
}

static void assert_durable_exchange(const struct exchange *from, const struct exchange *to)
{
    assert_non_null(to);
    assert_int_equal(from->incarnation, to->incarnation);
    assert_int_equal(from->type, to->type);
    assert_int_equal(from->auto_delete, to->auto_delete);
    assert_int_equal(from->internal, to->internal);
    assert_int_equal(from->predeclared, to->predeclared);
    assert_ptr_equal(from->ops, to->ops);
    assert_true(to->durable);
    assert_true(str_equals(from->arguments, to->arguments));
    assert_int_equal(from->has_alternate, to->has_alternate);
    assert_durable_bindings(from, to);
}

static void assert_durable_queue(const struct queue_record *from, const struct queue_record *to)
{
    assert_non_null(to);
    assert_int_equal(from->ref.incarnation, to->ref.incarnation);
    assert_int_equal(from->auto_delete, to->auto_delete);
    assert_true(to->durable && !to->exclusive && to->owner == 0);
    assert_true(str_equals(from->arguments, to->arguments));
}

/* `to` holds the durable part of `from` and nothing else: by looking, not by emission. */
static void assert_durable_view(const struct vhost_view *from, const struct vhost_view *to)
{
    struct hamt_iter iter;
    const struct exchange *exchange;
    const struct queue_record *queue;
    size_t durable = 0;
    hamt_iter_init(&iter, &from->exchanges);
    while ((exchange = view_next_exchange(&iter)))
        if (exchange->durable) {
            durable++;
            assert_durable_exchange(exchange, view_find_exchange(to, exchange->name));
        }
    assert_int_equal(to->exchanges.count, durable);
    durable = 0;
    hamt_iter_init(&iter, &from->queues);
    while ((queue = view_next_queue(&iter)))
        if (queue->durable) {
            durable++;
            assert_durable_queue(queue, view_find_queue(to, queue->name));
        }
    assert_int_equal(to->queues.count, durable);
}

static void assert_same_settings(const struct setting_set *from, const struct setting_set *to)
{
    struct hamt_iter iter;
    const struct setting *setting;
    for (unsigned kind = 0; kind < SETTING_KINDS; kind++) {
        if (kind == SETTING_CLUSTER_NODE || kind == SETTING_LAST_LETTERS) {
            assert_int_equal(to->kinds[kind].entries.count, 0); /* never in the log */
            continue;
        }
        settings_iter_init(&iter, from, kind);
        while ((setting = setting_next(&iter))) {
            const struct setting *other = settings_find(to, kind, setting->name, setting->second);
            assert_non_null(other);
            assert_true(str_equals(setting->value, other->value));
        }
        assert_int_equal(from->kinds[kind].entries.count, to->kinds[kind].entries.count);
    }
}

static void assert_durable_part(struct catalog *from, struct catalog *to)
{
    struct hamt_iter iter;
    struct vhost *vhost;
    catalog_commit(from);
    catalog_commit(to);
    assert_same_content(from, to);
    assert_int_equal(catalog_vhosts(from)->count, catalog_vhosts(to)->count);
    hamt_iter_init(&iter, catalog_vhosts(from));
    while ((vhost = catalog_next_vhost(&iter))) {
        struct vhost *other = catalog_find_vhost(to, vhost->name);
        assert_non_null(other);
        assert_int_equal(vhost->incarnation, other->incarnation);
        assert_durable_view(catalog_view(vhost), catalog_view(other));
        assert_same_settings(catalog_view(vhost)->settings, catalog_view(other)->settings);
    }
    assert_same_settings(catalog_settings(from), catalog_settings(to));
}

/* A checkpoint of `h` now, in a new catalog. */
static void restore(struct history *h, struct fixture *g)
{
    struct record_list all = {0};
    start_empty(g, h->seed);
    catalog_emit(h->f.catalog, list_add, &all);
    replay(g, &all, 0);
    list_fini(&all);
}

static void replay_gives_the_durable_part(void **state)
{
    size_t cascades = 0;
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct history h;
        start_history(&h, seed);
        for (int i = 0; i < 2000; i++) {
            random_command(&h);
            if (i % 400 != 399)
                continue;
            struct fixture g;
            start_empty(&g, seed + 1000);
            replay(&g, &h.log, 0);
            assert_durable_part(h.f.catalog, g.catalog);
            fixture_stop(&g);
        }
        assert_true(h.log.count > 300); /* else the history is too tame to tell much */
        cascades += h.cascades;
        stop_history(&h);
    }
    assert_true(cascades > 40);
}

static void emission_gives_the_durable_part(void **state)
{
    struct history h;
    start_history(&h, 77);
    for (int i = 0; i < 2000; i++) {
        random_command(&h);
        if (i % 100 != 99)
            continue;
        struct fixture g;
        restore(&h, &g);
        assert_durable_part(h.f.catalog, g.catalog);
        fixture_stop(&g);
    }
    stop_history(&h);
}

/* As a node starts: the newest checkpoint, then the records behind it. */
static void emission_and_later_records_give_the_durable_part(void **state)
{
    struct history h;
    start_history(&h, 4711);
    for (int round = 0; round < 10; round++) {
        struct fixture g;
        for (int i = 0; i < 200; i++)
            random_command(&h);
        size_t behind = h.log.count;
        restore(&h, &g);
        for (int i = 0; i < 200; i++)
            random_command(&h);
        replay(&g, &h.log, behind);
        assert_durable_part(h.f.catalog, g.catalog);
        fixture_stop(&g);
    }
    stop_history(&h);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(replay_gives_the_durable_part),
        cmocka_unit_test(emission_gives_the_durable_part),
        cmocka_unit_test(emission_and_later_records_give_the_durable_part),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
