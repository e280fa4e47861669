/* SPDX-License-Identifier: Apache-2.0 */
/* Turn by turn, as a call to the catalog's shard; each change of an import is a request like that
 * of a client. */
#include "broker/control/import.h"

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/exchange/divided.h"
#include "broker/ops/import_barrier.h"
#include "broker/ops/operation_exchange.h"
#include "broker/ops/operation_queue.h"
#include "broker/ops/operation_setting.h"
#include "broker/ops/operation_vhost.h"
#include "core/catalog/command_codec.h"
#include "io/call.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* A full disk is waited for so long. */
#define TIMEOUT_MS 120000U

/* Owner: who asked, or when he has given up the call. Freed by: its owner. */
struct import_call {
    struct call call;
    char by[256];          /* the user who wants it; "": the broker itself */
    struct import import;  /* what is to be written down */
    struct lines left_out; /* what could not be made */
    uint32_t next;         /* piece to be written down, then to be applied */
    uint32_t part;         /* of that piece, while it is written down */
    uint32_t written;      /* settings so far; each has this count as its number */
    bool waits;            /* the next piece is applied when all requests have ended */
    bool drops;            /* pieces are only deleted */
    uint32_t under_way;    /* requests that have not ended, and 1 while there are pieces */
    uint32_t held; /* So many of them end only after the last piece (ops/import_barrier.h). */
    int status;    /* the first failure */
};

static void free_call(struct import_call *self)
{
    import_free(&self->import);
    lines_fini(&self->left_out);
    mem_free(self);
}

static void on_given_up(struct call *call)
{
    free_call(CONTAINER_OF(call, struct import_call, call));
}

/* One request, or the walk over the pieces. */
static void end_one(struct import_call *self)
{
    if (--self->under_way == 0)
        call_end(&self->call, self->status);
}

static void apply_step(struct call *call, struct shard *shard);

/* A piece builds on what came before. In a cluster that is in the catalog only when its requests have ended.
 * Those that are held come before the piece's deletion, which is waited for. */
static void apply_next(struct import_call *self, struct broker_shard *here)
{
    self->waits = here->node->agreed && self->under_way > 1 + self->held;
    if (!self->waits)
        call_go_on(&self->call, here->shard, apply_step);
}

/* ---- requests ---- */

static struct operation begin_one(struct import_call *self, operation_step done)
{
    self->under_way++;
    return (struct operation){.by = {.name = str_from_c(self->by)}, .done = done, .context = self};
}

static void on_made(struct operation *operation, struct broker_shard *here)
{
    struct import_call *self = operation->context;
    bool waits = self->waits; /* else this may be the end of `self` */

    if (operation->refusal.code == REFUSAL_INTERNAL_ERROR)
        self->status = ERR_STOPPED; /* the log has failed, or the cluster has no majority */
    else if (operation->refusal.code != 0)
        lines_add(&self->left_out, "%s", operation->refusal.text);
    end_one(self);
    if (waits)
        apply_next(self, here);
}

static void on_setting_changed(struct operation *operation, struct broker_shard *here)
{
    const struct setting_change *change = CONTAINER_OF(operation, struct setting_change, operation);
    struct import_call *self = operation->context;

    self->held -= import_barrier_holds(change->setting.kind);
    if (change->status == CATALOG_NO_USER)
        lines_add(&self->left_out, "user '%.*s' was deleted meanwhile",
                  STR_ARG(change->setting.name));
    else if (change->status == CATALOG_NO_VHOST)
        lines_add(&self->left_out, "vhost '%.*s' was deleted meanwhile", STR_ARG(change->vhost));
    on_made(operation, here);
}

static void change_setting(struct import_call *self, struct broker_shard *here,
                           const struct catalog_command *command)
{
    const struct setting_change change = {
        .operation = begin_one(self, on_setting_changed),
        .vhost = command->vhost,
        .setting = command->setting,
        .is_deletion = command->kind == CATALOG_SETTING_DELETE,
    };

    self->held += import_barrier_holds(command->setting.kind);
    setting_change_start(here, &change);
}

