/* SPDX-License-Identifier: Apache-2.0 */
/* The files are made in a folder inside the new directory, since that may be a mount point, and moved up when all are
 * whole. Until the last move the directory has a format file that no broker accepts.
 *
 * Root may restore into a directory of the broker's user, who can replace any name in it by a link. So the folder is the
 * working directory meanwhile, and is never looked up by its name again. */
#include "backup/restore.h"

#include "backup/cluster_name.h"
#include "backup/lineage.h"
#include "backup/owner.h"
#include "backup/plan.h"
#include "backup/reading.h"
#include "backup/view.h"
#include "base/err.h"
#include "base/file_replace.h"
#include "broker/state/claim_name.h"
#include "core/catalog/stage_catalog.h"
#include "storage/log/erase.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#define WORK_FOLDER "restoring"
#define WORK "."
#define TARGET ".."
#define UNFINISHED "A restore into this directory has not finished. Empty it, and restore again.\n"

struct restoring {
    const struct backup *backup;
    const struct backup_part *part;
    const struct backup_damage *damage; /* or NULL */
    const char *path;
    struct stat owner;
    struct arena texts;
    struct backup_failure *failure;
    int rc; /* of directory_each's functions */
};

static const char *path_in(struct restoring *restoring, const char *directory, const char *name)
{
    return arena_print(&restoring->texts, "%s/%s", directory, name).data;
}

/* ---- the files ---- */

static int copy_unchecked(struct copier *copier, const struct copy_end *from,
                          const struct copy_end *to, const struct backup_ranges *ranges,
                          struct backup_failure *failure)
{
    int rc = 0;

    for (size_t i = 0; i < ranges->count && rc == 0; i++)
        rc = copy_more(copier, from, to, &(struct backup_range){.offset = ranges->all[i].offset},
                       ranges->all[i].bytes, failure);
    return rc;
}

/* `view` is that of a damaged part, or NULL. */
static int copy_piece(struct restoring *restoring, struct copier *copier, struct disk *view,
                      struct disk *work, const struct backup_piece *piece, const char *name)
{
    const struct backup_directory *directory = restoring->part->directory;
    struct copy_end from = {NULL, directory->path, view ? piece->name : piece->file};
    struct copy_end to = {NULL, restoring->path, name};
    int rc = copy_open(&from, view ? view : directory->disk, DISK_READ_ONLY | DISK_PRIVATE,
                       restoring->failure);

    if (rc == 0)
        rc = copy_open(&to, work, DISK_CREATE, restoring->failure);
    /* The log counts on room behind all of a segment. */
    if (rc == 0 && (rc = disk_reserve(to.file, piece->size)) != 0)
        (void)backup_fail(restoring->failure, rc, "cannot write '%s/%s': %s", to.directory, to.name,
                          err_text(rc));
    if (rc == 0)
        rc = (view ? copy_unchecked : copy_checked)(copier, &from, &to, &piece->ranges,
                                                    restoring->failure);
    disk_close(from.file);
    return copy_put_away(copier, &to, rc, restoring->failure);
}

/* What the piece is called in the new directory; NULL: it is not needed there. The first start copies a whole checkpoint itself. */
static const char *name_of_piece(const struct restoring *restoring, const struct contents *contents,
                                 const struct backup_piece *piece)
{
    const struct backup_damage *damage = restoring->damage;

    if (strcmp(piece->name, BACKUP_DEFINITIONS) == 0)
        return damage && contents->lacks_records && !damage->lacks_definitions
                   ? RESTORED_DEFINITIONS_FILE
                   : NULL;
    return !piece_is_copy(piece) || (damage && damage->is_beyond_repair) ? piece->name : NULL;
}

static int copy_pieces(struct restoring *restoring, const struct contents *contents,
                       struct disk *work)
{
    const struct manifest *manifest = restoring->part->manifest;
    struct disk *view = restoring->damage ? view_new_of_damaged(restoring->part->directory->disk,
                                                                manifest, restoring->damage)
                                          : NULL;
    struct backup_progress progress = {0};
    struct copier copier;
    int rc = 0;

    copier_init(&copier, 0, &progress);
    for (size_t i = 0; i < manifest->count && rc == 0; i++) {
        const char *name = name_of_piece(restoring, contents, &manifest->pieces[i]);

        if (name)
            rc = copy_piece(restoring, &copier, view, work, &manifest->pieces[i], name);
    }
    rc = copy_put_away(&copier, NULL, rc, restoring->failure);
    copier_fini(&copier);
    disk_free(view);
    return rc;
}

