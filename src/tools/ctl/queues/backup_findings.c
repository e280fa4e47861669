/* SPDX-License-Identifier: Apache-2.0 */
/* Files come first, then what their damage costs each queue. */
#include "tools/ctl/queues/backup_findings.h"

#include "backup/reading.h"
#include "base/err.h"
#include "base/escape.h"

#include <stdio.h>

void findings_begin(struct findings *findings, struct backup *backup)
{
    *findings = (struct findings){.has_loss = backup->lacks.count > 0};
    lines_append(&findings->lines, &backup->lacks);
}

int findings_examine(struct findings *findings, const struct backup_part *part,
                     struct examined_part *out, struct backup_failure *failure)
{
    int rc = backup_examine(part, out, failure);

    lines_append(&findings->lines, &out->damage.files);
    if (rc != 0 || !out->contents->lacks_records)
        return rc;
    findings->has_loss = true;
    lines_add(&findings->lines,
              "records of node %s are lost: any of its queues may lack messages that are not "
              "counted here, and acknowledged ones may be back. Check users, permissions and "
              "other definitions after a restore",
              manifest_text(part->manifest, "node"));
    lines_append(&findings->lines, &out->lost_queues);
    return 0;
}

int findings_read_queue(struct findings *findings, const struct examined_part *examined,
                        const struct stored_queue *queue, struct backup_failure *failure)
{
    int rc = read_queue(examined->contents, queue, failure);

    if (rc != ERR_CORRUPT)
        return rc;
    if (!damage_is_found(&examined->damage))
        (void)backup_fail_within(failure, rc, "the node's data was damaged before the backup");
    findings->has_loss = true;
    lines_add(&findings->lines, "%s", failure->text);
    return 0;
}

int findings_refuse(struct backup_failure *failure)
{
    return backup_fail(failure, ERR_CORRUPT,
                       "the backup is damaged; 'restore --recover' takes all that is whole");
}

void findings_print(struct findings *findings)
{
    for (struct str rest = lines_end(&findings->lines); rest.len > 0;) {
        struct str line = lines_take(&rest);

        escape_print_line(stderr, "Warning: %.*s", STR_ARG(line));
    }
    lines_fini(&findings->lines);
}
