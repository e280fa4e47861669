/* SPDX-License-Identifier: Apache-2.0 */
/* Options: from the command line, else from a section of a configuration file, else as they are by default. */
#ifndef TOKKI_MAIN_RABBITMQADMIN_OPTIONS_H
#define TOKKI_MAIN_RABBITMQADMIN_OPTIONS_H

#include "base/attr.h"

#include <stddef.h>
#include <stdio.h>

enum admin_option {
    OPTION_HELP,
    OPTION_CONFIG,
    OPTION_NODE,
    OPTION_HOST,
    OPTION_PORT,
    OPTION_PATH_PREFIX,
    OPTION_VHOST,
    OPTION_USERNAME,
    OPTION_PASSWORD,
    OPTION_BASE_URI,
    OPTION_QUIET,
    OPTION_SSL,
    OPTION_KEY_FILE,
    OPTION_CERT_FILE,
    OPTION_CA_FILE,
    OPTION_ANY_HOSTNAME,
    OPTION_INSECURE,
    OPTION_TIMEOUT,
    OPTION_FORMAT,
    OPTION_SORT,
    OPTION_REVERSE,
    OPTION_DEPTH,
    OPTION_COMPLETION,
    OPTION_VERSION,
    OPTION_DECLARE_VHOST,   /* in files only */
    OPTION_NON_INTERACTIVE, /* of version 2 */
    OPTION_TABLE_STYLE,
    OPTION_VERBOSE,
    OPTION_SCHEME,
    OPTION_COUNT,
};

struct admin_options {
    const char *value[OPTION_COUNT]; /* NULL: not given. A flag is "true" */
    char *owned[OPTION_COUNT];       /* values from files and URIs */
    bool is_version_2;               /* by the command line, or by the form of the file */
    long depth;
    long timeout_s;
    char **words; /* what is no option */
    size_t count;
};

struct option_row {
    const char *name;  /* with two dashes */
    const char *key;   /* in a file; NULL: not there */
    const char *usual; /* NULL: none */
    const char *help;
    char letter;
    bool is_flag;
};
extern const struct option_row option_rows[OPTION_COUNT];

/* False: it is told, and `code` is how the program ends. options_fini is due in any case. */
MUST_CHECK bool options_parse(int argc, char **argv, struct admin_options *out, int *code);
/* Sets an option to a copy of `value`. */
void options_set(struct admin_options *options, enum admin_option option, const char *value);
/* Fills the options that are not set from the configuration file and the defaults. False: the reason is printed. */
MUST_CHECK bool options_complete(struct admin_options *options);
void options_fini(struct admin_options *options);
bool option_is_on(const struct admin_options *options, enum admin_option option);

/* Opens the configuration file for reading, as UTF-8 with plain line ends, and gives its path. NULL: errno says why. */
FILE *options_open_file(const struct admin_options *options, char *path, size_t cap);
/* Returns the name of the section that a line of the file begins, or NULL. It is cut out of `line`. */
const char *options_section_name(char *line);
/* Sets the options that are not set yet from a section. False: there is no such section. */
bool options_read_section(FILE *file, const char *name, struct admin_options *out);

/* Tell what is wrong with the command line. Returns false. */
PRINTF_LIKE(1, 2) bool refuse_words(const char *format, ...);

#endif
