/* SPDX-License-Identifier: Apache-2.0 */
/* The file is changed line by line, so that its comments and all other sections stay as they are. */
#include "tools/rabbitmqadmin/v2_config_file.h"

#include "admin/json/json.h"
#include "base/bug.h"
#include "base/escape.h"
#include "base/file_replace.h"
#include "base/text.h"
#include "tools/rabbitmqadmin/v2_request.h"
#include "tools/rabbitmqadmin/v2_table.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>

#define BARE_NAME "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-"

static int refuse_file(const char *what, const char *path, int error)
{
    escape_print_line(stderr, "Could not %s the configuration file '%s': %s", what, path,
                      strerror(error));
    return V2_EXIT_DATA;
}

/* ---- showing ---- */

int v2_config_show_path(struct v2_call *call)
{
    char path[PATH_MAX];
    FILE *file = options_open_file(&call->settings, path, sizeof path);

    if (!file)
        return refuse_file("read", path, errno);
    (void)fclose(file);
    json_object_set_new(call->values, "path", json_of_text(str_from_c(path)));
    v2_table_print(call, call->values);
    return 0;
}

static json_t *describe_node(FILE *file, const char *name, bool reveals_password)
{
    static const struct {
        const char *column;
        enum admin_option option;
    } shown[] = {
        {"hostname", OPTION_HOST},     {"port", OPTION_PORT},
        {"scheme", OPTION_SCHEME},     {"base_uri", OPTION_BASE_URI},
        {"username", OPTION_USERNAME}, {"password", OPTION_PASSWORD},
        {"vhost", OPTION_VHOST},       {"path_prefix", OPTION_PATH_PREFIX},
    };
    struct admin_options node = {.is_version_2 = true};
    json_t *row = json_pack("{s:o}", "name", json_of_text(str_from_c(name)));

    options_read_section(file, name, &node);
    if (!reveals_password)
        options_set(&node, OPTION_PASSWORD, "********");
    for (size_t i = 0; i < ARRAY_LEN(shown); i++)
        if (node.value[shown[i].option])
            json_object_set_new(row, shown[i].column,
                                json_of_text(str_from_c(node.value[shown[i].option])));
    options_fini(&node);
    return row;
}

int v2_config_show(struct v2_call *call)
{
    const char *word = v2_text(call, "true_or_false");
    bool reveals = v2_is_on(call, "reveal_passwords") && (!word || strcmp(word, "true") == 0);
    char path[PATH_MAX];
    FILE *file = options_open_file(&call->settings, path, sizeof path);
    json_t *rows;
    char *line = NULL;
    size_t cap = 0;

    if (!file)
        return refuse_file("read", path, errno);
    rows = json_array();
    while (getline(&line, &cap, file) > 0) {
        const char *name = options_section_name(line);
        long behind = ftell(file);
        if (!name)
            continue;
        json_array_append_new(rows, describe_node(file, name, reveals));
        if (fseek(file, behind, SEEK_SET) != 0)
            break;
    }
    v2_table_print(call, rows);
    json_decref(rows);
    free(line);
    (void)fclose(file);
    return 0;
}

/* ---- changing ---- */

/* The strings, numbers and booleans of JSON are those of TOML. */
static void print_keys(json_t *keys, FILE *to)
{
    const json_t *value;
    const char *key;

    json_object_foreach(keys, key, value)
    {
        (void)fprintf(to, "%s = ", key);
        (void)json_dumpf(value, to, JSON_ENCODE_ANY);
        (void)fputc('\n', to);
    }
}

/* Copies the file with `keys` in the node's section or, if they are NULL, without that section. False: it has no such section. */
static bool copy_changed(FILE *file, const char *node, json_t *keys, FILE *to)
{
    bool is_inside = false;
    bool is_found = false;
    char *line = NULL;
    size_t cap = 0;

    while (getline(&line, &cap, file) > 0) {
        char *copy = strdup(line);
        const char *section = options_section_name(copy);
        struct str rest = str_from_c(line);
        struct str key = text_trim(text_cut(&rest, '='));
        if (section)
            is_inside = strcmp(section, node) == 0;
        is_found |= is_inside;
        if (!is_inside || (keys && !json_object_getn(keys, key.data, key.len)))
            (void)fprintf(to, "%.*s\n", (int)strcspn(line, "\n"), line);
        if (is_inside && section)
            print_keys(keys, to);
        free(copy);
    }
    free(line);
    return is_found;
}

/* It has passwords, so only its owner may read it. A symbolic link stays one. */
static int save(const char *path, struct str text)
{
    char target[PATH_MAX];
    int rc = file_replace(realpath(path, target) ? target : path, text, 0600);

    return rc == 0 ? 0 : refuse_file("write", path, -rc);
}

static int change_node(const struct v2_call *call, bool may_exist)
{
    const char *node = v2_text(call, "node");
    char path[PATH_MAX];
    FILE *file;
    json_t *keys;
    char *text = NULL;
    size_t len = 0;
    FILE *to;
    bool exists;
    int code;

    if (!*node || strpbrk(node, "\"\\]\r\n"))
        return v2_refuse(V2_EXIT_USAGE,
                         "--node must be a name without quotes, backslashes and ']'");
    file = options_open_file(&call->settings, path, sizeof path);
    if (!file && (errno != ENOENT || !v2_is_on(call, "create_file_if_missing")))
        return refuse_file("read", path, errno);
    keys = v2_body_of(call);
    to = open_memstream(&text, &len);
    BUG_ON(!to, "out of memory");
    exists = file && copy_changed(file, node, keys, to);
    if (!exists && keys) {
        const char *quote = node[strspn(node, BARE_NAME)] ? "\"" : "";
        (void)fprintf(to, "%s[%s%s%s]\n", ftell(to) > 0 ? "\n" : "", quote, node, quote);
        print_keys(keys, to);
    }
    BUG_ON(fclose(to) != 0, "out of memory");
    if (file && ferror(file))
        code = refuse_file("read", path, errno);
    else if (exists && !may_exist)
        code = v2_refuse(V2_EXIT_DATA,
                         "The configuration file has this node already; use update_node");
    else
        code = save(path, str_of(text, len));
    if (file)
        (void)fclose(file);
    json_decref(keys);
    free(text);
    return code;
}

int v2_config_add_node(struct v2_call *call)
{
    return change_node(call, false);
}

int v2_config_change_node(struct v2_call *call)
{
    return change_node(call, true);
}
