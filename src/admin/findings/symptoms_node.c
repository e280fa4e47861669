/* SPDX-License-Identifier: Apache-2.0 */
/* The symptoms that need no look at a queue: alarms, missing nodes and replicas, certificates, limits and links. */
#include "admin/findings/symptoms.h"

#include "admin/http/open_ports.h"
#include "admin/views/copies.h"
#include "backup/repository/status.h"
#include "backup/settings.h"
#include "base/mem.h"
#include "broker/limits/entry.h"
#include "broker/limits/share.h"
#include "broker/metadata/agreed.h"
#include "broker/remote/replicas.h"
#include "broker/state/memory_use.h"
#include "broker/state/peers.h"
#include "broker/state/port.h"
#include "broker/state/usage.h"
#include "broker/stats/forecast.h"
#include "io/tls_certificates.h"
#include "links/run/bridges.h"

#include <limits.h>
#include <stdio.h>

#define ALARM_SOON_S 7200
#define CERTIFICATE_SOON_S (30LL * 86400)
#define CRL_SOON_DIVISOR 10
#define CERTIFICATES_KEPT_MS 30000U
/* A backup is overdue after two intervals and so much more. */
#define BACKUP_GRACE_S 10U
#define NO_VHOST str_of(NULL, 0)

/* ---- alarms ---- */

static void add_forecast(const struct node *node, struct listing *symptoms, enum finding_type type,
                         double seconds)
{
    if (seconds > 0 && seconds < ALARM_SOON_S)
        symptom_add(symptoms, type, NO_VHOST, node->settings.name)->figures[0] = seconds;
}

static void add_alarms(struct node *node, struct listing *symptoms)
{
    const struct limits *limits = node_limits(node);
    struct str name = node->settings.name;

    if (node_alarms(node) & ALARM_MEMORY)
        symptom_set_figures(symptom_add(symptoms, FINDING_MEMORY_ALARM, NO_VHOST, name),
                            node_memory_used(node), limits->memory_bytes);
    if (node_alarms(node) & ALARMS_OF_DISK)
        symptom_set_figures(symptom_add(symptoms, FINDING_DISK_ALARM, NO_VHOST, name),
                            atomic_load(&node->disk_free_bytes), limits->disk_free_bytes);
    add_forecast(node, symptoms, FINDING_MEMORY_FORECAST, forecast_memory_alarm(node));
    add_forecast(node, symptoms, FINDING_DISK_FORECAST, forecast_disk_alarm(node));
}

/* ---- the cluster ---- */

/* Under a pin. Returns whether all nodes run. */
static bool add_nodes(const struct node *node, struct listing *symptoms)
{
    struct peer_facts facts;
    struct hamt_iter iter;
    uint64_t nodes = 0;
    uint64_t down = 0;

    peers_iter_init(&iter, node);
    for (; node->agreed && peer_next(&iter, &facts); nodes++)
        if (facts.home != node->home && !peer_is_heard(node, facts.home)) {
            symptom_add(symptoms, FINDING_NODE_DOWN, NO_VHOST, facts.name);
            down++;
        }
    if (agreed_lacks_majority(node))
        symptom_set_figures(
            symptom_add(symptoms, FINDING_NO_MAJORITY, NO_VHOST, node_cluster_name(node)),
            nodes - down, nodes);
    return down == 0;
}

static void look_at_replicas(const struct visited_queue *queue, void *symptoms)
{
    const struct copies *copies = &queue->copies;
    enum finding_type type = FINDING_REPLICA_MISSING;
    uint32_t online = 0;
    uint32_t in_sync = 0;

    if (copies_serve(copies) && copies_are_whole(copies))
        return;
    for (uint32_t i = 0; i < copies->group.count; i++) {
        online += copies->is_online[i];
        in_sync += copies_can_lead(copies, i);
    }
    if (!copies_serve(copies))
        type = FINDING_UNAVAILABLE;
    else if (online < copies->group.count)
        type = FINDING_REPLICA_DOWN;
    else if (in_sync < online)
        type = FINDING_REPLICA_BEHIND;
    symptom_set_figures(symptom_add(symptoms, type, queue->vhost->name, queue->record->name),
                        type == FINDING_UNAVAILABLE ? online : in_sync,
                        (uint64_t)copies->group.count + copies->missing);
}

/* Replicas that were in order stay so until the catalog or a link changes. */
static void add_replicas(struct request *request, struct symptom_memory *memory, bool all_run,
                         struct listing *symptoms)
{
    const struct node *node = request->node;
    uint64_t version =
        1 + atomic_load(&node->catalog_commits) + atomic_load(&node->peers.changed_s);
    size_t before = symptoms->count;

