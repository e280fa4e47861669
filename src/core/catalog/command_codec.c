/* SPDX-License-Identifier: Apache-2.0 */
/* Catalog commands as bytes. Layout, big-endian:
 *
 *     offset  0         1        2
 *            +---------+--------+-----------+------------------------- - -
 *            | version | kind   | vhost     | body, by kind
 *            | u8 = 1  | u8     | shortstr  |
 *            +---------+--------+-----------+------------------------- - -
 *
 *     kind                  body
 *     1 vhost add           | incarnation u64 |
 *     2 vhost delete        (empty)
 *     3 exchange declare    | incarnation u64 | name shortstr | type u8 | flags u8 | arguments longstr |
 *     4 exchange delete     | name shortstr | flags u8 |
 *     5 queue declare       | incarnation u64 | name shortstr | flags u8 | arguments longstr |
 *                           | with bit 6 of the flags: declarer shortstr | with bit 7: alterations |
 *     6 queues delete       | count u16 | count times: incarnation u64, name shortstr |
 *     7 bind                | kind u8 | source shortstr | destination shortstr | key shortstr
 *     8 unbind                        | arguments longstr |
 *     9 setting put         | kind u8 | name shortstr | second name shortstr | value longstr |
 *     10 setting delete     | kind u8 | name shortstr | second name shortstr |
 *     11 queue group        | incarnation u64 | name shortstr | group (group.c) |
 *   12 queue alter      | incarnation u64 | name shortstr | level u8 | arguments longstr | alterations |
 *
 *   alterations         | count u32, not 0 | last lane u8 | highest level u8 | is converted u8 |
 *                       | former arguments: a longstr with a longstr for each table |
 *
 *     shortstr   u8 length, then that many bytes
 *     longstr    u32 length, then that many bytes; arguments are the entries of an AMQP field table
 *     flags      bit 0 durable, 1 auto-delete, 2 internal (exchange declare only), 3 born short and
 *                4 compatibility level 4.2 or 5 level 4.3 (queue declare only); exchange delete: bit 0 if-unused.
 *                All other bits are 0
 *     type       0 direct, 1 fanout, 2 topic, 3 headers, 4 x-consistent-hash, 5 x-modulus-hash, 6 x-random,
 *                7 x-local-random, 8 x-message-deduplication, 9 x-recent-history, 10 x-delayed-message,
 *                11 x-federation-upstream, 12 x-jms-topic, 13 x-lvc
 *     kind u8    of a binding's destination: 0 queue, 1 exchange; of a setting: enum setting_kind
 *     value      of a setting: the entries of an AMQP field table
 *
 * Invariants of what is read:
 *   1. The body ends where the record ends.
 *   2. Incarnations are 1 .. 2^54. A queue that is not durable may have an ephemeral one, and so is never in the log.
 *   3. Arguments and values pass table_validate().
 *   4. count <= CATALOG_RECORD_QUEUES_MAX, and a value has at most SETTING_VALUE_MAX bytes.
 *   5. The vhost of a setting of the node is "", and so is a second name that its kind does not have.
 *   6. One command, one encoding: bytes that decode are what encoding the command gives again.
 * There is no checksum: the log and the checkpoint have theirs around each record. */
#include "core/catalog/command_codec.h"

#include "core/compatibility.h"
#include "core/table.h"
#include "storage/format/format.h"

#include "base/bug.h"
#include "base/err.h"

#define HEADER_BYTES 2
#define INCARNATION_BYTES 8
#define COUNT_BYTES 2
#define FLAGS_BYTES 1
#define TYPE_BYTES 1
#define LEVEL_BYTES 1
#define ALTERATIONS_BYTES 7

enum {
    FLAG_DURABLE = 1,
    FLAG_AUTO_DELETE = 2,
    FLAG_INTERNAL = 4,
    FLAG_BORN_SHORT = 8,
    LEVEL_SHIFT = 4,
    FLAGS_OF_LEVEL = 3 << LEVEL_SHIFT,
    FLAG_DECLARER = 64,
    FLAG_ALTERED = 128,
    FLAG_IF_UNUSED = 1,
};