static void declare_exchange(struct import_call *self, struct broker_shard *here,
                             struct vhost *vhost, const struct catalog_exchange_declare *wanted)
{
    const struct exchange_declare declare = {
        .operation = begin_one(self, on_made),
        .vhost = vhost,
        .name = wanted->name,
        .type = str_from_c(exchange_type_name(wanted->type)),
        .arguments = wanted->arguments,
        .durable = wanted->durable,
        .auto_delete = wanted->auto_delete,
        .internal = wanted->internal,
        .is_of_import = true,
    };
    exchange_declare_start(here, &declare);
}

static void declare_queue(struct import_call *self, struct broker_shard *here, struct vhost *vhost,
                          const struct catalog_queue_declare *wanted)
{
    const struct queue_declare declare = {
        .operation = begin_one(self, on_made),
        .vhost = vhost,
        .name = wanted->name,
        .arguments = wanted->arguments,
        .durable = wanted->durable,
        .auto_delete = wanted->auto_delete,
        .is_of_import = true,
    };
    queue_declare_start(here, &declare);
}

static void on_bound(struct operation *operation, struct broker_shard *here)
{
    struct settings_watcher *watcher = here->node->settings_watcher;

    if (watcher && operation->refusal.code == REFUSAL_NONE)
        watcher->imported(watcher, here, CONTAINER_OF(operation, struct bind, operation));
    on_made(operation, here);
}

static void bind_ends(struct import_call *self, struct broker_shard *here, struct vhost *vhost,
                      const struct catalog_binding *wanted)
{
    const struct bind request = {
        .operation = begin_one(self, on_bound),
        .vhost = vhost,
        .source = wanted->source,
        .destination = wanted->destination,
        .routing_key = wanted->routing_key,
        .arguments = wanted->arguments,
        .is_to_exchange = wanted->kind == DESTINATION_EXCHANGE,
    };
    bind_start(here, &request);
}

static void make_in_vhost(struct import_call *self, struct broker_shard *here,
                          const struct catalog_command *command)
{
    struct vhost *vhost = catalog_find_vhost(here->node->catalog, command->vhost);

    if (!vhost)
        lines_add(&self->left_out, "vhost '%.*s' was deleted meanwhile", STR_ARG(command->vhost));
    else if (command->kind == CATALOG_EXCHANGE_DECLARE)
        declare_exchange(self, here, vhost, &command->exchange_declare);
    else if (command->kind == CATALOG_QUEUE_DECLARE)
        declare_queue(self, here, vhost, &command->queue_declare);
    else if (command->kind == CATALOG_BIND)
        bind_ends(self, here, vhost, &command->binding);
}

/* A vhost's metadata, if it has any, is the command behind the one that adds it. */
static struct str peek_metadata(struct cursor rest, struct str vhost)
{
    struct catalog_command_scratch scratch;
    struct catalog_command next;

    if (import_next_command(&rest, &next, &scratch) && next.kind == CATALOG_SETTING_PUT &&
        next.setting.kind == SETTING_VHOST && str_equals(next.vhost, vhost))
        return next.setting.value;
    return STR("");
}

/* `rest` has the commands that follow in the piece. */
static void make(struct import_call *self, struct broker_shard *here,
                 const struct catalog_command *command, struct cursor rest)
{
    if (command->kind == CATALOG_VHOST_ADD) {
        const struct vhost_add add = {.operation = begin_one(self, on_made),
                                      .name = command->vhost,
                                      .metadata = peek_metadata(rest, command->vhost)};
        vhost_add_start(here, &add);
    } else if (command->kind == CATALOG_SETTING_PUT) {
        change_setting(self, here, command);
    } else {
        make_in_vhost(self, here, command);
    }
}

