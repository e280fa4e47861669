/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the parsers of short texts. Each of them gets the whole input, and must stay within it. */
#include "admin/http/metrics_rules.h"
#include "admin/json/columns.h"
#include "admin/request/message_filter.h"
#include "auth/backend/ldap_query.h"
#include "auth/user/address_range.h"
#include "auth/user/pattern.h"
#include "auth/user/sasl.h"
#include "base/bug.h"
#include "base/config/config_items.h"
#include "base/escape.h"
#include "base/logger/date.h"
#include "base/mem.h"
#include "base/percent.h"
#include "base/size.h"
#include "base/text.h"
#include "broker/session/deliver.h"
#include "core/stream/stream.h"
#include "links/client/address.h"

/* The fuzzers are not linked with the tools. */
#include "tools/ctl/cli/moment.c"

#include <string.h>

#define NOW 1769855400

static void check_percent_encoding(struct str text)
{
    size_t cap = percent_encoded_len(text) + 1;
    uint8_t *encoded = mem_alloc(cap);
    uint8_t *decoded = mem_alloc(cap);
    struct writer there = writer_of(encoded, cap);
    struct writer back = writer_of(decoded, cap);

    percent_encode(&there, text);
    BUG_ON(!str_equals(percent_decode(&back, str_of(encoded, writer_len(&there))), text),
           "a text does not come back from its percent-encoding");
    back = writer_of(decoded, cap);
    BUG_ON(percent_decode(&back, text).len > text.len, "a text grows when it is decoded");
    mem_free(decoded);
    mem_free(encoded);
}

static void check_addresses(struct str text)
{
    char why[URI_ERROR_MAX] = "";
    struct reply_address reply;
    struct address_range range;
    struct address address;

    BUG_ON(address_parse(text, &address, why) != 0 && why[0] == '\0',
           "a URI is refused without a reason");
    BUG_ON(address_range_parse(text, &range) == 0 && range.bits > 128,
           "a range has more bits than an address");
    (void)!reply_address_parse(text, &reply);
}

static void check_settings(const char *text)
{
    char error[LDAP_TEXT_MAX] = "";
    struct config_items items = {0};
    struct lines errors = {0};
    struct arena arena = {0};
    const struct ldap_variable user = {"username", str_from_c(text)};
    const struct ldap_asker asker = {.arena = &arena, .variables = &user, .variable_count = 1};
    struct term *query;
    uint64_t number;
    int rc = config_read_arguments(&items, str_from_c(text), "arguments", &errors);

    BUG_ON((rc != 0) != (errors.count > 0), "the result and the list of mistakes disagree");
    BUG_ON(ldap_query_parse(&arena, text, &query, error) != 0 && error[0] == '\0',
           "an LDAP query is refused without a reason");
    (void)ldap_fill(&asker, str_from_c(text), LDAP_AS_NAME);
    (void)ldap_fill(&asker, str_from_c(text), LDAP_AS_REGEX);
    (void)!memory_size_parse(text, 1ULL << 34, &number);
    arena_fini(&arena);
    lines_fini(&errors);
    config_items_fini(&items);
}

static void check_request_arguments(const char *text)
{
    const struct message_copy message = {.routing_key = STR("k"), .body = str_from_c(text)};
    struct message_filter filter = message_filter_read(str_from_c(text));
    struct columns columns = columns_of(text);
    char path[METRICS_PATH_MAX];
    struct queue_place place;

    (void)message_filter_takes(&filter, &message);
    (void)!place_read(str_from_c(text), &place);
    BUG_ON(column_begins(text, "name") && !columns_have(&columns, "name"), "a column is lost");
    metrics_rules_read_path(&(struct metrics_rules){0}, text, path);
}

static void check_times(const char *text)
{
    time_t time = log_date_next(text, NOW);

    BUG_ON(time != 0 && time <= NOW, "a log file rotates in the past");
    (void)moment_parse(text, NOW, &time);
}

static void check_logins(struct str response)
{
    const struct sasl_settings settings = {0};
    struct str password;
    struct str name;

    (void)!sasl_credentials(&settings, SASL_PLAIN, response, &name, &password);
    (void)!sasl_credentials(&settings, SASL_AMQPLAIN, response, &name, &password);
}

/* The first line is a pattern, and the rest a name. What the prefix says of the name, PCRE2 says too. */
static void check_pattern_prefix(struct str name)
{
    struct str source = text_cut(&name, '\n');
    struct pattern_prefix prefix = pattern_prefix_of(source);
    bool has_prefix = str_starts_with(name, str_of(prefix.bytes, prefix.len));
    struct pattern pattern;
    char error[200];

    if (name.len == 0 || (has_prefix && !prefix.is_sufficient))
        return;
    if (pattern_init(&pattern, source, error, sizeof error) == 0)
        BUG_ON(pattern_matches(&pattern, name) != has_prefix,
               "the prefix and the pattern disagree");
    pattern_fini(&pattern);
}

static void check_escaping(struct str rest)
{
    struct str unsafe;

    while (rest.len > 0)
        BUG_ON(escape_is_needed(escape_next(&rest, &unsafe)), "an unsafe character passes");
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *terminated = mem_alloc(size + 1);
    uint64_t age_ms;

    memcpy(terminated, data, size);
    terminated[size] = '\0';
    check_percent_encoding(str_of(data, size));
    check_addresses(str_of(data, size));
    check_settings(terminated);
    check_request_arguments(terminated);
    check_times(terminated);
    check_logins(str_of(data, size));
    check_pattern_prefix(str_of(data, size));
    check_escaping(str_of(data, size));
    (void)stream_parse_age(str_of(data, size), &age_ms);
    mem_free(terminated);
    return 0;
}