/* These numbers are in the format. */
static_assert(EXCHANGE_DIRECT == 0 && EXCHANGE_FANOUT == 1 && EXCHANGE_TOPIC == 2 &&
                  EXCHANGE_HEADERS == 3 && EXCHANGE_CONSISTENT_HASH == 4 &&
                  EXCHANGE_MODULUS_HASH == 5 && EXCHANGE_RANDOM == 6 &&
                  EXCHANGE_LOCAL_RANDOM == 7 && EXCHANGE_DEDUPLICATION == 8 &&
                  EXCHANGE_RECENT_HISTORY == 9 && EXCHANGE_DELAYED == 10 &&
                  EXCHANGE_FEDERATION_UPSTREAM == 11 && EXCHANGE_JMS_TOPIC == 12 &&
                  EXCHANGE_LAST_VALUE == 13 && EXCHANGE_TYPE_COUNT == 14,
              "exchange types keep their numbers");
static_assert(COMPATIBILITY_LEVELS == 3, "a new level needs a new format");
static_assert(DESTINATION_QUEUE == 0 && DESTINATION_EXCHANGE == 1,
              "kinds of destinations keep their numbers");

/* An older program would take the messages of its further lanes for those of a lost queue. */
static bool has_priorities(const struct catalog_queue_declare *queue)
{
    struct table_value value;
    return table_find(queue->arguments, STR("x-max-priority"), &value);
}

uint8_t catalog_command_format(const struct catalog_command *command)
{
    switch ((enum catalog_command_kind)command->kind) {
    case CATALOG_VHOST_ADD:
    case CATALOG_VHOST_DELETE:
    case CATALOG_EXCHANGE_DELETE:
    case CATALOG_QUEUES_DELETE:
    case CATALOG_BIND:
    case CATALOG_UNBIND:
        return 1;
    case CATALOG_EXCHANGE_DECLARE:
        if (!command->exchange_declare.durable ||
            exchange_routes_as(command->exchange_declare.type,
                               command->exchange_declare.arguments) == EXCHANGE_LAST_VALUE)
            return 9;
        if (exchange_routes_as(command->exchange_declare.type,
                               command->exchange_declare.arguments) == EXCHANGE_JMS_TOPIC)
            return 8;
        if (command->exchange_declare.type > EXCHANGE_DELAYED)
            return 5;
        return command->exchange_declare.type > EXCHANGE_HEADERS ? 4 : 1;
    case CATALOG_QUEUE_DECLARE:
        if (queue_name_is_memory(command->queue_declare.name) ||
            command->queue_declare.stores_declarer ||
            command->queue_declare.alterations.count > 0 ||
            command->queue_declare.level == COMPATIBILITY_4_3)
            return 9;
        if (command->queue_declare.is_born_short || command->queue_declare.level != 0)
            return 8;
        if (queue_arguments_type(command->queue_declare.arguments) == QUEUE_STREAM)
            return 6;
        return has_priorities(&command->queue_declare) ? 3 : 1;
    case CATALOG_QUEUE_GROUP:
        return command->queue_group.group->count > GROUP_PLANNED_MAX ? 9 : 5;
    case CATALOG_QUEUE_ALTER:
        return 9;
    case CATALOG_SETTING_PUT:
    case CATALOG_SETTING_DELETE:
        if (command->setting.kind >= SETTING_LAST_LETTERS)
            return 9;
        if (command->setting.kind >= SETTING_QUEUE)
            return 6;
        if (command->setting.kind >= SETTING_MQTT_SESSION)
            return 5;
        return command->setting.kind == SETTING_IMPORT ? 3 : 2;
    }
    return FORMAT_FIRST; /* there is no such command: it cannot be encoded */
}

/* --- Size --- */

static size_t shortstr_size(struct str s)
{
    return 1 + s.len;
}

static size_t longstr_size(struct str s)
{
    return 4 + s.len;
}

static size_t alterations_size(const struct alterations *alterations, struct str former_arguments)
{
    return alterations->count > 0 ? ALTERATIONS_BYTES + longstr_size(former_arguments) : 0;
}

static size_t queue_alter_size(const struct catalog_queue_alter *alter)
{
    return INCARNATION_BYTES + shortstr_size(alter->queue.name) + LEVEL_BYTES +
           longstr_size(alter->arguments) +
           alterations_size(&alter->alterations, alter->former_arguments);
}

static size_t queues_delete_size(const struct catalog_queues_delete *gone)
{
    size_t size = COUNT_BYTES;
    for (size_t i = 0; i < gone->count; i++)
        size += INCARNATION_BYTES + shortstr_size(gone->queues[i].name);
    return size;
}

