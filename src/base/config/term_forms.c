/* SPDX-License-Identifier: Apache-2.0 */
/* Some terms hold several keys of rabbitmq.conf in one structure. Each form here turns such a term back into those keys. */
#include "base/config/term_paths.h"

#include "base/text.h"

#include <ctype.h>
#include <fnmatch.h>

#define DER_SEQUENCE 0x30

static struct str below(const struct flattener *to, struct str path, const char *name)
{
    return arena_print(to->arena, "%.*s.%s", STR_ARG(path), name);
}

static bool is_tuple(const struct term *term, uint32_t count)
{
    return term->kind == TERM_TUPLE && term->count == count;
}

/* Returns the value of the key `name` in a map, or NULL. */
static const struct term *map_value(const struct term *map, const char *name)
{
    for (const struct term *key = map->first; key; key = key->next->next)
        if (str_equals(key->text, str_from_c(name)))
            return key->next;
    return NULL;
}

static struct str append(const struct flattener *to, struct str text, const char *separator,
                         struct str more)
{
    return arena_print(to->arena, "%.*s%s%.*s", STR_ARG(text), text.len > 0 ? separator : "",
                       STR_ARG(more));
}

/* ---- terms that become one value ---- */

/* The value is a language of its own, which its reader parses. */
static bool take_whole(const struct flattener *to, struct str path, const struct term *term)
{
    term_add_item(to, path, term_write(to->arena, term), term);
    return true;
}

static bool join(const struct flattener *to, struct str path, const struct term *list,
                 const char *separator)
{
    struct str text = STR("");

    if (list->kind != TERM_LIST)
        return false;
    for (const struct term *member = list->first; member; member = member->next)
        text = append(to, text, separator, member->text);
    term_add_item(to, path, text, list);
    return true;
}

static bool take_with_commas(const struct flattener *to, struct str path, const struct term *list)
{
    return join(to, path, list, ",");
}

static bool take_with_spaces(const struct flattener *to, struct str path, const struct term *list)
{
    return join(to, path, list, " ");
}

/* A binary with DER, or a list of them, becomes the secret item "der", in hexadecimal. */
static bool take_der(const struct flattener *to, struct str path, const struct term *term)
{
    static const char digits[] = "0123456789abcdef";
    const struct term *first = term->kind == TERM_LIST ? term->first : term;
    const struct term *end = term->kind == TERM_LIST ? NULL : term->next;
    size_t len = 0;
    char *hex;

    if (!first)
        return false;
    for (const struct term *one = first; one != end; one = one->next) {
        if (one->kind != TERM_BINARY || one->text.len < 2 || one->text.data[0] != DER_SEQUENCE)
            return false;
        len += 2 * one->text.len;
    }
    hex = arena_take(to->arena, len + 1);
    len = 0;
    for (const struct term *one = first; one != end; one = one->next)
        for (size_t i = 0; i < one->text.len; i++) {
            hex[len++] = digits[(uint8_t)one->text.data[i] >> 4];
            hex[len++] = digits[(uint8_t)one->text.data[i] & 15];
        }
    term_add_item(to, below(to, path, "der"), str_of(hex, len), term);
    return true;
}

/* {'RSAPrivateKey', <<...>>} holds DER. Any other form must not become a value, because values are shown. */
static bool take_private_key(const struct flattener *to, struct str path, const struct term *term)
{
    if (term->kind != TERM_TUPLE && term->kind != TERM_MAP)
        return false;
    if (!is_tuple(term, 2) || !take_der(to, path, term->first->next))
        term_add_item(to, path, STR("(hidden)"), term);
    return true;
}

/* ---- tuples ---- */

/* Each member goes to the key at its position in `names`, which has spaces between them. */
static void spread(const struct flattener *to, struct str path, const struct term *tuple,
                   struct str names)
{
    for (const struct term *member = tuple->first; member; member = member->next)
        term_flatten(to, append(to, path, ".", text_cut(&names, ' ')), member);
}

/* {true, 0} */
static bool take_linger(const struct flattener *to, struct str path, const struct term *term)
{
    if (!is_tuple(term, 2))
        return false;
    spread(to, path, term, STR("on timeout"));
    return true;
}

/* {"cn=broker", "secret"} */
static bool take_ldap_bind(const struct flattener *to, struct str path, const struct term *term)
{
    if (!is_tuple(term, 2))
        return false;
    spread(to, path, term, STR("user_dn password"));
    return true;
}

/* {rfc5424, tcp}, or {rfc5424, tls, [options]} */
static bool take_syslog_protocol(const struct flattener *to, struct str path,
                                 const struct term *term)
{
    (void)path;
    if (!is_tuple(term, 2) && !is_tuple(term, 3))
        return false;
    spread(to, STR("syslog"), term, STR("protocol transport ssl_options"));
    return true;
}

