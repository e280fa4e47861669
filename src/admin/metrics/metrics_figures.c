/* SPDX-License-Identifier: Apache-2.0 */
/* One listing finds all. Names are filtered and escaped behind it, where no client waits. */
#include "admin/metrics/metrics_figures.h"

#include "admin/metrics/metrics_backups.h"
#include "admin/metrics/metrics_gathering.h"
#include "admin/metrics/metrics_page.h"
#include "admin/totals/etcd_voters.h"
#include "admin/views/copies.h"
#include "auth/login/login.h"
#include "auth/user/pattern.h"
#include "base/clock.h"
#include "base/mem.h"
#include "broker/limits/alarm.h"
#include "broker/state/drops.h"
#include "broker/state/memory_use.h"
#include "broker/state/peers.h"
#include "broker/state/pid.h"
#include "broker/state/port.h"
#include "broker/state/product.h"
#include "core/catalog/catalog.h"

#include <stdlib.h>
#include <sys/resource.h>

#define ANSWER_MS 60000U

/* ---- the node ---- */

static void read_log(const struct node *node, struct gathering *all)
{
    struct log_clean_counts cleaned = log_clean_counts(node->log);
    struct log_write_counts written = log_write_counts(node->log);
    uint64_t asked;

    log_sync_times(node->log, &all->syncs);
    log_fetch_counts(node->log, &all->node.log_read_bytes, &asked);
    all->node.log_syncs = written.syncs;
    all->node.log_sync_ns = all->syncs.sum;
    all->node.log_written_bytes = written.bytes;
    all->node.log_bytes = cleaned.total;
    all->node.cleaned_segments = cleaned.segments;
    all->node.moved_bytes = cleaned.moved;
}

static void read_node(const struct node *node, struct node_figures *out)
{
    const struct limits *limits = node_limits(node);
    uint32_t alarms = node_alarms(node);
    uint64_t held = node_bytes_in_use(node);
    uint64_t queued = node_queue_bytes(node);
    struct copies_trouble trouble = copies_count_trouble(node);
    struct rlimit files = {0};

    getrlimit(RLIMIT_NOFILE, &files);
    out->files_max = files.rlim_cur;
    out->open_files = atomic_load(&node->open_files);
    out->open_sockets = atomic_load(&node->open_connections);
    out->memory_bytes = node_memory_used(node);
    held = MIN(held, out->memory_bytes);
    out->memory_max_bytes = limits->memory_bytes;
    out->disk_free_bytes = atomic_load(&node->disk_free_bytes);
    out->disk_free_min_bytes = limits->disk_free_bytes;
    out->started_s = node_date_s(node, node->started_s);
    out->uptime_s = node_uptime_s(node);
    out->memory_alarm = (alarms & ALARM_MEMORY) != 0;
    out->disk_alarm = (alarms & ALARMS_OF_DISK) != 0;
    out->files_alarm = alarm_lacks_descriptors(node);
    out->set_aside = atomic_load(&node->set_aside_messages);
    out->unavailable_queues = trouble.unavailable;
    out->degraded_queues = trouble.degraded;
    out->unsynced_replicas = trouble.unsynced;
    out->queue_bytes = MIN(queued, held);
    out->passing_bytes = held - out->queue_bytes;
    out->other_bytes = out->memory_bytes - held;
    out->connection_bytes = MIN(out->connection_bytes, out->other_bytes);
    out->other_bytes -= out->connection_bytes;
}

/* ---- labels ---- */

static void keep_labels(struct listing *listing, struct figures_row *row,
                        const struct labels *labels)
{
    row->labels = listing_keep(listing, str_of(labels->text, labels->len));
}

/* Of a row whose subject is found by a listing. */
static void label_row(const struct node *node, struct listing *listing, struct figures_row *row)
{
    struct labels labels = {0};
    char text[PID_TEXT_MAX];

    switch (row->subject) {
    case OF_SHARD:
        labels_add(&labels, "shard",
                   str_of(text, (size_t)snprintf(text, sizeof text, "%u", (unsigned)row->id)));
        break;
    case OF_CONNECTION: /* RabbitMQ calls its process so, too */
    case OF_CHANNEL:
        labels_add(&labels, "channel", connection_pid(node, row->id, row->channel, text));
        break;
    case OF_EXCHANGE:
    case OF_QUEUE:
    case OF_REPLICA:
    case OF_STREAM_LAG:
        labels_add(&labels, "vhost", row->vhost);
        labels_add(&labels, row->subject == OF_EXCHANGE ? "exchange" : "queue", row->name);
        break;
    default:
        return;
    }
    keep_labels(listing, row, &labels);
}

