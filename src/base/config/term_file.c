/* SPDX-License-Identifier: Apache-2.0 */
/* rabbitmq.config and advanced.config: nested lists of {key, value} as paths with dots. */
#include "base/config/config_internal.h"
#include "base/config/secret.h"
#include "base/config/term_paths.h"
#include "base/err.h"

#include <fnmatch.h>

static bool is_encrypted(const struct term *term)
{
    return term->kind == TERM_TUPLE && term->count == 2 &&
           term_is_atom(term->first, STR("encrypted")) &&
           (term->first->next->kind == TERM_BINARY || term->first->next->kind == TERM_STRING);
}

static bool is_pair(const struct term *term)
{
    return term->kind == TERM_TUPLE && term->count == 2 && term->first->kind == TERM_ATOM &&
           !is_encrypted(term);
}

static bool has_text(const struct term *term)
{
    return term->kind != TERM_TUPLE && term->kind != TERM_LIST && term->kind != TERM_MAP;
}

void term_add_item(const struct flattener *to, struct str path, struct str value,
                   const struct term *origin)
{
    struct config_item *item;

    config_items_add(to->items, path, value, to->file, origin->line);
    item = &to->items->all[to->items->count - 1];
    item->is_term = true;
    item->is_undefined = term_is_atom(origin, STR("undefined"));
}

/* ---- terms that stay terms ---- */

struct str config_quote(struct arena *arena, struct str text, char mark)
{
    char *out = arena_take(arena, 2 * text.len + 3);
    size_t len = 0;

    out[len++] = mark;
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] == mark || text.data[i] == '\\')
            out[len++] = '\\';
        out[len++] = text.data[i];
    }
    out[len++] = mark;
    return str_of(out, len);
}

struct str term_write(struct arena *arena, const struct term *term)
{
    bool is_tuple = term->kind == TERM_TUPLE;
    struct str text = is_tuple ? STR("{") : STR("[");

    if (term->kind == TERM_ATOM)
        return config_quote(arena, term->text, '\'');
    if (term->kind == TERM_STRING || term->kind == TERM_BINARY)
        return config_quote(arena, term->text, '"');
    if (has_text(term))
        return term->text;
    for (const struct term *member = term->first; member; member = member->next)
        text = arena_print(arena, "%.*s%s%.*s", STR_ARG(text), member == term->first ? "" : ", ",
                           STR_ARG(term_write(arena, member)));
    return arena_print(arena, "%.*s%s", STR_ARG(text), is_tuple ? "}" : "]");
}

/* ---- paths ---- */

/* A name that the user chose stays one part of the path, as it does in rabbitmq.conf with "\." for its dots. */
static struct str part_of(struct arena *arena, const struct term *key)
{
    char *part = arena_take(arena, 2 * key->text.len + 1);
    size_t len = 0;

    for (size_t i = 0; i < key->text.len; i++) {
        if (key->text.data[i] == '.' && key->kind != TERM_ATOM)
            part[len++] = '\\';
        part[len++] = key->text.data[i];
    }
    return str_of(part, len);
}

/* A key and the value that follows it, in a tuple or a map: one step down the path. */
static void flatten_pair(const struct flattener *to, struct str path, const struct term *key)
{
    struct str part = part_of(to->arena, key);
    struct str below =
        path.len == 0 ? part : arena_print(to->arena, "%.*s.%.*s", STR_ARG(path), STR_ARG(part));

    if (path.len == 0 && key->next->kind == TERM_LIST && key->next->count == 0)
        return; /* an application without settings */
    term_flatten(to, below, key->next);
}

/* In a list, {<<"name">>, value} names a value, too. Only a listener is {"address", port}. */
static bool is_named(const struct flattener *to, struct str path, const struct term *member)
{
    return member->kind == TERM_TUPLE && member->count == 2 &&
           (member->first->kind == TERM_BINARY || member->first->kind == TERM_STRING) &&
           fnmatch("*@(listeners|.endpoints)", arena_copy(to->arena, path).data, FNM_EXTMATCH) != 0;
}

