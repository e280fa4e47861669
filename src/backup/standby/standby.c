/* SPDX-License-Identifier: Apache-2.0 */
/* Either the standby's thread or a promotion works on the data directory, never both. */
#include "backup/standby/standby.h"

#include "backup/directory.h"
#include "backup/repository/ownership.h"
#include "backup/standby/merge.h"
#include "base/chore.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"

#include <errno.h>
#include <sys/stat.h>

#define LOOK_MIN_MS 250U
#define LOOK_MAX_MS 10000U
#define LOOKS_PER_BACKUP 10U
#define FORCED_PATIENCE_MS 2000U
#define START_PATIENCE_MS 2000U

struct standby {
    struct standby_settings settings;
    struct standby_marker marker;
    struct repository repository;
    struct spool spool;
    struct merge merge;
    struct backup_facts facts;
    uint32_t retry_ms;
    bool may_own; /* A promotion that has failed may have taken the place all the same. */
    struct chore chore;
    bool has_thread;
    _Atomic bool must_stop;
};

/* ---- following ---- */

/* If the place was emptied and an empty cluster has claimed it, the standby has the only copy of the data. */
static int read_index(struct standby *standby, struct backup_index *index,
                      struct backup_failure *failure)
{
    const struct standby_marker *marker = &standby->marker;
    int rc;

    /* Each round begins here, and must find out soon that the store is down. */
    standby->repository.store->has_progress = false;
    rc = index_read(&standby->repository, index, failure);
    if (rc != 0)
        return rc;
    standby->may_own = index->owner == marker->owner;
    if (index->count == 0)
        return backup_fail(failure, ERR_NOT_FOUND, "'%s' holds no backup yet",
                           standby->settings.place);
    if (marker->number != 0 && index->id != marker->repository)
        return backup_fail(failure, ERR_REFUSED,
                           "'%s' holds other backups than those that this standby has followed; to "
                           "follow them, empty its data directory",
                           standby->settings.place);
    if (index_newest(index)->number < marker->number)
        return backup_fail(
            failure, ERR_REFUSED,
            "'%s' shows only older backups than the one that this standby has. Keep "
            "the standby's data; if this lasts, check whether the store was set back",
            standby->settings.place);
    return 0;
}

static int catch_up(struct standby *standby, const struct backup_index *index,
                    struct backup_failure *failure)
{
    const struct kept_backup *newest = index_newest(index);
    const struct standby_marker next = {STANDBY_FOLLOWS, standby->marker.owner, index->id,
                                        newest->number, newest->time_ms};
    struct download download = {.repository = &standby->repository, .spool = &standby->spool};
    int rc;

    if (next.number == standby->marker.number)
        return 0;
    standby->spool.reserve_bytes = newest->bytes;
    rc = download_open(&download, newest, false, failure);
    if (rc == 0)
        rc = merge_backup(&standby->merge, &download, failure);
    download_close(&download);
    if (rc == 0)
        rc = standby_marker_write(standby->settings.target.data_dir, &next, failure);
    if (rc != 0)
        return rc;
    spool_trim(&standby->spool);
    standby->marker = next;
    log_info("the standby has a new backup", "number=%llu bytes=%llu",
             (unsigned long long)next.number, (unsigned long long)newest->bytes);
    return 0;
}

/* `failure` is NULL if all is well. */
static void report(struct standby *standby, const struct backup_failure *failure)
{
    struct backup_facts *facts = &standby->facts;

    if (failure && strcmp(failure->text, facts->error.text) != 0)
        log_warn("the standby cannot follow its backups; it keeps what it has, and tries again",
                 "reason=\"%s\"", failure->text);
    facts->error = failure ? *failure : (struct backup_failure){""};
    facts->newest_ms = standby->marker.time_ms;
    backup_status_set(standby->settings.status, facts);
}

/* Requests cost money, so the standby looks less often where backups are rare. */
static uint32_t pause_for(const struct backup_index *index)
{
    uint64_t since_ms = index->kept[index->count - MIN(index->count, (size_t)2)].time_ms;
    uint64_t now_ms = clock_wall_ms();
    uint64_t pause_ms = (now_ms - MIN(now_ms, since_ms)) / 2 / LOOKS_PER_BACKUP;

    return (uint32_t)MIN(MAX(pause_ms, (uint64_t)LOOK_MIN_MS), (uint64_t)LOOK_MAX_MS);
}

/* The standby writes through directory descriptors, which keep working after a lazy unmount. The broker of a promotion
 * opens the directories by their paths, so those are checked here. */
