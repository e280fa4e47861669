/* SPDX-License-Identifier: Apache-2.0 */
/* As in RabbitMQ, the last line for a name counts, and quotes and backslashes keep blanks within a word. */
#include "tools/ctl/cli/aliases.h"

#include "base/err.h"
#include "base/escape.h"
#include "base/mem.h"
#include "base/saved_text.h"
#include "base/text.h"

#include <errno.h>
#include <stdlib.h>

#define FILE_BYTES_MAX (1U << 20)

/* The option may stand behind the alias, where getopt cannot read it before the command is known. */
static const char *find_path(char *const *argv)
{
    const char *path = getenv("RABBITMQ_CLI_ALIASES_FILE");

    for (; *argv && strcmp(*argv, "--") != 0; argv++) {
        struct str rest = str_from_c(*argv);

        if (str_equals(text_cut(&rest, '='), STR("--aliases-file")))
            path = strchr(*argv, '=') ? rest.data : argv[1];
    }
    return path;
}

/* Returns false, after a warning, if the file cannot be used. */
static bool read_file(const char *path, struct saved_text *out)
{
    FILE *file = fopen(path, "re");
    int rc = file ? saved_text_read(file, FILE_BYTES_MAX, out) : -errno;
    const char *reason = rc == 0 ? saved_text_normalize(out) : err_text(rc);

    if (file)
        fclose(file);
    if (reason)
        escape_print_line(stderr, "Warning: cannot read the aliases in '%s': %s", path, reason);
    return !reason;
}

static struct str find_alias(struct str lines, struct str name)
{
    struct str found = STR("");

    while (lines.len > 0) {
        struct str line = text_cut(&lines, '\n');

        if (str_equals(text_trim(text_cut(&line, '=')), name))
            found = text_trim(line);
    }
    return found;
}

/* Copies the first word of `rest` to `to`, and returns the place behind its NUL. */
static char *take_word(struct str *rest, char *to)
{
    char quote = '\0';
    size_t i;

    for (i = 0; i < rest->len && (quote || !memchr(" \t", rest->data[i], 2)); i++) {
        char c = rest->data[i];

        if (c == '\\' && i + 1 < rest->len && (!quote || rest->data[i + 1] == quote))
            *to++ = rest->data[++i];
        else if (quote && c == quote)
            quote = '\0';
        else if (!quote && (c == '"' || c == '\''))
            quote = c;
        else
            *to++ = c;
    }
    *to++ = '\0';
    *rest = text_trim(str_of(rest->data + i, rest->len - i));
    return to;
}

/* The texts of the new words lie behind the array. */
static char **replace_word(int *argc, char **argv, int at, struct str alias)
{
    size_t most = (size_t)*argc + alias.len;
    char **words = mem_alloc(most * sizeof *words + alias.len + 1);
    char *text = (char *)(words + most);
    int count = at;

    memcpy(words, argv, (size_t)at * sizeof *words);
    while (alias.len > 0) {
        words[count++] = text;
        text = take_word(&alias, text);
    }
    memcpy(words + count, argv + at + 1, (size_t)(*argc - at) * sizeof *words);
    *argc += count - at - 1;
    return words;
}

char **aliases_expand(int *argc, char **argv, int at)
{
    const char *path = find_path(argv);
    struct saved_text file = {0};
    struct str alias = STR("");
    char **words;

    if (path && path[0] && read_file(path, &file))
        alias = find_alias(str_of(file.data, file.len), str_from_c(argv[at]));
    words = alias.len > 0 ? replace_word(argc, argv, at, alias) : NULL;
    saved_text_fini(&file);
    return words;
}
