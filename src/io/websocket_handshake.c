/* SPDX-License-Identifier: Apache-2.0 */
/* Only the few headers that decide about the upgrade are read. */
#include "io/websocket_handshake.h"

#include "base/bug.h"
#include "base/text.h"

#include <openssl/evp.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <strings.h>

#define KEY_BYTES 24U /* 16 in base64 */
/* The most that the configuration adds to a request, which is kept and searched before anybody has logged in. */
#define MORE_BYTES_MAX ((size_t)128 * 1024)
/* zlib cannot compress with a window of 8 bits. A window above 4 KiB costs more to set up than it saves. */
#define WINDOW_BITS_MIN 9U
#define WINDOW_BITS_USED 12U
#define WINDOW_BITS_MAX 15U
#define KEY_SUFFIX "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"

static bool equals_any_case(struct str a, struct str b)
{
    return a.len == b.len && strncasecmp(a.data, b.data, a.len) == 0;
}

static bool list_has(struct str list, char separator, struct str word)
{
    while (list.len > 0)
        if (equals_any_case(text_trim(text_cut(&list, separator)), word))
            return true;
    return false;
}

/* The value of the next line with this name; its data is NULL when there is none. */
static struct str next_header(struct str *headers, const char *name)
{
    while (headers->len > 0) {
        struct str line = text_cut(headers, '\n');
        if (equals_any_case(text_cut(&line, ':'), str_from_c(name)))
            return text_trim(line);
    }
    return str_of(NULL, 0);
}

static struct str header(struct str headers, const char *name)
{
    return next_header(&headers, name);
}

/* A list may be spread over several lines. */
static bool header_has(struct str headers, const char *name, struct str word)
{
    while (headers.len > 0)
        if (list_has(next_header(&headers, name), ',', word))
            return true;
    return false;
}

/* Only browsers send an origin, and only their users need the protection. */
static bool is_origin_allowed(struct str origin, const struct websocket_rules *rules)
{
    struct str allowed = str_from_c(rules->origins);

    return !origin.data || allowed.len == 0 || list_has(allowed, ' ', STR("*")) ||
           list_has(allowed, ' ', origin);
}

static struct str choose_subprotocol(struct str headers, const struct websocket_rules *rules)
{
    for (struct str ours = str_from_c(rules->subprotocols); ours.len > 0;) {
        struct str name = text_cut(&ours, ' ');
        if (header_has(headers, "Sec-WebSocket-Protocol", name))
            return name;
    }
    return STR("");
}

/* ---- permessage-deflate (RFC 7692, section 7.1) ---- */

/* Returns our window bits for this offer of an extension, or 0 to decline it. */
static uint8_t accept_offer(struct str offer)
{
    uint64_t bits = WINDOW_BITS_MAX;

    if (!str_equals(text_trim(text_cut(&offer, ';')), STR("permessage-deflate")))
        return 0;
    while (offer.len > 0) {
        struct str value = text_trim(text_cut(&offer, ';'));
        struct str name = text_trim(text_cut(&value, '='));
        (void)text_skip(&value, STR("\""));
        if (str_has_word(STR("client_max_window_bits client_no_context_takeover "
                             "server_no_context_takeover"),
                         name))
            continue;
        if (!str_equals(name, STR("server_max_window_bits")) ||
            !text_to_number(text_trim(text_cut(&value, '"')), WINDOW_BITS_MAX, &bits) ||
            bits < WINDOW_BITS_MIN)
            return 0;
    }
    return (uint8_t)MIN(bits, (uint64_t)WINDOW_BITS_USED);
}

static uint8_t choose_window_bits(struct str headers)
{
    uint8_t bits = 0;

    while (bits == 0 && headers.len > 0) {
        struct str offers = next_header(&headers, "Sec-WebSocket-Extensions");
        while (bits == 0 && offers.len > 0)
            bits = accept_offer(text_cut(&offers, ','));
    }
    return bits;
}

/* ---- the answer ---- */

static void set_length(struct websocket_answer *out, int len)
{
    BUG_ON(len < 0 || (size_t)len >= sizeof out->text, "an answer of %d bytes", len);
    out->len = (size_t)len;
}

/* `status` may end with further header lines. */
static void reject(struct websocket_answer *out, const char *status, const char *why)
{
    out->failure = why;
    set_length(out, snprintf(out->text, sizeof out->text,
                             "HTTP/1.1 %s\r\nConnection: close\r\nContent-Type: text/plain\r\n"
                             "Content-Length: %zu\r\n\r\n%s\n",
                             status, strlen(why) + 1, why));
}

