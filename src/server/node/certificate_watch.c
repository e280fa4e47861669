/* SPDX-License-Identifier: Apache-2.0 */
/* Each refresh has a new thread, which ends with it. */
#include "server/node/certificate_watch.h"

#include "admin/server/server.h"
#include "base/log.h"
#include "base/thread.h"
#include "server/node/client_ports.h"

#define PATIENCE_MS 5000U

static void *refresh(void *arg)
{
    const struct certificate_watch *watch = arg;

    if (watch->node)
        client_ports_refresh(watch->node);
    if (watch->admin)
        admin_server_refresh(watch->admin);
    return NULL;
}

void certificate_watch_refresh(struct certificate_watch *watch, struct node *node,
                               struct admin_server *admin)
{
    if (!watch->has_thread || thread_join_within(watch->thread, 0)) {
        *watch = (struct certificate_watch){.node = node, .admin = admin};
        if (thread_start(&watch->thread, "certificates", refresh, watch) == 0)
            watch->has_thread = !thread_join_within(watch->thread, PATIENCE_MS);
        else
            (void)refresh(watch);
    }
    if (watch->has_thread)
        log_warn_rarely("the files of the TLS certificates do not answer, so a renewal would go "
                        "unnoticed. Check whether their file system hangs",
                        "%s", "");
}

void certificate_watch_stop(struct certificate_watch *watch, struct stop_guard *guard)
{
    if (watch->has_thread)
        stop_guard_join(guard, "reading the TLS certificates", watch->thread);
    watch->has_thread = false;
}
