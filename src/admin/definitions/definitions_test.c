/* SPDX-License-Identifier: Apache-2.0 */
/* Definitions: what is refused and how, and that a node's come back the same. */
#include "admin/definitions/definitions.h"

#include "base/err.h"
#include "broker/node/life.h"
#include "io/shard_fixture.h"

#include <stdio.h>
#include <stdlib.h>

static json_t *parse(const char *text)
{
    json_error_t error;
    json_t *json = json_loads(text, 0, &error);

    if (!json)
        fail_msg("%s", error.text);
    return json;
}

static void read(const char *text, const struct str *vhost, struct definitions *out)
{
    json_t *document = parse(text);
    const json_t *const documents[] = {document};

    definitions_read(documents, 1, vhost, &(struct node_settings){0}, NULL, out);
    json_decref(document);
}

/* ---- mistakes ---- */

static const struct mistake {
    const char *text;
    const char *errors;
} mistakes[] = {
    {"{'queues': 5}", "'queues' must be an array"},
    {"{'queues': [5]}", "queue number 1: it must be an object"},
    {"{'queues': [{'name': 'a'}]}",
     "queue 'a': it names no vhost: these look like the definitions of a single vhost, so name the "
     "vhost to import them into"},
    {"{'queues': [{'vhost': '/'}]}",
     "queue number 1 in vhost '/': 'name' must be a string of 0 to 255 bytes"},
    {"{'queues': [{'name': 'a', 'vhost': '/', 'arguments': {'x-message-ttl': 'no'}},"
     " {'name': 'b', 'vhost': '/', 'arguments': 7},"
     " {'name': 'c', 'vhost': '/', 'durable': false, 'type': 'quorum'}]}",
     "queue 'a' in vhost '/': invalid arg 'x-message-ttl' for queue 'a' in vhost '/': \"expected "
     "integer, got longstr\"\n"
     "queue 'b' in vhost '/': 'arguments' must be an object\n"
     "queue 'c' in vhost '/': invalid property 'non-durable' for queue 'c' in vhost '/'"},
    {"{'exchanges': [{'name': 'a', 'vhost': '/', 'type': 'x-what'}]}",
     "exchange 'a' in vhost '/': there is no exchange type 'x-what'"},
    {"{'bindings': [{'source': 'a', 'vhost': '/', 'destination': 'b', 'destination_type': 'c',"
     " 'routing_key': ''}]}",
     "binding of exchange 'a' in vhost '/': 'destination_type' must be 'queue' or 'exchange'"},
    {"{'users': [{'name': 'a', 'password_hash': 'abc'}, {'name': 'b', 'tags': 7},"
     " {'name': 'c', 'limits': {'max-queues': 1}}]}",
     "user 'a': 'password_hash' is not a valid hash for its 'hashing_algorithm'\n"
     "user 'b': Tags must be an array of strings or a comma-separated string\n"
     "user 'c': There is no limit 'max-queues'"},
    {"{'permissions': [{'user': 'a', 'vhost': '/', 'configure': '', 'write': '(', 'read': ''}]}",
     "permission of user 'a' in vhost '/': 'write' is not a valid regular expression: missing "
     "closing "
     "parenthesis at offset 1"},
    {"{'policies': [{'name': 'p', 'vhost': '/', 'pattern': '.*', 'definition': {'expires': 'x'}}]}",
     "policy 'p' in vhost '/': Validation failed <<\"x\">> is not a valid queue expiry"},
    {"{'parameters': [{'component': 'what', 'name': 's', 'vhost': '/', 'value': {}}]}",
     "parameter 's' in vhost '/': this version does not have the component 'what'"},
    {"{'parameters': [{'component': 'vhost-limits', 'name': 'limits', 'vhost': '/',"
     " 'value': {'max-queues': 'x'}}]}",
     "parameter 'limits' in vhost '/': The limit 'max-queues' must be a number"},
    {"{'mqtt_retained_messages': [{'vhost': '/', 'topic': 'a/#', 'payload': 'eA=='},"
     " {'vhost': '/', 'topic': 'b', 'payload': 'x'}, {'vhost': '/', 'topic': 'c'},"
     " {'vhost': '/', 'topic': 'd', 'payload': 'eA==', 'qos': 3},"
     " {'vhost': '/', 'topic': 'e', 'payload': 'eA==', 'properties': 'AQ=='},"
     " {'vhost': '/', 'topic': 'f', 'payload': 'eA==', 'time_ms': -1}]}",
     "retained message 'a/#' in vhost '/': 'topic' must be a string of 1 to 65535 bytes without "
     "wildcards\n"
     "retained message 'b' in vhost '/': 'payload' must be a string of base64\n"
     "retained message 'c' in vhost '/': 'payload' must not be empty\n"
     "retained message 'd' in vhost '/': 'qos' must be an integer from 0 to 2\n"
     "retained message 'e' in vhost '/': 'properties' must be the properties of an MQTT message, "
     "of at most 32 KiB\n"
     "retained message 'f' in vhost '/': 'time_ms' must be an integer from 0 to 253402300799999"},
};

