/* SPDX-License-Identifier: Apache-2.0 */
/* A URL is taken apart as scheme://login@host/path?query#fragment. It need not be valid: errors quote those that are not. */
#include "base/url_secrets.h"

#include "base/mem.h"
#include "base/text.h"

#define STARS STR("***")
#define HARMLESS_PARAMETERS                                                                        \
    STR("auth_mechanism cacertfile certfile channel_max connection_timeout depth "                 \
        "fail_if_no_peer_cert frame_max heartbeat hostname idle_time_out keyfile max_frame_size "  \
        "sasl server_name_indication verify versions")

/* Takes all before the first of `stops` off `*rest`. */
static struct str take_before(struct str *rest, const char *stops)
{
    struct str first = str_of(rest->data, 0);

    while (first.len < rest->len && !memchr(stops, rest->data[first.len], strlen(stops)))
        first.len++;
    (void)text_skip(rest, first);
    return first;
}

/* Takes all up to and including the last `mark` off `*rest`; without one, nothing. */
static struct str take_through_last(struct str *rest, char mark)
{
    const char *at = rest->len > 0 ? memrchr(rest->data, mark, rest->len) : NULL;
    struct str first = str_of(rest->data, at ? (size_t)(at + 1 - rest->data) : 0);

    (void)text_skip(rest, first);
    return first;
}

/* A password with an unescaped '/' or '?', or one that was cut off, looks like a port or leaves an '@' in the path. */
static bool is_in_doubt(struct str host, struct str path)
{
    uint64_t port;

    (void)take_through_last(&host, ']');
    (void)text_cut(&host, ':');
    return (host.len > 0 && !text_to_number(host, UINT16_MAX, &port)) ||
           take_through_last(&path, '@').len > 0;
}

static void hide_login(struct writer *out, struct str login, bool shows_user)
{
    struct str rest = login;
    struct str user = take_before(&rest, ":");

    if (login.len == 0)
        return;
    if (!shows_user) {
        writer_str(out, STR("***@"));
        return;
    }
    writer_str(out, user);
    if (rest.len > 0)
        writer_str(out, STR(":***@"));
}

/* `rest` is empty, or begins with '?' or '#'. In AMQP's URIs a '#' is a part of the value before it. */
static void hide_query(struct writer *out, struct str rest)
{
    while (rest.len > 0) {
        char mark = rest.data[0];
        struct str parameter;
        struct str value;
        struct str name;

        rest = str_of(rest.data + 1, rest.len - 1);
        value = parameter = take_before(&rest, mark == '#' ? "" : "&");
        name = text_cut(&value, '=');
        writer_u8(out, (uint8_t)mark);
        if (mark == '#' || name.len == parameter.len) {
            writer_str(out, parameter.len > 0 ? STARS : parameter);
            continue;
        }
        writer_bytes(out, name.data, name.len + 1);
        writer_str(out, str_has_word(HARMLESS_PARAMETERS, name) ? value : STARS);
    }
}

void url_secrets_hide(struct writer *out, struct str url, bool hides_path)
{
    const char *mark = url.len > 0 ? memmem(url.data, url.len, "://", 3) : NULL;
    struct str scheme = str_of(url.data, mark ? (size_t)(mark + 3 - url.data) : 0);
    bool is_amqp = str_starts_with(scheme, STR("amqp"));
    struct str login;
    struct str host;
    struct str path;

    (void)text_skip(&url, scheme);
    host = take_before(&url, is_amqp ? "/?" : "/?#");
    login = take_through_last(&host, '@');
    path = take_before(&url, is_amqp ? "?" : "?#");
    writer_str(out, scheme);
    if (!mark || is_in_doubt(host, path)) {
        writer_str(out, STARS);
        return;
    }
    hide_login(out, login, is_amqp);
    writer_str(out, host);
    writer_str(out, hides_path && path.len > 1 ? STR("/***") : path);
    hide_query(out, url);
}

/* What ends a clause or a quotation is not a part of the URL before it. */
static struct str without_punctuation(struct str word)
{
    while (word.len > 0 && strchr(":;,'\"", word.data[word.len - 1]))
        word.len--;
    return word;
}

void url_secrets_hide_in(char *text, size_t size)
{
    struct str rest = str_from_c(text);
    size_t room = URL_HIDDEN_MAX(rest.len);
    struct writer out;
    size_t len;

    if (!strstr(text, "://"))
        return;
    out = writer_of(mem_alloc(room), room);
    while (rest.len > 0) {
        struct str word = take_before(&rest, " ");
        struct str url = without_punctuation(word);
        if (memmem(url.data, url.len, "://", 3) && text_skip(&word, url))
            url_secrets_hide(&out, url, false);
        writer_str(&out, word);
        if (text_skip(&rest, STR(" ")))
            writer_u8(&out, ' ');
    }
    len = MIN(writer_len(&out), size - 1);
    memcpy(text, out.start, len);
    text[len] = '\0';
    mem_free(out.start);
}
