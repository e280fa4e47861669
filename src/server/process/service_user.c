/* SPDX-License-Identifier: Apache-2.0 */
/* The owner of the format file is the broker's user. The directory itself may be a volume of any owner. */
#include "server/process/service_user.h"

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

/* Returns NULL if the data is root's, is missing, or has an owner without an account. */
static const struct passwd *find_owner(const char *data_dir)
{
    char path[PATH_MAX];
    struct stat file;

    if (snprintf(path, sizeof path, "%s/" FORMAT_FILE, data_dir) >= PATH_MAX ||
        lstat(path, &file) != 0 || file.st_uid == 0)
        return NULL;
    return getpwuid(file.st_uid);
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

int service_user_guard_data(const char *data_dir, const struct config_items *command_line,
                            struct lines *errors)
{
    const struct passwd *user =
        geteuid() == 0 && !node_place_is_private(data_dir, true) ? find_owner(data_dir) : NULL;

    if (!user)
        return 0;
    if (config_items_find(command_line, STR("tokkimq.recover")))
        return become_for("Recovering", user, errors);
    escape_print_line(stderr,
                      "Warning: the installed broker cannot open the files that root writes. "
                      "Before it starts again, run: chown -R %s: '%s'",
                      user->pw_name, data_dir);
    return 0;
}
