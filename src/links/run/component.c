/* SPDX-License-Identifier: Apache-2.0 */
/* The keys of shovels and upstreams; docs/links.md says what each means. */
#include "links/run/component.h"

#include "base/err.h"
#include "base/text.h"
#include "broker/session/outbox.h"
#include "broker/state/peers.h"
#include "links/client/address.h"
#include "links/endpoint/amqp10_additions.h"
#include "links/endpoint/rewrite.h"

#define KEY(key, of_type)                                                                          \
    {                                                                                              \
        .name = key, .type = KEY_##of_type                                                         \
    }
#define WORD(key, all)                                                                             \
    {                                                                                              \
        .name = key, .type = KEY_WORD, .words = all                                                \
    }
#define NUMBER(key, from, to)                                                                      \
    {                                                                                              \
        .name = key, .type = KEY_NUMBER, .least = from, .most = to                                 \
    }
#define ACK_MODES "on-confirm on-publish no-ack"

/* Older nodes reject unknown keys, so shovel_needed_version must know each key that is added here. */
static const struct definition_key shovel_keys[] = {
    {.name = "dest-uri", .type = KEY_URIS, .is_required = true},
    {.name = "src-uri", .type = KEY_URIS, .is_required = true},
    WORD("ack-mode", ACK_MODES),
    NUMBER("reconnect-delay", 0, INT32_MAX),
    KEY("internal", FLAG),
    KEY("internal_owner", ANY),
    WORD("src-protocol", "amqp091 amqp10 local"),
    KEY("src-address", ADDRESS),
    KEY("src-queue", NAME),
    KEY("src-queue-args", TABLE),
    KEY("src-exchange", NAME),
    KEY("src-exchange-key", NAME),
    KEY("src-consumer-args", TABLE),
    KEY("src-consumer-name", NAME),
    KEY("src-predeclared", FLAG),
    KEY("src-declarations", METHODS),
    NUMBER("src-prefetch-count", 0, INT32_MAX),
    {.name = "src-delete-after",
     .type = KEY_NUMBER,
     .words = "never queue-length",
     .most = INT64_MAX},
    NUMBER("src-delete-after-duration", 1, INT32_MAX),
    KEY("src-watch-length", FLAG),
    WORD("dest-protocol", "amqp091 amqp10 local http"),
    KEY("dest-address", ADDRESS),
    KEY("dest-properties", TABLE),
    KEY("dest-application-properties", TABLE),
    KEY("dest-message-annotations", TABLE),
    KEY("dest-queue", NAME),
    KEY("dest-queue-args", TABLE),
    KEY("dest-exchange", NAME),
    KEY("dest-exchange-key", NAME),
    KEY("dest-predeclared", FLAG),
    KEY("dest-declarations", METHODS),
    KEY("dest-publish-properties", TABLE),
    KEY("dest-add-forward-headers", FLAG),
    KEY("dest-add-timestamp-header", FLAG),
    KEY("dest-keep-address", FLAG),
    KEY("dest-secret", NAME),
    KEY("dest-cacertfile", NAME),
    NUMBER("dest-timeout", 1, 3600),
    NUMBER("dest-max-attempts", 0, INT32_MAX),
    {0},
};

/* The shovels of import-from and export-to. */
static const struct definition_key migration_keys[] = {
    {.name = "dest-uri", .type = KEY_URIS, .is_required = true},
    {.name = "src-uri", .type = KEY_URIS, .is_required = true},
    WORD("migration", "queue followed-queue forwarding forwarding-end"),
    KEY("internal_owner", ANY),
    KEY("management", TABLE),
    KEY("trust-user-id", FLAG),
    KEY("detect-amqp10", FLAG),
    KEY("mixed-protocols", FLAG),
    KEY("remote-limits", TABLE),
    KEY("filter-properties", NAME),
    NUMBER("src-stream-port", 1, UINT16_MAX),
    NUMBER("reconnect-delay", 1, INT32_MAX),
    WORD("src-protocol", "amqp091 local"),
    KEY("src-queue", NAME),
    KEY("src-consumer-args", TABLE),
    KEY("src-predeclared", FLAG),
    KEY("src-watch-length", FLAG),
    WORD("dest-protocol", "amqp091 local"),
    KEY("dest-queue", NAME),
    KEY("dest-predeclared", FLAG),
    KEY("dest-keep-address", FLAG),
    {0},
};

