/* SPDX-License-Identifier: Apache-2.0 */
/* The catalog has the shovel's parameter, so each node knows it, even while the shovel is down. */
#include "broker/state/moved_queue.h"

#include "core/catalog/settings.h"
#include "core/routing/view.h"
#include "core/table.h"

struct str moved_queue_shovel_name(struct arena *arena, const char *command, struct str queue)
{
    struct str plain = arena_print(arena, "%s %.*s", command, STR_ARG(queue));

    if (plain.len <= UINT8_MAX)
        return plain;
    return arena_print(arena, "%s %llx", command, (unsigned long long)str_hash(queue, 0));
}

static const struct setting *find_of_command(const struct vhost_view *view, const char *command,
                                             struct str queue)
{
    struct arena arena = {0};
    const struct setting *shovel = settings_find(view->settings, SETTING_PARAMETER, STR("shovel"),
                                                 moved_queue_shovel_name(&arena, command, queue));
    struct table_value value;
    struct str role;

    arena_fini(&arena);
    if (shovel && table_find(shovel->value, STR("value"), &value) && value.tag == 'F' &&
        table_find_longstr(value.bytes, STR("migration"), &role))
        return shovel;
    return NULL;
}

const struct setting *moved_queue_find_shovel(const struct vhost_view *view, struct str queue)
{
    const struct setting *shovel;

    if (view->deleted)
        return NULL;
    shovel = find_of_command(view, "import-from", queue);
    return shovel ? shovel : find_of_command(view, "export-to", queue);
}