static int check_directories(const struct standby *standby, struct backup_failure *failure)
{
    const struct standby_settings *settings = &standby->settings;

    if (standby->marker.number != 0 && !directory_has(settings->target.data_dir, STANDBY_FILE))
        return backup_fail(failure, ERR_NOT_FOUND,
                           "the standby's data is not in '%s' any more; check that it is mounted",
                           settings->target.data_dir);
    return settings->check_directories(settings->context, failure);
}

static uint32_t look(void *context)
{
    struct standby *standby = context;
    struct backup_index index = {0};
    struct backup_failure failure;
    uint32_t pause_ms;
    int rc = check_directories(standby, &failure);

    if (rc == 0)
        rc = read_index(standby, &index, &failure);
    if (rc == 0)
        rc = catch_up(standby, &index, &failure);
    if (rc == 0 || (rc != ERR_AGAIN && !standby->must_stop))
        report(standby, rc == 0 ? NULL : &failure);
    standby->retry_ms = rc == 0 ? 0 : MIN(standby->retry_ms + LOOK_MIN_MS, LOOK_MAX_MS);
    pause_ms = rc == 0 ? pause_for(&index) : standby->retry_ms;
    index_fini(&index);
    return pause_ms;
}

void standby_follow(struct standby *standby)
{
    struct backup_failure failure;
    int rc;

    standby->must_stop = false;
    standby->repository.patience = patience_unless(&standby->must_stop);
    standby->chore = (struct chore){.name = "standby", .run = look, .context = standby};
    rc = chore_start(&standby->chore);
    standby->has_thread = rc == 0;
    if (rc == 0)
        return;
    (void)backup_fail(&failure, rc, "cannot start a thread: %s; restart the standby", err_text(rc));
    report(standby, &failure);
}

static void stop_following(struct standby *standby)
{
    standby->must_stop = true;
    if (standby->has_thread)
        chore_stop(&standby->chore);
    standby->has_thread = false;
}

/* ---- promotion ---- */

/* A standby that cannot follow must find that out before it ends the old site's backups, since the switch may be called off. */
static int catch_up_first(struct standby *standby, struct backup_failure *failure)
{
    struct backup_index index = {0};
    int rc = read_index(standby, &index, failure) == 0 ? catch_up(standby, &index, failure) : 0;

    index_fini(&index);
    if (rc == 0 || rc == ERR_AGAIN) /* take_over reads the index anew, and reports its errors. */
        return 0;
    return backup_fail_within(failure, rc, "the last backup was not fetched, %s",
                              standby->may_own
                                  ? "and an earlier promotion has taken the place from the old site"
                                  : "so the old site keeps the place");
}

/* The old site is shut out first, so that the backup which is fetched then is its last one. */
static int take_over(struct standby *standby, bool is_forced, struct backup_failure *failure)
{
    struct claim claim = {.repository = &standby->repository,
                          .owner = standby->marker.owner,
                          .node_name = standby->settings.node_name};
    int rc = read_index(standby, &claim.index, failure);

    claim.may_own = standby->may_own;
    if (rc == 0)
        rc = claim_take_over(&claim, standby->marker.number, is_forced, failure);
    standby->may_own = claim.may_own;
    if (rc != 0 && claim.may_own)
        (void)backup_fail_within(failure, rc,
                                 "the store has not confirmed the takeover, so the old site may "
                                 "still write to the place, or may be shut out already");
    else if (rc != 0)
        (void)backup_fail_within(
            failure, rc,
            "this command has not taken the place over, so the old site may still write to it");
    else if ((rc = catch_up(standby, &claim.index, failure)) != 0)
        (void)backup_fail_within(
            failure, rc,
            "the old site can no longer write to the place, but its last backup was not fetched");
    index_fini(&claim.index);
    return rc;
}

static int prepare(struct standby *standby, enum promotion kind, struct patience patience,
                   struct lines *warnings, struct backup_failure *failure)
{
    bool has_backup = standby->marker.number != 0;
    bool may_do_without = kind == PROMOTION_FORCED && has_backup;
    uint64_t until_ms = clock_mono_ms() + FORCED_PATIENCE_MS;
    int rc = check_directories(standby, failure);

    if (rc != 0)
        return rc;
    if (kind == PROMOTION_DRILL)
        return has_backup ? 0
                          : backup_fail(failure, ERR_NOT_FOUND, "the standby has no backup yet");
    standby->repository.patience = may_do_without ? patience_until(&until_ms) : patience;
    rc = kind == PROMOTION_FORCED ? 0 : catch_up_first(standby, failure);
    if (rc == 0)
        rc = take_over(standby, kind == PROMOTION_FORCED, failure);
    standby->repository.patience = patience;
    if (rc != 0 && may_do_without) {
        lines_add(warnings, "%s", failure->text);
        log_warn("the standby is promoted by force", "reason=\"%s\"", failure->text);
        return 0;
    }
    if (rc != 0 && has_backup)
        lines_add(warnings, "%s", "'promote --force' goes on with the backup that the standby has");
    return rc;
}