/* With ' for ", which is easier to read here. */
static void read_quoted(const char *quoted, const struct str *vhost, struct definitions *out)
{
    char text[2000];

    (void)snprintf(text, sizeof text, "%s", quoted);
    for (char *at = text; *at; at++)
        if (*at == '\'')
            *at = '"';
    read(text, vhost, out);
}

static void all_mistakes_are_told(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(mistakes); i++) {
        struct definitions definitions;
        read_quoted(mistakes[i].text, NULL, &definitions);
        assert_string_equal(lines_end(&definitions.errors).data, mistakes[i].errors);
        definitions_fini(&definitions);
    }
}

/* ---- with a node ---- */

static struct node *start_node(void)
{
    struct node_settings settings = {
        .shards = 2, .limits = {.memory_bytes = 1 << 30, .queue_memory_bytes = 1 << 30}};
    struct node *node;

    assert_int_equal(node_new(&settings, &node), 0);
    assert_int_equal(node_start(node), 0);
    return node;
}

static void stop_node(struct node *node)
{
    assert_int_equal(node_stop(node), 0);
    node_free(node);
}

static void import(struct node *node, const char *quoted, const struct str *vhost, int expected,
                   const char *said)
{
    struct definitions definitions;
    int rc;

    read_quoted(quoted, vhost, &definitions);
    rc = definitions_import(&definitions, node, NULL);
    assert_string_equal(lines_end(rc == 0 ? &definitions.notes : &definitions.errors).data, said);
    assert_int_equal(rc, expected);
    definitions_fini(&definitions);
}

/* As RabbitMQ 3.10's own tool writes them: lists of pairs, tags with commas. */
static const char estate[] =
    "{'rabbit_version': '3.10.8', 'users': [{'name': 'anna', 'hashing_algorithm':"
    " 'rabbit_password_hashing_sha256', 'limits': {'max-connections': 7}, 'tags': 'monitoring,x',"
    " 'password_hash': 'zQsfZ81FUZEH6vcXdKj3B7Ov+e1hfEDt1usilmsCQ+YPO7Xy'}],"
    "'vhosts': [{'name': 'shop', 'limits': [['max-queues', 100]],"
    " 'metadata': {'description': 'The shop', 'tags': 'a,b'}}],"
    "'permissions': [{'user': 'anna', 'vhost': 'shop', 'configure': '^a', 'write': '.*',"
    " 'read': ''}],"
    "'topic_permissions': [{'user': 'anna', 'vhost': 'shop', 'exchange': 'amq.topic',"
    " 'write': '^w', 'read': '^r'}],"
    "'parameters': [{'component': 'vhost-limits', 'name': 'limits', 'vhost': 'shop',"
    " 'value': {'max-queues': 2}}, {'component': 'operator_policy', 'name': 'cap', 'vhost': 'shop',"
    " 'value': {'pattern': '.*', 'apply-to': 'queues', 'priority': 0,"
    " 'definition': [['expires', 1000000]]}}],"
    "'global_parameters': [{'name': 'map', 'value': [['a', 'b']]}, {'name': 'internal_x',"
    " 'value': 1}],"
    "'policies': [{'name': 'ttl', 'vhost': 'shop', 'pattern': '^t', 'apply-to': 'queues',"
    " 'priority': 3, 'definition': {'message-ttl': 60000}}],"
    "'exchanges': [{'name': 'orders', 'vhost': 'shop', 'type': 'topic', 'durable': true,"
    " 'auto_delete': false, 'arguments': {}}],"
    "'queues': [{'name': 'amq.gen-x', 'vhost': 'shop', 'durable': false, 'auto_delete': false,"
    " 'arguments': {}}, {'name': 'q', 'vhost': 'shop', 'durable': true, 'auto_delete': false,"
    " 'arguments': {'x-message-ttl': 5000}}, {'name': 'quorum', 'vhost': 'shop', 'type': 'quorum',"
    " 'durable': true, 'auto_delete': false, 'arguments': {}}],"
    "'bindings': [{'source': 'orders', 'vhost': 'shop', 'destination': 'q', 'destination_type':"
    " 'queue', 'routing_key': 'eu.*', 'arguments': {}}]}";