/* A member of a set names its upstream, and may override all the rest. */
static const struct definition_key upstream_keys[] = {
    KEY("upstream", NAME),
    KEY("uri", URIS),
    WORD("ack-mode", ACK_MODES),
    NUMBER("reconnect-delay", 0, INT32_MAX),
    NUMBER("prefetch-count", 0, INT32_MAX),
    KEY("trust-user-id", FLAG),
    WORD("channel-use-mode", "multiple single"),
    KEY("exchange", NAME),
    NUMBER("max-hops", 1, INT16_MAX),
    NUMBER("expires", 1, INT64_MAX),
    NUMBER("message-ttl", 0, INT64_MAX),
    WORD("queue-type", "classic quorum"),
    KEY("ha-policy", NAME),
    KEY("bind-nowait", FLAG),
    WORD("resource-cleanup-mode", "default never"),
    KEY("queue", NAME),
    KEY("consumer-tag", NAME),
    {0},
};

static bool has(struct str definition, const char *key)
{
    return definition_find(definition, key, &(struct table_value){0});
}

/* ---- shovels ---- */

static void check_properties(struct str properties, struct mistakes *mistakes)
{
    struct table_value value = {0};
    struct table_iter iter;
    struct str name;

    table_iter_init(&iter, properties);
    while (table_next(&iter, &name, &value))
        if (!rewrite_set_property(&(struct content_props){0}, name, &value))
            definition_complain(mistakes,
                                "dest-publish-properties: \"%.*s\" is not a message property, or "
                                "has an invalid value",
                                STR_ARG(name));
}

/* `keys` have a space between them. */
static void forbid(struct str definition, struct str keys, const char *why,
                   struct mistakes *mistakes)
{
    while (keys.len > 0) {
        struct str key = text_cut(&keys, ' ');
        if (table_find(definition, key, &(struct table_value){0}))
            definition_complain(mistakes, "'%.*s' %s", STR_ARG(key), why);
    }
}

static void check_amqp10_source(struct str definition, struct mistakes *mistakes)
{
    struct table_value value;
    struct table_iter iter;
    struct str name;

    forbid(definition,
           STR("src-queue src-queue-args src-exchange src-exchange-key src-watch-length"),
           "is not for the protocol amqp10", mistakes);
    table_iter_init(&iter, definition_bytes(definition, "src-consumer-args"));
    while (table_next(&iter, &name, &value))
        if (!str_equals(name, STR("x-stream-offset")) ||
            (value.tag != 'S' && value.tag != 'T' && !table_tag_is_integer(value.tag)))
            definition_complain(mistakes, "With the protocol amqp10, 'src-consumer-args' takes "
                                          "only 'x-stream-offset', as a text or an integer");
    if (!has(definition, "src-address"))
        definition_complain(mistakes, "Must specify 'src-address'");
    if (definition_says(definition, "src-delete-after", "queue-length"))
        definition_complain(mistakes, "The protocol amqp10 has no 'queue-length'");
    if (!has(definition, "dest-queue") && !has(definition, "dest-exchange") &&
        !has(definition, "dest-exchange-key") && !has(definition, "dest-address") &&
        !definition_says(definition, "dest-protocol", "http"))
        definition_complain(mistakes, "Must specify 'dest-queue' or 'dest-exchange': a message of "
                                      "AMQP 1.0 may have no routing key");
}

static void check_amqp10_destination(struct str definition, struct mistakes *mistakes)
{
    forbid(definition, STR("dest-queue dest-queue-args dest-exchange dest-exchange-key"),
           "is not for the protocol amqp10", mistakes);
    if (!has(definition, "dest-address"))
        definition_complain(mistakes, "Must specify 'dest-address'");
    amqp10_additions_check(definition, mistakes);
}

