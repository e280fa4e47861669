/* SPDX-License-Identifier: Apache-2.0 */
/* A model of a RabbitMQ queue, whose consumer of AMQP 0-9-1 crashes when it prefetches an exotic message. */
#include "links/run/protocol_choice.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define LENGTH 6U
#define CONSUMERS_MAX 40U

enum model_kind { MODEL_PLAIN, MODEL_AMQP10, MODEL_EXOTIC, MODEL_KINDS };

struct model {
    struct protocol_choice choice;
    enum model_kind kinds[LENGTH];
    unsigned returns[LENGTH];
    unsigned head;
    unsigned foreign_crashes; /* Other queues will crash the connection so often. */
};

static unsigned prefetch_end(const struct model *model)
{
    return model->choice.is_careful ? MIN(model->head + 1, LENGTH) : LENGTH;
}

static bool crashes(struct model *model)
{
    for (unsigned i = model->head; i < prefetch_end(model); i++)
        if (model->kinds[i] == MODEL_EXOTIC)
            return true;
    if (model->foreign_crashes == 0)
        return false;
    model->foreign_crashes--;
    return true;
}

static void deliver(struct model *model, bool is_amqp10)
{
    for (unsigned i = model->head; i < LENGTH; i++) {
        const struct parcel parcel = {
            .message.properties = STR("\0\0"),
            .is_redelivered = !is_amqp10 && model->returns[i] > 0,
            .failed_deliveries = is_amqp10 ? model->returns[i] : 0,
            .needs_amqp10 = is_amqp10 && model->kinds[i] != MODEL_PLAIN,
            .is_exotic = is_amqp10 && model->kinds[i] == MODEL_EXOTIC,
        };
        enum sample sample;

        if (!is_amqp10 && crashes(model)) {
            protocol_choice_note_crash(&model->choice);
            return;
        }
        sample = protocol_choice_sample(&model->choice, &parcel);
        if (sample == SAMPLE_MORE)
            continue;
        if (sample == SAMPLE_LAST || !protocol_choice_accepts(&model->choice, &parcel))
            return;
        assert_int_equal(i, model->head);
        model->head++;
    }
}

static void drain(struct model *model)
{
    for (unsigned n = 0; n < CONSUMERS_MAX && model->head < LENGTH; n++) {
        bool is_amqp10 = model->choice.wants_amqp10;

        protocol_choice_set_length(&model->choice, LENGTH - model->head);
        (void)protocol_choice_begin(&model->choice);
        deliver(model, is_amqp10);
        for (unsigned i = model->head; i < prefetch_end(model); i++) {
            model->returns[i]++;
            assert_true(model->returns[i] <= model->choice.delivery_limit);
        }
        if (is_amqp10)
            protocol_choice_end_turn(&model->choice);
    }
    assert_int_equal(model->head, LENGTH);
}

/* A classic queue has no delivery limit. */
static struct protocol_choice choice_with_limit(uint64_t limit)
{
    return (struct protocol_choice){.can_use_amqp10 = true,
                                    .may_switch = limit > 1,
                                    .may_probe = true,
                                    .samples_backlog = true,
                                    .hides_amqp10 = true,
                                    .is_classic = limit == UINT64_MAX,
                                    .delivery_limit = limit};
}

static void drain_every_mixture(uint64_t limit, unsigned foreign_crashes)
{
    for (unsigned mixture = 0;; mixture++) {
        struct model model = {.choice = choice_with_limit(limit),
                              .foreign_crashes = foreign_crashes};
        unsigned rest = mixture;

        for (unsigned i = 0; i < LENGTH; i++) {
            model.kinds[i] = (enum model_kind)(rest % MODEL_KINDS);
            rest /= MODEL_KINDS;
        }
        if (rest > 0)
            return;
        drain(&model);
    }
}

static void every_mixture_moves_in_order_within_the_delivery_limit(void **state)
{
    (void)state;
    for (unsigned foreign_crashes = 0; foreign_crashes < 8; foreign_crashes++) {
        drain_every_mixture(1, foreign_crashes);
        drain_every_mixture(10, foreign_crashes);
        drain_every_mixture(UINT64_MAX, foreign_crashes);
    }
}

static void the_crash_of_another_queue_converts_nothing(void **state)
{
    struct model model = {.choice = choice_with_limit(20), .foreign_crashes = 1};

    (void)state;
    drain(&model);
    assert_int_equal(model.choice.converted, 0);
}

static void only_repeated_crashes_make_a_queue_wait_for_amqp10(void **state)
{
    struct protocol_choice choice = choice_with_limit(20);

    (void)state;
    for (unsigned count = 1; count <= 2; count++) {
        protocol_choice_note_crash(&choice);
        protocol_choice_fail_turn(&choice);
        assert_int_equal(choice.wants_amqp10, count == 2);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_mixture_moves_in_order_within_the_delivery_limit),
        cmocka_unit_test(the_crash_of_another_queue_converts_nothing),
        cmocka_unit_test(only_repeated_crashes_make_a_queue_wait_for_amqp10),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
