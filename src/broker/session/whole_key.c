/* SPDX-License-Identifier: Apache-2.0 */
/* A long key has the limits of an MQTT topic, so that it can become one. */
#include "broker/session/whole_key.h"

#include "base/bug.h"
#include "base/mem.h"
#include "broker/state/hidden_headers.h"
#include "core/image.h"
#include "core/long_key.h"
#include "core/table.h"

int whole_key_check(const struct broker_shard *here, struct str key, struct refusal *refusal)
{
    if (key.len > UINT16_MAX)
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "a routing key can have at most 65535 bytes");
    if (!hidden_headers_allow(here->node))
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "a routing key above 255 bytes needs 0.12.0 or later on all nodes");
    return 0;
}

struct str whole_key_table(struct str key)
{
    size_t room = LONG_KEY_FIELD_BYTES + key.len;
    struct writer w;

    if (key.len <= UINT8_MAX)
        return str_of(NULL, 0);
    w = writer_of(mem_alloc(room), room);
    table_put_longstr(&w, LONG_KEY_FIELD, key);
    return writer_text(&w);
}

void whole_key_attach(struct broker_shard *here, struct str key, struct message *message)
{
    struct content_props props;

    BUG_ON(content_props_parse(message_properties(message), &props) != 0,
           "a new message has broken properties");
    props.hidden = whole_key_table(key);
    image_replace_properties(here->shard, &here->queues.descriptors, message, &props,
                             CONTENT_HIDDEN_OVERHEAD + (uint32_t)props.hidden.len);
    str_free(props.hidden);
}
