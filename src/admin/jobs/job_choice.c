/* SPDX-License-Identifier: Apache-2.0 */
/* What a job does with each message that it reads. */
#include "admin/jobs/jobs.h"
#include "admin/json/json.h"
#include "admin/request/message_filter.h"
#include "core/content.h"
#include "core/table.h"

static struct str text_of(const struct job_choice *choice, const char *name)
{
    return json_text(json_object_get(choice->order, name));
}

int job_begin_browsing(struct browsing *browsing, struct node *node, const struct identity *by,
                       const json_t *order, struct refusal *refusal)
{
    struct str vhost = json_text(json_object_get(order, "vhost"));
    const json_t *exchange = json_object_get(order, "exchange");

    if (exchange)
        return browse_begin_exchange(browsing, node, by, vhost, json_text(exchange), refusal);
    return browse_begin(browsing, node, by, vhost, json_text(json_object_get(order, "queue")),
                        refusal);
}

uint64_t job_body_max(const struct job_choice *choice)
{
    struct message_filter filter = message_filter_read(text_of(choice, "filter"));
    return job_publishes(choice->action) || message_filter_reads_bodies(&filter) ? UINT64_MAX : 0;
}

struct queue_scope job_scope(const struct job_choice *choice)
{
    const json_t *order = choice->order;

    if (job_is_of_delayed(choice->action))
        return (struct queue_scope){.has_delay_lane = true, .delayed = DELAYED_ONLY};
    if (choice->action != JOB_UNDO && choice->action != JOB_REWIND)
        return (struct queue_scope){.has_delay_lane = true,
                                    .skips_outdated = choice->action == JOB_FORK,
                                    .delayed =
                                        choice->action == JOB_REQUEUE ? DELAYED_NOT : DELAYED_TOO};
    return (struct queue_scope){
        .has_delay_lane = true,
        .is_past = true,
        .reason = choice->action == JOB_UNDO ? PAST_PURGED : PAST_ACKED,
        .from_s = (uint32_t)json_count(order, "from"),
        .to_s = json_object_get(order, "to") ? (uint32_t)json_count(order, "to") : UINT32_MAX,
    };
}

static bool has_position(const struct job_choice *choice, const struct browsed_message *message)
{
    const json_t *positions = json_object_get(choice->order, "positions");
    const json_t *position;
    char place[PLACE_TEXT_MAX];
    size_t i;

    if (!positions)
        return true;
    place_text(message->place, place);
    json_array_foreach(positions, i, position)
    {
        if (str_equals(json_text(position), str_from_c(place)))
            return true;
    }
    return false;
}

static bool is_meant(const struct job_choice *choice, const struct browsed_message *message)
{
    struct message_filter filter = message_filter_read(text_of(choice, "filter"));

    return (!message->is_unacked || message->due_ms != 0 || choice->action == JOB_FORK) &&
           message->copy && message_filter_takes(&filter, message->copy) &&
           has_position(choice, message);
}

bool job_misses(const struct job_choice *choice, const struct browsed_message *message)
{
    return browsed_is_unreadable(message) && has_position(choice, message);
}

/* ---- dead letters ---- */

/* The entry of x-death for the queue in which the message died first: the last one that names it. `*newest` is the index of
 * the first one that does. */
static bool find_first_death(struct str headers, struct str queue, struct str *out,
                             uint32_t *newest)
{
    struct table_value deaths;
    struct table_value death;
    struct table_iter iter;
    struct str name;
    bool is_found = false;

    if (!table_find(headers, STR("x-death"), &deaths) || deaths.tag != 'A')
        return false;
    table_iter_init(&iter, deaths.bytes);
    for (uint32_t i = 0; array_next(&iter, &death); i++)
        if (death.tag == 'F' && table_find_longstr(death.bytes, STR("queue"), &name) &&
            str_equals(name, queue)) {
            *out = death.bytes;
            *newest = is_found ? *newest : i;
            is_found = true;
        }
    return is_found;
}

static bool is_name(struct str text)
{
    return text.len <= UINT8_MAX;
}

/* A message that was published with an x-death of its own gets no x-first-death-queue when it dies. */
static bool find_home(struct str headers, struct str *queue)
{
    return table_find_longstr(headers, STR("x-first-death-queue"), queue) ||
           table_find_longstr(headers, STR("x-last-death-queue"), queue);
}

