/* SPDX-License-Identifier: Apache-2.0 */
/* A query is evaluated as it stands. Its parts are questions, or texts to compare. */
#include "auth/backend/ldap_query.h"

#include "auth/user/pattern.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/ring.h"

#include <ctype.h>
#include <search.h>
#include <stdio.h>
#include <strings.h>

/* A user in more groups than this gets no answer, so that no directory keeps a worker for ever. */
#define GROUPS_MAX 10000U

/* ---- texts ---- */

static const struct ldap_variable *variable_at(const struct ldap_asker *asker, struct str text,
                                               size_t *len)
{
    for (size_t i = 0; i < asker->variable_count; i++) {
        const struct ldap_variable *variable = &asker->variables[i];
        size_t name = strlen(variable->name);
        if (text.len >= name + 3 && text.data[0] == '$' && text.data[1] == '{' &&
            memcmp(text.data + 2, variable->name, name) == 0 && text.data[2 + name] == '}') {
            *len = name + 3;
            return variable;
        }
    }
    return NULL;
}

/* A backslash makes any ASCII character stand for itself, except a letter or a digit. */
static struct str escape_regex(struct arena *arena, struct str text)
{
    char *out = arena_take(arena, 2 * text.len + 1);
    size_t len = 0;

    for (size_t i = 0; i < text.len; i++) {
        if (ispunct((unsigned char)text.data[i]))
            out[len++] = '\\';
        out[len++] = text.data[i];
    }
    return str_of(out, len);
}

/* "${username}@shop.com" and "SHOP\${username}" are names of Active Directory, which have no escapes. In "${username}"
 * alone the value is the whole name. */
static bool has_parts_of_dn(struct str pattern)
{
    return pattern.len > 0 &&
           (memchr(pattern.data, '=', pattern.len) || memchr(pattern.data, ',', pattern.len));
}

struct str ldap_fill(const struct ldap_asker *asker, struct str pattern, enum ldap_use use)
{
    bool is_dn = use == LDAP_AS_NAME && has_parts_of_dn(pattern);
    struct str out = STR("");
    size_t begin = 0;

    for (size_t i = 0; i <= pattern.len;) {
        struct str rest = str_of(pattern.data + i, pattern.len - i);
        size_t len = 0;
        const struct ldap_variable *variable = variable_at(asker, rest, &len);
        struct str value;
        if (!variable && i < pattern.len) {
            i++;
            continue;
        }
        value = variable ? variable->value : STR("");
        if (is_dn && variable && strcmp(variable->name, "user_dn") != 0)
            value = ldap_escape_name(asker->arena, value);
        else if (use == LDAP_AS_REGEX)
            value = escape_regex(asker->arena, value);
        out = arena_print(asker->arena, "%.*s%.*s%.*s", STR_ARG(out), (int)(i - begin),
                          pattern.data + begin, STR_ARG(value));
        i += variable ? len : 1;
        begin = i;
    }
    return out;
}

/* One or several values. */
struct texts {
    const struct str *all;
    size_t count;
};

static const struct term *argument(const struct term *tuple, uint32_t i)
{
    const struct term *member = tuple->first;

    while (member && i-- > 0)
        member = member->next;
    return member;
}

static bool is_text(const struct term *term)
{
    return term && (term->kind == TERM_STRING || term->kind == TERM_BINARY);
}

static struct str text_of(const struct term *tuple, uint32_t i)
{
    const struct term *term = argument(tuple, i);
    return term && term->kind != TERM_TUPLE && term->kind != TERM_LIST ? term->text : STR("");
}

static struct texts one_text(const struct ldap_asker *asker, struct str pattern, enum ldap_use use)
{
    struct str *text = arena_take(asker->arena, sizeof *text);

    *text = ldap_fill(asker, pattern, use);
    return (struct texts){text, 1};
}

/* {attribute, DN, NAME} */
static int read_attribute(const struct ldap_asker *asker, const struct term *query,
                          struct texts *out)
{
    const struct ldap_question question = {
        .base = ldap_fill(asker, text_of(query, 1), LDAP_AS_NAME),
        .depth = LDAP_ALL_BELOW,
        .filter = "(objectClass=*)",
        .attribute = arena_copy(asker->arena, text_of(query, 2)).data,
    };
    struct ldap_entry *entries;
    int rc = ldap_link_search(asker->link, &question, asker->arena, &entries);

