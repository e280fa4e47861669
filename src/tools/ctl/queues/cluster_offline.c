/* SPDX-License-Identifier: Apache-2.0 */
/* Commands that change the files of a node that does not run. */
#include "tools/ctl/queues/cluster.h"

#include "base/err.h"
#include "cluster/etcd/roll.h"
#include "tools/ctl/cli/help.h"
#include "tools/ctl/client/ask.h"
#include "tools/ctl/node/sole_copies.h"
#include "tools/ctl/client/far_node.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int complain_of(const char *what, const char *why)
{
    print_errorf("%s: %s", what, why);
    return EXIT_UNAVAILABLE;
}

/* The next start of the node in `directory` does not wait for others. `forgotten` may be NULL. */
static int force_start(const char *directory, const struct roll_node *forgotten)
{
    char path[PATH_MAX];
    FILE *file;

    if (snprintf(path, sizeof path, "%s/" CLUSTER_FORCE_FILE, directory) >= PATH_MAX)
        return complain_of(directory, strerror(ENAMETOOLONG));
    file = fopen(path, "ae");
    if (file && forgotten)
        fprintf(file, "%u\n", forgotten->home);
    if (!file || fclose(file) != 0)
        return complain_of(path, strerror(errno));
    return EXIT_SUCCESS;
}

int force_boot(struct invocation *invocation, const struct command *command)
{
    struct client_place place;

    (void)command;
    if (far_node_refuses(invocation) || !client_become_owner(invocation))
        return EXIT_UNAVAILABLE;
    if (node_runs(invocation)) {
        fprintf(stderr, "Error: this command requires the 'rabbit' app to be stopped on the target "
                        "node. Stop it with 'rabbitmqctl stop_app'.\n");
        return EXIT_USAGE;
    }
    client_find_place(invocation, &place);
    return force_start(place.data_dir, NULL);
}

/* For commands that need the whole program to be stopped. */
static int begin_offline(struct invocation *invocation, const struct command *command,
                         struct client_place *place)
{
    if (far_node_refuses(invocation) || !client_become_owner(invocation))
        return EXIT_UNAVAILABLE;
    if (node_answers(invocation)) {
        fprintf(stderr, "Error: this command requires the target node to be stopped.\n");
        return EXIT_USAGE;
    }
    print_remark(invocation, command->banner);
    client_find_place(invocation, place);
    return EXIT_SUCCESS;
}

static int forget_offline(struct invocation *invocation, const struct command *command)
{
    struct client_place place;
    char name[NODE_NAME_MAX];
    struct roll_node forgotten = {0};
    struct roll roll;
    int code = begin_offline(invocation, command, &place);
    int rc;

    if (code != EXIT_SUCCESS)
        return code;
    node_name_fill(invocation->arguments[0], name);
    rc = roll_load(place.data_dir, &roll);
    if (rc == 0 && !roll_find(&roll, name)) {
        fprintf(stderr, "Error:\nThe node selected is not in the cluster.\n");
        code = EXIT_UNAVAILABLE;
    } else if (rc == 0) {
        forgotten = *roll_find(&roll, name);
        roll_remove(&roll, name);
        rc = roll_save(place.data_dir, &roll);
    }
    roll_fini(&roll);
    if (rc != 0)
        return complain_of(place.data_dir, err_text(rc));
    if (code == EXIT_SUCCESS)
        code = force_start(place.data_dir, &forgotten);
    if (code == EXIT_SUCCESS)
        sole_copies_warn_offline(invocation, name);
    return code;
}

int forget_node(struct invocation *invocation, const struct command *command)
{
    return invocation->is_offline ? forget_offline(invocation, command)
                                  : run_node_forgetting(invocation, command);
}

static int rename_in(struct roll *roll, const char *old_text, const char *new_text)
{
    const struct roll_node *found;
    struct roll_node renamed;
    char name[NODE_NAME_MAX];

    node_name_fill(old_text, name);
    found = roll_find(roll, name);
    if (!found)
        return complain_of(name, "this node is not in the cluster");
    renamed = *found;
    node_name_fill(new_text, renamed.name);
    if (roll_find(roll, renamed.name))
        return complain_of(renamed.name, "the cluster has a node of this name already");
    if (strlen(renamed.name) >= NODE_NAME_MAX / 2 || node_name_host(renamed.name)[0] == '\0' ||
        !str_is_utf8(str_from_c(renamed.name)))
        return complain_of(new_text, "this is not a valid node name");
    snprintf(renamed.host, sizeof renamed.host, "%s", node_name_host(renamed.name));
    roll_remove(roll, name);
    roll_add(roll, &renamed);
    return EXIT_SUCCESS;
}

/* The data of a node that is in no cluster do not have its name. */
static int rename_all(const struct invocation *invocation, const char *directory)
{
    struct roll roll = {0};
    int code = EXIT_SUCCESS;
    int rc = access(directory, W_OK) == 0 ? roll_load(directory, &roll) : -errno;

    for (size_t i = 0; i < invocation->count && roll.count > 0 && code == EXIT_SUCCESS; i += 2)
        code = rename_in(&roll, invocation->arguments[i], invocation->arguments[i + 1]);
    if (roll.count > 0 && code == EXIT_SUCCESS)
        rc = roll_save(directory, &roll);
    roll_fini(&roll);
    return rc == 0 ? code : complain_of(directory, err_text(rc));
}

/* Only the roll changes. The node tells its cluster when it starts under the new name (server/cluster/cluster_identity.c). */
int rename_nodes(struct invocation *invocation, const struct command *command)
{
    struct client_place place;
    int code;

    if (invocation->count % 2 != 0) {
        tell_arguments(invocation,
                       "Bad argument: Argument list should contain even number of nodes");
        return EXIT_DATA;
    }
    code = begin_offline(invocation, command, &place);
    return code == EXIT_SUCCESS ? rename_all(invocation, place.data_dir) : code;
}
