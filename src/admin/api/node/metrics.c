/* SPDX-License-Identifier: Apache-2.0 */
/* Pages for Prometheus: figures are gathered first, then their lines are written while the client takes them. */
#include "admin/api/routes.h"
#include "admin/metrics/metrics_page.h"
#include "admin/metrics/metrics_table.h"
#include "auth/user/pattern.h"
#include "base/mem.h"
#include "broker/state/node.h"

#define PAGE_BYTES 65536U
#define VHOSTS_MAX 64U
#define FAMILIES_MAX 64U
#define PATTERN_BYTES_MAX 2000U

/* ---- which metrics ---- */

enum page_kind { PAGE_OF_SUMS, PAGE_OF_OBJECTS, PAGE_OF_FAMILIES, PAGE_OF_MEMORY };

struct chosen {
    enum page_kind kind;
    const char *families[FAMILIES_MAX];
    size_t family_count;
};

static bool is_asked_for(const struct chosen *chosen, const char *families)
{
    for (size_t i = 0; i < chosen->family_count && families; i++)
        if (str_has_word(str_from_c(families), str_from_c(chosen->families[i])))
            return true;
    return false;
}

static bool is_shown(const struct chosen *chosen, const struct metric *metric)
{
    uint32_t flags = metric->flags;

    if (flags & METRIC_ALWAYS)
        return true;
    if (chosen->kind == PAGE_OF_MEMORY || (flags & METRIC_OF_MEMORY))
        return chosen->kind == PAGE_OF_MEMORY && (flags & METRIC_OF_MEMORY);
    if (flags & (chosen->kind == PAGE_OF_SUMS ? METRIC_ONLY_IN_ROWS : METRIC_ONLY_IN_SUMS))
        return false;
    if (chosen->kind == PAGE_OF_FAMILIES)
        return is_asked_for(chosen, metric->family) || is_asked_for(chosen, metric->other_families);
    return !(flags & METRIC_OF_CLUSTER);
}

/* ---- writing ---- */

/* Owner: the request, then the answer's connection. Freed by: free_answer. */
struct metrics_answer {
    struct answer_source source;
    enum page_kind kind;
    bool shows_pairs;
    struct figures figures;
    size_t metric; /* the next line: of this one ... */
    size_t row;    /* ... and this row */
    struct metrics_page page;
    size_t sent; /* of the page */
    bool shown[];
};

static struct metric metric_at(const struct metrics_answer *answer, size_t index)
{
    struct metric metric = metrics[index];

    if (answer->shows_pairs && metric.pair_subject != 0) {
        metric.subject = metric.pair_subject;
        metric.number = metric.pair_counter;
    }
    return metric;
}

static struct metric_name name_of(const struct metrics_answer *answer, const struct metric *metric)
{
    const char *prefix = "rabbitmq_";

    if (metric->flags & METRIC_OURS)
        prefix = "tokkimq_";
    else if (metric->flags & METRIC_NO_PREFIX)
        prefix = "";
    else if (metric->flags & METRIC_OF_CLUSTER)
        prefix = "rabbitmq_cluster_";
    else if (answer->kind == PAGE_OF_FAMILIES && !(metric->flags & METRIC_ALWAYS))
        prefix = "rabbitmq_detailed_";
    return (struct metric_name){prefix, metric->name, MAX(metric->per_unit, 1U)};
}

static void write_type(struct metrics_page *page, const struct metric_name *name,
                       const struct figures_row *row)
{
    struct labels labels = {.len = row->labels.len};

    memcpy(labels.text, row->labels.data, row->labels.len);
    labels_add(&labels, "queue_type", str_from_c(queue_type_module(row->type)));
    labels_add(&labels, "membership", STR("leader"));
    page_add_value(page, name, str_of(labels.text, labels.len), 1);
}

static void write_row(struct metrics_page *page, const struct metric *metric,
                      const struct metric_name *name, const struct figures_row *row)
{
    if (row->is_follower && ((metric->flags & METRIC_IS_1) || row->numbers[metric->number] == 0))
        return;
    if (metric->ranges)
        page_add_histogram(page, name, row->labels, metric->ranges,
                           (const struct histogram_counts *)row->numbers);
    else if (metric->flags & METRIC_TELLS_TYPE)
        write_type(page, name, row);
    else if (metric->flags & METRIC_IS_1)
        page_add_value(page, name, row->labels, 1);
    else if (!(metric->flags & METRIC_NOT_0) || row->numbers[metric->number] != 0)
        page_add_value(page, name, row->labels, row->numbers[metric->number]);
}

/* As many lines of one metric as there is room for, at least one. False: it has no more. */
static bool write_metric(struct metrics_answer *answer, const struct metric *metric)
{
    struct metric_name name = name_of(answer, metric);
    size_t first = answer->figures.first[metric->subject];
    size_t count = answer->figures.first[metric->subject + 1] - first;

    if (answer->row == 0 && count > 0)
        page_add_head(&answer->page, &name, metric->type, metric->help);
    while (answer->row < count) {
        write_row(&answer->page, metric, &name, &answer->figures.rows[first + answer->row++]);
        if (!page_has_room(&answer->page))
            break;
    }
    return answer->row < count;
}

static void write_page(struct metrics_answer *answer)
{
    answer->page.len = 0;
    answer->sent = 0;
    while (answer->metric < metric_count && page_has_room(&answer->page)) {
        const struct metric metric = metric_at(answer, answer->metric);

        if (!answer->shown[answer->metric] || !write_metric(answer, &metric)) {
            answer->metric++;
            answer->row = 0;
        }
    }
}

