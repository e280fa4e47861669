/* SPDX-License-Identifier: Apache-2.0 */
/* Each run of a node has a key in etcd, stamp/HOME/RUN, whose value is the catalog's last incarnation.
 * After each put, the node stores the key and the revision in a file. Nobody else writes that key, so
 * etcd has it at that revision or a later one unless it went back, whatever was declared since.
 *
 * A stamp follows any change of the metadata by up to a second. For that second the node's log names a declaration's entry
 * and its author (core/recovery/applied_entry.h), whose key in etcd does the same job.
 *
 * A data directory without a stamp puts the key disk/HOME before its first one. A directory whose stamp is older than
 * that key has therefore been replaced. */
#include "server/cluster/cluster_stamp.h"

#include "admin/json/json.h"
#include "base/chore.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/shortage.h"
#include "broker/control/administration.h"
#include "cluster/metadata/agreement_keys.h"
#include "cluster/util/json_file.h"
#include "server/cluster/cluster_life_internal.h"

#include <inttypes.h>
#include <stdio.h>

#define LOOK_MS 1000U
#define REQUEST_MS 2000U
#define RUNS_MAX 32U

/* One start of the node. */
struct stamped_run {
    uint64_t id;                /* random */
    uint64_t first_incarnation; /* what this run declared has higher numbers */
};

struct stamp {
    uint64_t history;
    uint32_t home;
    uint64_t revision;         /* of the last put; 0: there was none */
    uint64_t last_incarnation; /* the value of that put */
    uint32_t run_count;
    struct stamped_run runs[RUNS_MAX]; /* the newest is first */
};

/* Owner: the cluster_life. Thread: the chore's, once it runs. */
struct stamper {
    struct chore chore;
    struct cluster_life *life;
    struct node *node;
    _Atomic bool stops;
    struct stamp stamp;
    uint64_t place; /* the catalog needs no stamp up to here */
};

/* ---- the file ---- */

/* `*out` has zeros if there is no stamp. Returns an error only for a shortage, since then there may well be one. */
static int load_stamp(const char *directory, struct stamp *out)
{
    struct stamp stamp;
    const json_t *run;
    json_t *json;
    size_t i;
    int rc = json_file_load(directory, CLUSTER_STAMP_FILE, &json);

    if (err_is_shortage(rc))
        return rc;
    if (rc != 0)
        log_warn("this start cannot check whether the cluster's metadata went back in time",
                 "file='%s/" CLUSTER_STAMP_FILE "' error='%s'", directory, err_text(rc));
    stamp = (struct stamp){.history = json_count(json, "cluster"),
                           .home = (uint32_t)json_count(json, "home"),
                           .revision = json_count(json, "revision"),
                           .last_incarnation = json_count(json, "last")};
    json_array_foreach(json_object_get(json, "runs"), i, run)
    {
        if (i < RUNS_MAX)
            stamp.runs[stamp.run_count++] =
                (struct stamped_run){json_count(run, "id"), json_count(run, "first")};
    }
    json_decref(json);
    *out = stamp;
    return 0;
}

static int save_stamp(const char *directory, const struct stamp *stamp)
{
    json_t *runs = json_array();

    for (uint32_t i = 0; i < stamp->run_count; i++)
        json_array_append_new(runs,
                              json_pack("{s:I, s:I}", "id", (json_int_t)stamp->runs[i].id, "first",
                                        (json_int_t)stamp->runs[i].first_incarnation));
    return json_file_save(directory, CLUSTER_STAMP_FILE,
                          json_pack("{s:I, s:I, s:I, s:I, s:o}", "cluster",
                                    (json_int_t)stamp->history, "home", (json_int_t)stamp->home,
                                    "revision", (json_int_t)stamp->revision, "last",
                                    (json_int_t)stamp->last_incarnation, "runs", runs));
}

static bool is_of(const struct stamp *stamp, uint64_t history, uint32_t home)
{
    return stamp->run_count > 0 && stamp->history == history && stamp->home == home;
}

/* The oldest run that is kept also stands for those that are forgotten. */
static int begin_run(const struct cluster_life *life, uint64_t history, uint32_t home,
                     struct stamp *out)
{
    struct stamp stamp = {.history = history, .home = home, .run_count = 1};
    struct stamp old;
    int rc = load_stamp(life_directory(life), &old);

