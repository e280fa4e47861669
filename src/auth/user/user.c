/* SPDX-License-Identifier: Apache-2.0 */
/* Tables of users and permissions: reading and writing. */
#include "auth/user/user.h"

#include "core/table.h"

static struct str read_text(struct str table, struct str name)
{
    struct str text = {NULL, 0};
    (void)table_find_longstr(table, name, &text);
    return text;
}

void user_read(struct str table, struct user *out)
{
    struct table_value tags;

    *out = (struct user){.password_hash = read_text(table, STR("password_hash"))};
    if (!password_hashing_find(read_text(table, STR("hashing_algorithm")), &out->hashing))
        out->password_hash = str_of(NULL, 0);
    if (table_find(table, STR("tags"), &tags) && tags.tag == 'A')
        out->tags = tags.bytes;
}

void user_write(const struct user *user, struct writer *table)
{
    table_put_longstr(table, STR("password_hash"), user->password_hash);
    table_put_longstr(table, STR("hashing_algorithm"), password_hashing_name(user->hashing));
    table_put(table, STR("tags"), &(struct table_value){.tag = 'A', .bytes = user->tags});
}

bool user_has_tag(const struct user *user, struct str tag)
{
    struct table_iter iter;
    struct table_value value;

    table_iter_init(&iter, user->tags);
    while (array_next(&iter, &value))
        if (value.tag == 'S' && str_equals(value.bytes, tag))
            return true;
    return false;
}

static bool is_one_word(struct str tag)
{
    for (size_t i = 0; i < tag.len; i++)
        if (tag.data[i] == ' ' || tag.data[i] == ',' || tag.data[i] == '\0')
            return false;
    return tag.len > 0;
}

void user_tags_as_words(const struct user *user, char *words, size_t cap)
{
    struct table_iter iter;
    struct table_value value;
    char *at = words;

    table_iter_init(&iter, user->tags);
    while (array_next(&iter, &value)) {
        if (value.tag != 'S' || !is_one_word(value.bytes) ||
            (size_t)(at - words) + value.bytes.len + 2 > cap)
            continue;
        if (at > words)
            *at++ = ' ';
        (void)str_place(value.bytes, &at);
    }
    *at = '\0';
}

static const char *const tag_names[] = {"management", "policymaker", "monitoring", "administrator",
                                        "impersonator"};

const char *user_tag_name(enum user_tag tag)
{
    return tag_names[__builtin_ctz(tag)];
}

static unsigned tag_bit(struct str tag)
{
    for (size_t i = 0; i < ARRAY_LEN(tag_names); i++)
        if (str_equals(tag, str_from_c(tag_names[i])))
            return 1U << i;
    return 0;
}

unsigned user_tag_bits(const struct user *user)
{
    struct table_iter iter;
    struct table_value value;
    unsigned bits = 0;

    table_iter_init(&iter, user->tags);
    while (array_next(&iter, &value))
        bits |= value.tag == 'S' ? tag_bit(value.bytes) : 0;
    return bits;
}

unsigned user_tag_bits_of_text(struct str words)
{
    unsigned bits = 0;
    size_t begin = 0;

    for (size_t i = 0; i <= words.len; i++)
        if (i == words.len || words.data[i] == ' ' || words.data[i] == ',') {
            bits |= tag_bit(str_of(words.data + begin, i - begin));
            begin = i + 1;
        }
    return bits;
}

static const struct str permission_names[PERMISSIONS] = {
    {"configure", 9}, {"write", 5}, {"read", 4}};

void permission_patterns_read(struct str table, struct permission_patterns *out)
{
    for (size_t i = 0; i < PERMISSIONS; i++)
        out->of[i] = read_text(table, permission_names[i]);
}

void permission_patterns_write(const struct permission_patterns *patterns, struct writer *table)
{
    for (size_t i = 0; i < PERMISSIONS; i++)
        table_put_longstr(table, permission_names[i], patterns->of[i]);
}

const char *permission_name(enum permission permission)
{
    return permission_names[permission].data;
}