/* ---- queues that other parts hold ---- */

/* The size of the segment that the log goes on in. */
static uint64_t segment_bytes(const struct manifest *manifest)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < manifest->count; i++)
        if (str_starts_with(str_from_c(manifest->pieces[i].name), STR("segment-")))
            bytes = manifest->pieces[i].size;
    return bytes;
}

struct renewal {
    const struct restoring *restoring;
    struct stage stage;
    uint64_t last_incarnation;
};

static bool is_held(const struct renewal *renewal, uint64_t incarnation)
{
    return backup_holds(renewal->restoring->backup, renewal->restoring->part, incarnation);
}

/* A delayed exchange makes its own queue when it needs one. */
static void renew_queue(struct renewal *renewal, const struct catalog_command *declaration)
{
    const struct catalog_queue_id id = {declaration->queue_declare.name,
                                        declaration->queue_declare.incarnation};
    const struct catalog_command deletion = {.version = CATALOG_COMMAND_VERSION,
                                             .kind = CATALOG_QUEUES_DELETE,
                                             .vhost = declaration->vhost,
                                             .queues_delete = {&id, 1}};
    struct catalog_command again = *declaration;

    (void)stage_catalog(&renewal->stage, &deletion);
    again.queue_declare.incarnation = ++renewal->last_incarnation;
    if (!queue_name_is_hidden(id.name))
        (void)stage_catalog(&renewal->stage, &again);
}

/* Bindings come behind their queues. One that is still there stays as it is. */
static void renew(void *context, const struct catalog_command *command)
{
    struct renewal *renewal = context;

    if (command->kind == CATALOG_QUEUE_DECLARE &&
        !is_held(renewal, command->queue_declare.incarnation))
        renew_queue(renewal, command);
    else if (command->kind == CATALOG_BIND)
        (void)stage_catalog(&renewal->stage, command);
}

static bool is_of_cluster(const struct restoring *restoring)
{
    return manifest_text(restoring->part->manifest, "set")[0] != '\0';
}

/* Returns the next claim of a federated exchange, or NULL. A restored node that kept the original's claims would take its
 * upstream queues when it gets another cluster name. */
static const struct setting *next_claim(struct hamt_iter *global_parameters)
{
    const struct setting *parameter;

    do
        parameter = setting_next(global_parameters);
    while (parameter && !is_claim_name(parameter->name));
    return parameter;
}

static bool has_claims(const struct catalog *catalog)
{
    struct hamt_iter iter;

    settings_iter_init(&iter, catalog_working_settings(catalog), SETTING_GLOBAL_PARAMETER);
    return next_claim(&iter) != NULL;
}

static void remove_claims(struct renewal *renewal, const struct catalog *catalog)
{
    struct catalog_command removal = {.version = CATALOG_COMMAND_VERSION,
                                      .kind = CATALOG_SETTING_DELETE,
                                      .setting.kind = SETTING_GLOBAL_PARAMETER};
    const struct setting *claim;
    struct hamt_iter iter;

    settings_iter_init(&iter, catalog_working_settings(catalog), SETTING_GLOBAL_PARAMETER);
    while ((claim = next_claim(&iter))) {
        removal.setting.name = claim->name;
        (void)stage_catalog(&renewal->stage, &removal);
    }
}

static void stage_renewal(const struct restoring *restoring, const struct recovery *recovery,
                          struct log *log)
{
    struct renewal renewal = {
        .restoring = restoring,
        .stage.stream = log_stream(log, 0),
        .last_incarnation =
            MAX(recovery->last_incarnation, catalog_last_incarnation(recovery->catalog)),
    };
    const struct catalog_command removal = owner_removal();
    struct kept_cluster_name name;

    if (cluster_name_must_be_kept(recovery->catalog, restoring->part->manifest, &name))
        (void)stage_catalog(&renewal.stage, &name.put);
    if (owner_is_in(recovery->catalog))
        (void)stage_catalog(&renewal.stage, &removal);
    remove_claims(&renewal, recovery->catalog);
    if (is_of_cluster(restoring))
        catalog_emit(recovery->catalog, renew, &renewal);
    log_submit(renewal.stage.stream);
}

static bool needs_renewal(const struct restoring *restoring, const struct contents *contents)
{
    const struct catalog *catalog = contents->recovery.catalog;
    struct kept_cluster_name name;

    return is_of_cluster(restoring) || owner_is_in(catalog) || has_claims(catalog) ||
           cluster_name_must_be_kept(catalog, restoring->part->manifest, &name);
}