static size_t binding_size(const struct catalog_binding *binding)
{
    return TYPE_BYTES + shortstr_size(binding->source) + shortstr_size(binding->destination) +
           shortstr_size(binding->routing_key) + longstr_size(binding->arguments);
}

static size_t setting_size(const struct catalog_setting *setting)
{
    return TYPE_BYTES + shortstr_size(setting->name) + shortstr_size(setting->second);
}

static size_t body_size(const struct catalog_command *command)
{
    switch ((enum catalog_command_kind)command->kind) {
    case CATALOG_VHOST_ADD:
        return INCARNATION_BYTES;
    case CATALOG_EXCHANGE_DECLARE:
        return INCARNATION_BYTES + shortstr_size(command->exchange_declare.name) + TYPE_BYTES +
               FLAGS_BYTES + longstr_size(command->exchange_declare.arguments);
    case CATALOG_EXCHANGE_DELETE:
        return shortstr_size(command->exchange_delete.name) + FLAGS_BYTES;
    case CATALOG_QUEUE_DECLARE:
        return INCARNATION_BYTES + shortstr_size(command->queue_declare.name) + FLAGS_BYTES +
               longstr_size(command->queue_declare.arguments) +
               alterations_size(&command->queue_declare.alterations,
                                command->queue_declare.former_arguments) +
               (command->queue_declare.stores_declarer
                    ? shortstr_size(command->queue_declare.declarer)
                    : 0);
    case CATALOG_QUEUES_DELETE:
        return queues_delete_size(&command->queues_delete);
    case CATALOG_QUEUE_ALTER:
        return queue_alter_size(&command->queue_alter);
    case CATALOG_QUEUE_GROUP:
        return INCARNATION_BYTES + shortstr_size(command->queue_group.queue.name) +
               group_size(command->queue_group.group);
    case CATALOG_BIND:
    case CATALOG_UNBIND:
        return binding_size(&command->binding);
    case CATALOG_SETTING_PUT:
        return setting_size(&command->setting) + longstr_size(command->setting.value);
    case CATALOG_SETTING_DELETE:
        return setting_size(&command->setting);
    case CATALOG_VHOST_DELETE:
        break;
    }
    return 0;
}

size_t catalog_command_size(const struct catalog_command *command)
{
    return HEADER_BYTES + shortstr_size(command->vhost) + body_size(command);
}

/* --- Writing --- */

static bool incarnation_is_valid(uint64_t incarnation)
{
    return incarnation > 0 && incarnation <= CATALOG_INCARNATION_MAX;
}

static void write_incarnation(struct writer *w, uint64_t incarnation)
{
    w->failed |= !incarnation_is_valid(incarnation);
    writer_u64(w, incarnation);
}

static void write_queue_incarnation(struct writer *w, uint64_t incarnation)
{
    w->failed |= !incarnation_is_valid(incarnation) && !incarnation_is_ephemeral(incarnation);
    writer_u64(w, incarnation);
}

static void write_arguments(struct writer *w, struct str arguments)
{
    /* A record that cannot be read back costs the data directory; but the walk costs too. */
    DEBUG_BUG_ON(table_validate(arguments) != 0, "arguments to record are no valid table");
    writer_longstr(w, arguments);
}

static void write_exchange_declare(struct writer *w, const struct catalog_exchange_declare *declare)
{
    unsigned flags = (declare->durable ? FLAG_DURABLE : 0U) |
                     (declare->auto_delete ? FLAG_AUTO_DELETE : 0U) |
                     (declare->internal ? FLAG_INTERNAL : 0U);
    w->failed |= (unsigned)declare->type >= EXCHANGE_TYPE_COUNT;
    write_incarnation(w, declare->incarnation);
    writer_shortstr(w, declare->name);
    writer_u8(w, (uint8_t)declare->type);
    writer_u8(w, (uint8_t)flags);
    write_arguments(w, declare->arguments);
}

static void write_exchange_delete(struct writer *w, const struct catalog_exchange_delete *gone)
{
    writer_shortstr(w, gone->name);
    writer_u8(w, gone->if_unused ? FLAG_IF_UNUSED : 0);
}

static void write_alterations(struct writer *w, const struct alterations *alterations,
                              struct str former_arguments)
{
    w->failed |= alterations->count == 0;
    writer_u32(w, alterations->count);
    writer_u8(w, alterations->last_lane);
    writer_u8(w, alterations->highest_level);
    writer_u8(w, alterations->is_converted);
    writer_longstr(w, former_arguments);
}

