/* SPDX-License-Identifier: Apache-2.0 */
/* The order in which a node comes to life. */
#include "server/node/served_node.h"

#include "auth/login/login.h"
#include "backup/lineage.h"
#include "backup/rescue.h"
#include "base/bug.h"
#include "base/compare.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/control/administration.h"
#include "broker/exchange/divided.h"
#include "broker/metadata/agreed.h"
#include "broker/node/life.h"
#include "broker/node/recover.h"
#include "cluster/etcd/roll.h"
#include "io/tls_trust_store.h"
#include "links/run/bridges.h"
#include "proto/peer/peers.h"
#include "server/node/client_ports.h"
#include "server/node/cluster_state.h"
#include "server/node/control.h"
#include "server/node/definitions_queues.h"
#include "server/node/former_state.h"
#include "server/node/store.h"
#include "server/node/stream_directory.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>
#include "admin/jobs/span_export.h"

/* Clients wait so long at most for links to other nodes. */
#define LINKS_MS 3000U

uint16_t shards_of(const struct settings *settings)
{
    if (settings->shards)
        return (uint16_t)settings->shards;
    return (uint16_t)MIN(settings->cores, SHARDS_MAX - 1U);
}

uint16_t log_streams_of(const struct settings *settings)
{
    return shard_count(&(struct node_settings){.shards = shards_of(settings), .has_links = true});
}

#ifdef TOKKI_FAULTS
/* A test cannot declare four million queues. */
static uint32_t shard_queues(void)
{
    const char *text = getenv("TOKKI_SHARD_QUEUES");
    return text ? (uint32_t)strtoul(text, NULL, 10) : 0;
}
#else
static uint32_t shard_queues(void)
{
    return 0;
}
#endif

/* Who names a user for those without a name wants them to come in, as RabbitMQ 4 lets them. */
static struct sasl_settings sasl_of(const struct settings *settings)
{
    const char *user = settings->anonymous_user ? settings->anonymous_user : "guest";
    const char *password = settings->anonymous_password ? settings->anonymous_password : "guest";
    uint32_t offered = settings->mechanisms;

    if (offered == 0 && settings->anonymous_user)
        offered = 1U << SASL_PLAIN | 1U << SASL_AMQPLAIN | 1U << SASL_ANONYMOUS;
    if (strcmp(user, "none") == 0)
        offered &= ~(1U << SASL_ANONYMOUS);
    return (struct sasl_settings){.offered = offered,
                                  .anonymous_user = str_from_c(user),
                                  .anonymous_password = str_from_c(password),
                                  .name_source = settings->name_source,
                                  .name_index = settings->name_index};
}

static struct str queue_locator_of(const struct settings *settings)
{
    if (settings->queue_leader_locator)
        return str_from_c(settings->queue_leader_locator);
    return settings->queue_master_locator ? str_from_c(settings->queue_master_locator) : STR("");
}

/* Metrics list AMQP 0-9-1 first, and then the others by name. */
static void list_labels(const char *labels[PROTOCOL_LABELS])
{
    size_t count = 0;

    labels[count++] = "amqp091";
    for (const struct protocol_module *const *module = protocol_modules; *module; module++)
        for (size_t i = 0; i < ARRAY_LEN((*module)->labels) && (*module)->labels[i]; i++) {
            BUG_ON(count == PROTOCOL_LABELS, "the protocols have more than %u labels",
                   PROTOCOL_LABELS);
            labels[count++] = (*module)->labels[i];
        }
    qsort(labels + 1, count - 1, sizeof *labels, compare_c_strings);
}

/* Most keys have written settings->node themselves. This adds what follows from several of them. */
static struct node_settings node_settings_of(const struct settings *settings, struct str name)
{
    struct node_settings node = settings->node;

    node.shards = shards_of(settings);
    node.has_links = true;
    node.limits = settings->limits;
    node.shard_queues = shard_queues();
    node.name = name;
    if (node.cluster_name.len == 0)
        node.cluster_name = name;
    if (node.event_vhost.len == 0)
        node.event_vhost = node.defaults.vhost;
    node.are_events_amqp10 = str_equals(str_from_c(settings->event_protocol), STR("amqp_1_0"));
    node.queue_locator = queue_locator_of(settings);
    node.defaults.hashing = node.passwords.hashing;
    node.defaults.of_vhosts = settings->vhost_defaults;
    node.defaults.of_vhost_count = settings->vhost_default_count;
    node.sasl = sasl_of(settings);
    node.loopback_users = settings->loopback_users;
    node.loopback_user_count = settings->loopback_user_count;
    node.backends = &settings->backends;
    list_labels(node.protocol_labels);
    return node;
}

static void init_protocols(struct node *node, const struct settings *settings)
{
    for (size_t i = 0; protocol_modules[i]; i++)
        if (protocol_modules[i]->init)
            protocol_modules[i]->init(node, settings->of_protocols[i]);
}

static void start_protocols(struct node *node)
{
    for (size_t i = 0; protocol_modules[i]; i++)
        if (protocol_modules[i]->start)
            protocol_modules[i]->start(node);
}

