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

/* Both as struct program_access says (admin/request/program.h). `files` is what program_find_files has returned. */
json_t *program_describe(const json_t *files, uint64_t started_ms);
json_t *program_settings(struct configuration *configuration, const struct limits *limits);

#endif