static void write_queue_alter(struct writer *w, const struct catalog_queue_alter *alter)
{
    write_incarnation(w, alter->queue.incarnation);
    writer_shortstr(w, alter->queue.name);
    writer_u8(w, alter->level);
    write_arguments(w, alter->arguments);
    write_alterations(w, &alter->alterations, alter->former_arguments);
}

static void write_queue_declare(struct writer *w, const struct catalog_queue_declare *declare)
{
    unsigned flags =
        (declare->durable ? FLAG_DURABLE : 0U) | (declare->auto_delete ? FLAG_AUTO_DELETE : 0U) |
        (declare->is_born_short ? FLAG_BORN_SHORT : 0U) | (unsigned)declare->level << LEVEL_SHIFT |
        (declare->stores_declarer ? FLAG_DECLARER : 0U) |
        (declare->alterations.count > 0 ? FLAG_ALTERED : 0U);
    w->failed |= declare->exclusive || declare->owner != 0 ||
                 (declare->durable && incarnation_is_ephemeral(declare->incarnation));
    write_queue_incarnation(w, declare->incarnation);
    writer_shortstr(w, declare->name);
    writer_u8(w, (uint8_t)flags);
    write_arguments(w, declare->arguments);
    if (declare->stores_declarer)
        writer_shortstr(w, declare->declarer);
    if (flags & FLAG_ALTERED)
        write_alterations(w, &declare->alterations, declare->former_arguments);
}

static void write_queues_delete(struct writer *w, const struct catalog_queues_delete *gone)
{
    if (gone->count > CATALOG_RECORD_QUEUES_MAX) {
        w->failed = true;
        return;
    }
    writer_u16(w, (uint16_t)gone->count);
    for (size_t i = 0; i < gone->count; i++) {
        write_queue_incarnation(w, gone->queues[i].incarnation);
        writer_shortstr(w, gone->queues[i].name);
    }
}

static void write_queue_group(struct writer *w, const struct catalog_queue_group *command)
{
    write_incarnation(w, command->queue.incarnation);
    writer_shortstr(w, command->queue.name);
    group_write(w, command->group);
}

static void write_binding(struct writer *w, const struct catalog_binding *binding)
{
    w->failed |= binding->kind != DESTINATION_QUEUE && binding->kind != DESTINATION_EXCHANGE;
    writer_u8(w, (uint8_t)binding->kind);
    writer_shortstr(w, binding->source);
    writer_shortstr(w, binding->destination);
    writer_shortstr(w, binding->routing_key);
    write_arguments(w, binding->arguments);
}

static bool setting_kind_is_known(unsigned kind)
{
    return kind > 0 && kind < SETTING_KINDS;
}

static bool setting_names_are_valid(const struct catalog_command *command)
{
    const struct catalog_setting *setting = &command->setting;
    return (setting_kind_is_of_vhost(setting->kind) || command->vhost.len == 0) &&
           (setting_kind_has_second(setting->kind) || setting->second.len == 0);
}

static void write_setting(struct writer *w, const struct catalog_command *command)
{
    const struct catalog_setting *setting = &command->setting;
    w->failed |= !setting_kind_is_known(setting->kind) || !setting_names_are_valid(command) ||
                 setting->condition != SETTING_ANY || setting->value.len > SETTING_VALUE_MAX;
    writer_u8(w, (uint8_t)setting->kind);
    writer_shortstr(w, setting->name);
    writer_shortstr(w, setting->second);
    if (command->kind == CATALOG_SETTING_PUT)
        write_arguments(w, setting->value);
}

static void write_body(struct writer *w, const struct catalog_command *command)
{
    switch ((enum catalog_command_kind)command->kind) {
    case CATALOG_VHOST_ADD:
        write_incarnation(w, command->vhost_add.incarnation);
        return;
    case CATALOG_VHOST_DELETE:
        return;
    case CATALOG_EXCHANGE_DECLARE:
        write_exchange_declare(w, &command->exchange_declare);
        return;
    case CATALOG_EXCHANGE_DELETE:
        write_exchange_delete(w, &command->exchange_delete);
        return;
    case CATALOG_QUEUE_DECLARE:
        write_queue_declare(w, &command->queue_declare);
        return;
    case CATALOG_QUEUES_DELETE:
        write_queues_delete(w, &command->queues_delete);
        return;
    case CATALOG_QUEUE_GROUP:
        write_queue_group(w, &command->queue_group);
        return;
    case CATALOG_QUEUE_ALTER:
        write_queue_alter(w, &command->queue_alter);
        return;
    case CATALOG_BIND:
    case CATALOG_UNBIND:
        write_binding(w, &command->binding);
        return;
    case CATALOG_SETTING_PUT:
    case CATALOG_SETTING_DELETE:
        write_setting(w, command);
        return;
    }
    w->failed = true;
}

