/* SPDX-License-Identifier: Apache-2.0 */
/* Any value may be encrypted. A value that cannot be decrypted is a mistake, and never counts as it stands. */
#include "server/config/encrypted_values.h"

#include "base/bug.h"
#include "base/config/secret.h"
#include "base/config/term_paths.h"
#include "base/text.h"
#include "server/settings/settings_keys.h"

#include <stdio.h>

/* This is how term_file.c writes {encrypted, <<"...">>} in a value that stays a term, such as static shovels. */
#define NESTED_BEGIN "{'encrypted', \""
#define NESTED_END "\"}"

struct decoder {
    struct config_items *items;
    struct secret_method method;
    struct str passphrase;
    struct arena arena; /* holds what only the decoder needs */
};

static const struct config_item *find_option(const struct config_items *items, const char *name)
{
    char key[SETTING_NAME_MAX];

    (void)snprintf(key, sizeof key, "config_entry_decoder.%s", name);
    return setting_item_find(items, str_from_c(key));
}

static const char *option_text(const struct config_items *items, const char *name)
{
    const struct config_item *item = find_option(items, name);
    return item ? item->value.data : NULL;
}

/* The passphrase is the first line of the file. Returns NULL, or why there is none. */
static const char *read_passphrase(struct decoder *decoder, const char *path)
{
    struct config_error error;
    struct str text;

    if (config_load_file(&decoder->arena, path, &text, &error) != 0)
        return arena_print(&decoder->arena, "the file of the passphrase, '%s', cannot be read: %s",
                           path, error.reason)
            .data;
    decoder->passphrase = text_cut(&text, '\n');
    if (decoder->passphrase.len > 0 &&
        decoder->passphrase.data[decoder->passphrase.len - 1] == '\r')
        decoder->passphrase.len--;
    if (decoder->passphrase.len == 0)
        return arena_print(&decoder->arena, "the first line of '%s' has no passphrase", path).data;
    return NULL;
}

/* Returns NULL, or why nothing can be decrypted. */
static const char *open_decoder(struct decoder *decoder, char **typed)
{
    const struct config_items *items = decoder->items;
    const struct config_item *phrase = find_option(items, "passphrase");
    const struct config_item *file = find_option(items, "passphrase.file");
    const char *wrong = secret_method_find(option_text(items, "cipher"), option_text(items, "hash"),
                                           option_text(items, "iterations"), &decoder->method);

    if (wrong)
        return arena_print(&decoder->arena, "config_entry_decoder is wrong: %s", wrong).data;
    if (file && (!phrase || file > phrase)) /* the later one counts */
        return read_passphrase(decoder, file->value.data);
    if (!phrase)
        return "there is no passphrase; set {rabbit, [{config_entry_decoder, [{passphrase, "
               "...}]}]} in advanced.config";
    decoder->passphrase = phrase->value;
    if (!str_equals(phrase->value, STR("prompt")))
        return NULL;
    if (!*typed)
        *typed = secret_ask("Passphrase of the encrypted settings: ");
    decoder->passphrase = str_from_c(*typed);
    return *typed ? NULL : "the passphrase is to be asked for, and standard input has none";
}

static const struct term *parse(struct decoder *decoder, struct term_value value)
{
    const struct term *term = term_value_parse(value, &decoder->arena);

    BUG_ON(!term, "a decrypted term cannot be parsed");
    return term;
}

static bool decrypt_nested(struct decoder *decoder, struct str *text)
{
    struct arena *arena = &decoder->items->arena;
    const char *rest = text->data;
    struct str done = STR("");
    const char *begin;

    while ((begin = strstr(rest, NESTED_BEGIN))) {
        const char *base64 = begin + strlen(NESTED_BEGIN);
        const char *end = strstr(base64, NESTED_END);
        struct term_value value;
        if (!end ||
            !secret_decrypt(&decoder->method, decoder->passphrase,
                            str_of(base64, (size_t)(end - base64)), &decoder->arena, &value))
            return false;
        if (term_kind_has_members(value.kind))
            value.text = term_write(&decoder->arena, parse(decoder, value));
        else if (value.kind != TERM_INTEGER && value.kind != TERM_FLOAT)
            value.text =
                config_quote(&decoder->arena, value.text, value.kind == TERM_ATOM ? '\'' : '"');
        done = arena_print(&decoder->arena, "%.*s%.*s%.*s", STR_ARG(done), (int)(begin - rest),
                           rest, STR_ARG(value.text));
        rest = end + strlen(NESTED_END);
    }
    *text = arena_print(arena, "%.*s%s", STR_ARG(done), rest);
    return true;
}

static bool takes_text(const struct config_item *item)
{
    const struct setting_key *key = setting_key_find(item->key);

    return key &&
           (key->type == SETTING_TEXT || key->type == SETTING_STR ||
            (key->type == SETTING_ITEM && key->rule != &rule_nothing && !strchr(key->name, '*')));
}

