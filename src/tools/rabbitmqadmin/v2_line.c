/* SPDX-License-Identifier: Apache-2.0 */
/* getopt cannot read this line: the same letter means one thing before the command and another behind it. */
#include "tools/rabbitmqadmin/v2_line.h"

#include "base/escape.h"
#include "base/spelling.h"
#include "base/text.h"
#include "tools/rabbitmqadmin/objects.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- options of all commands ---- */

static const struct general_option {
    const char *name;
    const char *variable; /* behind "RABBITMQADMIN_" */
    enum admin_option setting;
    char letter;
    bool is_flag;
} general_options[] = {
    {"help", NULL, OPTION_HELP, 'h', true},
    {"config", "CONFIG_FILE_PATH", OPTION_CONFIG, 'c', false},
    {"node", "NODE_ALIAS", OPTION_NODE, 'N', false},
    {"host", "TARGET_HOST", OPTION_HOST, 'H', false},
    {"hostname", NULL, OPTION_HOST, 0, false},
    {"port", "TARGET_PORT", OPTION_PORT, 'P', false},
    {"base-uri", "BASE_URI", OPTION_BASE_URI, 'U', false},
    {"path-prefix", "API_PATH_PREFIX", OPTION_PATH_PREFIX, 0, false},
    {"vhost", "TARGET_VHOST", OPTION_VHOST, 'V', false},
    {"username", "USERNAME", OPTION_USERNAME, 'u', false},
    {"password", "PASSWORD", OPTION_PASSWORD, 'p', false},
    {"insecure", NULL, OPTION_INSECURE, 'k', true},
    {"use-tls", "USE_TLS", OPTION_SSL, 0, true},
    {"tls-ca-cert-file", NULL, OPTION_CA_FILE, 0, false},
    {"tls-cert-file", NULL, OPTION_CERT_FILE, 0, false},
    {"tls-key-file", NULL, OPTION_KEY_FILE, 0, false},
    {"timeout", "TIMEOUT", OPTION_TIMEOUT, 0, false},
    {"quiet", "QUIET_MODE", OPTION_QUIET, 'q', true},
    {"verbose", "VERBOSE", OPTION_VERBOSE, 'v', true},
    {"non-interactive", "NON_INTERACTIVE_MODE", OPTION_NON_INTERACTIVE, 0, true},
    {"table-style", "TABLE_STYLE", OPTION_TABLE_STYLE, 0, false},
};

static const char *variable_of(const struct general_option *option)
{
    char name[80];

    if (!option->variable)
        return NULL;
    (void)snprintf(name, sizeof name, "RABBITMQADMIN_%s", option->variable);
    return getenv(name);
}

/* ---- options of one command ---- */

/* An item of v2_command.options, taken apart. */
struct own_option {
    char name[48];
    struct str type;
    struct str usual;
    char letter;
    bool has_usual;
    bool is_required;
};

static bool next_own_option(struct str *list, struct own_option *out)
{
    struct str item = text_cut(list, ' ');
    struct str head;
    struct str name;

    *out = (struct own_option){.has_usual = item.len > 0 && memchr(item.data, '=', item.len)};
    head = text_cut(&item, '=');
    out->usual = item;
    out->is_required = head.len > 0 && head.data[head.len - 1] == '!';
    head.len -= out->is_required;
    name = text_cut(&head, ':');
    out->type = head;
    head = text_cut(&name, '/');
    if (name.len > 0)
        out->letter = name.data[0];
    (void)snprintf(out->name, sizeof out->name, "%.*s", STR_ARG(head));
    return head.len > 0;
}

static void print_name(const struct own_option *option, FILE *to)
{
    if (!str_equals(option->type, STR("word")))
        (void)fputs("--", to);
    for (const char *at = option->name; *at; at++)
        (void)fputc(*at == '_' ? '-' : *at, to);
}

/* Returns NULL when the text is no value of the option's type. */
static json_t *value_of(const struct own_option *option, struct str text)
{
    json_t *value;

    if (option->type.len == 0 || str_has_word(STR("word list"), option->type))
        return json_stringn(text.data, text.len);
    value = json_loadb(text.data, text.len, JSON_DECODE_ANY, NULL);
    if (str_equals(option->type, STR("json")) ||
        (json_is_object(value) && str_equals(option->type, STR("object"))) ||
        (json_is_integer(value) && str_equals(option->type, STR("int"))) ||
        (json_is_boolean(value) && str_has_word(STR("bool flag"), option->type)))
        return value;
    json_decref(value);
    return NULL;
}

