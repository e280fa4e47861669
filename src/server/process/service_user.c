/* SPDX-License-Identifier: Apache-2.0 */
/* The owner of the format file is the broker's user. The directory itself may be a volume of any owner. */
#include "server/process/service_user.h"

#include "backup/directory.h"
#include "base/config/node_place.h"
#include "base/err.h"
#include "base/escape.h"
#include "storage/log/log.h"

#include <errno.h>
#include <glob.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define OWNER_TEXT_MAX 300U

/* Returns 0 if the data is root's, or is missing. */
static uid_t find_owner_id(const char *data_dir)
{
    char path[PATH_MAX];
    struct stat file;

    if (snprintf(path, sizeof path, "%s/" FORMAT_FILE, data_dir) >= PATH_MAX ||
        lstat(path, &file) != 0)
        return 0;
    return file.st_uid;
}

/* Returns NULL if the data is root's, is missing, or has an owner without an account. */
static const struct passwd *find_owner(const char *data_dir)
{
    uid_t owner = find_owner_id(data_dir);

    return owner != 0 ? getpwuid(owner) : NULL;
}

/* The node's name is unknown until the files are read, so any installed node counts. */
static const struct passwd *find_service_user(void)
{
    const struct passwd *user = NULL;
    char pattern[PATH_MAX];
    glob_t found = {0};

    if (node_place_of_system("*", pattern, sizeof pattern) && glob(pattern, 0, NULL, &found) == 0)
        for (size_t i = 0; i < found.gl_pathc && !user; i++)
            user = find_owner(found.gl_pathv[i]);
    globfree(&found);
    return user;
}

static bool names_other_files(const struct options *options,
                              const struct config_items *command_line)
{
    static const char *const variables[] = {
        "TOKKI_DATA_DIR",         "RABBITMQ_MNESIA_DIR",   "RABBITMQ_MNESIA_BASE",
        "RABBITMQ_CONFIG_FILE",   "RABBITMQ_CONFIG_FILES", "RABBITMQ_ADVANCED_CONFIG_FILE",
        "RABBITMQ_CONF_ENV_FILE",
    };

    for (size_t i = 0; i < ARRAY_LEN(variables); i++)
        if (getenv(variables[i]))
            return true;
    return options->config_file || config_items_find(command_line, STR("tokkimq.data_dir"));
}

static int become(const struct passwd *user)
{
    uid_t uid = user->pw_uid;
    gid_t gid = user->pw_gid;

    /* The service runs in its home directory, and has its cookie there. */
    if (setenv("HOME", user->pw_dir, 1) != 0 || (chdir(user->pw_dir) != 0 && errno != ENOENT) ||
        initgroups(user->pw_name, gid) != 0 || setgid(gid) != 0 || setuid(uid) != 0)
        return -errno;
    return 0;
}

static int become_for(const char *action, const struct passwd *user, struct lines *errors)
{
    int rc;

    (void)fprintf(stderr, "%s as the user '%s', who runs the installed broker.\n", action,
                  user->pw_name);
    rc = become(user);
    if (rc != 0)
        lines_add(errors, "cannot become the user of the installed broker: %s", err_text(rc));
    return rc == 0 ? 0 : ERR_USAGE;
}

int service_user_take_for_check(const struct options *options,
                                const struct config_items *command_line, struct lines *errors)
{
    const struct passwd *user;

    if (!options->checks_config || geteuid() != 0 || names_other_files(options, command_line))
        return 0;
    user = find_service_user();
    return user ? become_for("Checking", user, errors) : 0;
}

/* chown takes "name:" as the user and its login group, but refuses a number before the colon. */
static const char *owner_for_chown(uid_t id, char text[OWNER_TEXT_MAX])
{
    const struct passwd *user = getpwuid(id);

    if (user)
        (void)snprintf(text, OWNER_TEXT_MAX, "%s:", user->pw_name);
    else
        (void)snprintf(text, OWNER_TEXT_MAX, "%u", (unsigned)id);
    return text;
}

int service_user_guard_data(const char *data_dir, const struct config_items *command_line,
                            struct lines *errors)
{
    uid_t owner = geteuid() == 0 ? find_owner_id(data_dir) : 0;
    char text[OWNER_TEXT_MAX];
    const struct passwd *user;

    if (owner == 0)
        return 0;
    user = node_place_is_private(data_dir, true) ? NULL : getpwuid(owner);
    if (user && config_items_find(command_line, STR("tokkimq.recover")))
        return become_for("Recovering", user, errors);
    escape_print_line(stderr,
                      "Warning: the owner of this data cannot open the files that root writes. "
                      "Before that user starts a broker again, run: chown -R %s '%s'",
                      owner_for_chown(owner, text), data_dir);
    return 0;
}

struct file_search {
    const char *data_dir;
    struct lines *errors;
    bool has_found;
};

static void explain_file(void *context, const char *name)
{
    struct file_search *search = context;
    char text[OWNER_TEXT_MAX];
    char path[PATH_MAX];
    struct stat file;

    if (search->has_found ||
        snprintf(path, sizeof path, "%s/%s", search->data_dir, name) >= PATH_MAX ||
        lstat(path, &file) != 0 || file.st_uid != 0 || access(path, R_OK | W_OK) == 0 ||
        errno != EACCES)
        return;
    search->has_found = true;
    lines_add(search->errors,
              "'%s' belongs to the user root. If root has run a broker on your data, run: "
              "sudo chown -R %s '%s'",
              path, owner_for_chown(geteuid(), text), search->data_dir);
}

void service_user_explain_failure(const char *data_dir, struct lines *errors)
{
    struct file_search search = {data_dir, errors, false};

    (void)!directory_each(data_dir, explain_file, &search);
}