/* The items of the term take the place of the one at `index`, because the order of items counts. */
static void expand(struct decoder *decoder, size_t index, const struct term *term)
{
    struct config_items *items = decoder->items;
    const struct config_item whole = items->all[index];
    size_t before = items->count;
    struct config_item *parts;
    size_t count;

    term_flatten_for_item(&(struct flattener){items, &decoder->arena, whole.file}, whole.key, term);
    count = items->count - before;
    parts = arena_take(&decoder->arena, (count + 1) * sizeof *parts);
    for (size_t i = 0; i < count; i++) {
        parts[i] = items->all[before + i];
        parts[i].line = whole.line;
        parts[i].is_secret = true;
        /* A list in the place of a password must stop the start, and not pass as unknown terms. */
        parts[i].is_term = whole.is_term && !takes_text(&whole);
    }
    memmove(&items->all[index + count], &items->all[index + 1],
            (before - index - 1) * sizeof *parts);
    memcpy(&items->all[index], parts, count * sizeof *parts);
    items->count--;
}

/* Moves `*index` to the next item that may be encrypted, which after an expansion is the first of its parts. */
static bool decrypt_item(struct decoder *decoder, size_t *index)
{
    struct config_item *item = &decoder->items->all[(*index)++];
    struct str text = item->value;
    struct term_value value;

    item->is_secret = true;
    if (!text_skip(&text, STR(SECRET_PREFIX)))
        return decrypt_nested(decoder, &item->value);
    if (!secret_decrypt(&decoder->method, decoder->passphrase, text, &decoder->arena, &value))
        return false;
    if (!term_kind_has_members(value.kind))
        item->value = arena_copy(&decoder->items->arena, value.text);
    else if (str_equals(value.text, STR("[]")) && takes_text(item))
        item->value = STR(""); /* For Erlang the two are one term. */
    else
        expand(decoder, --*index, parse(decoder, value));
    return true;
}

static bool is_encrypted(const struct config_item *item)
{
    return !strstr(item->key.data, "config_entry_decoder.") &&
           (str_starts_with(item->value, STR(SECRET_PREFIX)) ||
            strstr(item->value.data, NESTED_BEGIN));
}

void encrypted_values_decrypt(struct config_items *items, size_t first, char **typed,
                              struct lines *errors)
{
    struct decoder decoder = {.items = items};
    const char *failure = NULL;
    bool is_open = false;

    for (size_t i = first; i < items->count;) {
        const struct config_item item = items->all[i];
        if (!is_encrypted(&item)) {
            i++;
            continue;
        }
        if (!is_open)
            failure = open_decoder(&decoder, typed);
        is_open = true;
        if (failure)
            i++;
        if (failure || !decrypt_item(&decoder, &i))
            config_complain(
                errors, item.file, item.line, "'%.*s' cannot be decrypted: %s", STR_ARG(item.key),
                failure ? failure
                        : "the passphrase, cipher, hash or iterations of config_entry_decoder are "
                          "not those that it was encrypted with");
    }
    arena_fini(&decoder.arena);
}

/* ---- complaints ---- */

/* Returns the length of the quotation at the beginning of `text` if it is a decrypted value or a list that begins with
 * one, or else 0. */
static size_t secret_quotation(const struct config_items *items, struct str text)
{
    size_t longest = 0;

    for (size_t i = 0; i < items->count; i++) {
        const struct config_item *item = &items->all[i];
        struct str rest = text;
        const char *end;
        if (!item->is_secret || item->value.len == 0 || !text_skip(&rest, STR("'")) ||
            !text_skip(&rest, item->value))
            continue;
        end = memchr(rest.data, '\'', rest.len);
        if (end && (end == rest.data || rest.data[0] == ' ' || rest.data[0] == ':'))
            longest = MAX(longest, (size_t)(end + 1 - text.data));
    }
    return longest;
}

void encrypted_values_hide(const struct config_items *items, struct lines *complaints)
{
    struct lines hidden = {0};
    struct arena arena = {0};

    for (struct str rest = str_of(complaints->text, complaints->len); rest.len > 0;) {
        struct str line = lines_take(&rest);
        struct str done = STR("");
        for (size_t at = 0; at < line.len;) {
            struct str tail = str_of(line.data + at, line.len - at);
            size_t len = tail.data[0] == '\'' ? secret_quotation(items, tail) : 0;
            if (len == 0) {
                at++;
                continue;
            }
            done = arena_print(&arena, "%.*s%.*s'(hidden)'", STR_ARG(done), (int)at, line.data);
            line = str_of(tail.data + len, tail.len - len);
            at = 0;
        }
        lines_add(&hidden, "%.*s%.*s", STR_ARG(done), STR_ARG(line));
    }
    hidden.count += complaints->count - complaints->kept;
    lines_fini(complaints);
    *complaints = hidden;
    arena_fini(&arena);
}