/* ---- pieces ---- */

struct piece_name {
    char text[24];
};

/* Nodes of a cluster may import at the same time, so each has its own pieces. */
static struct str name_piece(struct piece_name *name, const struct node *node, uint32_t number)
{
    if (node->agreed && node->home != 0)
        (void)snprintf(name->text, sizeof name->text, "%u@%u", number, node->home);
    else
        (void)snprintf(name->text, sizeof name->text, "%u", number);
    return str_from_c(name->text);
}

/* Those that this node has left have numbers without a gap. False: there are none. */
static bool find_pieces(const struct node *node, const struct setting_set *settings,
                        uint32_t *first, bool *has_last)
{
    const struct setting *piece;
    struct hamt_iter iter;

    *first = UINT32_MAX;
    *has_last = false;
    settings_iter_init(&iter, settings, SETTING_IMPORT);
    while ((piece = setting_next(&iter))) {
        struct piece_name name;
        uint32_t number;
        bool is_last;
        (void)snprintf(name.text, sizeof name.text, "%.*s", STR_ARG(piece->name));
        number = (uint32_t)strtoul(name.text, NULL, 10);
        if (!str_equals(piece->name, name_piece(&name, node, number)))
            continue;
        *first = MIN(*first, number);
        (void)import_piece_read(piece->value, &is_last);
        *has_last |= is_last;
    }
    return *first != UINT32_MAX;
}

static const struct setting *find_piece(const struct node *node, uint32_t number)
{
    struct piece_name name;

    return settings_find(catalog_working_settings(node->catalog), SETTING_IMPORT,
                         name_piece(&name, node, number), STR(""));
}

/* The bytes of the `count` parts from the setting `first` on. The caller frees them. */
static struct writer join_parts(const struct node *node, uint32_t first, uint32_t count)
{
    size_t size = (size_t)count * SETTING_VALUE_MAX;
    struct writer joined = writer_of(mem_alloc(size), size);
    const struct setting *part;

    for (uint32_t i = 0; i < count && (part = find_piece(node, first + i)); i++) {
        struct str bytes = import_part_read(part->value);
        writer_bytes(&joined, bytes.data, bytes.len);
    }
    return joined;
}

/* Apply a piece and delete it, in this turn. */
static void apply_piece(struct import_call *self, struct broker_shard *here,
                        const struct setting *piece, uint32_t number)
{
    uint32_t parts = import_part_read_count(piece->value);
    struct writer joined = parts > 0 ? join_parts(here->node, number, parts) : (struct writer){0};
    struct cursor commands = parts > 0 ? cursor_of(joined.start, writer_len(&joined))
                                       : import_piece_read(piece->value, NULL);
    struct catalog_command deletion = {.kind = CATALOG_SETTING_DELETE,
                                       .setting = {.kind = SETTING_IMPORT, .name = piece->name}};
    struct catalog_command_scratch scratch;
    struct catalog_command command;

    while (!self->drops && import_next_command(&commands, &command, &scratch))
        make(self, here, &command, commands);
    if (commands.failed)
        lines_add(&self->left_out, "piece %.*s of the import cannot be read", STR_ARG(piece->name));
    change_setting(self, here, &deletion);
    mem_free(joined.start);
}

static void apply_step(struct call *call, struct shard *shard)
{
    struct import_call *self = CONTAINER_OF(call, struct import_call, call);
    struct broker_shard *here = broker_of(shard);
    uint32_t number = self->next++;
    const struct setting *piece = find_piece(here->node, number);

    if (shard->stopping)
        self->status = ERR_STOPPED;
    if (self->status != 0 || !piece) {
        end_one(self);
        return;
    }
    apply_piece(self, here, piece, number);
    apply_next(self, here);
}

