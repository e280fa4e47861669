/* SPDX-License-Identifier: Apache-2.0 */
/* An order is given again and again, to whichever node leads the queue, until this node's catalog shows its outcome. */
#include "admin/jobs/orders.h"

#include "base/array.h"
#include "base/clock.h"
#include "base/mem.h"
#include "broker/metadata/agreed.h"

#include <stdio.h>
#include <unistd.h>

#define RETRY_US 50000U
/* Given in one round. It bounds the size of a request to another node. */
#define OPEN_MAX 500U

void orders_add(struct orders *orders, const struct replica_order *order,
                const struct copies *copies)
{
    char *text = mem_alloc(order->vhost.len + order->name.len + 1);
    struct order *added;

    ARRAY_RESERVE(orders->all, orders->capacity, orders->count + 1, 1);
    added = &orders->all[orders->count++];
    *added = (struct order){.kind = order->kind,
                            .node = order->node,
                            .text = text,
                            .copies = *copies,
                            .answer = REPLICA_BUSY};
    added->vhost = str_place(order->vhost, &text);
    added->name = str_place(order->name, &text);
}

void orders_fini(struct orders *orders)
{
    for (size_t i = 0; i < orders->count; i++)
        mem_free(orders->all[i].text);
    mem_free(orders->all);
}

/* ---- outcomes ---- */

static bool is_done(const struct order *order, bool awaits_sync)
{
    const struct group_member *member = group_find(&order->copies.group, order->node);

    if (order->kind == ORDER_ADD_MEMBER)
        return member && !(awaits_sync && member->is_joining);
    if (order->kind == ORDER_DELETE_MEMBER)
        return !member;
    if (order->kind == ORDER_HAND_OVER)
        return order->copies.group.leader == order->node;
    return order->answer == REPLICA_BEGUN;
}

/* Why waiting would not help, or NULL. */
static const char *find_obstacle(const struct order *order)
{
    if (order->kind == ORDER_DELETE_MEMBER && order->copies.group.count == 1)
        return "last_node";
    if (order->kind == ORDER_HAND_OVER && !group_find(&order->copies.group, order->node))
        return "not_a_member";
    return order->answer == REPLICA_IS_FULL ? "the queue already has the maximum number of members"
                                            : NULL;
}

static const char *explain_timeout(const struct order *order)
{
    if (!copies_serve(&order->copies))
        return "the queue has no leader, or most of its members are down";
    if (order->answer == REPLICA_NOT_IN_SYNC)
        return "the member that would become leader is not in sync";
    if (order->answer == REPLICA_NO_MAJORITY)
        return "too few members in sync would be left";
    return "the operation timed out and may not have been completed";
}

/* Returns how many are still open. */
static size_t look_at_outcomes(struct orders *orders, const struct node *node)
{
    size_t open = 0;

    for (size_t i = 0; i < orders->count; i++) {
        struct order *order = &orders->all[i];
        if (order->is_over)
            continue;
        if (!copies_find(node, order->vhost, order->name, &order->copies))
            order->error = "not_found";
        else if (is_done(order, orders->awaits_sync))
            order->is_over = true;
        else
            order->error = find_obstacle(order);
        order->is_over |= order->error != NULL;
        open += !order->is_over;
    }
    return open;
}

/* ---- to the leaders ---- */

void take_replica_orders(struct request *request)
{
    const json_t *list = json_object_get(request->body, "orders");
    json_t *answers = json_array();

    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *json = json_array_get(list, i);
        uint64_t kind = json_count(json, "kind");
        const struct replica_order order = {
            (enum order_kind)kind, json_text(json_object_get(json, "vhost")),
            json_text(json_object_get(json, "name")), (uint32_t)json_count(json, "node")};
        json_array_append_new(answers, json_integer(kind < ORDER_KINDS
                                                        ? replicas_order(request->node, &order)
                                                        : REPLICA_BUSY));
    }
    request_answer(request, answers);
}

/* Takes `list`. Returns what program_access.send_on does. */
static json_t *send_list(const struct request *request, uint32_t leader, json_t *list)
{
    json_t *body = json_pack("{s:o}", "orders", list);
    json_t *replies;
    struct reclaim_pin pin;
    struct str found;
    char name[256];

    reclaim_pin(request->node->reclaim, &pin);
    found = home_name(request->node, leader);
    snprintf(name, sizeof name, "%.*s", (int)found.len, found.data ? found.data : "");
    reclaim_unpin(request->node->reclaim, &pin);
    replies = request->program->send_on(request->program->program, name, "POST",
                                        "/api/node/replica-orders", body);
    json_decref(body);
    return replies;
}

/* All that have the leader of the first go in one request, and become NULL in `open`. */
static void send_to_leader(const struct request *request, struct order **open, size_t count)
{
    uint32_t leader = open[0]->copies.group.leader;
    struct order *sent[OPEN_MAX];
    size_t sent_count = 0;
    json_t *list = json_array();
    const json_t *answers;
    json_t *replies;

    for (size_t i = 0; i < count; i++) {
        struct order *order = open[i];
        if (!order || order->copies.group.leader != leader)
            continue;
        json_array_append_new(list, json_pack("{s:i, s:o, s:o, s:I}", "kind", (int)order->kind,
                                              "vhost", json_of_text(order->vhost), "name",
                                              json_of_text(order->name), "node",
                                              (json_int_t)order->node));
        sent[sent_count++] = order;
        open[i] = NULL;
    }
    replies = send_list(request, leader, list);
    answers = json_object_get(json_array_get(replies, 0), "body");
    for (size_t i = 0; i < sent_count && i < json_array_size(answers); i++)
        sent[i]->answer = (enum replica_answer)json_integer_value(json_array_get(answers, i));
    json_decref(replies);
}

/* Each round goes on at `*next`, so that orders that are stuck do not keep others waiting. */
static void give_some(struct orders *orders, const struct request *request, size_t *next)
{
    struct order *open[OPEN_MAX];
    size_t count = 0;

    for (size_t i = 0; i < orders->count && count < OPEN_MAX; i++) {
        struct order *order = &orders->all[(*next)++ % orders->count];
        if (!order->is_over && order->copies.has_leader)
            open[count++] = order;
    }
    for (size_t i = 0; i < count; i++) {
        struct order *order = open[i];
        if (order && order->copies.group.leader != request->node->home)
            send_to_leader(request, open + i, count - i);
        else if (order)
            order->answer =
                replicas_order(request->node, &(struct replica_order){order->kind, order->vhost,
                                                                      order->name, order->node});
    }
}

size_t orders_run(struct orders *orders, struct request *request)
{
    size_t open = look_at_outcomes(orders, request->node);
    uint64_t progress_ms = clock_mono_ms();
    size_t failed = 0;
    size_t next = 0;

    while (open > 0 && clock_mono_ms() < progress_ms + REPLICA_PATIENCE_MS) {
        size_t before = open;
        give_some(orders, request, &next);
        usleep(RETRY_US);
        open = look_at_outcomes(orders, request->node);
        if (open < before)
            progress_ms = clock_mono_ms();
    }
    for (size_t i = 0; i < orders->count; i++) {
        if (!orders->all[i].is_over)
            orders->all[i].error = explain_timeout(&orders->all[i]);
        failed += orders->all[i].error != NULL;
    }
    if (failed < orders->count)
        agreed_await_nodes(request->node); /* The next command may go to another node. */
    return failed;
}