/* ---- words ---- */

/* An option as it was typed: --name, --name=value, -n or -nvalue. */
struct typed_option {
    struct str name; /* empty for a letter */
    char letter;
    char *value; /* NULL: it is not in the same word */
};

static bool is_option(const char *word)
{
    return word[0] == '-' && word[1] != '\0';
}

static struct typed_option split_option(char *word)
{
    char *equals = strchr(word, '=');

    if (word[1] != '-')
        return (struct typed_option){.letter = word[1],
                                     .value = word[2] ? word + 2 + (word[2] == '=') : NULL};
    return (struct typed_option){.name = str_of(word + 2, strcspn(word + 2, "=")),
                                 .value = equals ? equals + 1 : NULL};
}

static bool is_named(const struct typed_option *typed, const char *name, char letter)
{
    if (typed->letter)
        return typed->letter == letter;
    for (size_t i = 0; i < typed->name.len; i++)
        if (typed->name.data[i] != name[i] && !(typed->name.data[i] == '-' && name[i] == '_'))
            return false;
    return name[typed->name.len] == '\0';
}

static const struct general_option *find_general(const struct typed_option *typed)
{
    for (size_t i = 0; i < ARRAY_LEN(general_options); i++)
        if (is_named(typed, general_options[i].name, general_options[i].letter))
            return &general_options[i];
    return NULL;
}

static bool find_own(const struct v2_command *command, struct typed_option typed,
                     struct own_option *out)
{
    struct str list = str_from_c(command ? command->options : "");

    if (str_equals(typed.name, STR("user")))
        typed.name = STR("username");
    if (str_equals(typed.name, STR("applies-to")))
        typed.name = STR("apply-to");
    while (next_own_option(&list, out))
        if (is_named(&typed, out->name, out->letter))
            return true;
    return false;
}

/* With `name` NULL it finds any command of the group. */
static const struct v2_command *find_command(const char *group, const char *name)
{
    for (const struct v2_command *command = v2_commands; command->names; command++)
        for (struct str names = str_from_c(command->names); names.len > 0;) {
            struct str words = text_cut(&names, '|');
            if (str_equals(text_cut(&words, ' '), str_from_c(group)) &&
                (!name || str_equals(words, str_from_c(name))))
                return command;
        }
    return NULL;
}

/* ---- which version is meant ---- */

static bool is_version_1_option(const struct typed_option *typed)
{
    for (int i = 0; i < OPTION_COUNT; i++)
        if (option_rows[i].name && is_named(typed, option_rows[i].name, option_rows[i].letter))
            return true;
    return false;
}

static bool is_version_1_command(const char *verb, const char *name)
{
    return listed_find(verb, name) || action_find(verb, name) ||
           str_has_word(STR("export import"), str_from_c(verb));
}

static bool has_variable(void)
{
    for (size_t i = 0; i < ARRAY_LEN(general_options); i++)
        if (variable_of(&general_options[i]))
            return true;
    return false;
}

bool v2_line_is_meant(int argc, char **argv)
{
    const struct v2_command *command = NULL;
    const char *words[2] = {NULL, NULL};
    size_t count = 0;
    bool has_new_option = false;

    for (int i = 1; i < argc; i++) {
        const struct general_option *general;
        struct typed_option typed;
        struct own_option own;
        if (!is_option(argv[i])) {
            if (count < ARRAY_LEN(words))
                words[count] = argv[i];
            if (++count == ARRAY_LEN(words))
                command = find_command(words[0], words[1]);
            continue;
        }
        typed = split_option(argv[i]);
        if (find_own(command, typed, &own)) {
            has_new_option = true;
            i += !typed.value && !str_equals(own.type, STR("flag"));
            while (str_equals(own.type, STR("list")) && i + 1 < argc && !is_option(argv[i + 1]))
                i++;
        } else if ((general = find_general(&typed))) {
            has_new_option |= !is_version_1_option(&typed);
            i += !typed.value && !general->is_flag;
        } else if (count == 0) {
            return false;
        }
    }
    if (count == 0 || !find_command(words[0], NULL))
        return false;
    if (!str_has_word(STR("list show declare delete close purge publish get export import"),
                      str_from_c(words[0])))
        return true;
    if (!command || !is_version_1_command(words[0], words[1]))
        return command != NULL;
    /* Further words are columns or key=value, which only version 1 has. */
    return count == ARRAY_LEN(words) && (has_new_option || has_variable());
}