/* {"0.0.0.0", 5672, inet}: the address tells the family. */
static bool take_listener(const struct flattener *to, struct str path, const struct term *term)
{
    struct term pair = *term;
    struct term address;
    struct term port;

    if (!is_tuple(term, 3) || !str_has_word(STR("inet inet6"), term->first->next->next->text))
        return false;
    address = *term->first;
    port = *term->first->next;
    port.next = NULL;
    address.next = &port;
    pair.first = &address;
    pair.count = 2;
    term_flatten(to, path, &pair);
    return true;
}

/* {ecdhe_rsa, aes_256_gcm, aead, sha384}, without the last member, or as a map, gets its name of the TLS standard. */
static bool take_cipher(const struct flattener *to, struct str path, const struct term *term)
{
    static const char *const names[] = {"key_exchange", "cipher", "mac", "prf"};
    const struct term *member = term->first;
    struct str parts[ARRAY_LEN(names)];
    struct str hash;
    struct str text;
    char *upper;

    if (!is_tuple(term, 3) && !is_tuple(term, 4) && term->kind != TERM_MAP)
        return false;
    for (size_t i = 0; i < ARRAY_LEN(names); i++, member = member ? member->next : NULL) {
        const struct term *part = term->kind == TERM_MAP ? map_value(term, names[i]) : member;
        parts[i] = part && part->kind == TERM_ATOM ? part->text : STR("");
    }
    hash = str_has_word(STR("aead null"), parts[2]) ? parts[3] : parts[2];
    text =
        str_equals(parts[0], STR("any"))
            ? arena_print(to->arena, "tls_%s_%s", parts[1].data, hash.data)
            : arena_print(to->arena, "tls_%s_with_%s_%s", parts[0].data, parts[1].data, hash.data);
    upper = arena_take(to->arena, text.len + 1);
    for (size_t i = 0; i < text.len; i++)
        upper[i] = (char)toupper((unsigned char)text.data[i]);
    term_add_item(to, path, str_of(upper, text.len), term);
    return true;
}

/* Before the type of the node was added, cluster_nodes was the list of nodes alone. */
static bool take_nodes(const struct flattener *to, struct str path, const struct term *term)
{
    if (term->kind != TERM_LIST || term->count == 0)
        return false;
    term_flatten(to, below(to, path, "1"), term);
    return true;
}

/* An interceptor is in use once it is listed, even with an empty map of options. One for incoming messages has `overwrite`,
 * which is its value. Any other use gets an item of its own. */
static bool take_interceptor(const struct flattener *to, struct str path, const struct term *term)
{
    const struct term *overwrite;

    if (term->kind != TERM_MAP)
        return false;
    overwrite = map_value(term, "overwrite");
    if (overwrite)
        term_add_item(to, path, overwrite->text, overwrite);
    if (!overwrite || map_value(term, "outgoing"))
        term_add_item(to, below(to, path, "enabled"), STR("true"), term);
    return true;
}

/* ---- the formatter of a log output ---- */

/* Returns the word of rabbitmq.conf for the tuple, or NULL. */
static const char *time_format_of(const struct term *format)
{
    const struct term *detail = format->first ? format->first->next : NULL;

    if (!detail)
        return NULL;
    if (term_is_atom(format->first, STR("rfc3339")))
        return detail->integer == 'T' ? "rfc3339_T" : "rfc3339_space";
    if (term_is_atom(format->first, STR("epoch")))
        return term_is_atom(detail, STR("secs")) ? "epoch_secs" : "epoch_usecs";
    return term_is_atom(format->first, STR("local")) ? "lager_default" : NULL;
}

/* [time, " ", msg] is "$time $msg". */
static struct str add_line_format(const struct flattener *to, struct str text,
                                  const struct term *list)
{
    for (const struct term *part = list ? list->first : NULL; part; part = part->next)
        text = arena_print(to->arena, "%.*s%s%.*s", STR_ARG(text),
                           part->kind == TERM_ATOM ? "$" : "", STR_ARG(part->text));
    return text;
}

/* {time, ts} is "time:ts", and {'$REST', false} is "*:-". */
static struct str add_mapping(const struct flattener *to, struct str text, const struct term *from)
{
    struct str name = term_is_atom(from, STR("$REST")) ? STR("*") : from->text;
    struct str value = term_is_atom(from->next, STR("false")) ? STR("-") : from->next->text;

    return append(to, text, " ", str_equals(name, value) ? name : append(to, name, ":", value));
}

static struct str mappings_of(const struct flattener *to, const struct term *all)
{
    struct str text = STR("");

    for (const struct term *one = all->first; one; one = one->next)
        if (all->kind == TERM_MAP) {
            text = add_mapping(to, text, one);
            one = one->next;
        } else if (is_tuple(one, 2)) {
            text = add_mapping(to, text, one->first);
        }
    return text;
}