static void fini_protocols(struct node *node)
{
    for (size_t i = 0; protocol_modules[i]; i++)
        if (protocol_modules[i]->fini)
            protocol_modules[i]->fini(node);
}

/* What the data directory holds becomes the node's state, and the log goes on behind it. */
static int load(struct node *node, const struct settings *settings, const struct cluster_seat *seat,
                struct lines *errors)
{
    struct log_error error = {0};
    struct log_events events;
    int rc;

    if ((rc = former_state_save(node, &seat->check, settings->data_dir, errors)) != 0)
        return rc;
    rc = node_recover_checked(node, &seat->check, &error);
    if (rc == 0)
        rc = lineage_check(settings->data_dir, node->log);
    if (rc == 0) {
        rescue_last_write(node->log, settings->data_dir);
        node_log_events(node, &events);
        log_set_events(node->log, &events);
        rc = log_start(node->log, &error);
    }

    if (rc != 0) {
        store_complain(settings, &error, rc, errors);
        return rc;
    }
    node_await_recovery(node);
    if (!log_report_name(node->log))
        return 0;
    if (log_has_dropped(node->log))
        log_warn("the data directory was recovered with data loss; see the report", "file=%s/%s",
                 settings->data_dir, log_report_name(node->log));
    else
        log_warn("the data directory was repaired, and no message was lost; see the report",
                 "file=%s/%s", settings->data_dir, log_report_name(node->log));
    /* A checkpoint now, so that the next start does not read the damage
     * again and needs no --recover. */
    atomic_store(&node->wants_checkpoint, true);
    return 0;
}

static int open_to_clients(struct node *node, const struct settings *settings,
                           struct served_node *out, struct lines *errors)
{
    int rc = node_serve(node);

    if (rc == 0)
        rc = partition_watch_start(node, settings, &out->partitions);
    if (rc != 0)
        lines_add(errors, "cannot listen: %s", err_text(rc));
    return rc;
}

static void end_wait_for_definitions(struct node *node)
{
    atomic_store(&node->awaits_definitions, false);
    for (uint16_t i = 0; i < node->shards->count; i++)
        shard_wake(node->shards->shards[i]);
}

/* The node runs; before this nobody could see that it has not everything yet. */
static int serve_clients(struct node *node, const struct settings *settings,
                         struct definitions_file *definitions,
                         const struct node_preparation *preparation, struct served_node *out,
                         struct lines *errors)
{
    int rc = definitions_file_import_restored(settings, node, errors);

    definitions->is_first_start = preparation->is_first_start;
    if (rc == 0)
        rc = definitions_file_import(definitions, node, errors);
    if (rc != 0)
        return rc;
    end_wait_for_definitions(node);
    preparation->run(preparation->context, node);
    peers_await(node, LINKS_MS);
    if (!definitions->has_queues_left)
        node_start_divisions(node, preparation->is_first_start);
    start_protocols(node);
    if (node_set_drained(node, false) != 0) /* a restart ends maintenance mode */
        log_warn("the other nodes still see this node in maintenance mode; run 'rabbitmq-upgrade "
                 "revive'",
                 "%s", "");
    client_ports_advertise(node);
    rc = definitions_queues_start(definitions, node, &out->queues, errors);
    if (rc == 0)
        rc = open_to_clients(node, settings, out, errors);
    if (rc != 0) {
        definitions_queues_stop(out->queues);
        preparation->run(preparation->context, NULL);
    }
    return rc;
}

static int open_trust_store(const struct settings *settings, struct served_node *out,
                            struct lines *errors)
{
    char error[HTTP_ERROR_MAX];
    int rc = 0;

    out->trust_store = mem_alloc_zero(sizeof *out->trust_store);
    out->trust_store->directory = settings->trust_store;
    if (settings->trust_provider.url && !settings->node.is_witness)
        rc = trust_provider_start(&settings->trust_provider, &out->trust_store->provider, error);
    if (rc != 0)
        lines_add(errors, "trust_store.url: %s", error);
    return rc;
}

static void close_trust_store(struct trust_store *store)
{
    if (store)
        trust_provider_stop(store->provider);
    mem_free(store);
}

static int serve(struct node *node, const struct settings *settings,
                 const struct cluster_seat *seat, struct definitions_file *definitions,
                 const struct node_preparation *preparation, struct served_node *out,
                 struct lines *errors)
{
    struct replicas_settings replicas = settings->replicas;
    int rc = open_trust_store(settings, out, errors);

