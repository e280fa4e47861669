/* SPDX-License-Identifier: Apache-2.0 */
/* getopt_long knows options as Python's optparse does: in any place, and shortened. */
#include "base/bug.h"
#include "base/err.h"
#include "base/escape.h"
#include "base/saved_text.h"
#include "base/spelling.h"
#include "base/text.h"
#include "tools/rabbitmqadmin/options.h"

#include <curl/curl.h>
#include <errno.h>
#include <getopt.h>
#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define CONFIG_BYTES_MAX (16U << 20)

#define LONG_ONLY 1000 /* getopt's code of an option is this and its place in the table */

const struct option_row option_rows[OPTION_COUNT] = {
    [OPTION_HELP] = {"help", NULL, NULL, "show this help", 'h', true},
    [OPTION_CONFIG] = {"config", NULL, NULL, "configuration file (default: ~/.rabbitmqadmin.conf)",
                       'c', false},
    [OPTION_NODE] = {"node", NULL, "default", "section of the configuration file", 'N', false},
    [OPTION_HOST] = {"host", "hostname", "localhost", "host of the broker", 'H', false},
    [OPTION_PORT] = {"port", "port", "15672", "port of its management API", 'P', false},
    [OPTION_PATH_PREFIX] = {"path-prefix", "path_prefix", "", "path prefix before /api", 0, false},
    [OPTION_VHOST] = {"vhost", "vhost", NULL,
                      "virtual host (default: all for list, / for the others)", 'V', false},
    [OPTION_USERNAME] = {"username", "username", "guest", "name of the user", 'u', false},
    [OPTION_PASSWORD] = {"password", "password", "guest", "the user's password", 'p', false},
    [OPTION_BASE_URI] = {"base-uri", "base_uri", NULL, "scheme, host and port in one", 'U', false},
    [OPTION_QUIET] = {"quiet", "quiet", NULL, "print no status messages and no tsv headers", 'q',
                      true},
    [OPTION_SSL] = {"ssl", "ssl", NULL, "connect with TLS", 's', true},
    [OPTION_KEY_FILE] = {"ssl-key-file", "ssl_key_file", NULL, "client private key, PEM", 0, false},
    [OPTION_CERT_FILE] = {"ssl-cert-file", "ssl_cert_file", NULL, "client certificate, PEM", 0,
                          false},
    [OPTION_CA_FILE] = {"ssl-ca-cert-file", "ssl_ca_cert_file", NULL,
                        "trusted CA certificates, PEM", 0, false},
    [OPTION_ANY_HOSTNAME] = {"ssl-disable-hostname-verification",
                             "ssl_disable_hostname_verification", NULL,
                             "accept a certificate for another host", 0, true},
    [OPTION_INSECURE] = {"ssl-insecure", "ssl_insecure", NULL, "accept any certificate", 'k', true},
    [OPTION_TIMEOUT] = {"request-timeout", "request_timeout", "120", "request timeout in seconds",
                        't', false},
    [OPTION_FORMAT] = {"format", "format", "table",
                       "raw_json, pretty_json, tsv, long, table, kvp or bash", 'f', false},
    [OPTION_SORT] = {"sort", "sort", NULL, "column by which a list is sorted", 'S', false},
    [OPTION_REVERSE] = {"sort-reverse", "sort_reverse", NULL, "sort in reverse order", 'R', true},
    [OPTION_DEPTH] = {"depth", "depth", "1", "how many levels of nested objects a list shows", 'd',
                      false},
    [OPTION_COMPLETION] = {"bash-completion", NULL, NULL, "print a bash completion script", 0,
                           true},
    [OPTION_VERSION] = {"version", NULL, NULL, "print the version", 0, true},
    [OPTION_DECLARE_VHOST] = {NULL, "declare_vhost", NULL, NULL, 0, false},
};

bool refuse_words(const char *format, ...)
{
    va_list values;

    fputs("\nERROR: ", stderr);
    va_start(values, format);
    escape_vprint_line(stderr, format, values);
    va_end(values);
    fputs("\nrabbitmqadmin --help for help\n\n", stderr);
    return false;
}