/* After damage, a start of the log writes the format file anew, and puts the checkpoint's copy in its place.
 *
 * The checkpoint of a cluster's part still names the messages of other parts, which were not copied. So the log goes on with the
 * deletion of their queues. These are declared and bound anew, so that dead letters and delayed messages find them. Takes `work`. */
static int start_log_once(struct restoring *restoring, const struct contents *contents,
                          struct disk *work)
{
    struct log_settings settings = contents_log_settings(segment_bytes(restoring->part->manifest));
    struct log_error error = {0};
    struct log *log = NULL;
    int rc;

    if (settings.segment_bytes < LOG_SEGMENT_MIN || settings.segment_bytes % FORMAT_BLOCK != 0) {
        disk_free(work);
        return backup_fail(restoring->failure, ERR_CORRUPT, "the manifest has no proper segment");
    }
    settings.recovers = restoring->damage != NULL;
    rc = getrandom(&settings.seed, sizeof settings.seed, 0) < 0 ? -errno : 0;
    if (rc == 0)
        rc = log_open(work, &settings, &log, &error);
    else
        disk_free(work);
    if (rc == 0)
        rc = log_replay(log, NULL, NULL, &error);
    if (rc == 0)
        rc = log_start(log, &error);
    if (rc == 0 && needs_renewal(restoring, contents)) {
        stage_renewal(restoring, &contents->recovery, log);
        rc = log_step(log);
    }
    if (log)
        log_stop(log);
    log_free(log);
    return rc == 0 ? 0 : backup_fail_in_log(restoring->failure, rc, &error);
}

/* ---- the directory ---- */

/* Root restores for the user who has the directory, or the one above it. */
static int give_to_owner(const struct restoring *restoring, const char *path)
{
    if (geteuid() != 0 || lchown(path, restoring->owner.st_uid, restoring->owner.st_gid) == 0)
        return 0;
    return -errno;
}

static void move_file(struct restoring *restoring, const char *name)
{
    const char *from = path_in(restoring, WORK, name);

    if (restoring->rc == 0)
        restoring->rc = give_to_owner(restoring, from);
    if (restoring->rc == 0 && rename(from, path_in(restoring, TARGET, name)) != 0)
        restoring->rc = -errno;
}

static void move_unless_last(void *restoring, const char *name)
{
    if (strcmp(name, FORMAT_FILE) != 0)
        move_file(restoring, name);
}

static int move_up(struct restoring *restoring)
{
    const char *folder = TARGET "/" WORK_FOLDER;
    int rc = directory_each(WORK, move_unless_last, restoring);

    if (rc == 0)
        rc = restoring->rc != 0 ? restoring->rc : file_sync_parent(folder);
    if (rc == 0) {
        move_file(restoring, FORMAT_FILE);
        rc = restoring->rc;
    }
    if (rc == 0)
        rc = rmdir(folder) == 0 ? file_sync_parent(folder) : -errno;
    return rc;
}

static int complain(struct restoring *restoring, int rc)
{
    return backup_fail(restoring->failure, rc, "cannot make the data directory '%s': %s",
                       restoring->path, err_text(rc));
}

static bool opens_without_recovery(void)
{
    struct backup_failure failure;
    struct contents *contents = NULL;
    struct disk *work = NULL;
    bool opens =
        disk_open_directory(WORK, &work) == 0 && contents_open(work, &contents, &failure) == 0;

    contents_free(contents);
    return opens;
}

/* A backup's checksums vouch only for its copy: the node's own disk may have damaged messages before. They are read from the new
 * directory, because a repository would have to deliver them again. */
static int check_messages(struct restoring *restoring)
{
    struct contents *contents = NULL;
    struct disk *work = NULL;
    int rc = disk_open_directory(WORK, &work);

    if (rc != 0)
        return complain(restoring, rc);
    rc = contents_open(work, &contents, restoring->failure);
    for (size_t i = 0; rc == 0 && i < contents->count; i++)
        if (backup_holds(restoring->backup, restoring->part, contents->queues[i].incarnation))
            rc = read_queue(contents, &contents->queues[i], restoring->failure);
    contents_free(contents);
    return rc;
}