/* An empty string is the same term as an empty list. */
static bool take_color(const struct flattener *to, struct str path, const struct term *term)
{
    if (term->kind != TERM_LIST)
        return false;
    term_add_item(to, path, STR(""), term);
    return true;
}

static void take_format_option(const struct flattener *to, struct str path, const struct term *key)
{
    const struct term *value = key->next;
    struct str output = str_of(path.data, path.len - strlen(".formatter"));
    const char *name = arena_copy(to->arena, key->text).data;

    if (str_has_word(STR("prefix_format line_format"), key->text))
        return;
    if (str_has_word(STR("use_colors color_esc_seqs"), key->text)) {
        if (str_equals(output, STR("rabbit.log.console")))
            term_flatten(to, below(to, output, name), value);
    } else if (str_has_word(STR("field_map verbosity_map"), key->text)) {
        if (value->count > 0)
            term_add_item(to, below(to, below(to, path, "json"), name), mappings_of(to, value),
                          value);
    } else if (term_is_atom(key, STR("time_format")) && time_format_of(value)) {
        term_add_item(to, below(to, path, name), str_from_c(time_format_of(value)), value);
    } else {
        term_flatten(to, below(to, path, name), value);
    }
}

/* {rabbit_logger_json_fmt, #{options}} */
static bool take_formatter(const struct flattener *to, struct str path, const struct term *term)
{
    const struct term *options = is_tuple(term, 2) ? term->first->next : NULL;
    bool is_json = options && term_is_atom(term->first, STR("rabbit_logger_json_fmt"));
    struct str format;

    if (!options || options->kind != TERM_MAP ||
        (!is_json && !term_is_atom(term->first, STR("rabbit_logger_text_fmt"))))
        return false;
    term_add_item(to, path, is_json ? STR("json") : STR("plaintext"), term);
    for (const struct term *key = options->first; key; key = key->next->next)
        take_format_option(to, path, key);
    format = add_line_format(to, STR(""), map_value(options, "prefix_format"));
    if (map_value(options, "line_format"))
        format = add_line_format(to, format, map_value(options, "line_format"));
    else if (format.len > 0)
        format = append(to, format, "", STR("$msg"));
    if (format.len > 0)
        term_add_item(to, below(to, path, "plaintext.format"), format, term);
    return true;
}

/* [{"UNIT", "broker"}, {"WHO", pid}, pid] is 'UNIT="broker" WHO=pid pid'. */
static bool take_journal_fields(const struct flattener *to, struct str path,
                                const struct term *list)
{
    struct str text = STR("");

    if (list->kind != TERM_LIST)
        return false;
    for (const struct term *field = list->first; field; field = field->next) {
        const struct term *value = is_tuple(field, 2) ? field->first->next : NULL;
        const char *quote = value && value->kind != TERM_ATOM ? "\"" : "";
        text = append(to, text, " ",
                      value ? arena_print(to->arena, "%.*s=%s%.*s%s", STR_ARG(field->first->text),
                                          quote, STR_ARG(value->text), quote)
                            : field->text);
    }
    term_add_item(to, path, text, list);
    return true;
}

bool term_take_form(const struct flattener *to, struct str path, const struct term *term)
{
    static const struct {
        const char *path; /* a pattern for fnmatch */
        bool (*take)(const struct flattener *to, struct str path, const struct term *term);
    } forms[] = {
        {"rabbitmq_auth_backend_ldap.*_access_query", take_whole},
        {"rabbitmq_auth_backend_ldap.tag_queries", take_whole},
        {"rabbitmq_auth_backend_ldap.*_bind", take_ldap_bind},
        {"rabbitmq_auth_backend_oauth2.*scope_aliases.*", take_with_spaces},
        {"rabbitmq_auth_backend_oauth2.*extra_scopes_source", take_with_spaces},
        {"rabbitmq_shovel.shovels", take_whole},
        {"rabbit.default_users.*.tags", take_with_commas},
        {"*.aws_hostname_path", take_with_commas},
        {"*.aws_hostname_paths.*", take_with_commas},
        {"rabbit.log.*.formatter", take_formatter},
        {"rabbit.log.console.color_esc_seqs.*", take_color},
        {"rabbit.log.journald.fields", take_journal_fields},
        {"syslog.protocol", take_syslog_protocol},
        {"*.message_interceptors.*", take_interceptor},
        {"*.tcp_listen_options.linger", take_linger},
        {"*ssl_*.key", take_private_key},
        {"*@(ssl_|oauth2.)*.@(cert|cacerts|dh)", take_der},
        {"*.ciphers.*", take_cipher},
        {"*_listeners.*", take_listener},
        {"rabbit.cluster_nodes", take_nodes},
    };
    const char *name = arena_copy(to->arena, path).data;

    for (size_t i = 0; i < ARRAY_LEN(forms); i++)
        if (fnmatch(forms[i].path, name, FNM_EXTMATCH) == 0 && forms[i].take(to, path, term))
            return true;
    return false;
}