static void write_part(struct import_call *self, struct broker_shard *here)
{
    const struct import_piece *piece = &self->import.pieces[self->next];
    size_t size = MIN((size_t)piece->bytes + 64, SETTING_VALUE_MAX);
    uint32_t part = self->part++;
    struct writer w = writer_of(mem_alloc(size), size);
    struct piece_name name;
    struct catalog_command put = {
        .kind = CATALOG_SETTING_PUT,
        .setting = {.kind = SETTING_IMPORT,
                    .name = name_piece(&name, here->node, self->written++)}};

    if (self->part >= import_piece_count_parts(piece)) {
        self->part = 0;
        self->next++;
    }
    import_piece_write(piece, part, self->next == self->import.count, &w);
    put.setting.value = str_of(w.start, writer_len(&w));
    change_setting(self, here, &put);
    mem_free(w.start);
}

/* One that was interrupted before the last piece was written is dropped by the next start. */
static void write_step(struct call *call, struct shard *shard)
{
    struct import_call *self = CONTAINER_OF(call, struct import_call, call);

    if (shard->stopping) {
        self->status = ERR_STOPPED;
        end_one(self);
        return;
    }
    do {
        write_part(self, broker_of(shard));
    } while (self->next < self->import.count && call_has_time(shard));
    if (self->next < self->import.count) {
        call_go_on(call, shard, write_step);
        return;
    }
    self->next = 0;
    apply_next(self, broker_of(shard));
}

static void begin_step(struct call *call, struct shard *shard)
{
    struct import_call *self = CONTAINER_OF(call, struct import_call, call);
    const struct node *node = broker_of(shard)->node;
    uint32_t first;
    bool has_last;

    if (find_pieces(node, catalog_working_settings(node->catalog), &first, &has_last)) {
        self->status = ERR_IN_USE;
        end_one(self);
        return;
    }
    write_step(call, shard);
}

/* ---- from other threads ---- */

static int run(struct node *node, struct import_call *self, call_step *first,
               struct lines *left_out)
{
    bool awaits_queues = self->import.awaits_queues;
    int rc;

    self->left_out = *left_out;
    *left_out = (struct lines){0};
    self->call.ended = on_given_up;
    self->under_way = 1;
    rc = call_wait(&self->call, node->shards->shards[CATALOG_SHARD], first, TIMEOUT_MS);
    if (rc == -ETIMEDOUT)
        return rc;
    *left_out = self->left_out;
    self->left_out = (struct lines){0};
    free_call(self);
    if (rc == 0 && !awaits_queues)
        node_follow_divisions(node);
    return rc;
}

int import_run(struct node *node, const struct identity *by, struct import *import,
               struct lines *left_out)
{
    struct import_call *self;

    if (import->count == 0)
        return 0;
    self = mem_alloc_zero(sizeof *self);
    if (by)
        snprintf(self->by, sizeof self->by, "%s", identity_text(by));
    self->import = *import;
    *import = (struct import){0};
    return run(node, self, begin_step, left_out);
}

int import_resume(struct node *node)
{
    struct import_call *self;
    struct reclaim_pin pin;
    struct lines left_out = {0};
    uint32_t first;
    bool has_last;
    bool is_there;
    int rc;

    reclaim_pin(node->reclaim, &pin);
    is_there = find_pieces(node, catalog_settings(node->catalog), &first, &has_last);
    reclaim_unpin(node->reclaim, &pin);
    if (!is_there)
        return 0;
    log_info("found an interrupted definitions import", "now='%s'",
             has_last ? "it is being completed" : "it had not begun and is dropped");
    self = mem_alloc_zero(sizeof *self);
    self->next = first;
    self->drops = !has_last;
    rc = run(node, self, apply_step, &left_out);
    if (rc == 0 && left_out.count > 0)
        log_warn("parts of the interrupted definitions import were skipped; import them again",
                 "count=%u first='%.*s'", left_out.count, STR_ARG(lines_end(&left_out)));
    lines_fini(&left_out);
    return rc;
}