void gathering_add_named(struct listing *listing, enum metric_subject subject, const void *numbers,
                         const struct labels *labels)
{
    keep_labels(listing, gathering_add_row(listing, subject, numbers), labels);
}

static void add_build(const struct node *node, struct listing *listing, const char *endpoint)
{
    struct labels build = {0};
    struct labels identity = {0};
    struct reclaim_pin pin;

    labels_add(&build, "rabbitmq_version", str_from_c(node_compatibility(node)->version));
    labels_add(&build, "product_name", product_name(node));
    labels_add(&build, "product_version", product_version(node));
    gathering_add_named(listing, OF_BUILD, NULL, &build);
    labels_add(&identity, "rabbitmq_node", node->settings.name);
    reclaim_pin(node->reclaim, &pin);
    labels_add(&identity, "rabbitmq_cluster", node_cluster_name(node));
    labels_add(&identity, "rabbitmq_cluster_permanent_id", node_cluster_id(node));
    reclaim_unpin(node->reclaim, &pin);
    labels_add(&identity, "rabbitmq_endpoint", str_from_c(endpoint));
    gathering_add_named(listing, OF_IDENTITY, NULL, &identity);
}

static uint64_t count_delivered(const struct counters *counted)
{
    return counted->values[COUNTER_DELIVER] + counted->values[COUNTER_DELIVER_NO_ACK] +
           counted->values[COUNTER_GET] + counted->values[COUNTER_GET_NO_ACK];
}

static void add_queue_types(struct listing *listing, const char *protocol,
                            struct kind_figures *types)
{
    for (enum queue_type type = 0; type < QUEUE_TYPES; type++) {
        struct labels labels = {0};
        if (type != QUEUE_STREAM && strcmp(protocol, "stream") == 0)
            continue;
        types[type].delivered = count_delivered(&types[type].counted);
        labels_add(&labels, "protocol", str_from_c(protocol));
        labels_add(&labels, "queue_type", str_from_c(queue_type_module(type)));
        gathering_add_named(listing, OF_QUEUE_TYPE, &types[type], &labels);
    }
}

static void add_protocols(const struct node *node, struct listing *listing, struct gathering *all)
{
    const char *const *names = node->settings.protocol_labels;

    for (uint32_t i = 0; i < PROTOCOL_LABELS && names[i]; i++) {
        struct labels labels = {0};
        all->protocols[i].delivered = count_delivered(&all->protocols[i].counted);
        labels_add(&labels, "protocol", str_from_c(names[i]));
        gathering_add_named(listing, OF_PROTOCOL, &all->protocols[i], &labels);
        gathering_add_named(listing, OF_MESSAGE_SIZES, &all->sizes[i], &labels);
        add_queue_types(listing, names[i], all->deliveries[i]);
    }
}

static void add_dead_letters(struct listing *listing, struct gathering *all)
{
    for (uint32_t i = 0; i < QUEUE_KINDS; i++) {
        struct labels labels = {0};
        labels_add(&labels, "queue_type", str_from_c(queue_kinds[i].type));
        labels_add(&labels, "dead_letter_strategy", str_from_c(queue_kinds[i].strategy));
        gathering_add_named(listing, OF_DEAD_LETTERS, &all->kinds[i], &labels);
    }
}

static void add_stream_protocol(struct listing *listing, const struct gathering *all)
{
    struct labels labels = {0};

    labels_add(&labels, "protocol", STR("stream"));
    gathering_add_named(listing, OF_STREAM_ANSWERS, all->stream_answers, &labels);
}

static void add_peers(const struct node *node, struct listing *listing, struct node_figures *out)
{
    /* Erlang's numbers for the state of a link. */
    static const uint64_t pending = 1;
    static const uint64_t up = 3;
    struct peer_facts peer;
    struct reclaim_pin pin;
    struct hamt_iter iter;

    reclaim_pin(node->reclaim, &pin);
    peers_iter_init(&iter, node);
    while (peer_next(&iter, &peer)) {
        bool is_heard = peer_is_heard(node, peer.home);
        struct labels labels = {0};
        if (peer.home == node->home)
            continue;
        out->unreachable_peers += !is_heard;
        labels_add(&labels, "peer", peer.name);
        gathering_add_named(listing, OF_PEER, is_heard ? &up : &pending, &labels);
    }
    reclaim_unpin(node->reclaim, &pin);
}

