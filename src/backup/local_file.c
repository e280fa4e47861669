/* SPDX-License-Identifier: Apache-2.0 */
/* Links are not resolved ahead, because Kubernetes renews a mounted secret by changing one. */
#include "backup/local_file.h"

#include "base/err.h"

#include <errno.h>
#include <limits.h>
#include <unistd.h>

#define TEXT_BYTES_MAX (1U << 20)

const char *local_file_absolute(struct arena *arena, const char *path)
{
    char here[PATH_MAX];

    if (!path)
        return NULL;
    if (path[0] == '/' || !getcwd(here, sizeof here))
        return arena_copy(arena, str_from_c(path)).data;
    return arena_print(arena, "%s/%s", here, path).data;
}

int local_file_read(const char *path, size_t max, struct saved_text *out)
{
    FILE *file = fopen(path, "re");
    int rc;

    *out = (struct saved_text){0};
    if (!file)
        return -errno;
    rc = saved_text_read(file, max, out);
    (void)fclose(file);
    return rc;
}

int local_file_read_text(const char *path, struct saved_text *out, struct backup_failure *failure)
{
    int rc = local_file_read(path, TEXT_BYTES_MAX, out);
    const char *problem = rc == 0 ? saved_text_normalize(out) : err_text(rc);

    return problem ? backup_fail(failure, ERR_USAGE, "%s", problem) : 0;
}
