/* SPDX-License-Identifier: Apache-2.0 */
/* The names of what a forwarding declares, beside its outbox. The tools need them too. */
#ifndef TOKKI_LINKS_RUN_FORWARDING_NAMES_H
#define TOKKI_LINKS_RUN_FORWARDING_NAMES_H

#include "broker/session/outbox.h"
#include "core/routing/migration_names.h"

/* These queues are on the other broker. A proxy's name ends with the reply address that it stands for. */
#define FORWARDING_TAP MIGRATION_NAME ".tap"
#define FORWARDING_PROXY_PREFIX MIGRATION_NAME ".reply."
/* This exchange and queue keep what a delivery limit would drop (tools/ctl/move/dropped.h). */
#define MIGRATION_DROPPED MIGRATION_NAME ".dropped"
/* This argument marks an exchange of either broker (exchange_copies.h). */
#define FORWARDING_COPY_MARK MIGRATION_NAME ".copy"

#endif
