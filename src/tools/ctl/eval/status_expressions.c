/* SPDX-License-Identifier: Apache-2.0 */
/* Expressions with which monitoring scripts read the figures of a node and the state of its links. */
#include "admin/json/json.h"
#include "admin/json/json_print.h"
#include "base/config/term.h"
#include "tools/ctl/eval/evaluation.h"
#include "tools/ctl/format/terms.h"

#include <stdlib.h>
#include <time.h>

#define STATUS "/api/node/status"

typedef void term_printer(const json_t *value, FILE *to);

/* ---- figures ---- */

/* A JSON string is an Erlang string as well. */
static void print_string(const json_t *text, FILE *to)
{
    json_print(to, text, JSON_ENCODE_ANY);
}

static void print_strings(const json_t *texts, FILE *to)
{
    json_print(to, texts, JSON_COMPACT);
}

static void print_digits(const json_t *number, FILE *to)
{
    (void)fprintf(to, "\"%lld\"", json_integer_value(number));
}

static void print_names(const json_t *rows, FILE *to)
{
    json_t *names = json_array();

    for (size_t i = 0; i < json_array_size(rows); i++)
        json_array_append(names, json_object_get(json_array_get(rows, i), "name"));
    term_print(names, to);
    json_decref(names);
}

/* Prints one member of the answer to a GET, or the whole answer if `member` is NULL. */
static int print_answer(const struct evaluation *self, const char *path, const char *member,
                        term_printer *print)
{
    json_t *answer;
    int code = evaluation_ask(self, "GET", path, NULL, NULL, &answer);

    if (code != EXIT_SUCCESS)
        return code;
    print(member ? json_object_get(answer, member) : answer, stdout);
    json_decref(answer);
    return evaluation_print("");
}

static int process_id(const struct evaluation *self)
{
    return print_answer(self, "/api/node", "pid", print_digits);
}

static int log_files(const struct evaluation *self)
{
    return print_answer(self, STATUS, "log_files", print_strings);
}

static int config_files(const struct evaluation *self)
{
    return print_answer(self, STATUS, "config_files", print_strings);
}

static int data_directory(const struct evaluation *self)
{
    return print_answer(self, STATUS, "data_directory", print_string);
}

static int memory_limit(const struct evaluation *self)
{
    return print_answer(self, STATUS, "vm_memory_high_watermark_limit", term_print);
}

static int total_memory(const struct evaluation *self)
{
    return print_answer(self, STATUS, "total_memory", term_print);
}

static int disk_free(const struct evaluation *self)
{
    return print_answer(self, STATUS, "disk_free", term_print);
}

static int disk_free_limit(const struct evaluation *self)
{
    return print_answer(self, STATUS, "disk_free_limit", term_print);
}

static int cluster_name(const struct evaluation *self)
{
    return print_answer(self, STATUS, "cluster_name", term_print);
}

static int vhosts(const struct evaluation *self)
{
    return print_answer(self, "/api/vhosts", NULL, print_names);
}

static int has_feature_flag(const struct evaluation *self)
{
    json_t *flags;
    int code = evaluation_ask(self, "GET", "/api/feature-flags", NULL, NULL, &flags);
    bool is_listed = false;

    for (size_t i = 0; i < json_array_size(flags); i++)
        is_listed |=
            strcmp(json_string_in(json_array_get(flags, i), "name"), self->values.all[0]) == 0;
    json_decref(flags);
    return code == EXIT_SUCCESS ? evaluation_print_truth(is_listed) : code;
}

/* ---- shovels and federation ---- */

/* Scripts count lines such as "{status,running}", so each pair has its own. `names` has spaces between its words. */
static void print_pairs(const json_t *link, struct str names, FILE *to)
{
    const char *separator = "";
    const json_t *value;
    const char *key;

    json_object_foreach((json_t *)link, key, value)
    {
        if (!str_has_word(names, str_from_c(key)))
            continue;
        (void)fprintf(to, "%s{%s,", separator, key);
        if (str_has_word(STR("status type src_protocol dest_protocol"), str_from_c(key)))
            term_print_atom(json_string_in(link, key), to);
        else
            term_print(value, to);
        (void)fputc('}', to);
        separator = ",\n  ";
    }
}