    if (rc != 0)
        return rc;
    stamp.runs[0] = (struct stamped_run){cluster_new_number(), life->first_incarnation};
    for (uint32_t i = 0; is_of(&old, history, home) && i < MIN(old.run_count, RUNS_MAX - 1); i++)
        stamp.runs[stamp.run_count++] = old.runs[i];
    stamp.runs[RUNS_MAX - 1].first_incarnation = 0;
    *out = stamp;
    return 0;
}

/* Homes outlast a forced start. They are random, except that the first node of every cluster has 0. */
const struct roll_node *cluster_stamp_find_owner(const char *directory, const struct roll *roll)
{
    json_t *json;
    bool has_stamp = json_file_load(directory, CLUSTER_STAMP_FILE, &json) == 0 &&
                     json_is_integer(json_object_get(json, "home"));
    uint32_t home = (uint32_t)json_count(json, "home");
    bool is_known = has_stamp && (home != 0 || json_count(json, "cluster") == roll->cluster);

    json_decref(json);
    return is_known ? roll_find_home(roll, home) : NULL;
}

int cluster_stamp_forget(const char *directory)
{
    return json_file_save(directory, CLUSTER_STAMP_FILE, NULL);
}

/* ---- etcd ---- */

static int open_client(const struct cluster_life *life, const _Atomic bool *stops,
                       struct etcd **out, char error[ETCD_ERROR_MAX])
{
    const struct agreement_etcd_settings agreement = life_agreement_settings(life, 0);
    const struct etcd_settings settings = {.endpoints = agreement.endpoints,
                                           .endpoint_count = agreement.endpoint_count,
                                           .total_ms = REQUEST_MS,
                                           .tls = agreement.tls,
                                           .login = agreement.login,
                                           .is_behind_door = agreement.is_behind_door,
                                           .stops = stops};

    return etcd_new(&settings, out, error);
}

static struct key key_of_home(const struct cluster_life *life, uint32_t home, char end)
{
    return key_of(life_agreement_settings(life, 0).prefix, "stamp/%08" PRIx32 "%c", home, end);
}

static struct key key_of_run(const struct cluster_life *life, const struct stamp *stamp,
                             uint32_t run)
{
    const struct key home = key_of_home(life, stamp->home, '/');

    return key_of(home.text, "%016" PRIx64, stamp->runs[run].id);
}

/* The revision of a missing key is 0. */
static int find_revision(struct etcd *etcd, struct key key, uint64_t *revision)
{
    json_t *answer;
    int rc = etcd_ask(etcd, "kv/range", request_get(key_str(&key), 0), &answer);

    if (rc != 0)
        return rc;
    *revision = etcd_read_number(first_kv(answer), "mod_revision");
    json_decref(answer);
    return 0;
}

static int find_stamp(const struct cluster_life *life, struct etcd *etcd, const struct stamp *stamp,
                      bool *is_missing)
{
    uint64_t revision = 0;
    int rc = find_revision(etcd, key_of_run(life, stamp, 0), &revision);

    *is_missing = rc == 0 && revision < stamp->revision;
    return rc;
}

static struct key key_of_disk(const struct cluster_life *life, uint32_t home)
{
    return key_of(life_agreement_settings(life, 0).prefix, "disk/%08" PRIx32, home);
}

/* ERR_EXISTS: another data directory has taken this one's place. */
static int check_disk(const struct cluster_life *life, struct etcd *etcd, const struct stamp *stamp)
{
    uint64_t revision = 0;
    int rc = find_revision(etcd, key_of_disk(life, stamp->home), &revision);

    return revision > stamp->revision ? ERR_EXISTS : rc;
}

static uint64_t highest_value(const json_t *kvs)
{
    uint64_t highest = 0;
    const json_t *kv;
    size_t i;

    json_array_foreach(kvs, i, kv)
    {
        struct str value = etcd_read_bytes(kv, "value");
        struct cursor in = cursor_of_str(value);
        uint64_t number = cursor_u64(&in);

        highest = MAX(highest, number);
        str_free(value);
    }
    return highest;
}

static bool has_key(const json_t *kvs, struct key wanted)
{
    bool is_found = false;

    for (size_t i = 0; i < json_array_size(kvs) && !is_found; i++) {
        struct str key = etcd_read_bytes(json_array_get(kvs, i), "key");

        is_found = str_equals(key, key_str(&wanted));
        str_free(key);
    }
    return is_found;
}