static void add_drops(const struct node *node, struct listing *listing)
{
    for (enum drop_reason reason = 0; reason < DROP_REASONS; reason++) {
        uint64_t *count = listing_reserve(listing, sizeof *count);
        struct labels labels = {0};
        *count = drops_total(node, reason);
        labels_add(&labels, "reason", str_from_c(drop_reason_name(reason)));
        gathering_add_named(listing, OF_DROP_REASON, count, &labels);
    }
}

/* Sources are known only while an administrator wants them told apart. */
static void add_logins(const struct node *node, struct listing *listing, bool by_source)
{
    size_t count;
    struct attempt_source *sources = attempts_copy(login_attempts(node->logins), by_source, &count);

    for (size_t i = 0; i < count; i++) {
        struct login_figures *figures = listing_reserve(listing, sizeof *figures);
        struct labels labels = {0};
        figures->succeeded = sources[i].succeeded;
        figures->failed = sources[i].failed;
        figures->all = figures->succeeded + figures->failed;
        if (by_source) {
            labels_add(&labels, "remote_address", str_from_c(sources[i].address));
            labels_add(&labels, "username", str_from_c(sources[i].user));
        }
        labels_add(&labels, "protocol", str_from_c(sources[i].protocol));
        gathering_add_named(listing, by_source ? OF_LOGIN_SOURCE : OF_LOGINS, figures, &labels);
    }
    mem_free(sources);
}

static void add_vhost(struct listing *listing, const struct vhost *vhost)
{
    struct labels labels = {0};
    struct figures_row *row = gathering_add_row(listing, OF_VHOST, NULL);

    labels_add(&labels, "vhost", vhost->name);
    keep_labels(listing, row, &labels);
}

static void add_declared_exchanges(struct listing *listing, const struct vhost *vhost)
{
    const struct exchange *exchange;
    struct hamt_iter iter;

    hamt_iter_init(&iter, &catalog_view(vhost)->exchanges);
    while ((exchange = view_next_exchange(&iter))) {
        struct declared_figures *figures;
        struct labels labels = {0};
        if (exchange->internal || exchange->name.len == 0)
            continue;
        figures = listing_reserve(listing, sizeof *figures);
        figures->bindings = exchange->bindings_from.count;
        labels_add(&labels, "vhost", vhost->name);
        labels_add(&labels, "exchange", exchange->name);
        labels_add(&labels, "type", str_from_c(exchange_type_name(exchange->type)));
        gathering_add_named(listing, OF_DECLARED_EXCHANGE, figures, &labels);
    }
}

static void add_declared(const struct node *node, struct listing *listing, uint64_t subjects)
{
    const struct vhost *vhost;
    struct reclaim_pin pin;
    struct hamt_iter iter;

    if (!(subjects & (SUBJECT_BIT(OF_VHOST) | SUBJECT_BIT(OF_DECLARED_EXCHANGE))))
        return;
    reclaim_pin(node->reclaim, &pin);
    hamt_iter_init(&iter, catalog_vhosts(node->catalog));
    while ((vhost = catalog_next_vhost(&iter))) {
        add_vhost(listing, vhost);
        add_declared_exchanges(listing, vhost);
    }
    reclaim_unpin(node->reclaim, &pin);
}

static void add_single_rows(const struct node *node, struct listing *listing, struct gathering *all)
{
    static const struct labels none = {0};

    gathering_add_named(listing, OF_NODE, &all->node, &none);
    gathering_add_named(listing, OF_SYNC_TIMES, &all->syncs, &none);
    add_protocols(node, listing, all);
    add_dead_letters(listing, all);
    add_stream_protocol(listing, all);
    add_peers(node, listing, &all->node);
    add_drops(node, listing);
    if (!all->sums)
        return;
    gathering_sum_up(all);
    gathering_add_named(listing, OF_CONNECTION, &all->connections, &none);
    gathering_add_named(listing, OF_CHANNEL, &all->channels, &none);
    gathering_add_named(listing, OF_EXCHANGE, &all->exchanges, &none);
    gathering_add_named(listing, OF_QUEUE, &all->queues, &none);
    gathering_add_named(listing, OF_REPLICA, &all->replicas, &none);
}

/* ---- rows in order ---- */

bool figures_wish_has(const struct figures_wish *wish, struct str vhost, const struct str *queue)
{
    bool is_in = !wish->vhosts;

    for (size_t i = 0; i < wish->vhost_count; i++)
        is_in |= str_equals(wish->vhosts[i], vhost);
    return is_in && (!queue || !wish->queues || pattern_matches(wish->queues, *queue));
}

static bool is_wished(const struct figures_wish *wish, const struct figures_row *row)
{
    if (row->subject != OF_QUEUE && row->subject != OF_REPLICA && row->subject != OF_STREAM_LAG &&
        row->subject != OF_EXCHANGE)
        return true;
    return figures_wish_has(wish, row->vhost, row->subject == OF_EXCHANGE ? NULL : &row->name);
}