static void flatten_list(const struct flattener *to, struct str path, const struct term *list)
{
    unsigned number = 0;

    if (list->count == 0)
        term_add_item(to, path, STR("[]"), list);
    for (const struct term *member = list->first; member; member = member->next)
        if (is_pair(member) || is_named(to, path, member))
            flatten_pair(to, path, member->first);
        else
            term_flatten(to, arena_print(to->arena, "%.*s.%u", STR_ARG(path), ++number), member);
}

static void flatten_map(const struct flattener *to, struct str path, const struct term *map)
{
    if (map->count == 0)
        term_add_item(to, path, STR("[]"), map);
    for (const struct term *key = map->first; key; key = key->next->next)
        flatten_pair(to, path, key);
}

/* Erlang writes an IP address as a tuple of four or eight integers. Any other term gives no data. */
static struct str address_of(struct arena *arena, const struct term *term)
{
    struct str text = str_of(NULL, 0);

    if (term->kind != TERM_TUPLE || (term->count != 4 && term->count != 8))
        return text;
    for (const struct term *part = term->first; part; part = part->next) {
        const char *separator = term->count == 4 ? "." : ":";
        if (part->kind != TERM_INTEGER)
            return str_of(NULL, 0);
        text = arena_print(arena, term->count == 4 ? "%.*s%s%llu" : "%.*s%s%llx", STR_ARG(text),
                           text.data ? separator : "", (unsigned long long)part->integer);
    }
    return text;
}

/* {"127.0.0.1", 5672}, {1024, 65535}: its texts with colons between. */
static void flatten_tuple(const struct flattener *to, struct str path, const struct term *tuple)
{
    struct str joined = address_of(to->arena, tuple);

    if (joined.data) {
        term_add_item(to, path, joined, tuple);
        return;
    }
    for (const struct term *member = tuple->first; member; member = member->next) {
        struct str text = has_text(member) ? member->text : address_of(to->arena, member);
        if (!has_text(member) && !text.data) {
            flatten_list(to, path, tuple);
            return;
        }
        joined = arena_print(to->arena, "%.*s%s%.*s", STR_ARG(joined),
                             member == tuple->first ? "" : ":", STR_ARG(text));
    }
    term_add_item(to, path, joined, tuple);
}

void term_flatten(const struct flattener *to, struct str path, const struct term *term)
{
    if (is_encrypted(term))
        term_add_item(
            to, path,
            arena_print(to->arena, SECRET_PREFIX "%.*s", STR_ARG(term->first->next->text)), term);
    else if (term_take_form(to, path, term))
        return;
    else if (is_pair(term))
        flatten_pair(to, path, term->first);
    else if (term->kind == TERM_TUPLE)
        flatten_tuple(to, path, term);
    else if (term->kind == TERM_LIST)
        flatten_list(to, path, term);
    else if (term->kind == TERM_MAP)
        flatten_map(to, path, term);
    else
        term_add_item(to, path, term->text, term);
}

void term_flatten_for_item(const struct flattener *to, struct str path, const struct term *term)
{
    struct str list = path;

    /* A member of a list has a number, unless it brings its name. */
    while (list.len > 0 && list.data[list.len - 1] >= '0' && list.data[list.len - 1] <= '9')
        list.len--;
    if (list.len > 1 && list.len < path.len && list.data[--list.len] == '.' &&
        (is_pair(term) || is_named(to, list, term)))
        flatten_pair(to, list, term->first);
    else
        term_flatten(to, path, term);
}

static int take_terms(const struct flattener *to, struct str text, struct config_error *error)
{
    struct term_error term_error;
    struct term *term;

    if (term_text_start(text).len == 0) /* RabbitMQ refuses it too: it may have been cut short. */
        return config_refuse(error, to->file, 1,
                             "the file has no term; write '[].' if it is meant to set nothing");
    if (term_parse(to->arena, text, &term, &term_error) != 0)
        return config_refuse(error, to->file, term_error.line, term_error.reason);
    if (term->kind != TERM_LIST)
        return config_refuse(error, to->file, term->line, "the file is not a list of applications");
    if (term->count > 0)
        flatten_list(to, STR(""), term);
    return 0;
}

