/* SPDX-License-Identifier: Apache-2.0 */
/* Value rules: what a value may be, for keys whose text is looked up when all are there. */
#ifndef TOKKI_MAIN_VALUE_RULES_H
#define TOKKI_MAIN_VALUE_RULES_H

#include "base/config/basic_rules.h"

extern const struct value_rule rule_level, rule_date, rule_format, rule_time_format,
    rule_level_format, rule_field_map, rule_verbosity_map, rule_stdio, rule_transport,
    rule_syslog_protocol, rule_facility, rule_logs, rule_journal_fields, rule_event_protocol;
/* Of users and what comes with a vhost. */
extern const struct value_rule rule_pattern, rule_mechanism, rule_backend, rule_hashing,
    rule_validator;
/* Of clusters. */
extern const struct value_rule rule_node_type, rule_scheme;
/* Of network partitions. */
extern const struct value_rule rule_partition_handling, rule_partition_recovery;
/* Of outgoing HTTP requests. */
extern const struct value_rule rule_http_proxy;
/* Of load balancers. */
extern const struct value_rule rule_address_range;

#endif