static int compare_rows(const void *a, const void *b)
{
    const struct figures_row *one = a;
    const struct figures_row *two = b;
    int order;

    if (one->subject != two->subject)
        return one->subject < two->subject ? -1 : 1;
    if (one->id != two->id)
        return one->id < two->id ? -1 : 1;
    if (one->channel != two->channel)
        return one->channel < two->channel ? -1 : 1;
    order = str_compare(one->vhost, two->vhost);
    return order ? order : str_compare(one->name, two->name);
}

/* Each shard has a part of what was published to an exchange. What changed its shard meanwhile, or was made anew, may be
 * there twice (listing.h): Prometheus wants one line. */
static bool joins(struct figures_row *last, const struct figures_row *row)
{
    const uint64_t listed = SUBJECT_BIT(OF_CONNECTION) | SUBJECT_BIT(OF_CHANNEL) |
                            SUBJECT_BIT(OF_QUEUE) | SUBJECT_BIT(OF_REPLICA) |
                            SUBJECT_BIT(OF_STREAM_LAG) | SUBJECT_BIT(OF_EXCHANGE);
    const struct exchange_figures *part;
    struct exchange_figures *sum;

    if (!(SUBJECT_BIT(row->subject) & listed) || compare_rows(last, row) != 0)
        return false;
    if (row->subject != OF_EXCHANGE)
        return true;
    sum = (struct exchange_figures *)(uintptr_t)last->numbers;
    part = (const struct exchange_figures *)row->numbers;
    sum->published += part->published;
    sum->outcomes.confirmed += part->outcomes.confirmed;
    sum->outcomes.returned += part->outcomes.returned;
    sum->outcomes.dropped += part->outcomes.dropped;
    return true;
}

static void put_in_order(const struct figures_wish *wish, struct figures *out)
{
    size_t count = out->listing->count;
    size_t kept = 0;

    qsort(out->rows, count, sizeof *out->rows, compare_rows);
    for (size_t i = 0; i < count; i++)
        if (is_wished(wish, &out->rows[i]) &&
            (kept == 0 || !joins(&out->rows[kept - 1], &out->rows[i])))
            out->rows[kept++] = out->rows[i];
    for (size_t i = 0, subject = 0; subject <= METRIC_SUBJECTS; subject++) {
        while (i < kept && out->rows[i].subject < subject)
            i++;
        out->first[subject] = i;
    }
}

/* ---- collecting ---- */

bool figures_collect(struct request *request, const struct figures_wish *wish, struct figures *out)
{
    const struct node *node = request->node;
    struct gathering *all = gathering_new(wish);
    struct listing *listing;
    int rc;

    if (node->log)
        all->last_sync_ns = log_write_counts(node->log).last_sync_ns;
    rc = listing_collect(request->node, &all->collector, all, ANSWER_MS, &listing);
    if (rc != 0) {
        request_end(request, rc);
        return false;
    }
    if (wish->has_pairs && !gathering_add_pairs(request, wish, listing)) {
        listing_free(listing);
        return false;
    }
    read_node(node, &all->node);
    etcd_voters_count(request, &all->node.etcd_voters_online, &all->node.etcd_voters_missing);
    if (node->log)
        read_log(node, all);
    add_build(node, listing, wish->endpoint);
    add_single_rows(node, listing, all);
    add_declared(node, listing, wish->subjects);
    add_logins(node, listing, false);
    if (wish->subjects & SUBJECT_BIT(OF_LOGIN_SOURCE))
        add_logins(node, listing, true);
    if (wish->subjects & (SUBJECT_BIT(OF_DYNAMIC_SHOVELS) | SUBJECT_BIT(OF_BRIDGE)))
        gathering_add_bridges(request->node, listing);
    if (wish->subjects & (SUBJECT_BIT(OF_SHARE) | SUBJECT_BIT(OF_SHARE_KIND)))
        gathering_add_shares(request->node, listing);
    if (wish->subjects & SUBJECT_BIT(OF_FINDINGS))
        gathering_add_findings(request, listing);
    gathering_add_backups(request, listing);
    *out = (struct figures){.listing = listing, .rows = listing->rows};
    put_in_order(wish, out);
    for (size_t i = 0; i < out->first[METRIC_SUBJECTS]; i++)
        if (!out->rows[i].labels.data)
            label_row(node, listing, &out->rows[i]);
    return true;
}

void figures_free(struct figures *figures)
{
    listing_free(figures->listing);
}