/* Both the file and etcd must vouch for a number. A disk that was restored lacks the node's later runs, so their stamps say nothing
 * about what it has declared in a run that etcd does not know. */
static int find_last_shared(const struct cluster_life *life, struct etcd *etcd,
                            const struct stamp *stamp, uint64_t *last)
{
    const struct key first = key_of_home(life, stamp->home, '/');
    const struct key end = key_of_home(life, stamp->home, '/' + 1);
    const json_t *kvs;
    json_t *answer;
    int rc = etcd_ask(etcd, "kv/range", request_range(key_str(&first), key_str(&end), 0), &answer);

    if (rc != 0)
        return rc;
    kvs = json_object_get(answer, "kvs");
    *last = MIN(highest_value(kvs), stamp->last_incarnation);
    for (uint32_t i = 0; i < stamp->run_count && !has_key(kvs, key_of_run(life, stamp, i)); i++)
        *last = MIN(*last, stamp->runs[i].first_incarnation);
    json_decref(answer);
    return 0;
}

static uint64_t last_place_of(uint64_t revision)
{
    return revision * INDEX_MAX + INDEX_MAX - 1;
}

void cluster_stamp_read(const char *directory, uint64_t history, uint64_t *last_incarnation,
                        uint64_t *place)
{
    json_t *json;
    bool is_valid = json_file_load(directory, CLUSTER_STAMP_FILE, &json) == 0 &&
                    json_count(json, "cluster") == history;

    *last_incarnation = is_valid ? json_count(json, "last") : 0;
    *place = is_valid ? last_place_of(json_count(json, "revision")) : 0;
    json_decref(json);
}

/* Finds the authors that have written since the stamp. */
static int find_authors(const struct cluster_life *life, struct etcd *etcd,
                        const struct stamp *stamp, struct metadata_check *check)
{
    const struct agreement_etcd_settings settings = life_agreement_settings(life, 0);
    const char *prefix = settings.prefix;
    const struct key first = key_of(prefix, "author/");
    const struct key end = key_of(prefix, "author%c", '/' + 1);
    json_t *request = request_range(key_str(&first), key_str(&end), 0);
    const json_t *kvs;
    json_t *answer;
    int rc;

    json_object_set_new(request, "min_mod_revision", etcd_number(stamp->revision));
    rc = etcd_ask(etcd, "kv/range", request, &answer);
    if (rc != 0)
        return rc;
    kvs = json_object_get(answer, "kvs");
    check->authors = mem_alloc((json_array_size(kvs) + 1) * sizeof *check->authors);
    for (size_t i = 0; i < json_array_size(kvs); i++) {
        const json_t *kv = json_array_get(kvs, i);
        struct author_place *found = &check->authors[check->author_count];

        found->place = last_place_of(etcd_read_number(kv, "mod_revision"));
        check->author_count += read_author(prefix, kv, &found->author);
    }
    json_decref(answer);
    return 0;
}

int cluster_stamp_check(const struct cluster_life *life, struct cluster_seat *seat,
                        char error[MEMBER_ERROR_MAX])
{
    struct metadata_check *check = &seat->check;
    struct stamp stamp;
    struct etcd *etcd;
    int rc = load_stamp(life_directory(life), &stamp);

    if (rc != 0) {
        (void)snprintf(error, MEMBER_ERROR_MAX, "cannot read " CLUSTER_STAMP_FILE ": %s",
                       err_text(rc));
        return ERR_REFUSED;
    }
    mem_free(check->authors);
    *check = (struct metadata_check){.is_after_force =
                                         stamp.run_count > 0 && stamp.history != seat->history};
    if (!is_of(&stamp, seat->history, seat->home))
        return 0;
    check->history = stamp.history;
    check->safe_place = last_place_of(stamp.revision);
    if (open_client(life, NULL, &etcd, error) != 0)
        return ERR_REFUSED;
    rc = find_stamp(life, etcd, &stamp, &check->has_gone_back);
    if (rc == 0)
        rc = find_last_shared(life, etcd, &stamp, &check->last_shared);
    if (rc == 0)
        rc = find_authors(life, etcd, &stamp, check);
    if (rc == 0)
        rc = check_disk(life, etcd, &stamp);
    if (rc != 0)
        (void)snprintf(error, MEMBER_ERROR_MAX, "etcd at %s", etcd_error(etcd));
    etcd_free(etcd);
    return rc == 0 || rc == ERR_EXISTS ? rc : ERR_REFUSED;
}

