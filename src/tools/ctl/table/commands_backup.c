/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for backups with messages. RabbitMQ's tools have none. */
#include "tools/ctl/cli/commands.h"
#include "tools/ctl/queues/backup.h"

static const struct command commands[] = {
    {.name = "backup",
     .usage = "<directory> [--rate <bytes per second>] [--local] [--verify]",
     .options = "rate= verify",
     .least = 1,
     .most = 1,
     .banner = "Backing up to \"$1\" ...",
     .method = "POST",
     .path = "/api/backup",
     .run = run_backup,
     .help = "back up definitions and messages while clients go on, copying only what is new; in a "
             "cluster every queue from its leader, or with --local what this node has; --verify "
             "reads all older files of the backup, not only some, and copies damaged ones anew"},
    {.name = "verify-backup",
     .usage = "<directory>",
     .least = 1,
     .most = 1,
     .banner = "Verifying the backup in \"$1\" ...",
     .run = verify_backup,
     .has_csv = true,
     .help = "check every checksum of a backup and list its queues; it needs no broker"},
    {.name = "restore",
     .usage = "<directory> [--from-node <node>] [--queue <pattern> [-p <vhost>]] [--recover]",
     .options = "queue= from-node= recover",
     .least = 1,
     .most = 1,
     .banner = "Restoring the backup in \"$1\" ...",
     .run = restore_backup,
     .has_csv = true,
     .help =
         "make a new data directory (--data-dir) of a backup; with --queue, add the messages of "
         "the matching queues and delayed exchanges to the running broker instead, also from a "
         "file "
         "rescued-messages-*; --recover takes "
         "what is whole of a damaged backup, and lists what is not"},
};

const struct command_table backup_commands = {"Backups", commands, ARRAY_LEN(commands)};
