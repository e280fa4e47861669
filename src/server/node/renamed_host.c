/* SPDX-License-Identifier: Apache-2.0 */
/* A host name that somebody has chosen may mean another node: machines share volumes, and the clones of an image must
 * start empty. So data is taken over only between the names that Docker and Podman make up for each new container. */
#include "server/node/renamed_host.h"

#include "backup/standby/marker.h"
#include "base/config/config_items.h"
#include "base/config/node_place.h"
#include "base/log.h"
#include "server/settings/settings.h"
#include "storage/log/log.h"

#include <glob.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>

#define CONTAINER_ID_DIGITS 12U

static bool is_container_id(const char *host)
{
    return strlen(host) == CONTAINER_ID_DIGITS &&
           strspn(host, "0123456789abcdef") == CONTAINER_ID_DIGITS;
}

static bool is_single_container(const char *host, const struct settings *settings)
{
    return is_container_id(host) && node_host_is_here(host) && !settings->formation.backend &&
           !settings->standby_place;
}

/* The other nodes of a cluster know the data by its old name, and a standby's copy must not begin to serve. */
static void note_ties(void *has_ties, const char *name)
{
    if (str_starts_with(str_from_c(name), STR("cluster.")) || strcmp(name, STANDBY_FILE) == 0)
        *(bool *)has_ties = true;
}

/* The lock fails while the other container runs, and the rename fails if `data_dir` has any file. */
static bool take_over(const char *other, const char *data_dir)
{
    struct disk *disk = NULL;
    bool has_ties = false;
    bool is_taken = disk_open_directory(other, &disk) == 0 &&
                    disk_list(disk, note_ties, &has_ties) == 0 && !has_ties &&
                    disk_lock(disk, LOCK_FILE) == 0 && rename(other, data_dir) == 0;

    disk_free(disk);
    return is_taken;
}

void renamed_host_follow(const char *node_name, const struct settings *settings)
{
    const char *data_dir = settings->data_dir;
    const char *host = node_name_host(node_name);
    const char *slash = strrchr(data_dir, '/');
    struct str before_host = str_from_c(data_dir);
    struct arena arena = {0};
    glob_t found = {0};
    struct str pattern;

    if (!slash || strcmp(slash + 1, node_name) != 0)
        return;
    before_host.len -= strlen(host);
    pattern =
        arena_print(&arena, "%s*/" FORMAT_FILE, config_glob_literal(&arena, before_host).data);
    (void)glob(pattern.data, 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        const char *other = dirname(found.gl_pathv[i]);
        if (strcmp(other, data_dir) == 0)
            continue;
        if (found.gl_pathc == 1 && is_single_container(host, settings) &&
            is_container_id(node_name_host(other)) && take_over(other, data_dir))
            log_info("this container takes over the data of the one that it replaces",
                     "from='%s' to='%s'", other, data_dir);
        else
            log_warn("found data of this node under another host name; its users, queues and "
                     "messages are kept but not read. To use them, restart with that host name",
                     "path='%s'", other);
    }
    globfree(&found);
    arena_fini(&arena);
}
