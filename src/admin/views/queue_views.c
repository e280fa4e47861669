/* SPDX-License-Identifier: Apache-2.0 */
/* A queue may be in several views. */
#include "admin/views/queue_views.h"

#include "admin/request/page.h"
#include "admin/views/reasons.h"

#define MARK "in_views"

static const char *const names[QUEUE_VIEWS] = {
    [VIEW_ALL] = "all",
    [VIEW_GROWING] = "growing",
    [VIEW_NO_CONSUMERS] = "no-consumers",
    [VIEW_ATTENTION] = "attention",
};

bool queue_views_read(struct queue_views *self, struct request *request)
{
    const char *name = request_argument(request, "view");

    *self = (struct queue_views){0};
    if (!name)
        return true;
    self->is_wanted = true;
    while (self->chosen < QUEUE_VIEWS && strcmp(names[self->chosen], name) != 0)
        self->chosen++;
    if (self->chosen < QUEUE_VIEWS)
        return true;
    request_refuse(request, REQUEST_BAD, "'view' must be all, growing, no-consumers or attention");
    return false;
}

/* A bit for each view that the queue is in. */
static unsigned views_of(const struct queue_trend *trend, const struct queue_counts *counts,
                         uint32_t consumers)
{
    bool grows = queue_grows(trend, counts, consumers);
    bool waits = consumers == 0 && counts->ready > 0 && !trend->is_stream;
    bool needs_attention = grows || (waits && trend->abandoned_s != 0 && !trend->is_polled);

    return (grows ? 1U << VIEW_GROWING : 0) | (waits ? 1U << VIEW_NO_CONSUMERS : 0) |
           (needs_attention ? 1U << VIEW_ATTENTION : 0);
}

static bool take(struct queue_views *self, uint64_t views)
{
    views |= 1U << VIEW_ALL;
    for (uint32_t i = 0; i < QUEUE_VIEWS; i++)
        self->counts[i] += views >> i & 1;
    return views >> self->chosen & 1;
}

bool queue_views_take(struct queue_views *self, const struct queue_trend *trend,
                      const struct queue_counts *counts, uint32_t consumers)
{
    return take(self, views_of(trend, counts, consumers));
}

void queue_views_add(const struct queue_views *self, json_t *page)
{
    json_t *views;

    if (!self->is_wanted)
        return;
    views = json_object();
    for (uint32_t i = 0; i < QUEUE_VIEWS; i++)
        json_object_set_new(views, names[i], json_integer((json_int_t)self->counts[i]));
    json_object_set_new(page, "views", views);
}

void queue_views_mark(json_t *row, const struct queue_trend *trend,
                      const struct queue_counts *counts, uint32_t consumers)
{
    json_object_set_new(row, MARK, json_integer(views_of(trend, counts, consumers)));
}

struct chosen {
    struct queue_views views;
    json_t *rows;
};

static json_t *chosen_row(const struct request *request, void *context, size_t i)
{
    (void)request;
    return json_incref(json_array_get(((struct chosen *)context)->rows, i));
}

static void add_counts(json_t *page, void *context)
{
    queue_views_add(&((struct chosen *)context)->views, page);
}

static bool is_unavailable(const json_t *row)
{
    struct str state = json_text(json_object_get(row, "state"));

    return str_equals(state, STR("down")) || str_equals(state, STR("minority"));
}

void queue_views_choose_marked(struct request *request)
{
    struct chosen chosen;

    if (!queue_views_read(&chosen.views, request) || !chosen.views.is_wanted)
        return;
    chosen.rows = json_array();
    for (size_t i = 0; i < json_array_size(request->answer); i++) {
        json_t *row = json_array_get(request->answer, i);
        if (take(&chosen.views,
                 json_count(row, MARK) | (is_unavailable(row) ? 1U << VIEW_ATTENTION : 0)))
            json_array_append(chosen.rows, row);
        json_object_del(row, MARK);
    }
    json_decref(request->answer);
    request->answer = NULL;
    page_answer(request, &(struct page_rows){.count = json_array_size(chosen.rows),
                                             .describe = chosen_row,
                                             .add = add_counts,
                                             .context = &chosen});
    json_decref(chosen.rows);
}
