/* SPDX-License-Identifier: Apache-2.0 */
/* A promoted standby stays a broker even with --standby, because a supervisor restarts it with the same command. */
#include "server/node/standby_start.h"

#include "backup/directory.h"
#include "backup/owner.h"
#include "base/err.h"
#include "base/log.h"
#include "server/node/store.h"
#include "server/node/stream_directory.h"
#include "storage/log/erase.h"

/* The marker comes first, so that a directory which is half erased is erased again. */
static int begin_anew(const struct settings *settings, struct standby_marker *marker,
                      struct backup_failure *failure)
{
    struct disk *disk = NULL;
    int rc = store_hold(settings, &disk);

    *marker = (struct standby_marker){.owner = backup_random_id()};
    if (rc == 0)
        rc = standby_marker_write(settings->data_dir, marker, failure);
    if (rc == 0)
        rc = stream_directory_erase(settings);
    if (rc == 0)
        rc = log_directory_erase(disk);
    disk_free(disk);
    return rc == 0 ? 0
                   : backup_fail(failure, rc, "cannot prepare the data directory '%s': %s",
                                 settings->data_dir, err_text(rc));
}

/* ERR_NOT_FOUND: the program is to be a broker. */
static int read_marker(const struct settings *settings, struct standby_marker *marker,
                       struct backup_failure *failure)
{
    const char *path = settings->data_dir;
    bool has_marker = directory_has(path, STANDBY_FILE);
    int rc = has_marker ? standby_marker_read(path, marker, failure) : 0;

    if (rc != 0)
        return rc;
    if (marker->stage == STANDBY_IS_PROMOTED && settings->standby_place)
        log_warn("this standby was promoted, so it starts as a broker; remove --standby, or empty "
                 "the data directory to make it a standby again",
                 "path='%s'", path);
    if (marker->stage == STANDBY_IS_PROMOTED || (!has_marker && !settings->standby_place))
        return ERR_NOT_FOUND;
    if (!settings->standby_place)
        return backup_fail(failure, ERR_REFUSED,
                           "'%s' is the data directory of a standby; start with --standby, and run "
                           "'rabbitmqctl promote' to make it a broker",
                           path);
    if (!has_marker && (directory_has(path, FORMAT_FILE) || directory_has(path, "cluster.json")))
        return backup_fail(failure, ERR_REFUSED,
                           "'%s' holds the data of a broker, and nothing was changed; a standby "
                           "needs an empty data directory",
                           path);
    return 0;
}

static int check_streams(const void *settings, struct backup_failure *failure)
{
    struct lines errors = {0};
    int rc = stream_directory_check(settings, &errors);
    struct str text = lines_end(&errors);

    text = lines_take(&text);
    if (rc != 0)
        (void)backup_fail(failure, rc, "%.*s", STR_ARG(text));
    lines_fini(&errors);
    return rc;
}

int standby_start(const struct settings *settings, const char *node_name,
                  struct backup_status *status, struct standby **out, struct lines *errors)
{
    struct standby_settings own = {settings->standby_place,
                                   node_name,
                                   &settings->backup,
                                   {.data_dir = settings->data_dir},
                                   status,
                                   check_streams,
                                   settings};
    struct backup_failure failure = {""};
    struct standby_marker marker = {0};
    int rc = read_marker(settings, &marker, &failure);

    *out = NULL;
    if (rc == ERR_NOT_FOUND)
        return 0;
    if (rc == 0)
        rc = store_prepare(settings, &own.target.segment_bytes, errors);
    if (rc == 0 && marker.stage == STANDBY_IN_DRILL)
        log_info("the drill has ended: its data is deleted, and the standby begins anew", "%s", "");
    if (rc == 0 && (marker.stage == STANDBY_IN_DRILL || marker.number == 0))
        rc = begin_anew(settings, &marker, &failure);
    if (rc == 0)
        rc = stream_directory_open(settings, &own.target.stream_disk, errors);
    if (rc == 0)
        rc = standby_open(&own, &marker, out, &failure);
    if (rc != 0 && failure.text[0] != '\0')
        lines_add(errors, "%s", failure.text);
    return rc;
}
