/* SPDX-License-Identifier: Apache-2.0 */
/* The elements that we read have no attributes and do not nest in themselves, and XML escapes each '<' of a text. So a search for
 * their tags finds them. */
#include "backup/objects/s3_reply.h"

#include "base/text.h"

#include <stdio.h>
#include <time.h>

/* Moves `*rest` behind the next `mark`. */
static bool skip_past(struct str *rest, struct str mark)
{
    const char *at = rest->len > 0 ? memmem(rest->data, rest->len, mark.data, mark.len) : NULL;

    if (at)
        *rest = str_of(at + mark.len, rest->len - (size_t)(at - rest->data) - mark.len);
    return at != NULL;
}

static bool take_element(struct str *rest, const char *name, struct str *content)
{
    const char *begin;
    char tag[40];

    (void)snprintf(tag, sizeof tag, "<%s>", name);
    if (!skip_past(rest, str_from_c(tag)))
        return false;
    begin = rest->data;
    (void)snprintf(tag, sizeof tag, "</%s>", name);
    if (!skip_past(rest, str_from_c(tag)))
        return false;
    *content = str_of(begin, (size_t)(rest->data - begin) - strlen(tag));
    return true;
}

static char take_character(struct str *rest)
{
    static const struct {
        const char *entity;
        char character;
    } entities[] = {{"&amp;", '&'}, {"&lt;", '<'},    {"&gt;", '>'},  {"&quot;", '"'},
                    {"&#34;", '"'}, {"&apos;", '\''}, {"&#39;", '\''}};
    char first = rest->data[0];

    for (size_t i = 0; first == '&' && i < ARRAY_LEN(entities); i++)
        if (text_skip(rest, str_from_c(entities[i].entity)))
            return entities[i].character;
    *rest = str_of(rest->data + 1, rest->len - 1);
    if (first < ' ' || first > '~')
        return '?';
    return first;
}

/* Returns false if the element is missing or empty, or its text had to be cut. */
static bool read_text(struct str parent, const char *name, char *out, size_t capacity)
{
    struct str rest = {0};
    size_t len = 0;

    (void)take_element(&parent, name, &rest);
    while (rest.len > 0 && len + 1 < capacity)
        out[len++] = take_character(&rest);
    out[len] = '\0';
    return len > 0 && rest.len == 0;
}

/* S3 sends blanks to keep a connection open while it works. */
static struct str without_blanks(struct str text)
{
    while (text.len > 0 && memchr(" \t\r\n", text.data[0], 4))
        text = str_of(text.data + 1, text.len - 1);
    return text;
}

bool s3_reply_read_error(struct str body, struct s3_error *out)
{
    *out = (struct s3_error){0};
    body = without_blanks(body);
    if (str_starts_with(body, STR("<?xml")))
        (void)skip_past(&body, STR("?>"));
    if (!str_starts_with(without_blanks(body), STR("<Error")))
        return false;
    (void)read_text(body, "Code", out->code, sizeof out->code);
    (void)read_text(body, "Message", out->message, sizeof out->message);
    return true;
}

uint64_t s3_reply_read_time(const char *text, const char *format)
{
    struct tm utc = {0};
    time_t seconds = strptime(text, format, &utc) ? timegm(&utc) : 0;

    return seconds > 0 ? (uint64_t)seconds : 0;
}

static bool read_facts(struct str object, struct object_facts *out)
{
    char text[40];

    if (!read_text(object, "LastModified", text, sizeof text))
        return false;
    out->modified_s = s3_reply_read_time(text, "%Y-%m-%dT%H:%M:%S");
    if (!read_text(object, "Size", text, sizeof text) ||
        !text_to_number(str_from_c(text), INT64_MAX, &out->bytes))
        out->bytes = OBJECT_BYTES_UNKNOWN;
    out->is_archived = read_text(object, "StorageClass", text, sizeof text) &&
                       str_has_word(STR("GLACIER DEEP_ARCHIVE"), str_from_c(text));
    return true;
}

bool s3_reply_read_page(struct str body, struct str prefix, object_listed_fn *each, void *context,
                        char next[S3_TOKEN_MAX])
{
    struct str rest = body;
    struct str object;
    char text[40];

    next[0] = '\0';
    if (!skip_past(&rest, STR("</ListBucketResult>")) ||
        !read_text(body, "IsTruncated", text, sizeof text))
        return false;
    if (strcmp(text, "false") != 0 && !read_text(body, "NextContinuationToken", next, S3_TOKEN_MAX))
        return false;
    while (take_element(&body, "Contents", &object)) {
        struct object_facts facts;
        struct str key;

        if (!read_facts(object, &facts) || !take_element(&object, "Key", &key))
            return false;
        /* Consoles show an empty folder by an object with the name of the prefix. */
        if (text_skip(&key, prefix) && key.len > 0)
            each(context, key, facts);
    }
    return true;
}
