/* SPDX-License-Identifier: Apache-2.0 */
/* Programs are found by absolute paths, so a later change of the working directory does no harm. */
#include "base/programs.h"

#include "base/str.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

static const char *launcher(void)
{
    const char *path = getenv(PROGRAM_LAUNCHER_VARIABLE);

    return path && path[0] == '/' ? path : NULL;
}

const char *program_self(void)
{
    const char *path = launcher();

    return path ? path : "/proc/self/exe";
}

void program_take_name(void)
{
    const char *path = launcher();

    if (path)
        (void)prctl(PR_SET_NAME, basename(path));
}

bool program_directory(char directory[PATH_MAX])
{
    const char *path = launcher();
    /* Unlike realpath, readlink also names a file that an upgrade has replaced. */
    ssize_t len = path ? snprintf(directory, PATH_MAX, "%s", path)
                       : readlink(program_self(), directory, PATH_MAX);
    char *slash = len > 0 && len < PATH_MAX ? memrchr(directory, '/', (size_t)len) : NULL;

    if (slash)
        slash[slash == directory ? 1 : 0] = '\0';
    return slash != NULL;
}

static bool find_in(struct str directory, const char *name, char path[PATH_MAX])
{
    struct stat status;

    return str_starts_with(directory, STR("/")) &&
           snprintf(path, PATH_MAX, "%.*s/%s", STR_ARG(directory), name) < PATH_MAX &&
           stat(path, &status) == 0 && S_ISREG(status.st_mode) && access(path, X_OK) == 0;
}

bool program_find_beside(const char *name, char path[PATH_MAX])
{
    char directory[PATH_MAX];

    return program_directory(directory) && find_in(str_from_c(directory), name, path);
}

bool program_find_on_path(const char *name, char path[PATH_MAX])
{
    const char *rest = getenv("PATH");

    while (rest && *rest != '\0') {
        size_t len = strcspn(rest, ":");

        if (find_in(str_of(rest, len), name, path))
            return true;
        rest += rest[len] == ':' ? len + 1 : len;
    }
    return false;
}