static void print_timestamp(const json_t *link, FILE *to)
{
    struct tm at = {0};
    const char *rest = strptime(json_string_in(link, "timestamp"), "%F", &at);

    if (rest && *rest)
        (void)strptime(rest + 1, "%T", &at);
    (void)fprintf(to, "{{%d,%d,%d},{%d,%d,%d}}", at.tm_year + 1900, at.tm_mon + 1, at.tm_mday,
                  at.tm_hour, at.tm_min, at.tm_sec);
}

static void print_federation_link(const json_t *link, FILE *to)
{
    (void)fputc('[', to);
    print_pairs(link,
                STR("exchange upstream_exchange queue upstream_queue type vhost upstream id status "
                    "local_connection error uri"),
                to);
    (void)fputs(",\n  {timestamp,", to);
    print_timestamp(link, to);
    (void)fputs("}]", to);
}

/* A static shovel has no vhost, and its name is an atom. */
static void print_shovel_name(const json_t *shovel, FILE *to)
{
    if (!json_object_get(shovel, "vhost")) {
        term_print_atom(json_string_in(shovel, "name"), to);
        return;
    }
    (void)fputc('{', to);
    term_print(json_object_get(shovel, "vhost"), to);
    (void)fputc(',', to);
    term_print(json_object_get(shovel, "name"), to);
    (void)fputc('}', to);
}

static void print_shovel(const json_t *shovel, FILE *to)
{
    (void)fputc('{', to);
    print_shovel_name(shovel, to);
    (void)fprintf(to, ",\n  %s,\n  {%s,[", json_string_in(shovel, "type"),
                  json_string_in(shovel, "state"));
    print_pairs(shovel,
                STR("src_uri src_protocol src_queue src_exchange dest_uri dest_protocol dest_queue "
                    "dest_exchange reason"),
                to);
    (void)fputs("]},\n  ", to);
    print_timestamp(shovel, to);
    (void)fputc('}', to);
}

/* As in RabbitMQ, a node tells only of the links that run on it. */
static int print_links(const struct evaluation *self, const char *path, term_printer *print)
{
    const char *separator = "";
    json_t *links;
    int code = evaluation_ask(self, "GET", path, NULL, NULL, &links);

    if (code != EXIT_SUCCESS)
        return code;
    (void)putchar('[');
    for (size_t i = 0; i < json_array_size(links); i++) {
        const json_t *link = json_array_get(links, i);
        if (strcmp(json_string_in(link, "node"), self->invocation->node_name) != 0)
            continue;
        (void)fputs(separator, stdout);
        print(link, stdout);
        separator = ",\n ";
    }
    json_decref(links);
    return evaluation_print("]");
}

static int federation_links(const struct evaluation *self)
{
    return print_links(self, "/api/federation-links", print_federation_link);
}

static int shovels(const struct evaluation *self)
{
    return print_links(self, "/api/shovels", print_shovel);
}

const struct expression status_expressions[] = {
    {"os:getpid().", process_id},
    {"rabbit:log_locations().", log_files},
    {"rabbit_config:config_files().", config_files},
    {"rabbit:data_dir().", data_directory},
    {"rabbit_mnesia:dir().", data_directory},
    {"rabbit_db:dir().", data_directory},
    {"vm_memory_monitor:get_memory_limit().", memory_limit},
    {"vm_memory_monitor:get_total_memory().", total_memory},
    {"rabbit_disk_monitor:get_disk_free().", disk_free},
    {"rabbit_disk_monitor:get_disk_free_limit().", disk_free_limit},
    {"rabbit_nodes:cluster_name().", cluster_name},
    {"rabbit_vhost:list_names().", vhosts},
    {"rabbit_vhost:list().", vhosts},
    {"rabbit_feature_flags:is_enabled($atom).", has_feature_flag},
    {"rabbit_federation_status:status().", federation_links},
    {"rabbit_shovel_status:status().", shovels},
    {NULL, NULL},
};