/* ---- reading it ---- */

struct reader {
    char **next; /* The words end with NULL. */
    const char *group;
    struct v2_call *call;
};

static int refuse(const char *what, struct str word)
{
    escape_print_line(stderr, "error: %s '%.*s'", what, STR_ARG(word));
    (void)fputs("\nFor more information, try '--help'.\n", stderr);
    return V2_EXIT_SYNTAX;
}

static int refuse_own(const char *what, const struct own_option *option)
{
    (void)fprintf(stderr, "error: %s '", what);
    print_name(option, stderr);
    (void)fputs("'\n\nFor more information, try '--help'.\n", stderr);
    return V2_EXIT_SYNTAX;
}

static char *take_value(struct reader *self, const struct typed_option *typed)
{
    if (typed->value || !*self->next)
        return typed->value;
    return *self->next++;
}

/* All users of this machine see the command line, so a secret stands there for a moment only. */
static void hide_if_secret(const char *name, char *value)
{
    if (strstr(name, "password") || strstr(name, "uri"))
        explicit_bzero(value, strlen(value));
}

static int set_own(struct reader *self, const struct own_option *option, char *text)
{
    const char *before = json_string_value(json_object_get(self->call->values, option->name));
    bool is_list = str_equals(option->type, STR("list"));
    json_t *value = is_list && before ? json_sprintf("%s,%s", before, text)
                                      : value_of(option, str_from_c(text));

    hide_if_secret(option->name, text);
    if (json_object_set_new(self->call->values, option->name, value) != 0)
        return refuse_own("invalid value for", option);
    return 0;
}

static int refuse_unknown(const struct v2_command *command, struct str name, struct str shown)
{
    struct spelling spelling = {.typed = name};
    struct str list = str_from_c(command ? command->options : NULL);
    struct own_option own;
    int code = refuse("unexpected argument", shown);

    for (size_t i = 0; i < ARRAY_LEN(general_options); i++)
        spelling_offer(&spelling, str_from_c(general_options[i].name));
    while (list.len > 0 && next_own_option(&list, &own)) {
        for (char *at = strchr(own.name, '_'); at; at = strchr(at, '_'))
            *at = '-';
        if (!str_equals(own.type, STR("word")))
            spelling_offer(&spelling, str_from_c(own.name));
    }
    if (spelling_best(&spelling))
        (void)fprintf(stderr, "Did you mean '--%s'?\n", spelling_best(&spelling));
    return code;
}

static int read_option(struct reader *self, char *word)
{
    struct typed_option typed = split_option(word);
    const struct general_option *general = find_general(&typed);
    struct str shown = str_of(word, typed.letter ? 2 : 2 + typed.name.len);
    struct own_option own;
    bool is_own = find_own(self->call->command, typed, &own);
    char yes[] = "true";
    char *value = typed.value ? typed.value : yes;

    if (!is_own && !general)
        return refuse_unknown(self->call->command, typed.name, shown);
    if (is_own ? !str_equals(own.type, STR("flag")) : !general->is_flag)
        value = take_value(self, &typed);
    if (!value)
        return refuse("a value is required for", shown);
    if (is_own) {
        int code = set_own(self, &own, value);
        while (code == 0 && str_equals(own.type, STR("list")) && *self->next &&
               !is_option(*self->next))
            code = set_own(self, &own, *self->next++);
        return code;
    }
    options_set(&self->call->settings, general->setting, value);
    hide_if_secret(general->name, value);
    return 0;
}

static int read_word(struct reader *self, char *word)
{
    struct v2_call *call = self->call;
    struct str list = str_from_c(call->command ? call->command->options : "");
    struct own_option own;

    if (!self->group) {
        self->group = word;
        return 0;
    }
    if (!call->command && strcmp(word, "help") == 0) {
        options_set(&call->settings, OPTION_HELP, "true");
        return 0;
    }
    if (!call->command) {
        call->command = find_command(self->group, word);
        return call->command ? 0 : refuse("unrecognized subcommand", str_from_c(word));
    }
    while (next_own_option(&list, &own))
        if (str_equals(own.type, STR("word")) && !json_object_get(call->values, own.name))
            return set_own(self, &own, word);
    return refuse("unexpected word without an option's name in the group", str_from_c(self->group));
}

static int add_defaults(struct v2_call *call)
{
    struct str list = str_from_c(call->command->options);
    struct own_option own;

    while (next_own_option(&list, &own)) {
        if (json_object_get(call->values, own.name))
            continue;
        if (own.is_required)
            return refuse_own("a required argument was not provided:", &own);
        if (own.has_usual)
            json_object_set_new(call->values, own.name, value_of(&own, own.usual));
    }
    return 0;
}