static size_t read_answer(struct answer_source *source, char *out, size_t max)
{
    struct metrics_answer *answer = CONTAINER_OF(source, struct metrics_answer, source);
    size_t len;

    if (answer->sent == answer->page.len)
        write_page(answer);
    len = MIN(max, answer->page.len - answer->sent);
    memcpy(out, answer->page.text + answer->sent, len);
    answer->sent += len;
    return len;
}

static void free_answer(struct answer_source *source)
{
    struct metrics_answer *answer = CONTAINER_OF(source, struct metrics_answer, source);

    figures_free(&answer->figures);
    mem_free(answer->page.text);
    mem_free(answer);
}

/* ---- requests ---- */

/* `wish` says which objects. */
static void answer_metrics(struct request *request, const struct chosen *chosen,
                           struct figures_wish *wish)
{
    struct metrics_answer *answer = mem_alloc_zero(sizeof *answer + metric_count);

    answer->source = (struct answer_source){read_answer, free_answer};
    answer->kind = chosen->kind;
    answer->shows_pairs = !wish->sums && request->node->settings.counts_pairs;
    for (size_t i = 0; i < metric_count; i++) {
        answer->shown[i] = is_shown(chosen, &metrics[i]);
        if (!answer->shown[i])
            continue;
        wish->subjects |= SUBJECT_BIT(metric_at(answer, i).subject);
        wish->has_pairs |= answer->shows_pairs && metrics[i].pair_subject != 0;
        wish->parts_memory |= (metrics[i].flags & METRIC_OF_MEMORY) != 0;
        wish->walks_messages |= (metrics[i].flags & METRIC_WALKS) != 0;
    }
    if (!figures_collect(request, wish, &answer->figures)) {
        mem_free(answer);
        return;
    }
    answer->page.text = mem_alloc(PAGE_BYTES);
    answer->page.capacity = PAGE_BYTES;
    request_answer_source(request, METRICS_TYPE, &answer->source);
}

static void get_metrics(struct request *request)
{
    const char *source = request->node->settings.not_in_metrics;
    struct figures_wish wish = {.sums = true, .endpoint = "aggregated"};
    struct pattern pattern = {0};
    char error[256];

    if (source && pattern_init(&pattern, str_from_c(source), error, sizeof error) == 0)
        wish.not_in_sums = &pattern;
    answer_metrics(request, &(struct chosen){.kind = PAGE_OF_SUMS}, &wish);
    pattern_fini(&pattern);
}

static void get_metrics_per_object(struct request *request)
{
    answer_metrics(request, &(struct chosen){.kind = PAGE_OF_OBJECTS},
                   &(struct figures_wish){.endpoint = "per-object"});
}

static void get_metrics_of_memory(struct request *request)
{
    answer_metrics(request, &(struct chosen){.kind = PAGE_OF_MEMORY},
                   &(struct figures_wish){.sums = true, .endpoint = "memory-breakdown"});
}

/* RabbitMQ's texts. False: the request is refused. */
static bool read_pattern(struct request *request, const char *text, struct pattern *out)
{
    char error[256];

    if (strlen(text) > PATTERN_BYTES_MAX) {
        request_refuse(request, REQUEST_BAD, "'queue' regex too long");
        return false;
    }
    if (pattern_init(out, str_from_c(text), error, sizeof error) == 0)
        return true;
    request_refuse(request, REQUEST_BAD, "Invalid 'queue' regex: %s", error);
    return false;
}

static void get_metrics_in_detail(struct request *request)
{
    struct chosen chosen = {.kind = PAGE_OF_FAMILIES};
    struct figures_wish wish = {.endpoint = "detailed"};
    const char *queue = request_argument(request, "queue");
    const char *names[VHOSTS_MAX];
    struct str vhosts[VHOSTS_MAX];
    struct pattern pattern;

    chosen.family_count = request_arguments(request, "family", chosen.families, FAMILIES_MAX);
    wish.vhost_count = request_arguments(request, "vhost", names, VHOSTS_MAX);
    for (size_t i = 0; i < wish.vhost_count; i++)
        vhosts[i] = str_from_c(names[i]);
    if (wish.vhost_count > 0)
        wish.vhosts = vhosts;
    if (!queue || !queue[0]) {
        answer_metrics(request, &chosen, &wish);
        return;
    }
    if (!read_pattern(request, queue, &pattern))
        return;
    wish.queues = &pattern;
    answer_metrics(request, &chosen, &wish);
    pattern_fini(&pattern);
}

/* ---- routes ---- */

static const struct admin_operation metrics_operations[] = {
    ROUTE("GET", "/metrics", get_metrics, FOR_SCRAPERS, .help = "Prometheus metrics, aggregated"),
    ROUTE("GET", "/metrics/per-object", get_metrics_per_object, FOR_SCRAPERS,
          .help = "Prometheus metrics for each object"),
    ROUTE("GET", "/metrics/detailed", get_metrics_in_detail, FOR_SCRAPERS,
          .help = "selected Prometheus metric families; ?family, vhost, queue"),
    ROUTE("GET", "/metrics/memory-breakdown", get_metrics_of_memory, FOR_SCRAPERS,
          .help = "memory breakdown as Prometheus metrics"),
};
const struct route_table metrics_routes = ROUTE_TABLE(metrics_operations);
