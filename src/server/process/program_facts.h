/* SPDX-License-Identifier: Apache-2.0 */
/* What the program tells administrators about itself. */
#ifndef TOKKI_MAIN_PROGRAM_FACTS_H
#define TOKKI_MAIN_PROGRAM_FACTS_H

#include "server/config/configuration.h"

#include <jansson.h>
#include <time.h>

/* Resolves the paths of the data directory, the configuration and the log, which takes as long as their file systems do.
 * The caller owns the result. Thread: main. */
json_t *program_find_files(const struct configuration *configuration);

/* Returns the version, pid and uptime for `status`, with a copy of `files` from program_find_files. It touches no file system.
 * The caller owns the result. */
json_t *program_describe(const json_t *files, uint64_t started_ms);
/* Returns the settings in the form that struct program_access describes (admin/request/program.h). */
json_t *program_settings(struct configuration *configuration, const struct limits *limits);

#endif