static char *export(const struct node *node, const struct str *vhost)
{
    json_t *document = definitions_describe(node, vhost);
    char *text = json_dumps(document, JSON_SORT_KEYS | JSON_COMPACT);

    json_decref(document);
    return text;
}

static void an_estate_moves_from_node_to_node(void **state)
{
    struct node *first = start_node();
    struct node *second = start_node();
    struct definitions definitions;
    char *text;
    char *again;

    (void)state;
    import(first, estate, NULL, 0,
           "queue 'amq.gen-x' in vhost 'shop': it is skipped, because its name is reserved for the "
           "broker");
    text = export(first, NULL);
    read(text, NULL, &definitions);
    assert_int_equal(definitions_import(&definitions, second, NULL), 0);
    definitions_fini(&definitions);
    again = export(second, NULL);
    assert_string_equal(text, again);
    assert_non_null(strstr(text, "\"tags\":[\"a\",\"b\"]"));
    assert_non_null(strstr(text, "\"value\":{\"a\":\"b\"}"));
    assert_non_null(strstr(text, "\"definition\":{\"expires\":1000000}"));
    assert_null(strstr(text, "internal_x"));
    free(text);
    free(again);
    stop_node(first);
    stop_node(second);
}

static void one_vhost_moves(void **state)
{
    struct node *node = start_node();
    struct definitions definitions;
    const struct str from = STR("shop");
    const struct str to = STR("copy");
    char *text;
    char *again;

    (void)state;
    import(node, estate, NULL, 0,
           "queue 'amq.gen-x' in vhost 'shop': it is skipped, because its name is reserved for the "
           "broker");
    import(node,
           "{'vhosts': [{'name': 'copy', 'metadata': {'description': 'The copy', 'tags': 'a,b'}}]}",
           NULL, 0, "");
    text = export(node, &from);
    read(text, &to, &definitions);
    assert_int_equal(definitions_import(&definitions, node, NULL), 0);
    definitions_fini(&definitions);
    again = export(node, &to);
    for (char *name = strstr(text, "shop"); name; name = strstr(name, "shop"))
        memcpy(name, to.data, to.len);
    assert_string_equal(text, again);
    free(text);
    free(again);
    assert_null(definitions_describe(node, &(struct str){"none", 4}));
    stop_node(node);
}

static void what_the_node_does_not_have(void **state)
{
    struct node *node = start_node();

    (void)state;
    import(node,
           "{'queues': [{'name': 'a', 'vhost': 'none'}, {'name': 'b', 'vhost': 'none'},"
           " {'name': 'good', 'vhost': '/'}],"
           " 'permissions': [{'user': 'nobody', 'vhost': '/', 'configure': '', 'write': '',"
           " 'read': ''}]}",
           NULL, ERR_CORRUPT, "User 'nobody' does not exist\nVirtual host 'none' does not exist");
    import(node, estate, NULL, 0,
           "queue 'amq.gen-x' in vhost 'shop': it is skipped, because its name is reserved for the "
           "broker");
    import(node, "{'queues': [{'name': 'q'}, {'name': 'new'}]}", &(struct str){"shop", 4},
           ERR_CORRUPT,
           "Adding 1 queue(s) to virtual host \"shop\" would exceed the limit of 2 queue(s). This "
           "virtual host currently has 2 queue(s) defined.");
    stop_node(node);
}

static void what_is_known_is_not_imported_again(void **state)
{
    struct node *node = start_node();
    json_t *document = parse("{\"vhosts\": [{\"name\": \"a\"}]}");
    const json_t *const documents[] = {document};

    (void)state;
    for (int i = 0; i < 2; i++) {
        struct definitions definitions;
        definitions_read(documents, 1, NULL, &(struct node_settings){0}, NULL, &definitions);
        assert_int_equal(definitions_have_changed(&definitions, node, documents, 1), i == 0);
        assert_int_equal(definitions_import(&definitions, node, NULL), 0);
        definitions_fini(&definitions);
    }
    json_decref(document);
    stop_node(node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_mistakes_are_told),
        cmocka_unit_test(an_estate_moves_from_node_to_node),
        cmocka_unit_test(one_vhost_moves),
        cmocka_unit_test(what_the_node_does_not_have),
        cmocka_unit_test(what_is_known_is_not_imported_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
