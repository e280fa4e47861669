/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the values within frames and settings of other nodes. Each parser gets the whole input. */
#include "checks.h"
#include "broker/ops/letter_duties.h"
#include "core/recovery/recovery.h"
#include "proto/peer/full_shares.h"
#include "proto/peer/server.h"

/* The reader of answers is private. */
#include "proto/peer/questions.c"

static void check_standing(struct str text, enum far_kind kind, size_t valid_len)
{
    static struct peer_client client;
    struct delivery_claim claims[2] = {0};
    struct peer_request request = {
        .client = &client,
        .asked = {.kind = kind, .claims = claims, .claim_count = ARRAY_LEN(claims)}};

    if (text.len > 0 && read_standing(&request, &(struct peer_answer){.text = text}))
        BUG_ON(text.len != valid_len || claims[0].outcome > CLAIM_GONE ||
                   claims[1].outcome > CLAIM_GONE,
               "a broken answer is taken");
}

static void check_full_share(struct str frame)
{
    static struct node node;
    static struct peer_server server = {.node = &node};
    struct cursor in = cursor_of_str(frame);
    struct recovery empty;

    recovery_init(&empty);
    node.catalog = empty.catalog;
    BUG_ON(full_shares_take(&server, &in) == LINK_TAKEN && in.failed, "a cut frame is taken");
    for (size_t bit = 0; bit < SHARE_STATE_BITS; bit++)
        BUG_ON(server.shares_by_bit[bit].slots, "an unknown vhost counts as full or stalled");
    recovery_free(&empty);
}

void check_peer_values(struct str bytes)
{
    const struct setting duty = {.name = bytes, .second = bytes};

    check_standing(bytes, FAR_GET, PEER_STANDING_BYTES + PEER_NAME_BYTES);
    check_standing(bytes, FAR_CLAIM, PEER_STANDING_BYTES + 2);
    check_full_share(bytes);
    BUG_ON(letter_duty_queue(&duty, 1) != 0 && load_u32(bytes.data) != 1,
           "the duty of another node is taken");
}