static void check_source(struct str definition, struct mistakes *mistakes)
{
    if (definition_says(definition, "src-protocol", "amqp10"))
        check_amqp10_source(definition, mistakes);
    else if (has(definition, "src-address"))
        definition_complain(mistakes, "'src-address' needs the 'src-protocol' amqp10");
    else if (!has(definition, "src-exchange") && !has(definition, "src-queue"))
        definition_complain(mistakes, "Must specify 'src-exchange' or 'src-queue'");
    if (has(definition, "src-exchange") && has(definition, "src-queue"))
        definition_complain(mistakes, "Cannot specify 'src-exchange' and 'src-queue'");
    if (definition_says(definition, "ack-mode", "no-ack") &&
        definition_number(definition, "src-delete-after", -1) >= 0)
        definition_complain(mistakes, "Cannot specify 'no-ack' and numerical 'delete-after'");
}

static void check_destination(struct str definition, struct mistakes *mistakes)
{
    bool is_http = definition_says(definition, "dest-protocol", "http");

    if (has(definition, "dest-exchange") && has(definition, "dest-queue"))
        definition_complain(mistakes, "Cannot specify 'dest-exchange' and 'dest-queue'");
    if (is_http && has(definition, "dest-queue"))
        definition_complain(mistakes, "An HTTP destination has no 'dest-queue'");
    if (has(definition, "dest-keep-address") &&
        !(has(definition, "dest-queue") && definition_says(definition, "dest-protocol", "local")))
        definition_complain(mistakes,
                            "'dest-keep-address' needs 'dest-queue' and the 'dest-protocol' local");
    if (!is_http)
        forbid(definition, STR("dest-secret dest-cacertfile dest-timeout dest-max-attempts"),
               "needs the 'dest-protocol' http", mistakes);
    if (definition_says(definition, "dest-protocol", "amqp10"))
        check_amqp10_destination(definition, mistakes);
    else
        forbid(definition,
               STR("dest-address dest-properties dest-application-properties "
                   "dest-message-annotations"),
               "needs the 'dest-protocol' amqp10", mistakes);
    check_properties(definition_bytes(definition, "dest-publish-properties"), mistakes);
}

bool shovel_is_of_move(struct str name)
{
    return str_starts_with(name, STR("import-from ")) || str_starts_with(name, STR("export-to "));
}

bool shovel_is_forwarding(struct str definition)
{
    return str_starts_with(definition_text(definition, "migration", STR("")), STR("forwarding"));
}

uint32_t shovel_needed_version(struct str definition)
{
    bool has_amqp10_offset = definition_says(definition, "src-protocol", "amqp10") &&
                             has(definition, "src-consumer-args");
    bool has_long_address = definition_bytes(definition, "src-address").len > UINT8_MAX ||
                            definition_bytes(definition, "dest-address").len > UINT8_MAX;

    if (has(definition, "migration") || has(definition, "src-consumer-name") || has_amqp10_offset ||
        has_long_address)
        return PEER_VERSION_0_12;
    return 0;
}

bool shovel_needs_upgraded_cluster(struct str definition)
{
    return has(definition, "migration") &&
           (definition_says(definition, "migration", "forwarding") ||
            definition_says(definition, "src-protocol", "local") ||
            has(definition_bytes(definition, "src-consumer-args"), "x-stream-offset"));
}

static void check_migration(struct str definition, struct mistakes *mistakes)
{
    struct str management = definition_text(definition, "management", STR(""));
    struct str queue = definition_text(definition, "src-queue", STR(""));
    bool is_import = definition_says(definition, "dest-protocol", "local");

    definition_check(definition, migration_keys, mistakes);
    if (is_import == definition_says(definition, "src-protocol", "local"))
        definition_complain(mistakes, "A migration needs the protocol local on exactly one side");
    if (!is_import || !definition_says(definition, "migration", "queue") ||
        !definition_says(definition_bytes(definition, "src-consumer-args"), "x-stream-offset",
                         "first"))
        forbid(definition, STR("src-stream-port"), "is only for the import of a whole stream",
               mistakes);
    if (!shovel_is_forwarding(definition)) {
        if (queue.len == 0 || !str_equals(queue, definition_text(definition, "dest-queue", queue)))
            definition_complain(mistakes, "A migration needs a 'src-queue', and keeps its name");
    } else if (!is_import || !str_starts_with(mistakes->name, STR(MIGRATION_NAME)) ||
               !address_is_http(definition_text(management, "uri", STR("")))) {
        definition_complain(mistakes, "A forwarding needs the name '" MIGRATION_NAME
                                      "', a local destination, "
                                      "and an HTTP 'uri' in 'management'");
    }
}