static int fill(struct restoring *restoring, const struct contents *contents, bool *needs_recovery)
{
    bool mends = restoring->damage && restoring->damage->is_beyond_repair && !*needs_recovery;
    struct disk *work = NULL;
    int rc = file_replace(TARGET "/" FORMAT_FILE, STR(UNFINISHED), 0640);

    if (rc == 0)
        rc = disk_open_directory(WORK, &work);
    if (rc != 0)
        return complain(restoring, rc);
    rc = copy_pieces(restoring, contents, work);
    if (rc == 0 && !restoring->damage && !*needs_recovery)
        rc = check_messages(restoring);
    if (rc == 0 && (mends || needs_renewal(restoring, contents)))
        rc = start_log_once(restoring, contents, work);
    else
        disk_free(work);
    if (rc == 0 && mends)
        *needs_recovery = !opens_without_recovery();
    if (rc == 0)
        lineage_note(WORK, restoring->part->manifest);
    if (rc == 0 && (rc = move_up(restoring)) != 0)
        (void)complain(restoring, rc);
    return rc;
}

static void remove_from_work(void *context, const char *name)
{
    (void)context;
    (void)unlink(name);
}

/* The directory was empty, and the format file has kept brokers out. */
static void take_back(void)
{
    struct disk *target = NULL;

    (void)!directory_each(WORK, remove_from_work, NULL);
    if (disk_open_directory(TARGET, &target) == 0)
        (void)!log_directory_erase(target);
    disk_free(target);
    (void)rmdir(TARGET "/" WORK_FOLDER);
}

/* Nobody else can move a folder of ours to another parent, so TARGET stays what it is. */
static int enter_new_folder(const char *folder)
{
    struct stat made;
    int fd = mkdir(folder, 0700) == 0
                 ? open(folder, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
                 : -1;
    int rc;

    if (fd < 0)
        return -errno;
    rc = fstat(fd, &made) == 0 && fchdir(fd) == 0 ? 0 : -errno;
    close(fd);
    if (rc == 0 && geteuid() == 0 && made.st_uid != 0)
        rc = -EPERM;
    return rc == 0 ? directory_check_empty(WORK) : rc;
}

/* The work folder alone proves nothing: it stays behind if a restore is interrupted after its last move. */
bool backup_restore_is_unfinished(const char *path)
{
    struct arena arena = {0};
    char text[sizeof UNFINISHED] = "";
    int fd =
        open(arena_print(&arena, "%s/" FORMAT_FILE, path).data, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    bool lacks_format = fd < 0 && errno == ENOENT;

    arena_fini(&arena);
    if (fd < 0)
        return lacks_format && directory_has(path, WORK_FOLDER);
    (void)!read(fd, text, sizeof text - 1);
    close(fd);
    return strcmp(text, UNFINISHED) == 0;
}

/* The folder is made first, so that of two restores at once only one goes on. */
static int prepare(struct restoring *restoring, bool *is_new)
{
    const char *path = restoring->path;
    int rc = 0;

    *is_new = mkdir(path, 0750) == 0;
    if ((!*is_new && errno != EEXIST) ||
        stat(*is_new ? path_in(restoring, path, "..") : path, &restoring->owner) != 0)
        rc = -errno;
    if (rc == 0)
        rc = *is_new ? give_to_owner(restoring, path) : directory_check_empty(path);
    if (rc == 0 && *is_new)
        rc = file_sync_parent(path);
    if (rc == 0)
        rc = enter_new_folder(path_in(restoring, path, WORK_FOLDER));
    if (rc == ERR_NOT_EMPTY && backup_restore_is_unfinished(path))
        return backup_fail(restoring->failure, rc,
                           "the data directory '%s' is not empty, because another restore into it "
                           "has not finished. If that one was interrupted, empty the directory",
                           path);
    if (rc == ERR_NOT_EMPTY)
        return backup_fail(restoring->failure, rc,
                           "the data directory '%s' is not empty. Move it away, or name a new one "
                           "with --data-dir; --queue restores into a running broker",
                           path);
    return rc == 0 ? 0 : complain(restoring, rc);
}

int backup_restore(const struct backup *backup, const struct backup_part *part,
                   const struct contents *contents, const struct backup_damage *damage,
                   const char *path, bool *needs_recovery, struct backup_failure *failure)
{
    struct restoring restoring = {
        .backup = backup, .part = part, .damage = damage, .path = path, .failure = failure};
    int origin = open(".", O_PATH | O_CLOEXEC);
    bool is_new;
    int rc = prepare(&restoring, &is_new);

    if (rc == 0 && (rc = fill(&restoring, contents, needs_recovery)) != 0)
        take_back();
    /* Under sudo -u, the first working directory may be one that this user cannot enter. */
    if (origin >= 0) {
        (void)!fchdir(origin);
        close(origin);
    }
    if (rc != 0 && is_new)
        (void)rmdir(path);
    arena_fini(&restoring.texts);
    return rc;
}