int standby_promote(struct standby *standby, enum promotion kind, struct patience patience,
                    struct lines *warnings, struct backup_failure *failure)
{
    struct standby_marker marker;
    int rc;

    stop_following(standby);
    /* The operator must learn soon that the store fails, in order to decide on --force. */
    standby->repository.store->is_hurried = true;
    rc = prepare(standby, kind, patience, warnings, failure);
    standby->repository.store->is_hurried = false;
    marker = standby->marker;
    marker.stage = kind == PROMOTION_DRILL ? STANDBY_IN_DRILL : STANDBY_IS_PROMOTED;
    if (rc == 0)
        rc = standby_marker_write(standby->settings.target.data_dir, &marker, failure);
    if (rc != 0) {
        standby_follow(standby);
        return rc;
    }
    standby->facts.promoted_ms = marker.time_ms;
    standby->facts.role = kind == PROMOTION_DRILL ? BACKUP_ROLE_DRILL : BACKUP_ROLE_NONE;
    report(standby, NULL);
    log_info("the standby becomes a broker", "drill=%d backup=%llu age_s=%llu",
             kind == PROMOTION_DRILL, (unsigned long long)marker.number,
             (unsigned long long)backup_age_s(&standby->facts));
    return 0;
}

int standby_complete_promotion(const char *data_dir, struct claim *claim,
                               struct backup_failure *failure)
{
    struct standby_marker marker = {0};
    int rc;

    if (!directory_has(data_dir, STANDBY_FILE))
        return 0;
    rc = standby_marker_read(data_dir, &marker, failure);
    if (rc != 0 || marker.stage != STANDBY_IS_PROMOTED || marker.owner != claim->owner)
        return rc;
    rc = claim_take_over_late(claim, marker.repository, marker.number, failure);
    if (rc == 0)
        log_warn("the place of the backups is now taken from the old site; any backups that this "
                 "site never had are kept for a week",
                 "path='%s'", claim->repository->place);
    return rc == ERR_REFUSED ? 0 : rc;
}

/* ---- life ---- */

static bool is_directory_missing(const char *path)
{
    struct stat status;

    return stat(path, &status) == 0 ? !S_ISDIR(status.st_mode)
                                    : errno == ENOENT || errno == ENOTDIR;
}

/* A store that does not answer may be down, and an empty place may get its first backup later. */
static bool is_place_missing(struct standby *standby)
{
    uint64_t until_ms = clock_mono_ms() + START_PATIENCE_MS;
    struct backup_index index = {0};
    struct backup_failure failure;
    int rc;

    if (!place_is_s3(standby->settings.place))
        return is_directory_missing(standby->settings.place);
    standby->repository.patience = patience_until(&until_ms);
    rc = index_read(&standby->repository, &index, &failure);
    standby->repository.patience = (struct patience){0};
    index_fini(&index);
    return rc == -ENXIO;
}

int standby_open(const struct standby_settings *settings, const struct standby_marker *marker,
                 struct standby **out, struct backup_failure *failure)
{
    struct standby *standby = mem_alloc_zero(sizeof *standby);
    int rc = spool_init(&standby->spool, settings->target.data_dir, failure);

    standby->settings = *settings;
    standby->marker = *marker;
    standby->repository =
        (struct repository){.place = settings->place, .settings = settings->backup};
    standby->merge = (struct merge){.target.settings = settings->target, .owner = marker->owner};
    standby->facts =
        (struct backup_facts){.role = BACKUP_ROLE_STANDBY, .since_ms = clock_wall_ms()};
    if (rc == 0)
        rc = repository_open(&standby->repository, failure);
    /* A standby that has a backup must start without its place, because it may have to be promoted. */
    if (rc == 0 && marker->number == 0 && is_place_missing(standby))
        rc = backup_fail(failure, ERR_NOT_FOUND,
                         "the standby's place '%s' does not exist; correct --standby, or make the "
                         "%s if the first backup is still to come",
                         settings->place, place_is_s3(settings->place) ? "bucket" : "directory");
    if (rc == 0)
        rc = merge_open(&standby->merge, failure);
    *out = rc == 0 ? standby : NULL;
    if (rc == 0)
        report(standby, NULL);
    else
        standby_free(standby);
    return rc;
}

void standby_free(struct standby *standby)
{
    if (!standby)
        return;
    stop_following(standby);
    merge_close(&standby->merge);
    disk_free(standby->settings.target.stream_disk);
    spool_fini(&standby->spool);
    repository_close(&standby->repository);
    mem_free(standby);
}