void shovel_check(struct str definition, struct mistakes *mistakes)
{
    if (has(definition, "migration")) {
        check_migration(definition, mistakes);
        return;
    }
    definition_check(definition, shovel_keys, mistakes);
    check_source(definition, mistakes);
    check_destination(definition, mistakes);
}

static void check_offset(struct str definition, struct mistakes *mistakes)
{
    static const struct definition_key keys[] = {NUMBER("offset", 0, INT64_MAX),
                                                 NUMBER("since", 0, UINT32_MAX),
                                                 NUMBER("source", 0, INT64_MAX),
                                                 NUMBER("stream", 0, INT64_MAX),
                                                 NUMBER("cluster", 0, INT64_MAX),
                                                 NUMBER(SHOVEL_OFFSET_DETECTED, 0, INT64_MAX),
                                                 NUMBER(SHOVEL_OFFSET_IMPORTED, 0, 1),
                                                 NUMBER("proven", 0, 1),
                                                 NUMBER("mark", 0, INT64_MAX),
                                                 NUMBER("written", 0, INT64_MAX),
                                                 NUMBER("filter", 0, INT64_MAX),
                                                 KEY("elsewhere", TABLE),
                                                 NUMBER("fingerprint", INT64_MIN, INT64_MAX),
                                                 {0}};

    definition_check(definition, keys, mistakes);
}

/* ---- federation ---- */

static void check_upstream_with(struct str definition, const char *required,
                                struct mistakes *mistakes)
{
    if (!has(definition, required))
        definition_complain(mistakes, "Key \"%s\" not found in %.*s", required,
                            STR_ARG(mistakes->name));
    definition_check(definition, upstream_keys, mistakes);
}

void upstream_check(struct str definition, struct mistakes *mistakes)
{
    check_upstream_with(definition, "uri", mistakes);
}

static void check_member(struct str definition, struct mistakes *mistakes)
{
    check_upstream_with(definition, "upstream", mistakes);
}

/* ---- parameters ---- */

const struct component *component_find(struct str name)
{
    static const struct component all[] = {
        {COMPONENT_SHOVEL, 'F', shovel_check},
        {COMPONENT_SHOVEL_OFFSET, 'F', check_offset},
        {COMPONENT_UPSTREAM, 'F', upstream_check},
        {COMPONENT_UPSTREAM_SET, 'A', check_member},
    };

    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        if (str_equals(str_from_c(all[i].name), name))
            return &all[i];
    return NULL;
}

int component_check(const struct component *component, struct str name, struct str setting,
                    struct refusal *refusal)
{
    struct mistakes mistakes = {.name = name};
    struct table_value value;
    struct table_iter iter;

    if (!table_find(setting, STR("value"), &value) || value.tag != component->tag) {
        definition_complain(&mistakes, "%.*s must be %s", STR_ARG(name),
                            component->tag == 'A' ? "a list" : "a dictionary");
    } else if (value.tag == 'F') {
        component->check(value.bytes, &mistakes);
    } else {
        table_iter_init(&iter, value.bytes);
        while (array_next(&iter, &value))
            component->check(value.tag == 'F' ? value.bytes : STR(""), &mistakes);
    }
    *refusal = mistakes.refusal;
    return refusal->code == 0 ? 0 : ERR_REFUSED;
}

static bool uris_pass(struct str definition, uri_judge *allows, void *context)
{
    static const char *const keys[] = {"uri", "src-uri", "dest-uri"};

    /* A migration changes how the whole vhost routes, so it needs the right to every URI. */
    if (has(definition, "migration"))
        return allows(context, STR(""));
    for (size_t k = 0; k < ARRAY_LEN(keys); k++)
        for (size_t i = definition_uri_count(definition, keys[k]); i-- > 0;)
            if (!allows(context, definition_uri(definition, keys[k], i)))
                return false;
    return true;
}

bool component_uris_pass(struct str setting, uri_judge *allows, void *context)
{
    struct table_value value;
    struct table_iter iter;

    if (!table_find(setting, STR("value"), &value))
        return false;
    if (value.tag == 'F')
        return uris_pass(value.bytes, allows, context);
    table_iter_init(&iter, value.bytes);
    while (array_next(&iter, &value))
        if (!uris_pass(value.bytes, allows, context))
            return false;
    return true;
}