void catalog_command_encode(const struct catalog_command *command, struct writer *w)
{
    w->failed |= command->version != CATALOG_COMMAND_VERSION;
    writer_u8(w, command->version);
    writer_u8(w, command->kind);
    writer_shortstr(w, command->vhost);
    write_body(w, command);
}

/* --- Reading --- */

static uint64_t read_incarnation(struct cursor *in)
{
    uint64_t incarnation = cursor_u64(in);
    in->failed |= !incarnation_is_valid(incarnation);
    return incarnation;
}

static uint64_t read_queue_incarnation(struct cursor *in)
{
    uint64_t incarnation = cursor_u64(in);
    in->failed |= !incarnation_is_valid(incarnation) && !incarnation_is_ephemeral(incarnation);
    return incarnation;
}

/* A number below `limit`. */
static unsigned read_below(struct cursor *in, unsigned limit)
{
    unsigned value = cursor_u8(in);
    in->failed |= value >= limit;
    return value;
}

static unsigned read_flags(struct cursor *in, unsigned known)
{
    unsigned flags = cursor_u8(in);
    in->failed |= (flags & ~known) != 0;
    return flags;
}

static struct str read_arguments(struct cursor *in)
{
    struct str arguments = cursor_longstr(in);
    if (!in->failed)
        in->failed = table_validate(arguments) != 0;
    return arguments;
}

static void read_exchange_declare(struct cursor *in, struct catalog_exchange_declare *out)
{
    out->incarnation = read_incarnation(in);
    out->name = cursor_shortstr(in);
    out->type = (enum exchange_type)read_below(in, EXCHANGE_TYPE_COUNT);
    unsigned flags = read_flags(in, FLAG_DURABLE | FLAG_AUTO_DELETE | FLAG_INTERNAL);
    out->durable = flags & FLAG_DURABLE;
    out->auto_delete = flags & FLAG_AUTO_DELETE;
    out->internal = flags & FLAG_INTERNAL;
    out->arguments = read_arguments(in);
}

static void read_exchange_delete(struct cursor *in, struct catalog_exchange_delete *out)
{
    out->name = cursor_shortstr(in);
    out->if_unused = read_flags(in, FLAG_IF_UNUSED) & FLAG_IF_UNUSED;
}

static void read_alterations(struct cursor *in, struct alterations *out,
                             struct str *former_arguments)
{
    struct cursor tables;

    out->count = cursor_u32(in);
    out->last_lane = cursor_u8(in);
    out->highest_level = (uint8_t)read_below(in, COMPATIBILITY_LEVELS);
    out->is_converted = read_flags(in, 1);
    *former_arguments = cursor_longstr(in);
    tables = cursor_of_str(*former_arguments);
    while (!tables.failed && cursor_left(&tables) > 0)
        (void)read_arguments(&tables);
    in->failed |= tables.failed || out->count == 0;
}

static void read_queue_alter(struct cursor *in, struct catalog_queue_alter *out)
{
    out->queue.incarnation = read_incarnation(in);
    out->queue.name = cursor_shortstr(in);
    out->level = (uint8_t)read_below(in, COMPATIBILITY_LEVELS);
    out->arguments = read_arguments(in);
    read_alterations(in, &out->alterations, &out->former_arguments);
}