int config_take_terms(struct config_items *items, struct str text, const char *path,
                      struct lines *errors)
{
    struct arena arena = {0};
    const struct flattener to = {items, &arena, path};
    struct config_error error;
    int rc = take_terms(&to, text, &error);

    if (rc != 0)
        config_complain(errors, path, error.line, "%s", error.reason);
    arena_fini(&arena);
    return rc;
}

int config_read_terms(struct config_items *items, const char *path, struct lines *errors)
{
    struct arena arena = {0};
    struct config_error error;
    struct str text;
    int rc = config_load_text(&arena, path, &text, &error);

    if (rc != 0)
        config_complain(errors, path, error.line, "%s", error.reason);
    else
        rc = config_take_terms(items, text, path, errors);
    arena_fini(&arena);
    return rc;
}

bool config_begins_with_list(const char *path)
{
    struct arena arena = {0};
    struct config_error error;
    struct str text;
    bool begins = config_load_text(&arena, path, &text, &error) == 0 &&
                  str_starts_with(term_text_start(text), STR("["));

    arena_fini(&arena);
    return begins;
}

/* ---- arguments ---- */

static bool separates_words(char c)
{
    return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

/* The next word; empty at the end. */
static struct str take_word(struct str *text)
{
    struct str word;

    while (text->len > 0 && separates_words(text->data[0]))
        *text = str_of(text->data + 1, text->len - 1);
    word = str_of(text->data, 0);
    while (word.len < text->len && !separates_words(word.data[word.len]))
        word.len++;
    *text = str_of(text->data + word.len, text->len - word.len);
    return word;
}

static int take_argument(const struct flattener *to, struct str application, struct str key,
                         struct str value, struct lines *errors)
{
    struct str text = arena_print(to->arena, "%.*s.", STR_ARG(value));
    struct term_error term_error;
    struct term *term;

    if (value.len == 0 || term_parse(to->arena, text, &term, &term_error) != 0) {
        config_complain(errors, to->file, 0, "the value of '%.*s' is not a valid Erlang term",
                        STR_ARG(key));
        return ERR_USAGE;
    }
    term_flatten(to, arena_print(to->arena, "%.*s.%.*s", STR_ARG(application), STR_ARG(key)), term);
    return 0;
}

int config_read_term(struct config_items *items, struct str path, struct str text,
                     const char *source, struct lines *errors)
{
    struct arena arena = {0};
    struct str application = config_key_cut(&path);
    size_t first = items->count;
    int rc =
        take_argument(&(struct flattener){items, &arena, source}, application, path, text, errors);

    for (size_t i = first; i < items->count; i++)
        items->all[i].line = 0;
    arena_fini(&arena);
    return rc;
}

/* The kernel's other parameters are not parsed, because they may be terms that only Erlang reads. */
static bool places_distribution_port(struct str key, struct str rest)
{
    struct str value = take_word(&rest);

    if (str_has_word(STR("inet_dist_listen_options inet_default_listen_options"), key))
        return memmem(value.data, value.len, "{ip,", 4) ||
               memmem(value.data, value.len, "{ifaddr,", 8) ||
               memmem(value.data, value.len, "{bind_to_device,", 16) ||
               memmem(value.data, value.len, "{netns,", 7);
    return str_has_word(STR("inet_dist_use_interface inet_dist_listen_min inet_dist_listen_max"),
                        key);
}

static bool is_setting(struct str application, struct str key, struct str rest)
{
    if (str_equals(application, STR("kernel")))
        return places_distribution_port(key, rest);
    if (str_equals(application, STR("ssl")))
        return str_has_word(STR("protocol_version versions"), key);
    return str_starts_with(application, STR("rabbit"));
}

int config_read_arguments(struct config_items *items, struct str text, const char *source,
                          struct lines *errors)
{
    struct arena arena = {0};
    struct flattener to = {items, &arena, source};
    struct str application = STR("");
    struct str word;
    int rc = 0;

    while (rc == 0 && (word = take_word(&text)).len > 0) {
        if (word.data[0] == '-' || word.data[0] == '+')
            application = str_of(word.data + 1, word.len - 1);
        else if (is_setting(application, word, text))
            rc = take_argument(&to, application, word, take_word(&text), errors);
    }
    arena_fini(&arena);
    return rc;
}
