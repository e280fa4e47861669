/* SPDX-License-Identifier: Apache-2.0 */
/* Words, numbers and texts that settings take. */
#include "server/settings/value_rules.h"

#include "auth/user/address_range.h"
#include "auth/user/password.h"
#include "auth/user/pattern.h"
#include "base/logger/date.h"
#include "base/logger/journal.h"
#include "base/logger/output.h"
#include "io/http_proxy.h"

WORDS_RULE(format, "plaintext or json", "plaintext", "json");
WORDS_RULE(time_format, "rfc3339_space, rfc3339_T, epoch_usecs, epoch_secs or lager_default",
           "rfc3339_space", "rfc3339_T", "epoch_usecs", "epoch_secs", "lager_default");
WORDS_RULE(level_format, "lc, uc, lc3, uc3, lc4 or uc4", "lc", "uc", "lc3", "uc3", "lc4", "uc4");
WORDS_RULE(node_type, "disc or ram", "disc", "disk", "ram");
WORDS_RULE(scheme, "http or https", "http", "https");
WORDS_RULE(stdio, "stdout or stderr", "stdout", "stderr");
WORDS_RULE(transport, "udp, tcp or tls", "udp", "tcp", "tls", "ssl");
WORDS_RULE(event_protocol, "amqp_0_9_1 or amqp_1_0", "amqp_0_9_1", "amqp_1_0");
WORDS_RULE(syslog_protocol, "rfc3164 or rfc5424", "rfc3164", "rfc5424");
WORDS_RULE(mechanism, "PLAIN, AMQPLAIN, EXTERNAL, ANONYMOUS or RABBIT-CR-DEMO", "PLAIN", "AMQPLAIN",
           "EXTERNAL", "ANONYMOUS", "RABBIT-CR-DEMO");
WORDS_RULE(partition_handling, "ignore, pause_minority, pause_if_all_down or autoheal", "ignore",
           "pause_minority", "pause_if_all_down", "autoheal");
WORDS_RULE(partition_recovery, "ignore or autoheal", "ignore", "autoheal");
WORDS_RULE(backend, "internal, internal_loopback, http, ldap, oauth2 or cache", "internal",
           "internal_loopback", "http", "ldap", "oauth", "oauth2", "cache",
           "rabbit_auth_backend_internal", "rabbit_auth_backend_internal_loopback",
           "rabbit_auth_backend_http", "rabbit_auth_backend_ldap", "rabbit_auth_backend_oauth2",
           "rabbit_auth_backend_cache");
WORDS_RULE(validator,
           "rabbit_credential_validator_accept_everything, "
           "rabbit_credential_validator_min_password_length or "
           "rabbit_credential_validator_password_regexp",
           "rabbit_credential_validator_accept_everything",
           "rabbit_credential_validator_min_password_length",
           "rabbit_credential_validator_password_regexp");

const struct value_rule rule_http_proxy = {HTTP_PROXY_FORM, http_proxy_is_valid};

static bool is_level(const char *text)
{
    enum log_level level;
    return log_level_parse(str_from_c(text), &level) == 0;
}

static bool is_date(const char *text)
{
    return text[0] == '\0' || log_date_next(text, time(NULL)) != 0;
}

static bool is_facility(const char *text)
{
    uint8_t facility;
    return log_facility_parse(str_from_c(text), &facility) == 0;
}

static bool is_logs(const char *text)
{
    return text[0] != '\0' && !str_starts_with(str_from_c(text), STR("exchange:"));
}

const struct value_rule rule_level = {
    "debug, info, notice, warning, error, critical, alert, emergency or none", is_level};
const struct value_rule rule_date = {"a time such as $D0, $W0D23, $M1D0 or $H30", is_date};
const struct value_rule rule_facility = {"a facility of syslog, such as daemon or local0",
                                         is_facility};
const struct value_rule rule_field_map = {"fields such as 'time:ts level msg *:-'",
                                          log_field_map_is_good};
const struct value_rule rule_verbosity_map = {"numbers such as 'debug:2 info:1 *:0'",
                                              log_verbosity_map_is_good};
const struct value_rule rule_logs = {"- (stdout), -stderr, syslog:, journald: or a file", is_logs};
const struct value_rule rule_journal_fields = {
    "fields such as 'SYSLOG_IDENTIFIER=\"broker\" level'", log_journal_fields_are_good};

static bool is_pattern(const char *text)
{
    struct pattern pattern;
    char error[200];
    bool is_good = pattern_init(&pattern, str_from_c(text), error, sizeof error) == 0;

    pattern_fini(&pattern);
    return is_good;
}

static bool is_hashing(const char *text)
{
    enum password_hashing hashing;
    return password_hashing_find(str_from_c(text), &hashing);
}

const struct value_rule rule_pattern = {"a regular expression", is_pattern};
const struct value_rule rule_hashing = {
    "rabbit_password_hashing_sha256, rabbit_password_hashing_sha512 or rabbit_password_hashing_md5",
    is_hashing};

static bool is_address_range(const char *text)
{
    struct address_range range;
    return address_range_parse(str_from_c(text), &range) == 0;
}

const struct value_rule rule_address_range = {"an address or a range such as 10.0.0.0/8",
                                              is_address_range};