/* It says again what it said when it came to that queue. */
static bool send_back(const struct message_copy *copy, struct chosen_message *out)
{
    struct content_props props;
    struct table_value keys;
    struct table_value key;
    struct table_iter iter;
    struct str death;
    struct str exchange;
    uint32_t index = 0;

    if (content_props_parse(copy->properties, &props) != 0 ||
        !find_home(props.headers, &out->queue) ||
        !find_first_death(props.headers, out->queue, &death, &index))
        return false;
    out->is_named_by_publisher = index >= copy->trusted_deaths;
    if (table_find_longstr(death, STR("exchange"), &exchange) && is_name(exchange))
        out->draft.exchange = exchange;
    if (!table_find(death, STR("routing-keys"), &keys) || keys.tag != 'A')
        return true;
    table_iter_init(&iter, keys.bytes);
    if (array_next(&iter, &key) && key.tag == 'S' && is_name(key.bytes))
        out->draft.routing_key = key.bytes;
    return true;
}

/* ---- where to ---- */

static void send_to_exchange(const struct job_choice *choice, struct message_draft *draft)
{
    draft->exchange = text_of(choice, "to_exchange");
    if (json_object_get(choice->order, "routing_key"))
        draft->routing_key = text_of(choice, "routing_key");
}

bool job_chooses(const struct job_choice *choice, const struct browsed_message *message,
                 struct chosen_message *out)
{
    const struct message_copy *copy = message->copy;

    if (message->logged.entry.body != 0) {
        *out = (struct chosen_message){.place = message->place,
                                       .logged = message->logged,
                                       .queue = text_of(choice, "to_queue")};
        return true;
    }
    if (!is_meant(choice, message))
        return false;
    *out = (struct chosen_message){
        .place = message->place,
        .draft = {copy->exchange, copy->routing_key, copy->properties, copy->body},
        .is_stored = message->is_stored,
    };
    if (choice->action == JOB_RETURN_DEAD_LETTERS)
        return send_back(copy, out);
    if (choice->action == JOB_REQUEUE)
        out->queue = choice->queue;
    else if (json_object_get(choice->order, "to_queue"))
        out->queue = text_of(choice, "to_queue");
    else if (job_publishes(choice->action))
        send_to_exchange(choice, &out->draft);
    return true;
}

/* ---- permissions ---- */

/* The messages of an exchange are meant for others too, so only a user who could delete the exchange may change them. */
static int check_source(const struct job_choice *choice, const struct mandate *mandate,
                        struct refusal *refusal)
{
    struct str exchange = text_of(choice, "exchange");

    if (exchange.len == 0)
        return mandate_check_reading(mandate, choice->queue, refusal);
    if (mandate_check_exchange(mandate, PERMISSION_READ, exchange, &BROWSE_ANY_TOPIC, refusal) != 0)
        return ERR_REFUSED;
    return mandate_check_exchange(mandate, PERMISSION_CONFIGURE, exchange, NULL, refusal);
}

/* The way to a named queue is the default exchange, whose name is "". */
int job_check_rights(const struct job_choice *choice, const struct mandate *mandate,
                     struct refusal *refusal)
{
    if (mandate_check(mandate, refusal) != 0 || check_source(choice, mandate, refusal) != 0)
        return ERR_REFUSED;
    if (!job_publishes(choice->action))
        return 0;
    return mandate_check_writing(mandate, text_of(choice, "to_exchange"), NULL, refusal);
}

/* A message that returns to its own queue, or to a fork of it, claims nothing new. The address of a dead letter is always new:
 * it comes from x-death, which any publisher can write. */
static bool claims_nothing_new(const struct job_choice *choice, const struct chosen_message *chosen)
{
    if (!job_publishes(choice->action) || choice->action == JOB_FORK)
        return true;
    return choice->action != JOB_RETURN_DEAD_LETTERS && chosen->queue.data &&
           str_equals(chosen->queue, choice->queue);
}

int job_check_message(const struct job_choice *choice, const struct mandate *mandate,
                      const struct chosen_message *chosen, struct refusal *refusal)
{
    if (claims_nothing_new(choice, chosen))
        return 0;
    return mandate_check_writing(mandate, chosen->draft.exchange, &chosen->draft.routing_key,
                                 refusal);
}