static void upgrade(struct websocket_answer *out, struct str headers, struct str subprotocol)
{
    struct str authorization = header(headers, "Authorization");
    uint8_t key[KEY_BYTES + sizeof KEY_SUFFIX];
    uint8_t digest[SHA_DIGEST_LENGTH];
    uint8_t proof[2 * SHA_DIGEST_LENGTH];
    char extension[160] = "";

    /* Some clients refuse a window size that they have not asked for. */
    if (out->window_bits != 0) {
        struct str limit = STR("server_max_window_bits");
        int len = snprintf(extension, sizeof extension,
                           "\r\nSec-WebSocket-Extensions: permessage-deflate; "
                           "client_no_context_takeover; server_no_context_takeover");
        if (memmem(headers.data, headers.len, limit.data, limit.len))
            snprintf(extension + len, sizeof extension - (size_t)len, "; %s=%u", limit.data,
                     out->window_bits);
    }
    memcpy(key, header(headers, "Sec-WebSocket-Key").data, KEY_BYTES);
    memcpy(key + KEY_BYTES, KEY_SUFFIX, sizeof KEY_SUFFIX);
    SHA1(key, sizeof key - 1, digest);
    EVP_EncodeBlock(proof, digest, sizeof digest);
    set_length(out,
               snprintf(out->text, sizeof out->text,
                        "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\n"
                        "Upgrade: websocket\r\nSec-WebSocket-Accept: %s%s%.*s%s\r\n\r\n",
                        (const char *)proof, subprotocol.len ? "\r\nSec-WebSocket-Protocol: " : "",
                        STR_ARG(subprotocol), extension));
    if (equals_any_case(text_cut(&authorization, ' '), STR("Basic")))
        out->credentials = text_trim(authorization);
}

static bool exceeds(size_t count, uint32_t limit)
{
    return limit != 0 && count > limit;
}

static bool exceeds_header_limits(struct str headers, const struct websocket_request_limits *limits)
{
    for (size_t count = 1; headers.len > 0; count++) {
        struct str value = text_cut(&headers, '\n');
        struct str name = text_cut(&value, ':');
        if (exceeds(count, limits->headers) || exceeds(name.len, limits->header_name) ||
            exceeds(text_trim(value).len, limits->header_value))
            return true;
    }
    return false;
}

static struct str without_last_slash(struct str path)
{
    return path.len > 0 && path.data[path.len - 1] == '/' ? str_of(path.data, path.len - 1) : path;
}

/* As in RabbitMQ, a slash at the end does not count. Proxies add one when they replace a prefix. */
static bool is_same_path(struct str target, struct str path)
{
    return str_equals(without_last_slash(text_path_of_target(target)), without_last_slash(path));
}

/* `request` begins behind "GET ". */
static void answer(struct str request, const struct websocket_rules *rules,
                   struct websocket_answer *out)
{
    struct str line = text_cut(&request, '\n');
    size_t line_bytes = strlen("GET ") + text_trim(line).len;
    struct str target = text_cut(&line, ' ');
    struct str subprotocol = choose_subprotocol(request, rules);

    out->window_bits = rules->compresses ? choose_window_bits(request) : 0;
    if (exceeds(line_bytes, rules->request.line))
        reject(out, "414 URI Too Long",
               "the request line exceeds cowboy_opts.max_request_line_length");
    else if (exceeds_header_limits(request, &rules->request))
        reject(out, "431 Request Header Fields Too Large",
               "the headers exceed a limit in cowboy_opts");
    else if (!is_same_path(text_cut(&target, '?'), str_from_c(rules->path)))
        reject(out, "404 Not Found", "there is no WebSocket at this path");
    else if (!str_equals(text_trim(line), STR("HTTP/1.1")) ||
             !header_has(request, "Connection", STR("upgrade")) ||
             !header_has(request, "Upgrade", STR("websocket")) ||
             !header_has(request, "Sec-WebSocket-Version", STR("13")))
        reject(out, "426 Upgrade Required\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13",
               "the request is not an upgrade to WebSocket version 13");
    else if (header(request, "Sec-WebSocket-Key").len != KEY_BYTES)
        reject(out, "400 Bad Request", "Sec-WebSocket-Key is missing or malformed");
    else if (!is_origin_allowed(header(request, "Origin"), rules))
        reject(out, "403 Forbidden", "the origin of the page is not in allow_origins");
    else if (subprotocol.len == 0 && rules->is_binary)
        reject(out, "400 Bad Request", "Sec-WebSocket-Protocol names no subprotocol of this port");
    else
        upgrade(out, request, subprotocol);
}

size_t websocket_handshake(struct str input, const struct websocket_rules *rules,
                           struct websocket_answer *out)
{
    const struct str method = STR("GET ");
    size_t more = (size_t)rules->request.line + rules->request.header_value;
    size_t max = WEBSOCKET_REQUEST_MAX + MIN(more, MORE_BYTES_MAX);
    const char *end = memmem(input.data, MIN(input.len, max), "\r\n\r\n", 4);

    *out = (struct websocket_answer){0};
    if (input.len >= method.len && !str_starts_with(input, method))
        reject(out, "400 Bad Request", "this port expects an HTTP GET that opens a WebSocket");
    else if (end)
        answer(str_of(input.data + method.len, (size_t)(end - input.data) - method.len), rules,
               out);
    else if (input.len >= max)
        reject(out, "431 Request Header Fields Too Large", "the HTTP request is too long");
    else
        return 0;
    return end ? (size_t)(end - input.data) + 4 : input.len;
}