    if ((!node->agreed && !replicas_expect_nodes(node)) ||
        (all_run && version == memory->healthy_version))
        return;
    (void)copies_visit(request, STR(""), STR(""), look_at_replicas, symptoms);
    memory->healthy_version = symptoms->count == before ? version : 0;
}

/* ---- vhosts ---- */

/* A limit of 0 closes a vhost on purpose. */
static void add_limit(struct listing *symptoms, enum finding_type type, struct str vhost,
                      uint64_t used, uint64_t limit)
{
    if (limit > 0 && used >= limit)
        symptom_set_figures(symptom_add(symptoms, type, vhost, vhost), used, limit);
}

/* Under a pin. */
static void add_vhosts(const struct node *node, struct listing *symptoms)
{
    const struct vhost *vhost;
    struct hamt_iter iter;

    hamt_iter_init(&iter, catalog_vhosts(node->catalog));
    while ((vhost = catalog_next_vhost(&iter))) {
        const struct vhost_view *view = catalog_view(vhost);
        const struct share *share = share_if_limited(vhost);
        uint64_t connections = vhost_limit(view, STR("max-connections"));

        if (share && (vhost->alarms & ALARM_SHARE))
            symptom_set_figures(
                symptom_add(symptoms, FINDING_VHOST_BYTES, vhost->name, vhost->name),
                share->limit_bytes, 0);
        if (connections != UINT64_MAX)
            add_limit(symptoms, FINDING_VHOST_CONNECTIONS, vhost->name,
                      usage_connections(node->usage, USAGE_OF_VHOST, vhost->name), connections);
        add_limit(symptoms, FINDING_VHOST_QUEUES, vhost->name, view_queue_count(view),
                  vhost_limit(view, STR("max-queues")));
    }
}

/* ---- certificates ---- */

/* The file has this finding during `when`, with the time to or since `moment_s`. Listeners may share a file. */
static void note_date(json_t *dates, const char *path, enum finding_type type,
                      struct tls_period when, int64_t moment_s)
{
    char key[PATH_MAX + 16];

    (void)snprintf(key, sizeof key, "%d %s", type, path);
    json_object_set_new_nocheck(dates, key,
                                json_pack("[i, I, I, I]", type, (json_int_t)when.begins_s,
                                          (json_int_t)when.ends_s, (json_int_t)moment_s));
}

/* A file is of no use any more when the first of its certificates expires. */
static void note_file(json_t *dates, const struct tls_certificate_file *file)
{
    int64_t ends_s = INT64_MAX;

    if (!file->name || !file->first)
        return;
    for (const struct tls_certificate *one = file->first; one; one = one->next)
        ends_s = MIN(ends_s, one->ends_s);
    note_date(dates, file->name, FINDING_CERTIFICATE_EXPIRING,
              (struct tls_period){ends_s - CERTIFICATE_SOON_S, ends_s}, ends_s);
    note_date(dates, file->name, FINDING_CERTIFICATE_EXPIRED,
              (struct tls_period){ends_s, INT64_MAX}, ends_s);
}

/* Revocation lists live for hours or for months, so the warning comes in the last part of a list's life. */
static void note_dates(json_t *dates, const struct tls_certificates *certificates)
{
    const struct tls_period list = certificates->first_list;
    int64_t begins_s = certificates->own.first->begins_s;

    note_file(dates, &certificates->own);
    note_file(dates, &certificates->authorities);
    note_date(dates, certificates->own.name, FINDING_CERTIFICATE_EARLY,
              (struct tls_period){0, begins_s}, begins_s);
    if (!certificates->lists || list.ends_s == INT64_MAX)
        return;
    note_date(dates, certificates->lists, FINDING_CRL_EXPIRING,
              (struct tls_period){list.ends_s - (list.ends_s - list.begins_s) / CRL_SOON_DIVISOR,
                                  list.ends_s},
              list.ends_s);
    note_date(dates, certificates->lists, FINDING_CRL_EXPIRED,
              (struct tls_period){list.ends_s, INT64_MAX}, list.ends_s);
}

