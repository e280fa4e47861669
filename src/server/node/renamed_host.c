/* SPDX-License-Identifier: Apache-2.0 */
/* The other directory is only named, not used: it may belong to another machine that shares the volume. */
#include "server/node/renamed_host.h"

#include "base/config/config_items.h"
#include "base/config/node_place.h"
#include "base/log.h"
#include "storage/log/log.h"

#include <glob.h>
#include <libgen.h>
#include <string.h>

void renamed_host_report(const char *node_name, const char *data_dir)
{
    const char *slash = strrchr(data_dir, '/');
    struct str before_host = str_from_c(data_dir);
    struct arena arena = {0};
    glob_t found = {0};
    struct str pattern;

    if (!slash || strcmp(slash + 1, node_name) != 0)
        return;
    before_host.len -= strlen(node_name_host(node_name));
    pattern =
        arena_print(&arena, "%s*/" FORMAT_FILE, config_glob_literal(&arena, before_host).data);
    (void)glob(pattern.data, 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        const char *other = dirname(found.gl_pathv[i]);
        if (strcmp(other, data_dir) == 0)
            continue;
        log_warn("found data of this node under another host name; its users, queues and messages "
                 "are kept but not read. To use them, restart with that host name",
                 "path='%s'", other);
    }
    globfree(&found);
    arena_fini(&arena);
}