static void read_queue_declare(struct cursor *in, struct catalog_queue_declare *out)
{
    out->incarnation = read_queue_incarnation(in);
    out->name = cursor_shortstr(in);
    unsigned flags = read_flags(in, FLAG_DURABLE | FLAG_AUTO_DELETE | FLAG_BORN_SHORT |
                                        FLAGS_OF_LEVEL | FLAG_DECLARER | FLAG_ALTERED);
    out->level = (uint8_t)((flags & FLAGS_OF_LEVEL) >> LEVEL_SHIFT);
    in->failed |= out->level >= COMPATIBILITY_LEVELS;
    out->is_born_short = flags & FLAG_BORN_SHORT;
    out->awaits_group = false;
    out->durable = flags & FLAG_DURABLE;
    out->auto_delete = flags & FLAG_AUTO_DELETE;
    out->arguments = read_arguments(in);
    out->stores_declarer = flags & FLAG_DECLARER;
    out->declarer = out->stores_declarer ? cursor_shortstr(in) : STR("");
    out->alterations = (struct alterations){0};
    out->former_arguments = STR("");
    if (flags & FLAG_ALTERED)
        read_alterations(in, &out->alterations, &out->former_arguments);
    in->failed |= out->durable && incarnation_is_ephemeral(out->incarnation);
}

static void read_queues_delete(struct cursor *in, struct catalog_queues_delete *out,
                               struct catalog_command_scratch *scratch)
{
    size_t count = cursor_u16(in);
    if (count > ARRAY_LEN(scratch->queues)) {
        in->failed = true;
        return;
    }
    *out = (struct catalog_queues_delete){scratch->queues, count};
    for (size_t i = 0; i < count; i++) {
        scratch->queues[i].incarnation = read_queue_incarnation(in);
        scratch->queues[i].name = cursor_shortstr(in);
    }
}

static void read_queue_group(struct cursor *in, struct catalog_queue_group *out,
                             struct catalog_command_scratch *scratch)
{
    out->queue.incarnation = read_incarnation(in);
    out->queue.name = cursor_shortstr(in);
    group_read(in, &scratch->group);
    out->group = &scratch->group;
}

static void read_binding(struct cursor *in, struct catalog_binding *out)
{
    out->kind = (enum destination_kind)read_below(in, DESTINATION_EXCHANGE + 1U);
    out->source = cursor_shortstr(in);
    out->destination = cursor_shortstr(in);
    out->routing_key = cursor_shortstr(in);
    out->arguments = read_arguments(in);
}

static void read_setting(struct cursor *in, struct catalog_command *out)
{
    struct catalog_setting *setting = &out->setting;
    unsigned kind = cursor_u8(in);
    in->failed |= !setting_kind_is_known(kind);
    setting->kind = (enum setting_kind)kind;
    setting->name = cursor_shortstr(in);
    setting->second = cursor_shortstr(in);
    if (out->kind == CATALOG_SETTING_PUT)
        setting->value = read_arguments(in);
    in->failed |= !setting_names_are_valid(out) || setting->value.len > SETTING_VALUE_MAX;
}

static void read_body(struct cursor *in, struct catalog_command *out,
                      struct catalog_command_scratch *scratch)
{
    switch ((enum catalog_command_kind)out->kind) {
    case CATALOG_VHOST_ADD:
        out->vhost_add.incarnation = read_incarnation(in);
        return;
    case CATALOG_VHOST_DELETE:
        return;
    case CATALOG_EXCHANGE_DECLARE:
        read_exchange_declare(in, &out->exchange_declare);
        return;
    case CATALOG_EXCHANGE_DELETE:
        read_exchange_delete(in, &out->exchange_delete);
        return;
    case CATALOG_QUEUE_DECLARE:
        read_queue_declare(in, &out->queue_declare);
        return;
    case CATALOG_QUEUES_DELETE:
        read_queues_delete(in, &out->queues_delete, scratch);
        return;
    case CATALOG_QUEUE_GROUP:
        read_queue_group(in, &out->queue_group, scratch);
        return;
    case CATALOG_QUEUE_ALTER:
        read_queue_alter(in, &out->queue_alter);
        return;
    case CATALOG_BIND:
    case CATALOG_UNBIND:
        read_binding(in, &out->binding);
        return;
    case CATALOG_SETTING_PUT:
    case CATALOG_SETTING_DELETE:
        read_setting(in, out);
        return;
    }
    in->failed = true;
}

int catalog_command_decode(struct str bytes, struct catalog_command *out,
                           struct catalog_command_scratch *scratch)
{
    struct cursor in = cursor_of_str(bytes);
    *out = (struct catalog_command){.version = cursor_u8(&in)};
    out->kind = cursor_u8(&in);
    out->vhost = cursor_shortstr(&in);
    in.failed |= out->version != CATALOG_COMMAND_VERSION;
    read_body(&in, out, scratch);
    if (cursor_is_done(&in))
        return 0;
    *out = (struct catalog_command){0};
    return ERR_CORRUPT;
}