bool option_is_on(const struct admin_options *options, enum admin_option option)
{
    const char *value = options->value[option];

    return value && (strcasecmp(value, "true") == 0 || strcasecmp(value, "yes") == 0 ||
                     strcasecmp(value, "on") == 0 || strcmp(value, "1") == 0);
}

void options_set(struct admin_options *options, enum admin_option option, const char *value)
{
    free(options->owned[option]);
    options->value[option] = options->owned[option] = strdup(value);
}

/* ---- the command line ---- */

/* All users of this machine see it: the password stands there for a moment only. */
static void take_password(char *word, struct admin_options *out)
{
    options_set(out, OPTION_PASSWORD, word);
    explicit_bzero(word, strlen(word));
}

static void fill_getopt(struct option *names, char *letters)
{
    for (int i = 0; i < OPTION_COUNT; i++) {
        const struct option_row *row = &option_rows[i];
        if (!row->name)
            continue;
        *names++ = (struct option){row->name, row->is_flag ? no_argument : required_argument, NULL,
                                   LONG_ONLY + i};
        if (row->letter)
            *letters++ = row->letter;
        if (row->letter && !row->is_flag)
            *letters++ = ':';
    }
    *names = (struct option){0};
    *letters = '\0';
}

static int find_letter(int letter)
{
    int i = 0;

    while (option_rows[i].letter != letter)
        i++;
    return i;
}

/* getopt's own messages would repeat the word unescaped. `word` is the last one that it has read to its end. */
static bool refuse_option(int code, const char *word)
{
    const char letter[] = {'-', (char)optopt, '\0'};
    const char *problem = "is unknown or ambiguous";
    struct spelling spelling = {.typed = spelling_option_name(word)};

    for (size_t i = 0; optopt == 0 && i < OPTION_COUNT; i++)
        spelling_offer(&spelling, str_from_c(option_rows[i].name));
    if (optopt != 0 && optopt < LONG_ONLY)
        word = letter;
    if (code == ':')
        problem = "requires an argument";
    else if (optopt >= LONG_ONLY)
        problem = "takes no argument";
    escape_print_line(stderr, "rabbitmqadmin: error: option '%.*s' %s%s", (int)strcspn(word, "="),
                      word, problem, spelling_hint(&spelling, "--"));
    return false;
}

static bool read_command_line(int argc, char **argv, struct admin_options *out)
{
    struct option names[OPTION_COUNT + 1];
    char letters[2 * OPTION_COUNT + 2] = ":"; /* The colon keeps getopt silent. */
    int code;

    fill_getopt(names, letters + 1);
    while ((code = getopt_long(argc, argv, letters, names, NULL)) != -1) {
        int i;
        if (code == '?' || code == ':')
            return refuse_option(code, argv[optind - 1]);
        i = code >= LONG_ONLY ? code - LONG_ONLY : find_letter(code);
        if (i == OPTION_PASSWORD)
            take_password(optarg, out);
        else
            out->value[i] = option_rows[i].is_flag ? "true" : optarg;
    }
    out->words = argv + optind;
    out->count = (size_t)(argc - optind);
    return true;
}

/* ---- the file ---- */

/* The file of version 2 is TOML, and has these keys beside those of version 1. */
static const char *const toml_keys[OPTION_COUNT] = {
    [OPTION_SSL] = "tls",
    [OPTION_VHOST] = "virtual_host",
    [OPTION_CA_FILE] = "ca_certificate_bundle_path",
    [OPTION_CERT_FILE] = "client_certificate_file_path",
    [OPTION_KEY_FILE] = "client_private_key_file_path",
    [OPTION_NON_INTERACTIVE] = "non_interactive",
    [OPTION_TABLE_STYLE] = "table_style",
    [OPTION_VERBOSE] = "verbose",
    [OPTION_SCHEME] = "scheme",
};

