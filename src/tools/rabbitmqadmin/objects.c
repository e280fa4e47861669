/* SPDX-License-Identifier: Apache-2.0 */
/* Two tables, and how arguments become a request. */
#include "tools/rabbitmqadmin/objects.h"

#include "base/escape.h"

#include <curl/curl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

const struct listed listed_objects[] = {
    {"list", "connections", "/connections", "name user channels", NULL, false},
    {"list", "channels", "/channels", "name user", NULL, false},
    {"list", "consumers", "/consumers", NULL, NULL, true},
    {"list", "exchanges", "/exchanges", "name type", NULL, true},
    {"list", "queues", "/queues", "name messages", NULL, true},
    {"list", "bindings", "/bindings", "source destination routing_key", NULL, true},
    {"list", "users", "/users", NULL, NULL, false},
    {"list", "vhosts", "/vhosts", "name messages", NULL, false},
    {"list", "permissions", "/permissions", NULL, NULL, false},
    {"list", "nodes", "/nodes", "name type mem_used", NULL, false},
    {"list", "parameters", "/parameters", NULL, "value", false},
    {"list", "policies", "/policies", NULL, "definition", false},
    {"list", "operator_policies", "/operator-policies", NULL, "definition", false},
    {"list", "vhost_limits", "/vhost-limits", NULL, "value", false},
    {"show", "overview", "/overview",
     "rabbitmq_version cluster_name queue_totals.messages object_totals.queues", NULL, false},
};
const size_t listed_count = ARRAY_LEN(listed_objects);

#define EXCHANGE "/exchanges/{vhost}/{name}"
#define QUEUE "/queues/{vhost}/{name}"
#define BINDING "/bindings/{vhost}/e/{source}/{destination_char}/{destination}"
#define PERMISSION "/permissions/{vhost}/{user}"
#define PARAMETER "/parameters/{component}/{vhost}/{name}"
#define POLICY "/policies/{vhost}/{name}"
#define OPERATOR_POLICY "/operator-policies/{vhost}/{name}"
#define LIMIT "/vhost-limits/{vhost}/{name}"

const struct action actions[] = {
    {"declare", "exchange", "PUT", EXCHANGE, "name type", "",
     "auto_delete=false durable=true internal=false arguments={}"},
    {"declare", "queue", "PUT", QUEUE, "name", "",
     "auto_delete=false durable=true arguments={} node queue_type"},
    {"declare", "binding", "POST", BINDING, "source destination", "",
     "destination_type=queue routing_key= arguments={}"},
    {"declare", "vhost", "PUT", "/vhosts/{name}", "name", "", "tracing"},
    {"declare", "user", "PUT", "/users/{name}", "name tags", "password password_hash",
     "hashing_algorithm"},
    {"declare", "permission", "PUT", PERMISSION, "vhost user configure write read", "", ""},
    {"declare", "parameter", "PUT", PARAMETER, "component name value", "", ""},
    {"declare", "policy", "PUT", POLICY, "name pattern definition", "", "priority=0 apply-to"},
    {"declare", "operator_policy", "PUT", OPERATOR_POLICY, "name pattern definition", "",
     "priority=0 apply-to"},
    {"declare", "vhost_limit", "PUT", LIMIT, "vhost name value", "", ""},
    {"delete", "exchange", "DELETE", EXCHANGE, "name", "", ""},
    {"delete", "queue", "DELETE", QUEUE, "name", "", ""},
    {"delete", "binding", "DELETE", BINDING "/{properties_key}",
     "source destination_type destination", "", "properties_key=~"},
    {"delete", "vhost", "DELETE", "/vhosts/{name}", "name", "", ""},
    {"delete", "user", "DELETE", "/users/{name}", "name", "", ""},
    {"delete", "permission", "DELETE", PERMISSION, "vhost user", "", ""},
    {"delete", "parameter", "DELETE", PARAMETER, "component name", "", ""},
    {"delete", "policy", "DELETE", POLICY, "name", "", ""},
    {"delete", "operator_policy", "DELETE", OPERATOR_POLICY, "name", "", ""},
    {"delete", "vhost_limit", "DELETE", LIMIT, "vhost name", "", ""},
    {"close", "connection", "DELETE", "/connections/{name}", "name", "", ""},
    {"purge", "queue", "DELETE", QUEUE "/contents", "name", "", ""},
    {"publish", "", "POST", "/exchanges/{vhost}/{exchange}/publish", "routing_key", "",
     "payload properties={} exchange=amq.default payload_encoding=string"},
    {"get", "", "POST", "/queues/{vhost}/{queue}/get", "queue", "",
     "count=1 ackmode=ack_requeue_true payload_file encoding=auto"},
};
const size_t action_count = ARRAY_LEN(actions);

const struct listed *listed_find(const char *verb, const char *name)
{
    for (size_t i = 0; i < listed_count; i++)
        if (strcmp(listed_objects[i].verb, verb) == 0 && strcmp(listed_objects[i].name, name) == 0)
            return &listed_objects[i];
    return NULL;
}

