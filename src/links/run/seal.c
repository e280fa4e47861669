/* SPDX-License-Identifier: Apache-2.0 */
/* A seal has a signature, the user id as a short string, and hidden headers. */
#include "links/run/seal.h"

#include "base/mem.h"
#include "links/run/host.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>

#define SIGNATURE_BYTES 32U
#define SEAL_BYTES_MAX 4096U
#define SEALED_HEADERS STR("x-mqtt-utf8 x-mqtt-properties x-mqtt-topic")

/* Each signature is the key for the next part. */
static void sign_part(uint8_t signature[SIGNATURE_BYTES], struct str part)
{
    uint8_t key[SIGNATURE_BYTES];

    memcpy(key, signature, sizeof key);
    BUG_ON(!HMAC(EVP_sha256(), key, sizeof key, part.len > 0 ? (const uint8_t *)part.data : key,
                 part.len, signature, NULL),
           "HMAC");
}

/* Brokers add headers that begin with "x-", and may sort the others. So the signatures of those others are added up. */
static void sign_headers(uint8_t signature[SIGNATURE_BYTES], struct str headers)
{
    uint8_t *room = mem_alloc(headers.len + 1);
    uint64_t sum[SIGNATURE_BYTES / sizeof(uint64_t)] = {0};
    uint64_t one[ARRAY_LEN(sum)];
    struct table_value value;
    struct table_iter iter;
    struct str name;

    table_iter_init(&iter, headers);
    while (table_next(&iter, &name, &value)) {
        struct writer entry = writer_of(room, headers.len);

        if (str_starts_with(name, STR("x-")) || str_equals(name, STR("timestamp_in_ms")))
            continue;
        table_put(&entry, name, &value);
        memcpy(one, signature, sizeof one);
        sign_part((uint8_t *)one, writer_text(&entry));
        for (size_t i = 0; i < ARRAY_LEN(sum); i++)
            sum[i] += one[i];
    }
    sign_part(signature, str_of(sum, sizeof sum));
    mem_free(room);
}

static void sign(const struct bridge *bridge, const struct message_draft *message,
                 const struct content_props *props, struct str content,
                 uint8_t signature[SIGNATURE_BYTES])
{
    const struct str parts[] = {
        content,       bridge->plan.vhost->name, message->exchange,     message->routing_key,
        message->body, props->reply_to,          props->correlation_id, props->message_id,
        props->type};

    static_assert(sizeof bridge->host->seal_key == SIGNATURE_BYTES,
                  "the key is the first signature");
    memcpy(signature, bridge->host->seal_key, SIGNATURE_BYTES);
    for (size_t i = 0; i < ARRAY_LEN(parts); i++)
        sign_part(signature, parts[i]);
    sign_headers(signature, props->headers);
}

bool seal_add(struct bridge *bridge, const struct message_draft *message,
              const struct content_props *props)
{
    uint8_t seal[SEAL_BYTES_MAX];
    struct writer content = writer_of(seal + SIGNATURE_BYTES, sizeof seal - SIGNATURE_BYTES);
    struct table_value value;
    struct table_iter iter;
    struct str name;

    writer_shortstr(&content,
                    bridge->rewrite.props.flags & CONTENT_HAS_USER_ID ? STR("") : props->user_id);
    table_iter_init(&iter, props->hidden);
    while (table_next(&iter, &name, &value))
        if (str_has_word(SEALED_HEADERS, name))
            table_put(&content, name, &value);
    if (content.failed || writer_len(&content) == 1)
        return false;
    sign(bridge, message, props, writer_text(&content), seal);
    value = (struct table_value){.tag = 'x',
                                 .bytes = str_of(seal, SIGNATURE_BYTES + writer_len(&content))};
    table_put(&bridge->rewrite.headers, STR(SEAL_HEADER), &value);
    return true;
}

void seal_open(struct bridge *bridge, const struct message_draft *message, struct str headers)
{
    struct content_props *props = &bridge->rewrite.props;
    struct content_props sent = *props;
    uint8_t signature[SIGNATURE_BYTES];
    struct table_value seal;
    struct cursor in;
    struct str content;
    struct str user_id;

    if (!table_find(headers, STR(SEAL_HEADER), &seal) || seal.tag != 'x' ||
        seal.bytes.len <= SIGNATURE_BYTES)
        return;
    content = str_of(seal.bytes.data + SIGNATURE_BYTES, seal.bytes.len - SIGNATURE_BYTES);
    sent.headers = headers;
    sign(bridge, message, &sent, content, signature);
    if (CRYPTO_memcmp(signature, seal.bytes.data, sizeof signature) != 0)
        return;
    in = cursor_of_str(content);
    user_id = cursor_shortstr(&in);
    if (user_id.len > 0) {
        props->user_id = user_id;
        props->flags |= CONTENT_HAS_USER_ID;
    }
    if (cursor_left(&in) > 0)
        props->hidden = cursor_str(&in, cursor_left(&in));
}
