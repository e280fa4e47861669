/* SPDX-License-Identifier: Apache-2.0 */
/* The second connection has no prefetch, so it gets no credit and takes no message. */
#include "links/run/stream_recheck.h"

#include "links/run/bridge_ends.h"

void stream_recheck_end(struct stream_recheck *recheck)
{
    if (recheck->end)
        end_close(recheck->end);
    recheck->end = NULL;
}

static void go_on_without_offset(struct stream_recheck *recheck)
{
    stream_recheck_end(recheck);
    recheck->go_on(recheck->bridge);
}

static void on_attached(void *context, const struct end_reply *reply)
{
    struct stream_recheck *recheck = context;

    (void)reply;
    stream_recheck_end(recheck);
    bridge_stop(recheck->bridge, BRIDGE_RESTARTS);
}

static void on_delivered(void *recheck, struct parcel *parcel, uint64_t tag)
{
    (void)parcel;
    (void)tag;
    go_on_without_offset(recheck);
}

static void on_stuck(void *recheck, const char *reason)
{
    (void)reason;
    go_on_without_offset(recheck);
}

static void on_flow(void *recheck)
{
    (void)recheck;
}

static void on_failed(void *recheck, struct end *end, const char *reason)
{
    (void)end;
    (void)reason;
    go_on_without_offset(recheck);
}

void stream_recheck_start(struct stream_recheck *recheck, struct bridge *bridge,
                          void (*go_on)(struct bridge *bridge))
{
    static const struct end_events events = {
        .delivered = on_delivered, .stuck = on_stuck, .flow = on_flow, .failed = on_failed};
    struct end_owner owner = bridge_end_owner(bridge, &events);
    char why[END_ERROR_MAX];
    char arguments[48];
    struct writer w = writer_of(arguments, sizeof arguments);
    struct address address;

    *recheck = (struct stream_recheck){.bridge = bridge, .go_on = go_on};
    owner.context = recheck;
    if (address_parse(bridge_uri(bridge, true), &address, why) == 0)
        recheck->end = bridge_open_address(bridge, &owner, &address, true, why);
    if (!recheck->end) {
        go_on(bridge);
        return;
    }
    table_put_longstr(&w, STR("x-stream-offset"), STR("next"));
    end_ask(recheck->end, AMQP_BASIC_CONSUME,
            &(struct amqp_basic_consume){.arguments = writer_text(&w)}, on_attached);
}
