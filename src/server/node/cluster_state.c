/* SPDX-License-Identifier: Apache-2.0 */
/* The agreement wants to know behind which entry the state stands. So one entry is added first, and comes back with its place. */
#include "server/node/cluster_state.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/file_replace.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/state/broker_shard.h"
#include "cluster/metadata/proposal.h"
#include "io/call.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_NAME "cluster.state"
#define PATIENCE_MS 30000U
#define LOOK_US (20 * 1000)

static void path_of(const char *directory, char path[PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%s/" FILE_NAME, directory);
}

/* ---- the file ---- */

int cluster_state_write(const char *directory, struct str state)
{
    char path[PATH_MAX];

    path_of(directory, path);
    return file_replace(path, state, S_IRUSR | S_IWUSR);
}

/* Takes `state`. */
static void save(const char *directory, struct str state)
{
    int rc = cluster_state_write(directory, state);

    if (rc != 0)
        log_warn("cannot save the cluster metadata snapshot: 'force_boot' will not work. Check the "
                 "disk",
                 "file='%s/" FILE_NAME "' error='%s'", directory, err_text(rc));
    mem_free((char *)(uintptr_t)state.data);
}

void cluster_state_save(const char *directory, const struct node *node)
{
    save(directory, catalog_state_write(node->catalog));
}

struct state_call {
    struct call call;
    struct str state;
};

static void take_state(struct call *call, struct shard *shard)
{
    CONTAINER_OF(call, struct state_call, call)->state =
        catalog_state_write(broker_of(shard)->node->catalog);
    call_end(call, 0);
}

void cluster_state_save_running(const char *directory, const struct node *node)
{
    struct state_call request = {0};

    if (call_wait(&request.call, node->shards->shards[CATALOG_SHARD], take_state,
                  CALL_WAITS_ALWAYS) == 0)
        save(directory, request.state);
}

void cluster_state_forget(const char *directory)
{
    char path[PATH_MAX];

    path_of(directory, path);
    if (unlink(path) != 0 && errno != ENOENT)
        log_warn("cannot delete the old cluster metadata snapshot; delete it yourself, or a later "
                 "force_boot may start from it",
                 "file='%s' errno=%d", path, errno);
}

bool cluster_state_exists(const char *directory)
{
    char path[PATH_MAX];

    path_of(directory, path);
    return access(path, F_OK) == 0;
}

int cluster_state_read(const char *directory, struct str *out)
{
    char path[PATH_MAX];
    int rc;

    path_of(directory, path);
    rc = file_read(path, out);
    return rc == -ENOENT ? ERR_NOT_FOUND : rc;
}

uint64_t cluster_state_last_incarnation(const char *directory)
{
    struct str state = {0};
    uint64_t last =
        cluster_state_read(directory, &state) == 0 ? catalog_state_last_incarnation(state) : 0;

    str_free(state);
    return last;
}

bool cluster_state_is_ahead(const char *directory, const struct catalog *catalog)
{
    return cluster_state_last_incarnation(directory) > catalog_last_incarnation(catalog);
}

/* ---- the agreement ---- */

/* What its thread has heard. */
struct heard {
    uint64_t author;
    _Atomic uint64_t place; /* of our entry; 0: it has not come */
};

static void ignore_state(void *context, uint64_t place, struct str state)
{
    (void)context;
    (void)place;
    (void)state;
}

static void on_agreed(void *context, const struct agreed_entry *entry)
{
    struct heard *heard = context;
    if (entry->author == heard->author)
        atomic_store(&heard->place, entry->place);
}

static void ignore_contact(void *context, bool has_contact)
{
    (void)context;
    (void)has_contact;
}

/* Another one, that comes later, gets it. */
static void on_restored(void *context, uint64_t place, struct str state)
{
    struct heard *heard = context;

    (void)state;
    atomic_store(&heard->place, place > 0 ? place : UINT64_MAX);
}

static bool wait_for_place(struct heard *heard, uint64_t end_ms)
{
    while (atomic_load(&heard->place) == 0) {
        if (clock_mono_ms() > end_ms)
            return false;
        usleep(LOOK_US);
    }
    return true;
}

/* Is a state there for who begins now? */
static bool is_saved(const struct agreement_etcd_settings *settings, uint64_t end_ms)
{
    struct heard heard = {0};
    const struct agreement_events events = {&heard, on_restored, on_agreed, ignore_contact};
    struct agreement_etcd_settings other = *settings;
    char error[ETCD_ERROR_MAX];
    struct agreement *agreement;

    other.author++;
    if (agreement_etcd_open(&other, &events, &agreement, error) != 0)
        return false;
    (void)wait_for_place(&heard, end_ms);
    agreement_close(agreement);
    return heard.place != 0 && heard.place != UINT64_MAX;
}

int cluster_state_restore(const char *directory, const struct agreement_etcd_settings *settings)
{
    struct heard heard = {.author = settings->author};
    const struct agreement_events events = {&heard, ignore_state, on_agreed, ignore_contact};
    uint64_t end_ms = clock_mono_ms() + PATIENCE_MS;
    char error[ETCD_ERROR_MAX];
    struct agreement *agreement;
    struct str state;
    int rc = cluster_state_read(directory, &state);

    if (rc != 0)
        return rc;
    rc = agreement_etcd_open(settings, &events, &agreement, error);
    if (rc == 0) {
        (void)agreement_add(agreement, STR(""));
        rc = wait_for_place(&heard, end_ms) ? 0 : -ETIMEDOUT;
        if (rc == 0)
            agreement_save(agreement, heard.place, state);
        while (rc == 0 && !is_saved(settings, end_ms))
            rc = clock_mono_ms() > end_ms ? -ETIMEDOUT : 0;
        agreement_close(agreement);
    }
    mem_free((char *)(uintptr_t)state.data);
    return rc;
}