    if (rc == 0)
        rc = client_ports_open(node, settings, out->trust_store, preparation->plugins_file, errors);
    if (rc == 0)
        rc = load(node, settings, seat, errors);
    if (rc != 0)
        return rc;
    rc = disk_watch_start(node, (struct volume_paths){settings->data_dir, settings->stream_dir},
                          &out->watch);
    replicas.size_hint = settings->formation.size_hint;
    replicas_configure(node, &replicas);
    control_start(node);
    init_protocols(node, settings);
    bridges_attach(node, &settings->links, node->log ? settings->data_dir : NULL);
    if (seat->cookie)
        peers_start(node, seat->cookie);
    atomic_store(&node->awaits_definitions,
                 definitions->count > 0 || definitions_file_is_restored(settings));
    if (rc == 0)
        rc = node_start(node);
    if (rc != 0) {
        disk_watch_stop(out->watch);
        lines_add(errors, "cannot start threads: %s", err_text(rc));
        return rc;
    }
    rc = serve_clients(node, settings, definitions, preparation, out, errors);
    if (rc != 0) {
        disk_watch_stop(out->watch);
        (void)node_stop(node);
        return rc;
    }
    out->spans = span_export_start(node, settings->otlp_traces_url, &settings->otlp_tls);
    return 0;
}

/* What the definitions bring needs no default. */
static int make_node(const struct settings *settings, struct node_settings *node_settings,
                     struct patience patience, struct definitions_file *definitions,
                     struct node **node, struct lines *errors)
{
    bool is_restored = definitions_file_is_restored(settings);
    int rc = definitions_file_fetch(settings, patience, definitions, errors);

    if (rc != 0)
        return rc;
    node_settings->defaults.has_vhosts = definitions->definitions.has_vhosts || is_restored;
    node_settings->defaults.has_users = definitions->definitions.has_users || is_restored;
    node_settings->defaults.has_import = definitions->count > 0;
    rc = node_new(node_settings, node);
    if (rc != 0)
        lines_add(errors, "cannot set up the node: %s", err_text(rc));
    return rc;
}

int served_node_start(const struct settings *settings, struct str name,
                      const struct cluster_seat *seat, struct log *log, struct log *spill,
                      const struct node_preparation *preparation, struct served_node *out,
                      struct lines *errors)
{
    struct node_settings node_settings = node_settings_of(settings, name);
    struct definitions_file definitions = {0};
    struct node *node = NULL;
    int rc;

    *out = (struct served_node){0};
    node_settings.log = log;
    node_settings.spill = spill;
    node_settings.agreed = seat->agreed;
    node_settings.home = seat->home;
    node_settings.history = seat->history;
    rc = stream_directory_open(settings, &node_settings.stream_disk, errors);
    if (rc == 0)
        rc =
            make_node(settings, &node_settings, preparation->patience, &definitions, &node, errors);
    if (rc != 0) {
        log_free(log);
        log_free(spill);
    } else {
        rc = serve(node, settings, seat, &definitions, preparation, out, errors);
    }
    definitions_file_fini(&definitions);
    if (rc == 0) {
        out->node = node;
        if (preparation->runs_links)
            bridges_start(node);
        return 0;
    }
    agreed_close(seat->agreed);
    fini_protocols(node);
    bridges_detach(node);
    node_free(node);
    close_trust_store(out->trust_store);
    disk_free(node_settings.stream_disk);
    *out = (struct served_node){0};
    return rc;
}

void served_node_limit_waiting(const struct served_node *self)
{
    struct node *node = self->node;

    if (!node)
        return;
    atomic_store(&node->is_about_to_stop, true);
    disk_limit_waiting(log_disk(node->log));
    disk_limit_waiting(log_disk(node->spill));
    if (node->settings.stream_disk)
        disk_limit_waiting(node->settings.stream_disk);
}

static void *stop_spans(void *spans)
{
    span_export_stop(spans);
    return NULL;
}

static void *stop_logins(void *logins)
{
    login_service_free(logins);
    return NULL;
}

static void *stop_trust_store(void *store)
{
    close_trust_store(store);
    return NULL;
}

/* The backends and the trust store's provider read their TLS files for each new connection. */
static void free_stopped(struct served_node *self, struct stop_guard *guard)
{
    struct disk *stream_disk = self->node->settings.stream_disk;

    agreed_close(self->node->agreed);
    fini_protocols(self->node);
    bridges_detach(self->node);
    stop_guard_run(guard, "requests to an authentication backend", stop_logins, self->node->logins);
    if (guard->has_abandoned)
        return;
    self->node->logins = NULL;
    node_free(self->node);
    stop_guard_run(guard, "downloading the trust store", stop_trust_store, self->trust_store);
    disk_free(stream_disk);
}

int served_node_stop(struct served_node *self, const struct settings *settings,
                     struct stop_guard *guard)
{
    int rc;

    definitions_queues_stop(self->queues);
    partition_watch_stop(self->partitions);
    disk_watch_stop(self->watch);
    stop_guard_run(guard, "the export of OpenTelemetry spans", stop_spans, self->spans);
    bridges_stop(self->node);
    rc = node_stop(self->node);
    if (self->node->agreed)
        cluster_state_save(settings->data_dir, self->node);
    stream_directory_mark(settings);
    agreed_disconnect(self->node->agreed);
    if (!guard->has_abandoned)
        free_stopped(self, guard);
    *self = (struct served_node){0};
    return rc;
}