/* ---- stamping ---- */

/* An etcd that went back while the node runs gets no stamp, so that the next start notices. */
static int put_stamp(struct stamper *self, struct etcd *etcd, uint64_t last_incarnation)
{
    const struct key key = key_of_run(self->life, &self->stamp, 0);
    char value[sizeof last_incarnation];
    struct writer w = writer_of(value, sizeof value);
    bool is_missing = false;
    json_t *answer;
    int rc = self->stamp.revision ? find_stamp(self->life, etcd, &self->stamp, &is_missing) : 0;

    if (rc != 0 || is_missing)
        return ERR_REFUSED;
    writer_u64(&w, last_incarnation);
    rc = etcd_ask(etcd, "kv/put", request_put(key_str(&key), str_of(value, sizeof value)), &answer);
    if (rc != 0)
        return rc;
    self->stamp.revision = etcd_revision(answer);
    self->stamp.last_incarnation = last_incarnation;
    json_decref(answer);
    return 0;
}

static int put_disk(const struct stamper *self, struct etcd *etcd)
{
    const struct key key = key_of_disk(self->life, self->stamp.home);
    json_t *answer;
    int rc = etcd_ask(etcd, "kv/put", request_put(key_str(&key), STR("")), &answer);

    if (rc == 0)
        json_decref(answer);
    return rc;
}

/* The agreement logs the troubles of etcd. */
static int write_stamp(struct stamper *self, uint64_t last_incarnation)
{
    char error[ETCD_ERROR_MAX];
    struct etcd *etcd;
    int rc = open_client(self->life, &self->stops, &etcd, error);

    if (rc != 0)
        return rc;
    if (self->stamp.run_count == 1 && self->stamp.revision == 0)
        rc = put_disk(self, etcd);
    if (rc == 0)
        rc = put_stamp(self, etcd, last_incarnation);
    etcd_free(etcd);
    if (rc != 0)
        return rc;
    rc = save_stamp(life_directory(self->life), &self->stamp);
    if (rc != 0)
        log_warn_rarely("this node cannot write " CLUSTER_STAMP_FILE
                        "; check the disk of the data directory",
                        "error='%s'", err_text(rc));
    return rc;
}

struct incarnation_call {
    struct call call;
    uint64_t last;
};

static void read_last_incarnation(struct call *call, struct shard *shard)
{
    CONTAINER_OF(call, struct incarnation_call, call)->last =
        catalog_last_incarnation(broker_of(shard)->node->catalog);
    call_end(call, 0);
}

static uint32_t stamp_when_due(void *context)
{
    struct stamper *self = context;
    struct node *node = self->node;
    uint64_t history = atomic_load(&node->peers.history);
    uint64_t place = atomic_load(&node->catalog_place);
    struct incarnation_call request = {0};

    if (history != self->stamp.history) { /* a running node can begin a new one */
        if (begin_run(self->life, history, node->home, &self->stamp) != 0)
            return LOOK_MS;
        self->place = UINT64_MAX;
    }
    if (place == self->place || agreed_lacks_majority(node) ||
        call_wait(&request.call, node->shards->shards[CATALOG_SHARD], read_last_incarnation,
                  CALL_WAITS_ALWAYS) != 0)
        return LOOK_MS;
    if (write_stamp(self, request.last) == 0)
        self->place = place;
    return LOOK_MS;
}

void cluster_stamp_start(struct cluster_life *life, struct node *node)
{
    struct stamper *self = mem_alloc_zero(sizeof *self);
    int rc;

    self->chore = (struct chore){.name = "stamp", .run = stamp_when_due, .context = self};
    self->life = life;
    self->node = node;
    (void)stamp_when_due(self);
    rc = chore_start(&self->chore);
    if (rc == 0) {
        life->stamper = self;
        return;
    }
    log_warn("this node cannot keep " CLUSTER_STAMP_FILE " up to date until it restarts",
             "error='%s'", err_text(rc));
    mem_free(self);
}

void cluster_stamp_stop(struct cluster_life *life)
{
    struct stamper *self = life->stamper;

    if (!self)
        return;
    atomic_store(&self->stops, true);
    chore_stop(&self->chore);
    mem_free(self);
    life->stamper = NULL;
}