/* Both versions read ~/.rabbitmqadmin.conf. A host or an address in quotes can only be TOML. */
static bool is_toml(FILE *file)
{
    char *line = NULL;
    size_t cap = 0;
    bool is_found = false;

    while (!is_found && getline(&line, &cap, file) > 0) {
        struct str value = str_from_c(line);
        struct str key = text_trim(text_cut(&value, '='));
        value = text_trim(value);
        is_found = (str_equals(key, STR("hostname")) || str_equals(key, STR("base_uri"))) &&
                   (str_starts_with(value, STR("\"")) || str_starts_with(value, STR("'")));
    }
    free(line);
    return is_found;
}

/* Takes the quotes, or a comment, off a value of TOML. Its escapes are those of JSON. */
static void set_from_toml(struct admin_options *out, enum admin_option option, char *value)
{
    json_t *text = json_loads(value, JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK, NULL);
    bool is_literal = value[0] == '\'';

    value += is_literal;
    if (is_literal || json_is_number(text) || json_is_boolean(text))
        value[strcspn(value, is_literal ? "'" : " \t#")] = '\0';
    options_set(out, option, !is_literal && json_is_string(text) ? json_string_value(text) : value);
    json_decref(text);
}

static bool is_key(const char *key, const char *word)
{
    return key && strcasecmp(key, word) == 0;
}

/* What stands on the command line wins. */
static void take_line(char *line, struct admin_options *out)
{
    char *value = line + strcspn(line, "=:");

    if (!*value)
        return;
    *value++ = '\0';
    line = text_trim_in_place(line);
    value = text_trim_in_place(value);
    for (int i = 0; i < OPTION_COUNT; i++) {
        if (out->value[i])
            continue;
        if (out->is_version_2 && (is_key(option_rows[i].key, line) || is_key(toml_keys[i], line)))
            set_from_toml(out, (enum admin_option)i, value);
        else if (is_key(option_rows[i].key, line))
            options_set(out, (enum admin_option)i, value);
    }
}

const char *options_section_name(char *line)
{
    char *name = text_trim_in_place(line);

    if (*name++ != '[')
        return NULL;
    name[strcspn(name, "]")] = '\0';
    if (*name == '"') {
        name++;
        name[strcspn(name, "\"")] = '\0';
    }
    return name;
}

bool options_read_section(FILE *file, const char *name, struct admin_options *out)
{
    char *line = NULL;
    size_t cap = 0;
    bool is_inside = false;
    bool is_found = false;

    if (fseek(file, 0, SEEK_SET) != 0)
        return false;
    while (getline(&line, &cap, file) > 0) {
        char *text = text_trim_in_place(line);
        const char *section = options_section_name(text);
        if (section) {
            is_inside = strcmp(section, name) == 0;
            is_found = is_found || is_inside;
        } else if (is_inside && *text != '#' && *text != ';') {
            take_line(text, out);
        }
    }
    free(line);
    return is_found;
}

/* Returns a stream in memory, or NULL with errno set. */
static FILE *copy_normalized(FILE *file)
{
    struct saved_text text;
    FILE *copy = NULL;
    int rc = saved_text_read(file, CONFIG_BYTES_MAX, &text);

    if (rc == 0 && saved_text_normalize(&text))
        rc = -EILSEQ;
    if (rc == 0) {
        copy = fmemopen(NULL, text.len + 1, "w+");
        BUG_ON(!copy || (text.len > 0 && fwrite(text.data, text.len, 1, copy) != 1),
               "out of memory");
        rewind(copy);
    }
    saved_text_fini(&text);
    errno = rc == ERR_TOO_BIG ? EFBIG : -rc;
    return copy;
}

FILE *options_open_file(const struct admin_options *options, char *path, size_t cap)
{
    const char *named = options->value[OPTION_CONFIG];
    const char *home = getenv("HOME");
    FILE *file;
    FILE *copy;
    int error;

    snprintf(path, cap, "%s%s", named || !home ? "" : home, named ? named : "/.rabbitmqadmin.conf");
    file = fopen(path, "re");
    if (!file)
        return NULL;
    copy = copy_normalized(file);
    error = errno;
    (void)fclose(file);
    errno = error;
    return copy;
}

