/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for definitions: all that a node or a vhost has, from and to a file. */
#include "tools/ctl/client/ask.h"

#include "admin/json/json_document.h"
#include "admin/json/json_print.h"
#include "base/file_replace.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Erlang's own form is read by nothing but RabbitMQ. */
static bool is_json(const struct invocation *invocation)
{
    const char *format = invocation_option(invocation, "format");

    if (!format || strcmp(format, "json") == 0)
        return true;
    print_errorf("the format '%s' is not supported; use json", format);
    return false;
}

static bool is_dash(const struct invocation *invocation)
{
    return invocation->count > 0 && strcmp(invocation->arguments[0], "-") == 0;
}

/* ---- export ---- */

static int write_file(const json_t *definitions, const char *path)
{
    char *text = json_dumps(definitions, JSON_COMPACT | JSON_SORT_KEYS);
    int rc = text ? file_overwrite(path, str_from_c(text)) : -ENOMEM;

    free(text);
    if (rc == 0)
        return EXIT_SUCCESS;
    print_errorf("the file '%s' cannot be written: %s", path, strerror(-rc));
    return EXIT_DATA;
}

static int export_definitions(struct invocation *invocation, const struct command *command)
{
    struct command request = *command;
    json_t *definitions;
    int code;

    if (!is_json(invocation))
        return EXIT_USAGE;
    if (invocation->has_vhost)
        request.path = "/api/definitions/$p";
    invocation->is_quiet |= is_dash(invocation);
    code = ask_node(invocation, &request, &definitions);
    if (code == EXIT_SUCCESS && is_dash(invocation)) /* main() looks for errors */
        json_print(stdout, definitions, JSON_COMPACT | JSON_SORT_KEYS);
    else if (code == EXIT_SUCCESS)
        code = write_file(definitions, invocation->arguments[0]);
    json_decref(definitions);
    return code;
}

/* ---- import ---- */

/* The file, or the standard input. */
static json_t *definitions_body(const struct invocation *invocation)
{
    const char *path = invocation->count > 0 ? invocation->arguments[0] : "-";
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "r");
    json_error_t error = {.line = 1, .text = "it is empty"};
    json_t *definitions = NULL;
    int first = file ? getc(file) : EOF;

    if (!file || ferror(file)) {
        print_errorf("the file '%s' cannot be read: %s", path, strerror(errno));
        if (file && file != stdin)
            (void)fclose(file);
        return NULL;
    }
    /* The broker takes an empty file, but here it most often comes from an export that failed. */
    if (ungetc(first, file) != EOF)
        definitions = json_document_read(file, &error);
    if (file != stdin)
        (void)fclose(file);
    if (json_is_object(definitions))
        return definitions;
    print_errorf("Failed to deserialise input (format: JSON) (error: line %d: %s)",
                 definitions ? 1 : error.line, definitions ? "it is not an object" : error.text);
    json_decref(definitions);
    return NULL;
}

static const char *import_path(const struct invocation *invocation)
{
    bool skips = invocation_option(invocation, "skip-if-unchanged") != NULL;

    if (invocation->has_vhost)
        return skips ? "/api/definitions/$p?skip-if-unchanged=true" : "/api/definitions/$p";
    return skips ? "/api/definitions?skip-if-unchanged=true" : "/api/definitions";
}

static int import_definitions(struct invocation *invocation, const struct command *command)
{
    struct command request = *command;
    const char *notes;
    json_t *answer;
    int code;

    if (!is_json(invocation))
        return EXIT_USAGE;
    request.path = import_path(invocation);
    if (invocation->count == 0 || is_dash(invocation))
        request.banner = "Importing definitions in JSON from standard input ...";
    code = ask_node(invocation, &request, &answer);
    notes = json_string_value(json_object_get(answer, "notes"));
    if (notes)
        print_notes(notes);
    if (code == EXIT_SUCCESS)
        print_remark(invocation, command->done);
    json_decref(answer);
    return code;
}

/* ---- the table ---- */

static const struct command commands[] = {
    {.name = "export_definitions",
     .usage = "[-p <vhost>] <file>|- [--format json]",
     .options = "format=",
     .least = 1,
     .most = 1,
     .banner = "Exporting definitions in JSON to a file at \"$1\" ...",
     .method = "GET",
     .path = "/api/definitions",
     .run = export_definitions,
     .help = "export the definitions of the cluster, or of one virtual host, to a file"},
    {.name = "import_definitions",
     .usage = "[-p <vhost>] [<file>|-] [--format json] [--skip-if-unchanged]",
     .options = "format= skip-if-unchanged",
     .most = 1,
     .banner = "Importing definitions in JSON from a file at \"$1\" ...",
     .method = "POST",
     .path = "/api/definitions",
     .body = definitions_body,
     .bad_body = EXIT_DATA,
     .done = "Successfully started definition import, and finished it.",
     .run = import_definitions,
     .help = "import definitions from a file; nothing is imported if it has an error"},
};

const struct command_table definitions_commands = {"Definitions", commands, ARRAY_LEN(commands)};
