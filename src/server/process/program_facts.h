/* SPDX-License-Identifier: Apache-2.0 */
/* What the program tells administrators about itself. */
#ifndef TOKKI_MAIN_PROGRAM_FACTS_H
#define TOKKI_MAIN_PROGRAM_FACTS_H

#include "server/config/configuration.h"

#include <jansson.h>
#include <time.h>

/* Both as struct program_access says (admin/request/program.h). */
json_t *program_describe(struct configuration *configuration, uint64_t started_ms);
json_t *program_settings(struct configuration *configuration, const struct limits *limits);

#endif
