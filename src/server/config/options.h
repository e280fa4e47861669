/* SPDX-License-Identifier: Apache-2.0 */
/* The command line of tokkimq. */
#ifndef TOKKI_MAIN_OPTIONS_H
#define TOKKI_MAIN_OPTIONS_H

#include "base/config/config_items.h"

/* What the command line says besides settings. */
struct options {
    const char *config_file; /* in place of rabbitmq.conf; NULL: where RabbitMQ looks */
    char *const *arguments;  /* all behind the program's name; NULL follows the last */
    bool checks_config;      /* only tell whether the configuration is good */
    bool is_detached;        /* go on without the shell */
    bool is_lenient;         /* settings of features that are missing only cost a warning */
};

enum options_result { OPTIONS_RUN, OPTIONS_EXIT_OK, OPTIONS_WRONG };

/* Fill `*out`, and add to `items` what options set. Help and version are printed here; a wrong
 * argument gets one clear line on stderr. */
MUST_CHECK enum options_result options_parse(int argc, char **argv, struct options *out,
                                             struct config_items *items);

#endif
