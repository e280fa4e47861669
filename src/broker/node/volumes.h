/* SPDX-License-Identifier: Apache-2.0 */
/* The volumes that a node writes to: is one of them short of room? */
#ifndef TOKKI_BROKER_VOLUMES_H
#define TOKKI_BROKER_VOLUMES_H

#include "broker/state/node.h"

#include <limits.h>

/* The texts are borrowed. */
struct volume_paths {
    const char *data;
    const char *streams; /* NULL: they are in the data directory */
};

enum volume_lack {
    VOLUME_LACKS_NOTHING,
    VOLUME_LACKS_BYTES, /* less is free than disk_free_limit */
    VOLUME_LACKS_INODES,
    VOLUME_REFUSES_WRITES,
};

struct volume_state {
    enum volume_lack lack;
    const char *what; /* lies on it, for people */
    char path[PATH_MAX];
    bool is_counted; /* the file system tells the two numbers */
    uint64_t free_bytes;
    uint64_t free_inodes;
};

/* With fewer free inodes a volume counts as full. The rest is for the messages that are under way. */
#define VOLUME_INODES_MIN 16U

/* Fills `out` with the first volume that lacks something, or else with that of the data directory. It may wait for a file
 * system. Errors: -errno, if that of the data directory does not answer. */
MUST_CHECK int volumes_look(const struct node *node, const struct volume_paths *paths,
                            struct volume_state *out);

#endif