const struct action *action_find(const char *verb, const char *name)
{
    for (size_t i = 0; i < action_count; i++)
        if (strcmp(actions[i].verb, verb) == 0 && strcmp(actions[i].name, name) == 0)
            return &actions[i];
    return NULL;
}

/* ---- arguments ---- */

/* Take the next name off such a list; "": there is none. `value` is what stands behind its "=", or NULL. */
static const char *next_name(const char **list, char *name, size_t cap, const char **value)
{
    size_t len = strcspn(*list, " ");
    char *equals;

    snprintf(name, cap, "%.*s", (int)len, *list);
    *list += len + ((*list)[len] == ' ');
    equals = strchr(name, '=');
    *value = equals ? equals + 1 : NULL;
    if (equals)
        *equals = '\0';
    return name;
}

static bool has_name(const char *list, const char *wanted)
{
    const char *value;
    char name[60];

    while (*list)
        if (strcmp(next_name(&list, name, sizeof name, &value), wanted) == 0)
            return true;
    return false;
}

static bool set_value(json_t *values, const char *key, const char *text)
{
    bool is_json = has_name("arguments definition value priority properties", key);
    json_t *value = is_json ? json_loads(text, JSON_DECODE_ANY, NULL) : json_string(text);

    if (value)
        return json_object_set_new(values, key, value) == 0;
    if (!is_json)
        return refuse_words("Argument \"%s\" is not UTF-8", key);
    fputs("ERROR: Could not parse JSON:\n", stderr);
    escape_print_line(stderr, "  %s", text);
    return false;
}

static bool read_word(const struct action *action, const char *word, json_t *values)
{
    const char *equals = strchr(word, '=');
    char key[60];

    if (!equals)
        return refuse_words("Argument \"%s\" not in the name=value format", word);
    snprintf(key, sizeof key, "%.*s", (int)(equals - word), word);
    if (!has_name(action->needed, key) && !has_name(action->one_of, key) &&
        !has_name(action->more, key))
        return refuse_words("Argument \"%.*s\" is not recognised", (int)(equals - word), word);
    return set_value(values, key, equals + 1);
}

static bool has_one_of(const char *list, const json_t *values)
{
    const char *rest = list;
    const char *value;
    char name[60];

    while (*rest)
        if (json_object_get(values, next_name(&rest, name, sizeof name, &value)))
            return true;
    return !*list || refuse_words("one of these arguments is required: %s", list);
}

static bool has_needed(const struct action *action, const json_t *values)
{
    const char *needed = action->needed;
    const char *value;
    char name[60];

    while (*needed)
        if (!json_object_get(values, next_name(&needed, name, sizeof name, &value)))
            return refuse_words("mandatory argument \"%s\" is required", name);
    return has_one_of(action->one_of, values);
}

static bool add_defaults(const struct action *action, json_t *values)
{
    const char *more = action->more;
    const char *value;
    char name[60];

    while (*more) {
        next_name(&more, name, sizeof name, &value);
        if (value && !json_object_get(values, name) && !set_value(values, name, value))
            return false;
    }
    return true;
}

json_t *action_read(const struct action *action, char **words, size_t count, const char *vhost)
{
    json_t *values = json_object();
    bool is_good = true;

    for (size_t i = 0; i < count && is_good; i++)
        is_good = read_word(action, words[i], values);
    is_good = is_good && has_needed(action, values) && add_defaults(action, values);
    if (is_good && !json_object_get(values, "vhost"))
        is_good = set_value(values, "vhost", vhost);
    if (is_good)
        return values;
    json_decref(values);
    return NULL;
}

/* ---- paths ---- */

/* "q" or "e" for the type of a binding's destination. */
static bool add_part(const json_t *values, const char *key, FILE *to)
{
    bool is_type = strcmp(key, "destination_char") == 0;
    const char *text =
        json_string_value(json_object_get(values, is_type ? "destination_type" : key));
    char *escaped;

    if (!text || !*text)
        return refuse_words("Argument \"%s\" must not be empty",
                            is_type ? "destination_type" : key);
    escaped = curl_easy_escape(NULL, text, is_type ? 1 : 0);
    if (!escaped)
        abort(); /* out of memory */
    fputs(escaped, to);
    curl_free(escaped);
    return true;
}

char *action_path(const struct action *action, const json_t *values)
{
    char *path = NULL;
    size_t len;
    FILE *to = open_memstream(&path, &len);
    bool is_good = true;

    if (!to)
        abort(); /* out of memory */
    for (const char *at = action->path; *at && is_good; at++) {
        char key[60];
        if (*at != '{') {
            fputc(*at, to);
            continue;
        }
        snprintf(key, sizeof key, "%.*s", (int)strcspn(at + 1, "}"), at + 1);
        is_good = add_part(values, key, to);
        at += strlen(key) + 1;
    }
    fclose(to);
    if (is_good)
        return path;
    free(path);
    return NULL;
}