static bool read_file(struct admin_options *out)
{
    const char *named = out->value[OPTION_CONFIG];
    const char *node = out->value[OPTION_NODE];
    char path[4096];
    FILE *file = options_open_file(out, path, sizeof path);
    bool is_found;

    if (!file)
        return !named || refuse_words("Could not read config file '%s'", path);
    out->is_version_2 |= is_toml(file);
    is_found = options_read_section(file, node ? node : option_rows[OPTION_NODE].usual, out);
    if (is_found)
        options_read_section(file, "DEFAULT", out); /* it counts for all sections */
    fclose(file);
    return is_found || !node ||
           refuse_words("Could not read section '%s' in config file '%s'", node, path);
}

/* ---- all together ---- */

static void take_part(CURLU *uri, CURLUPart part, struct admin_options *out,
                      enum admin_option option)
{
    char *text;

    if (curl_url_get(uri, part, &text, CURLU_DEFAULT_PORT) != CURLUE_OK)
        return;
    options_set(out, option,
                part == CURLUPART_SCHEME && strcmp(text, "https") == 0 ? "true" : text);
    curl_free(text);
}

static bool split_uri(struct admin_options *out)
{
    CURLU *uri = curl_url();
    char *path = NULL;
    bool is_good =
        uri && curl_url_set(uri, CURLUPART_URL, out->value[OPTION_BASE_URI], 0) == CURLUE_OK;

    if (is_good) {
        take_part(uri, CURLUPART_HOST, out, OPTION_HOST);
        take_part(uri, CURLUPART_PORT, out, OPTION_PORT);
        take_part(uri, CURLUPART_SCHEME, out, OPTION_SSL);
        if (curl_url_get(uri, CURLUPART_PATH, &path, 0) == CURLUE_OK && strcmp(path, "/") != 0)
            fputs("WARNING: path in --base-uri is ignored. Please specify --vhost and/or "
                  "--path-prefix separately.\n\n",
                  stderr);
        curl_free(path);
    }
    curl_url_cleanup(uri);
    return is_good || refuse_words("\"%s\" is not a valid URI", out->value[OPTION_BASE_URI]);
}

static bool read_number(const struct admin_options *options, enum admin_option option, long *out)
{
    const char *text = options->value[option];
    char *end;

    *out = strtol(text, &end, 10);
    return (*text && !*end && *out >= 0 && *out < 1000000) ||
           refuse_words("--%s must be a number, not \"%s\"", option_rows[option].name, text);
}

/* In version 2 the prefix includes "/api", and TLS has a port of its own. */
static bool follow_version_2(struct admin_options *out)
{
    const char *prefix = out->value[OPTION_PATH_PREFIX];
    char before[1000];
    char *last;

    if (is_key(out->value[OPTION_SCHEME], "https"))
        options_set(out, OPTION_SSL, "true");
    if (option_is_on(out, OPTION_SSL) && !out->value[OPTION_PORT])
        out->value[OPTION_PORT] = "15671";
    if (!prefix)
        return true;
    snprintf(before, sizeof before, "%s%s", prefix[0] == '/' ? "" : "/", prefix);
    last = strrchr(before, '/');
    if (strcmp(last, "/api") != 0)
        return refuse_words("The path prefix must end with /api");
    *last = '\0';
    options_set(out, OPTION_PATH_PREFIX, before);
    return true;
}

bool options_complete(struct admin_options *options)
{
    if (!read_file(options) || (options->value[OPTION_BASE_URI] && !split_uri(options)) ||
        (options->is_version_2 && !follow_version_2(options)))
        return false;
    for (int i = 0; i < OPTION_COUNT; i++)
        if (!options->value[i])
            options->value[i] = option_rows[i].usual;
    return read_number(options, OPTION_DEPTH, &options->depth) &&
           read_number(options, OPTION_TIMEOUT, &options->timeout_s);
}

bool options_parse(int argc, char **argv, struct admin_options *out, int *code)
{
    *out = (struct admin_options){0};
    *code = 2;
    if (!read_command_line(argc, argv, out))
        return false;
    *code = EXIT_FAILURE;
    return options_complete(out);
}

void options_fini(struct admin_options *options)
{
    for (int i = 0; i < OPTION_COUNT; i++)
        free(options->owned[i]);
}