    while (entries && entries->value_count == 0)
        entries = entries->next;
    if (entries)
        *out = (struct texts){entries->values, entries->value_count};
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* "text", {string, "text"} or {attribute, ...} */
static int read_texts(const struct ldap_asker *asker, const struct term *query, enum ldap_use use,
                      struct texts *out)
{
    *out = (struct texts){0};
    if (is_text(query))
        *out = one_text(asker, query->text, use);
    else if (query && query->kind == TERM_TUPLE && term_is_atom(query->first, STR("string")))
        *out = one_text(asker, text_of(query, 1), use);
    else if (query && query->kind == TERM_TUPLE && term_is_atom(query->first, STR("attribute")))
        return read_attribute(asker, query, out);
    else
        return ERR_CORRUPT;
    return 0;
}

static bool fits(struct str text, struct str source)
{
    struct pattern pattern;
    char error[100];
    bool is_match =
        pattern_init(&pattern, source, error, sizeof error) == 0 && pattern_matches(&pattern, text);

    pattern_fini(&pattern);
    return is_match || source.len == 0; /* only in permissions does "" match nothing else */
}

static bool are_equal_lists(struct texts left, struct texts right)
{
    for (size_t i = 0; i < MIN(left.count, right.count); i++)
        if (!str_equals(left.all[i], right.all[i]))
            return false;
    return left.count == right.count;
}

/* Does a text of the first part equal, or match, one of the second? `use` is that of the second. As in RabbitMQ, two
 * attributes with several values each never match, and are equal only as wholes. */
static int compare(const struct ldap_asker *asker, const struct term *query, enum ldap_use use)
{
    bool (*is_alike)(struct str, struct str) = use == LDAP_AS_REGEX ? fits : str_equals;
    struct texts left;
    struct texts right;
    int rc = read_texts(asker, argument(query, 1), LDAP_AS_TEXT, &left);

    if (rc == 0)
        rc = read_texts(asker, argument(query, 2), use, &right);
    if (rc == 0 && left.count > 1 && right.count > 1)
        return use == LDAP_AS_TEXT && are_equal_lists(left, right);
    for (size_t i = 0; rc == 0 && i < left.count; i++)
        for (size_t j = 0; rc == 0 && j < right.count; j++)
            rc = is_alike(left.all[i], right.all[j]);
    return rc;
}

/* ---- entries and groups ---- */

static const char *member_filter(const struct ldap_asker *asker, struct str attribute,
                                 struct str member)
{
    return arena_print(asker->arena, "(%.*s=%.*s)", STR_ARG(attribute),
                       STR_ARG(ldap_escape_filter(asker->arena, member)))
        .data;
}

/* ERR_NOT_FOUND: there is no such entry, or the directory hides it. */
static int entry_fits(const struct ldap_asker *asker, struct str dn, const char *filter)
{
    const struct ldap_question question = {.base = dn, .filter = filter};
    struct ldap_entry *entries;
    int rc = ldap_link_search(asker->link, &question, asker->arena, &entries);

    return rc != 0 ? rc : entries != NULL;
}

static int exists(const struct ldap_asker *asker, const struct term *query)
{
    int rc =
        entry_fits(asker, ldap_fill(asker, text_of(query, 1), LDAP_AS_NAME), "(objectClass=*)");

    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static struct str member_attribute(const struct term *query)
{
    return query->count > 2 ? text_of(query, 2) : STR("member");
}

static int is_in_group(const struct ldap_asker *asker, const struct term *query)
{
    return entry_fits(asker, ldap_fill(asker, text_of(query, 1), LDAP_AS_NAME),
                      member_filter(asker, member_attribute(query), asker->user_dn));
}

struct nesting {
    const struct ldap_asker *asker;
    struct str attribute;
    struct str group;
    enum ldap_depth depth;
};

/* The groups that a search has found. Each is looked at once, so groups that contain each other do no harm. */
struct found_groups {
    void *names;         /* a tree of tsearch; the names are in the arena */
    struct ring waiting; /* of struct str: those whose own groups are not known yet */
    uint32_t count;
};

static int compare_names(const void *a, const void *b)
{
    return strcasecmp(a, b);
}

static void keep_name(void *name)
{
    (void)name;
}

/* Adds the groups that have `dn` as a member. Returns 1 if the wanted group is among them. */
static int find_groups_of(const struct nesting *nesting, struct str dn, struct found_groups *found)
{
    const struct ldap_asker *asker = nesting->asker;
    const struct ldap_question question = {
        .base = asker->groups_base,
        .depth = nesting->depth,
        .filter = member_filter(asker, nesting->attribute, dn),
    };
    struct ldap_entry *groups;
    int rc = ldap_link_search(asker->link, &question, asker->arena, &groups);

    if (rc != 0)
        return rc == ERR_NOT_FOUND ? 0 : rc;
    for (const struct ldap_entry *group = groups; group; group = group->next) {
        if (group->dn.len == nesting->group.len &&
            strncasecmp(group->dn.data, nesting->group.data, group->dn.len) == 0)
            return 1;
        if (tfind(group->dn.data, &found->names, compare_names))
            continue;
        if (++found->count > GROUPS_MAX || !tsearch(group->dn.data, &found->names, compare_names)) {
            snprintf(asker->link->error, sizeof asker->link->error,
                     "the user is in more than %u nested groups", GROUPS_MAX);
            return ERR_STOPPED;
        }
        *RING_PUSH(&found->waiting, struct str) = group->dn;
    }
    return 0;
}

static int is_nested(const struct nesting *nesting, struct str user_dn)
{
    struct found_groups found = {0};
    int rc = find_groups_of(nesting, user_dn, &found);

    for (uint32_t i = 0; rc == 0 && i < found.waiting.count; i++)
        rc = find_groups_of(nesting, *RING_AT(&found.waiting, struct str, i), &found);
    tdestroy(found.names, keep_name);
    mem_free(found.waiting.items);
    return rc;
}

static int is_in_nested_group(const struct ldap_asker *asker, const struct term *query)
{
    struct str scope = query->count > 3 ? text_of(query, 3) : STR("subtree");
    const struct nesting nesting = {
        .asker = asker,
        .attribute = member_attribute(query),
        .group = ldap_fill(asker, text_of(query, 1), LDAP_AS_NAME),
        .depth = str_equals(scope, STR("subtree")) ? LDAP_ALL_BELOW : LDAP_CHILDREN,
    };
    return is_nested(&nesting, asker->user_dn);
}

/* ---- queries of queries ---- */

/* {'and', [Q ...]}: no error is a yes. {'or', [Q ...]} */
static int ask_all(const struct ldap_asker *asker, const struct term *query, bool wants_all)
{
    const struct term *list = argument(query, 1);
    int rc = wants_all;

    if (!list || list->kind != TERM_LIST)
        return ERR_CORRUPT;
    for (const struct term *part = list->first; part && (rc == 1) == wants_all; part = part->next) {
        rc = ldap_query_ask(asker, part);
        if (rc == ERR_NOT_FOUND && part->next) /* RabbitMQ passes on only that of the last part */
            rc = 0;
    }
    return rc;
}

/* {for, [{NAME, VALUE, Q} ...]}: the first whose variable has this value. */
static int ask_chosen(const struct ldap_asker *asker, const struct term *query)
{
    const struct term *list = argument(query, 1);

    for (const struct term *part = list ? list->first : NULL; part; part = part->next)
        for (size_t i = 0; part->kind == TERM_TUPLE && i < asker->variable_count; i++)
            if (str_equals(str_from_c(asker->variables[i].name), text_of(part, 0)) &&
                str_equals(asker->variables[i].value, text_of(part, 1)))
                return ldap_query_ask(asker, argument(part, 2));
    return ERR_NOT_FOUND;
}

int ldap_query_ask(const struct ldap_asker *asker, const struct term *query)
{
    const struct term *kind = query ? query->first : NULL;
    int rc;

    if (!kind || query->kind != TERM_TUPLE)
        return ERR_CORRUPT;
    if (term_is_atom(kind, STR("constant")))
        return str_equals(text_of(query, 1), STR("true"));
    if (term_is_atom(kind, STR("exists")))
        return exists(asker, query);
    if (term_is_atom(kind, STR("in_group")))
        return is_in_group(asker, query);
    if (term_is_atom(kind, STR("in_group_nested")))
        return is_in_nested_group(asker, query);
    if (term_is_atom(kind, STR("for")))
        return ask_chosen(asker, query);
    if (term_is_atom(kind, STR("and")) || term_is_atom(kind, STR("or")))
        return ask_all(asker, query, term_is_atom(kind, STR("and")));
    if (term_is_atom(kind, STR("equals")))
        return compare(asker, query, LDAP_AS_TEXT);
    if (term_is_atom(kind, STR("match")))
        return compare(asker, query, LDAP_AS_REGEX);
    if (!term_is_atom(kind, STR("not")))
        return ERR_CORRUPT;
    rc = ldap_query_ask(asker, argument(query, 1));
    return rc < 0 ? rc : !rc;
}

int ldap_query_parse(struct arena *arena, const char *text, struct term **out,
                     char error[LDAP_TEXT_MAX])
{
    size_t len = strlen(text);
    bool has_stop = len > 0 && text[len - 1] == '.';
    struct term_error why;
    int rc = term_parse(arena, arena_print(arena, "%s%s", text, has_stop ? "" : "."), out, &why);

    if (rc != 0)
        snprintf(error, LDAP_TEXT_MAX, "the LDAP query '%.100s' is invalid: %s", text, why.reason);
    return rc;
}
