/* SPDX-License-Identifier: Apache-2.0 */
/* A row such as "raft.*" lets files of any RabbitMQ release start. Its `members` tell real keys from typing errors. */
#include "server/settings/key_spelling.h"

#include "base/bug.h"
#include "base/text.h"
#include "server/settings/settings_keys.h"

#include <stdio.h>

struct candidate {
    char text[SETTING_NAME_MAX];
    size_t len; /* It is more than `text` holds if the name is too long. */
};

static void append(struct candidate *name, struct str part)
{
    if (part.len > 0 && name->len + part.len <= sizeof name->text)
        memcpy(name->text + name->len, part.data, part.len);
    name->len += part.len;
}

/* The parts of a name after the first `count`. */
static struct str parts_after(struct str name, size_t count)
{
    for (; count > 0 && name.len > 0; count--)
        (void)config_key_cut(&name);
    return name;
}

/* Appends a piece of a pattern. Each $ stands for the part that was typed in its place; `*dots` counts the parts. */
static void append_pattern(struct candidate *name, struct str pattern, struct str typed,
                           size_t *dots)
{
    for (size_t i = 0; i < pattern.len; i++) {
        struct str rest = pattern.data[i] == '$' ? parts_after(typed, *dots) : STR("");
        *dots += pattern.data[i] == '.';
        if (rest.len > 0)
            append(name, config_key_cut(&rest));
        else if (name->len++ < sizeof name->text)
            name->text[name->len - 1] = pattern.data[i];
    }
}

/* Offers `begin` and `end` as one name. With `keeps_rest`, the typed parts behind the pattern's last one follow. */
static void offer_pattern(struct spelling *spelling, struct str begin, struct str end,
                          bool keeps_rest)
{
    struct candidate name;
    size_t dots = 0;
    bool ends_with_dot = end.len == 0 && begin.data[begin.len - 1] == '.';

    /* Most names are plain, and need not be copied. */
    if (end.len == 0 && !keeps_rest && !memchr(begin.data, '$', begin.len)) {
        spelling_offer(spelling, begin);
        return;
    }
    name.len = 0;
    append_pattern(&name, begin, spelling->typed, &dots);
    append_pattern(&name, end, spelling->typed, &dots);
    if (keeps_rest) {
        struct str rest = parts_after(spelling->typed, dots + !ends_with_dot);
        if (rest.len == 0 && ends_with_dot)
            return;
        append(&name, rest.len > 0 && !ends_with_dot ? STR(".") : STR(""));
        append(&name, rest);
    }
    if (name.len <= sizeof name.text)
        spelling_offer(spelling, str_of(name.text, name.len));
}

static struct str before_star(const char *pattern)
{
    return str_of(pattern, strcspn(pattern, "*"));
}

/* The part of a row's name that all its members begin with. It is the whole name if the row is one key. */
static struct str family_of(const struct setting_key *row)
{
    struct str begin = before_star(row->name);

    if (row->members && row->name[begin.len] != '*')
        begin.len--; /* The name ends with a $. */
    return begin;
}

/* "raft." and "msg_store_" only begin names, but "allow_origins" is one. */
static bool is_whole_name(struct str begin)
{
    return begin.data[begin.len - 1] != '.' && begin.data[begin.len - 1] != '_';
}

static void offer_keys(struct spelling *spelling)
{
    struct key_walk walk = {0};

    for (const struct setting_key *row; (row = setting_key_next(&walk));) {
        struct str begin = family_of(row);
        bool has_star = row->name[begin.len] != '\0';
        for (struct str rest = str_from_c(row->members); rest.len > 0;)
            offer_pattern(spelling, begin, text_cut(&rest, ' '), false);
        if (!has_star || (!row->members && (row->effect == KEY_WORKS || is_whole_name(begin))))
            offer_pattern(spelling, begin, STR(""), has_star);
    }
}

