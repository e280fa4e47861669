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
#include "checks.h"
#include "admin/http/gzip.h"
#include "admin/http/http.h"
#include "admin/http/login_token.h"
#include "admin/http/request_head.h"
#include "base/spelling.h"
#include "base/url_secrets.h"
#include "broker/policy/alert_silence.h"
#include "broker/state/pid.h"
#include "core/compatibility.h"
#include "core/table.h"
#include "proto/mqtt/codec/topic.h"

/* The fuzzers are not linked with the tools. */
#include "tools/ctl/cli/moment.c"

/* The parser of object names is private. */
#include "backup/repository/repository.c"

#include <microhttpd.h>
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

/* The password is the one that a shovel would use. */
static void check_url_secrets(struct str url)
{
    size_t room = URL_HIDDEN_MAX(url.len);
    struct writer shown = writer_of(mem_alloc(room), room);
    const char *secret = strstr(url.data, "SECRET");
    char why[URI_ERROR_MAX];
    struct address address;

    url_secrets_hide(&shown, url, false);
    BUG_ON(shown.failed, "a hidden URL outgrows its room");
    if (secret && !strstr(secret + 1, "SECRET") && !strchr(url.data, '%') &&
        address_parse(url, &address, why) == 0 && strstr(address.uri.password, "SECRET"))
        BUG_ON(memmem(shown.start, writer_len(&shown), "SECRET", strlen("SECRET")),
               "a password is shown");
    url_secrets_hide_in(memcpy(shown.start, url.data, url.len + 1), url.len + 1);
    BUG_ON(strlen((const char *)shown.start) > url.len, "a sentence outgrows its buffer");
    mem_free(shown.start);
}

/* This replaces the function of libmicrohttpd. The connection is a text, which every header and argument has. */
const char *MHD_lookup_connection_value(struct MHD_Connection *connection, enum MHD_ValueKind kind,
                                        const char *key)
{
    (void)kind, (void)key;
    return (const char *)connection;
}

static void check_request_head(char *text)
{
    struct request request = {.connection = (void *)text};

    request_read_head(&request);
    BUG_ON(gzip_is_accepted(&request) && !strcasestr(text, "gzip"), "gzip is used unasked");
}

/* Encryption is slow, so only a text that looks like a token also serves as a password. */
static void check_login_token(const char *text)
{
    static const struct http_policy policy = {.token_secret = "secret"};
    char *password;
    json_t *token;
    char *name;

    BUG_ON(login_token_open(&policy, text, &name, &password), "a token is forged");
    token = str_starts_with(str_from_c(text), STR("rmqe."))
                ? login_token_issue(&policy, "user", text)
                : NULL;
    if (!token)
        return;
    BUG_ON(!login_token_open(&policy, json_string_value(token), &name, &password) ||
               strcmp(password, text) != 0,
           "a password does not come back from its token");
    http_forget(name);
    http_forget(password);
    json_decref(token);
}

static void check_alert_silence(struct str words)
{
    uint8_t bytes[128];
    struct writer definition = writer_of(bytes, sizeof bytes);
    char error[2] = "";

    table_put_longstr(&definition, STR("alert-silence"), words);
    if (definition.failed)
        return;
    alert_silence_check(writer_text(&definition), error, sizeof error);
    BUG_ON(error[0] == '\0' && alert_silence_covers(writer_text(&definition), "x") !=
                                   alert_silence_covers(writer_text(&definition), "all"),
           "an unknown kind is accepted");
}

/* The first line is a filter, and the rest a topic. */
static void check_mqtt_topic(struct str topic)
{
    struct str filter = text_cut(&topic, '\n');
    struct mqtt_name pattern;
    struct mqtt_name key;
    struct str whole;

    if (!mqtt_topic_is_valid(topic))
        return;
    mqtt_topic_to_key(filter, true, &pattern);
    mqtt_topic_to_key(topic, true, &key);
    whole = mqtt_long_key(topic, mqtt_name_str(&key));
    BUG_ON(topic.len > UINT8_MAX && whole.len < topic.len, "a long key is not found again");
    (void)mqtt_key_is_irregular(mqtt_name_str(&pattern));
    (void)mqtt_key_matches(mqtt_name_str(&pattern), mqtt_name_str(&key));
    str_free(whole);
}

static void check_names(struct str name)
{
    static const struct node node = {.settings.name = {.data = "a@b", .len = 3}};
    struct spelling spelling = {.typed = spelling_option_name(name.data)};
    struct listed_object object = {0};
    char text[PID_TEXT_MAX];
    struct pid again;
    struct pid pid;

    if (pid_parse(&node, name, &pid) == 0)
        BUG_ON(pid_parse(&node, pid_format(&node, &pid, text), &again) != 0 || again.id != pid.id,
               "a pid changes when it is written again");
    BUG_ON(parse_name(name, &object) && strchr(name.data, '/'), "an object leaves its repository");
    BUG_ON(compatibility_for_version(name.data) >= COMPATIBILITY_LEVELS, "a level is unknown");
    spelling_offer(&spelling, STR("log.console.level"));
    BUG_ON(spelling.slips > 2, "a distant name is suggested");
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
    check_url_secrets(str_from_c(terminated));
    check_request_head(terminated);
    check_login_token(terminated);
    check_alert_silence(str_of(data, size));
    check_mqtt_topic(str_of(data, size));
    check_names(str_from_c(terminated));
    check_aws_texts(str_from_c(terminated));
    check_delivery_header(str_from_c(terminated));
    (void)stream_parse_age(str_of(data, size), &age_ms);
    mem_free(terminated);
    return 0;
}
