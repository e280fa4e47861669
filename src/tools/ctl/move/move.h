/* SPDX-License-Identifier: Apache-2.0 */
/* What the steps of one run of import-from or export-to share. Messages call the source the old broker, and the target the new one. */
#ifndef TOKKI_TOOLS_CTL_MOVE_MOVE_H
#define TOKKI_TOOLS_CTL_MOVE_MOVE_H

#include "auth/user/pattern.h"
#include "tools/ctl/move/record.h"
#include "tools/ctl/move/report.h"
#include "tools/ctl/move/side.h"

struct move_options {
    const char *command; /* "import-from" or "export-to" */
    const char *uri;     /* of the remote broker */
    const char *vhost;   /* NULL means all. */
    const char *retained_file;
    const char *filter_by; /* names of properties, with commas between them; may be NULL */
    bool is_export;
    bool is_dry_run;
    bool follows;
    bool with_definitions;
    bool with_messages;
    bool with_links;
};

/* What was read (survey.h), of the source unless a field says otherwise. Every object names its vhost. A list that could not be read is NULL. */
struct survey {
    json_t *definitions; /* The checks remove what will not move. */
    json_t *links;       /* the parameters of shovels and upstreams */
    json_t *queues;      /* with their statistics, and with exclusive ones */
    json_t *bindings;    /* of all those queues */
    json_t *connections;
    json_t *consumers;
    bool
        has_amqp10_client; /* False proves nothing, since a client may be away or not listed yet. */
    bool samples_backlogs; /* Shovels search the whole backlog of a classic queue for AMQP 1.0. */

    json_t *target_queues; /* an index (objects.h) */
    json_t *
        unfiltered; /* These are the lists of `definitions` before topology_prepare has left anything out. */
    json_t *missing;        /* the definitions that the target lacks (late_changes.h) */
    json_t *deleted_queues; /* an index of those that the target has deleted */
    json_t *target_vhosts;
    json_t *target_settings;
    json_t *shovels; /* those of earlier runs (shovels_find) */
    json_t *user;    /* the user of the URI, as the remote broker describes it */
};

/* Owner: the command. */
struct move {
    struct move_options options;
    struct address address; /* It is the parsed URI. */
    struct pattern mixed;   /* It matches the queues of --mixed. */
    struct side source;
    struct side target;
    struct survey survey;
    struct move_record record;
    struct move_report report;
    json_t *protected_queues; /* This index has the queues that dropped.h serves. */
};

static inline struct side *move_own_side(struct move *move)
{
    return move->options.is_export ? &move->source : &move->target;
}

static inline struct side *move_remote_side(struct move *move)
{
    return move->options.is_export ? &move->target : &move->source;
}

/* Returns a list of the definitions, such as "queues". */
static inline json_t *move_defined(const struct move *move, const char *kind)
{
    return json_object_get(move->survey.definitions, kind);
}

#endif