static json_t *read_certificates(const struct request *request)
{
    const struct {
        enum http_role role;
        uint16_t port;
    } http[] = {
        {HTTP_MANAGEMENT, open_ports_numbers(request->ports, HTTP_MANAGEMENT).tls},
        {HTTP_MANAGEMENT, open_ports_second_numbers(request->ports).tls},
        {HTTP_METRICS, open_ports_numbers(request->ports, HTTP_METRICS).tls},
    };
    struct tls_certificates certificates;
    json_t *dates = json_object();
    struct arena arena = {0};

    for (size_t i = 0; i < ARRAY_LEN(http); i++)
        if (http[i].port != 0 && open_ports_certificates(request->ports, http[i].role, http[i].port,
                                                         &arena, &certificates))
            note_dates(dates, &certificates);
    for (uint32_t i = 0; i < request->node->port_count; i++)
        if (request->node->ports[i].tls) {
            tls_certificates_read(request->node->ports[i].tls, &arena, &certificates);
            note_dates(dates, &certificates);
        }
    arena_fini(&arena);
    return dates;
}

static void add_certificates(const struct request *request, struct symptom_memory *memory,
                             struct listing *symptoms)
{
    int64_t now_s = (int64_t)clock_wall_s();
    const char *key;
    json_t *date;

    if (!memory->certificates ||
        clock_mono_ms() - memory->certificates_ms >= CERTIFICATES_KEPT_MS) {
        json_decref(memory->certificates);
        memory->certificates = read_certificates(request);
        memory->certificates_ms = clock_mono_ms();
    }
    json_object_foreach(memory->certificates, key, date)
    {
        json_int_t from_s;
        json_int_t until_s;
        json_int_t moment_s;
        int type;

        if (json_unpack(date, "[i, I, I, I]", &type, &from_s, &until_s, &moment_s) == 0 &&
            from_s <= now_s && now_s < until_s)
            symptom_add(symptoms, (enum finding_type)type, NO_VHOST,
                        str_from_c(strchr(key, ' ') + 1))
                ->figures[0] = (double)llabs(moment_s - now_s);
    }
}

/* ---- shovels and federation ---- */

static void add_link(struct listing *symptoms, bool is_shovel, const json_t *row)
{
    const json_t *error = json_object_get(row, is_shovel ? "reason" : "error");
    char name[2 * UINT8_MAX + 10];
    struct symptom *symptom;

    if (!error || strcmp(json_string_in(row, is_shovel ? "state" : "status"), "running") == 0)
        return;
    if (is_shovel)
        (void)snprintf(name, sizeof name, "%s", json_string_in(row, "name"));
    else
        (void)snprintf(
            name, sizeof name, "%s -> %s", json_string_in(row, "upstream"),
            json_string_in(row, json_object_get(row, "exchange") ? "exchange" : "queue"));
    symptom = symptom_add(symptoms, is_shovel ? FINDING_SHOVEL_DOWN : FINDING_FEDERATION_DOWN,
                          json_text(json_object_get(row, "vhost")), str_from_c(name));
    symptom->note = listing_keep(symptoms, json_text(error));
}

static void add_links(struct node *node, struct listing *symptoms, enum bridge_group group)
{
    struct str array;
    json_t *rows = bridges_list(node, group, &array) == 0 ? json_of_array(array) : NULL;

    for (size_t i = 0; i < json_array_size(rows); i++)
        add_link(symptoms, group == BRIDGES_SHOVELS, json_array_get(rows, i));
    json_decref(rows);
    str_free(array);
}

/* ---- backups ---- */

/* Under a pin. */
static void add_backups(const struct request *request, struct listing *symptoms)
{
    const struct backup_facts facts = backup_status_get(request->program->backup_status);
    uint64_t age_s = backup_age_s(&facts);
    struct symptom *symptom;

    if (facts.role != BACKUP_ROLE_SCHEDULED ||
        (!facts.is_refused &&
         age_s <= 2ULL * request->program->backup->interval_s + BACKUP_GRACE_S))
        return;
    symptom =
        symptom_add(symptoms, facts.is_refused ? FINDING_BACKUP_REFUSED : FINDING_BACKUP_OVERDUE,
                    NO_VHOST, node_cluster_name(request->node));
    symptom->figures[0] = (double)age_s;
    symptom->note =
        listing_keep(symptoms, facts.error.text[0] != '\0' ? str_from_c(facts.error.text)
                                                           : STR("none on this node"));
}

void symptoms_add_of_node(struct request *request, struct symptom_memory *memory,
                          struct listing *symptoms)
{
    struct node *node = request->node;
    struct reclaim_pin pin;
    bool all_run;

    reclaim_pin(node->reclaim, &pin);
    all_run = add_nodes(node, symptoms);
    add_vhosts(node, symptoms);
    add_backups(request, symptoms);
    reclaim_unpin(node->reclaim, &pin);
    add_replicas(request, memory, all_run, symptoms);
    add_alarms(node, symptoms);
    add_certificates(request, memory, symptoms);
    add_links(node, symptoms, BRIDGES_SHOVELS);
    add_links(node, symptoms, BRIDGES_FEDERATION);
}