static int complete_settings(struct v2_call *call)
{
    struct admin_options *settings = &call->settings;
    const char *vhost;

    for (size_t i = 0; i < ARRAY_LEN(general_options); i++) {
        const char *value = variable_of(&general_options[i]);
        if (value && !settings->value[general_options[i].setting])
            options_set(settings, general_options[i].setting, value);
    }
    if (call->command->is_local)
        return 0;
    if (!options_complete(settings))
        return V2_EXIT_DATA;
    vhost = settings->value[OPTION_VHOST];
    if (json_object_set_new(call->values, "vhost", json_string(vhost ? vhost : "/")) != 0)
        return refuse("invalid value for", STR("--vhost"));
    return 0;
}

int v2_line_read(int argc, char **argv, struct v2_call *out)
{
    struct reader self = {.next = argv + MIN(argc, 1), .call = out};
    int code = 0;

    *out = (struct v2_call){.values = json_object(), .settings.is_version_2 = true};
    while (code == 0 && *self.next) {
        char *word = *self.next++;
        code = is_option(word) ? read_option(&self, word) : read_word(&self, word);
    }
    if (code != 0)
        return code;
    if (out->settings.value[OPTION_HELP]) {
        v2_print_commands(self.group);
        out->command = NULL;
        return 0;
    }
    if (!out->command)
        return refuse("a subcommand is required after", str_from_c(self.group));
    code = add_defaults(out);
    return code != 0 ? code : complete_settings(out);
}

void v2_call_fini(struct v2_call *call)
{
    options_fini(&call->settings);
    json_decref(call->values);
}

/* ---- help ---- */

static void print_usage(struct str words, const struct v2_command *command)
{
    struct str list = str_from_c(command->options);
    struct own_option own;

    printf("%.*s", STR_ARG(words));
    while (next_own_option(&list, &own)) {
        (void)fputs(own.is_required ? " " : " [", stdout);
        print_name(&own, stdout);
        if (!str_has_word(STR("flag word"), own.type))
            printf(" %.*s", STR_ARG(own.usual.len > 0 ? own.usual : STR("...")));
        (void)fputs(own.is_required ? "" : "]", stdout);
    }
    putchar('\n');
}

void v2_print_commands(const char *group)
{
    for (const struct v2_command *command = v2_commands; command->names; command++)
        for (struct str names = str_from_c(command->names); names.len > 0;) {
            struct str words = text_cut(&names, '|');
            struct str rest = words;
            if (!group || str_equals(text_cut(&rest, ' '), str_from_c(group)))
                print_usage(words, command);
        }
    (void)fputs("\nOptions of all commands:", stdout);
    for (size_t i = 0; i < ARRAY_LEN(general_options); i++)
        printf("%s--%s", i % 6 == 0 ? "\n  " : " ", general_options[i].name);
    putchar('\n');
}

/* The script asks the program for its help, so it knows the commands of whatever version is installed. */
int v2_print_completion(struct v2_call *call)
{
    const char *shell = json_string_value(json_object_get(call->values, "shell"));

    if (!str_has_word(STR("bash zsh"), str_from_c(shell)))
        return refuse("--shell must be bash or zsh, not", str_from_c(shell));
    if (strcmp(shell, "zsh") == 0)
        puts("autoload -U +X bashcompinit && bashcompinit");
    puts("_rabbitmqadmin()\n"
         "{\n"
         "  local words=\"$(rabbitmqadmin help v2 | awk -v line=\" ${COMP_LINE:0:COMP_POINT}\" '\n"
         "    NF == 0 { exit }\n"
         "    { groups[$1]; gsub(/[][]/, \"\") }\n"
         "    index(line, \" \" $1 \" \") { commands[$2]; has_group = 1 }\n"
         "    index(line, \" \" $1 \" \" $2 \" \") { for (i = 3; i <= NF; i++) if ($i ~ /^--/) "
         "print $i; done = 1 }\n"
         "    END { if (done) exit; for (w in commands) print w; if (!has_group) for (w in groups) "
         "print w }')\"\n"
         "  COMPREPLY=($(compgen -W \"$words\" -- \"${COMP_WORDS[COMP_CWORD]}\"))\n"
         "}\n"
         "complete -o default -F _rabbitmqadmin rabbitmqadmin");
    return 0;
}
