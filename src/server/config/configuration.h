/* SPDX-License-Identifier: Apache-2.0 */
/* Configuration: from files, environment and command line to settings. */
#ifndef TOKKI_MAIN_CONFIGURATION_H
#define TOKKI_MAIN_CONFIGURATION_H

#include "base/config/node_place.h"
#include "broker/state/node.h"
#include "server/config/log_exchange.h"
#include "server/config/options.h"
#include "server/config/settings_list.h"

#include <pthread.h>

/* Read, in RabbitMQ's order; what comes later wins:
 *
 *     rabbitmq.conf                             --config, $RABBITMQ_CONFIG_FILE, /etc/rabbitmq
 *     the .conf files of conf.d, by name        $RABBITMQ_CONFIG_FILES
 *     rabbitmq.config                           in the place of rabbitmq.conf
 *     advanced.config                           $RABBITMQ_ADVANCED_CONFIG_FILE
 *     the environment, the command line
 *
 * With ERR_USAGE, `errors` has got a line for each mistake, and says where it is. */

/* The settings of a running program. Owner: main. Freed by: configuration_fini. */
struct configuration {
    const struct options *options;
    const struct config_items *command_line;
    char node_name[NODE_NAME_MAX];
    char *typed_passphrase;        /* of encrypted values, if it was asked for; or NULL */
    pthread_mutex_t mutex;         /* of the settings: administrators read them */
    struct settings settings;      /* those that the node was started with */
    struct settings reloaded;      /* of the last reload; no items when there was none */
    struct config_items overrides; /* overrides.h; the mutex guards them too */
    struct node *node;             /* NULL: it is stopped */
    bool logs_to_stderr;           /* the log does, so nothing needs to be said there twice */
    struct log_exchange log_exchange;
};

MUST_CHECK int configuration_init(struct configuration *out, const struct options *options,
                                  const struct config_items *command_line, struct lines *errors);
void configuration_fini(struct configuration *configuration);
/* The log goes where the settings say from now on, until logger_stop. Errors: -errno. */
MUST_CHECK int configuration_start_log(struct configuration *configuration, struct lines *errors);
/* Read everything anew for a node that starts again. What `settings` held is freed. */
MUST_CHECK int configuration_renew(struct configuration *configuration, struct lines *errors);

/* Read everything again: limits and the log's level change at once, what else has changed is named
 * in the log and in `reasons`. ERR_USAGE: it has mistakes, which `reasons` has then, and nothing changes. Thread: main. */
MUST_CHECK int configuration_reload(struct configuration *configuration, struct lines *reasons);

/* settings_list of what is in effect. Any thread. */
void configuration_list(struct configuration *configuration, const struct limits *limits,
                        void (*each)(void *context, const struct setting_row *row), void *context);

#endif