/* A pattern for a whole application, such as "ssl.*", would make every term of "sasl" look mistyped. */
static void offer_terms(struct spelling *spelling)
{
    struct key_walk walk = {0};

    for (const struct setting_key *row; (row = setting_row_next(&walk));) {
        struct str begin = before_star(row->term ? row->term : "");
        struct str option = begin;
        (void)text_cut(&option, '.');
        if (option.len > 0 && begin.data[begin.len - 1] != '_')
            offer_pattern(spelling, begin, STR(""), true);
    }
}

const char *key_spelling_hint(struct str name, struct spelling *spelling)
{
    static const struct str application = STR("rabbit.");
    char text[SETTING_NAME_MAX];

    *spelling = (struct spelling){.typed = setting_name(name, text)};
    offer_keys(spelling);
    if (spelling->slips == 0) {
        spelling->typed = name;
        offer_terms(spelling);
    }
    spelling->typed = name; /* `text` ends with this call. */
    if (str_starts_with(str_from_c(spelling->best), application))
        memmove(spelling->best, spelling->best + application.len,
                sizeof spelling->best - application.len);
    return spelling_hint(spelling, "");
}

bool key_spelling_is_near_a_key(struct str name)
{
    struct spelling spelling;

    return key_spelling_hint(name, &spelling)[0] != '\0';
}

bool key_spelling_is_near_access(struct str name)
{
    static const char *const words[] = {"listeners", "auth_",        "loopback_users", "anonymous",
                                        "ssl_",      "default_user", "default_pass"};
    struct spelling spelling;

    if (key_spelling_hint(name, &spelling)[0] == '\0')
        return false;
    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (strstr(spelling.best, words[i]))
            return true;
    return false;
}

static bool fits_member(struct str begin, struct str member, const char *more, struct str name)
{
    char pattern[SETTING_NAME_MAX];

    (void)snprintf(pattern, sizeof pattern, "%.*s%.*s%s", STR_ARG(begin), STR_ARG(member), more);
    return setting_name_fits(pattern, name);
}

/* The value of a term may be a list or a tuple, whose elements add parts to the name. */
static bool is_member(const struct setting_key *row, struct str name, bool is_term)
{
    struct str begin = family_of(row);

    if (fits_member(begin, STR(""), "", name))
        return true;
    if (is_term && name.len > begin.len + 1 && name.data[begin.len] == '.' &&
        name.data[begin.len + 1] >= '0' && name.data[begin.len + 1] <= '9')
        return true;
    for (struct str rest = str_from_c(row->members); rest.len > 0;) {
        struct str member = text_cut(&rest, ' ');
        if (fits_member(begin, member, "", name) ||
            (is_term && fits_member(begin, member, ".*", name)))
            return true;
    }
    return false;
}

enum key_spelling key_spelling_judge(const struct config_item *item)
{
    const struct setting_key *row = setting_key_find(item->key);
    char text[SETTING_NAME_MAX];
    struct str name = setting_name(item->key, text);

    BUG_ON(!row, "the key %s has no row", item->key.data);
    if (row->effect == KEY_WORKS || row->name[family_of(row).len] == '\0' ||
        is_member(row, name, item->is_term))
        return KEY_SPELLING_KNOWN;
    /* RabbitMQ's defaults have empty lists in the place of whole families of keys. */
    if (item->is_term && str_equals(item->value, STR("[]")))
        return KEY_SPELLING_KNOWN;
    /* The terms of Erlang's own applications all become "erlang.$" or the like. Nobody has a list of them. */
    if (item->is_term && name.data[name.len - 1] == '$')
        return key_spelling_is_near_a_key(item->key) ? KEY_SPELLING_WARN : KEY_SPELLING_KNOWN;
    /* Such a row warns of options that later releases of RabbitMQ may add, so only a near miss stops the start. */
    if (row->may_restrict && row->effect == KEY_WARNED)
        return key_spelling_is_near_a_key(item->key) ? KEY_SPELLING_STOP : KEY_SPELLING_WARN;
    /* RabbitMQ refuses an unknown key in rabbitmq.conf, but hands terms to Erlang, which may know more of them. */
    if (row->may_restrict && (!item->is_term || key_spelling_is_near_a_key(item->key)))
        return KEY_SPELLING_STOP;
    return KEY_SPELLING_WARN;
}
