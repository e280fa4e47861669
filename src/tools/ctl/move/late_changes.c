/* SPDX-License-Identifier: Apache-2.0 */
/* The record has each object that both brokers have had. If the target lacks such an object, it was deleted there. */
#include "tools/ctl/move/late_changes.h"

#include "base/escape.h"
#include "base/text.h"
#include "tools/ctl/move/backlogs.h"
#include "tools/ctl/move/forwarding.h"
#include "tools/ctl/move/survey.h"
#include "tools/ctl/move/topology.h"

#include <stdlib.h>

#define FULL_IMPORT "full import"
/* A full import is checked against the first rows of `kinds`, from the vhosts to the policies. */
#define REPLACEABLE_KINDS 5U
/* A digest is stored as a JSON number, so it is cut to 48 bits, which a double holds exactly. */
#define DIGEST_SHIFT 16U
#define BINDING_ENDS "source destination destination_type routing_key"

/* A fate is a definition's state at the target. The numbered values are stored (record.h), so they must not change. */
enum fate { FATE_MISSING = 0, FATE_PRESENT = 1, FATE_DELETED = 2, FATE_CONFLICT };

struct kind {
    const char *list;
    const char *title;
    const char *identity; /* These two are members, with spaces between them. */
    const char *content;  /* NULL for the kinds that messages need */
    bool grants_access;
};

/* An object depends only on objects of earlier kinds. */
static const struct kind kinds[] = {
    {"vhosts", "Vhost", "name", NULL, false},
    {"users", "User", "name", "password_hash tags", true},
    {"permissions", "The permission of", "user", "configure write read", true},
    {"topic_permissions", "A topic permission of", "user exchange", "write read", true},
    {"policies", "Policy", "name", "pattern apply-to priority definition", false},
    {"parameters", "Parameter", "component name", "", false},
    {"global_parameters", "Global parameter", "name", "", false},
    {"exchanges", "Exchange", "name", NULL, false},
    {"queues", "Queue", "name", NULL, false},
    {"bindings", "Binding", BINDING_ENDS " arguments", NULL, false},
};

/* Owner: the stack. Freed by: comparison_fini. */
struct comparison {
    struct move *move;
    json_t *exchanges; /* These two are indexes (objects.h) of the source. */
    json_t *queues;
    json_t *forwardings; /* only of an export */
    json_t *fates;       /* of the objects that were judged, by fate_key */
    const struct kind *kind;
    json_t *present; /* one broker's objects of this kind, by identity_of; usually the target's */
};

static struct comparison comparison_of(struct move *move)
{
    return (struct comparison){.move = move,
                               .exchanges = objects_index(move_defined(move, "exchanges")),
                               .queues = objects_index(move->survey.queues),
                               .fates = json_object(),
                               .present = json_object()};
}

static void comparison_fini(struct comparison *self)
{
    json_decref(self->exchanges);
    json_decref(self->queues);
    json_decref(self->forwardings);
    json_decref(self->fates);
    json_decref(self->present);
}

static bool is_kind(const struct comparison *self, const char *list)
{
    return strcmp(self->kind->list, list) == 0;
}

/* ---- telling objects apart ---- */

/* Returns a text that is equal for objects that agree in these members. It lasts as long as the move. The definitions
 * of a single vhost do not name it. */
static const char *fingerprint(struct move *move, const json_t *object, const char *names)
{
    json_t *values = json_pack("[s]", move->options.vhost ? move->options.vhost
                                                          : json_string_in(object, "vhost"));
    struct str members = str_from_c(names);
    const char *copy;
    char *text;

    while (members.len > 0) {
        struct str member = text_cut(&members, ' ');
        json_array_append(values, json_object_getn(object, member.data, member.len));
    }
    text = json_dumps(values, JSON_COMPACT | JSON_SORT_KEYS);
    copy = arena_copy(&move->target.arena, str_from_c(text)).data;
    free(text);
    json_decref(values);
    return copy;
}

/* The definitions lack the built-in exchanges, which are named after their types. */
static bool has_source_of_type(const struct comparison *self, const json_t *binding,
                               struct str types)
{
    struct str type = str_from_c(json_string_in(binding, "source"));

    if (!text_skip(&type, STR("amq.")))
        type = str_from_c(json_string_in(objects_find(self->exchanges, binding, "source"), "type"));
    return str_has_word(types, type);
}

/* A forwarding copies a binding without the arguments by which its exchange does not route. */
static const char *identity_of(const struct comparison *self, const json_t *object)
{
    bool ignores_arguments =
        is_kind(self, "bindings") && has_source_of_type(self, object, STR("direct fanout topic"));

    return fingerprint(self->move, object, ignores_arguments ? BINDING_ENDS : self->kind->identity);
}

/* The name lasts as long as the move or the object. */
static const char *name_of(const struct comparison *self, const json_t *object)
{
    if (!is_kind(self, "bindings"))
        return json_string_in(object, json_object_get(object, "user") ? "user" : "name");
    return arena_print(&self->move->target.arena, "%s' from '%s' to '%s",
                       json_string_in(object, "routing_key"), json_string_in(object, "source"),
                       json_string_in(object, "destination"))
        .data;
}

/* Returns what a report needs. The caller owns it. */
static json_t *as_named(const struct comparison *self, const json_t *object)
{
    return json_pack("{s:s, s:O*}", "name", name_of(self, object), "vhost",
                     json_object_get(object, "vhost"));
}

/* ---- judging ---- */

static void record_fate(const struct comparison *self, const json_t *object, enum fate fate)
{
    record_set(self->move, self->kind->list, json_string_in(object, "vhost"),
               identity_of(self, object), json_integer(fate));
}

/* The record has this digest of each user and permission as both brokers last had it. */
static json_int_t digest_of(const struct comparison *self, const json_t *object)
{
    const char *content = fingerprint(self->move, object, self->kind->content);

    return (json_int_t)(str_hash(str_from_c(content), 0) >> DIGEST_SHIFT) | 1;
}

static const char *digest_kind(const struct comparison *self)
{
    return arena_print(&self->move->target.arena, "imported %s", self->kind->list).data;
}

static void record_digest(const struct comparison *self, const json_t *object)
{
    if (self->kind->grants_access)
        record_set(self->move, digest_kind(self), json_string_in(object, "vhost"),
                   identity_of(self, object), json_integer(digest_of(self, object)));
}

/* Returns 0 if no earlier run has imported the object. */
static json_int_t recorded_digest(const struct comparison *self, const json_t *object)
{
    return json_integer_value(record_get(
        self->move, digest_kind(self), json_string_in(object, "vhost"), identity_of(self, object)));
}

static void index_objects(struct comparison *self, const json_t *definitions)
{
    json_object_clear(self->present);
    FOR_EACH_OBJECT (object, json_object_get(definitions, self->kind->list))
        json_object_set(self->present, identity_of(self, object), object);
}

static const char *fate_key(const struct comparison *self, const char *list, const char *vhost,
                            const char *name)
{
    return arena_print(&self->move->target.arena, "%s %zu %s%s", list, strlen(vhost), vhost, name)
        .data;
}

static bool has_fate(const struct comparison *self, const char *list, const char *vhost,
                     const char *name, enum fate fate)
{
    const json_t *known = json_object_get(self->fates, fate_key(self, list, vhost, name));

    return known && json_integer_value(known) == fate;
}

/* Returns true if the object's vhost or user, or an end of a binding, has this fate. */
static bool depends_on(const struct comparison *self, const json_t *object, enum fate fate)
{
    const char *vhost = json_string_in(object, "vhost");
    const char *destinations =
        object_says(object, "destination_type", "queue") ? "queues" : "exchanges";

    return has_fate(self, "vhosts", "", vhost, fate) ||
           has_fate(self, "users", "", json_string_in(object, "user"), fate) ||
           has_fate(self, "exchanges", vhost, json_string_in(object, "source"), fate) ||
           has_fate(self, destinations, vhost, json_string_in(object, "destination"), fate);
}

/* Such an object can go without being deleted. A followed queue does not expire. */
static bool may_have_lapsed(const struct comparison *self, const json_t *object)
{
    return json_is_false(json_object_get(object, "durable")) ||
           object_flag(object, "auto_delete") ||
           (is_kind(self, "queues") &&
            survey_queue_rule(objects_find(self->queues, object, "name"), "expires") &&
            !object_flag(objects_find(self->move->survey.shovels, object, "name"), "is_followed"));
}

/* A forwarding passes our own bindings on by itself. So if an export misses one of those, it was unbound there. */
static bool was_passed_on(const struct comparison *self, const json_t *binding)
{
    return is_kind(self, "bindings") &&
           objects_first(self->forwardings, "vhost", json_string_in(binding, "vhost")) &&
           has_source_of_type(self, binding, STR("direct fanout topic headers match"));
}

/* Without a record, an import could restore a revoked right. A user of the same name may be somebody else. */
static bool needs_operator(const struct comparison *self, const json_t *object)
{
    const struct move *move = self->move;

    return !record_get(move, FULL_IMPORT, move->options.vhost ? move->options.vhost : "", "") ||
           depends_on(self, object, FATE_CONFLICT) || backlogs_policy_would_drop(move, object);
}

static json_int_t recorded_fate(const struct comparison *self, const json_t *object)
{
    return json_integer_value(record_get(
        self->move, self->kind->list, json_string_in(object, "vhost"), identity_of(self, object)));
}

/* Returns true if both brokers had this user or permission after the last move in the other direction. */
static bool was_shared_before_turn(const struct comparison *self, const json_t *object)
{
    const json_t *fate = record_get_opposite(
        self->move, self->kind->list, json_string_in(object, "vhost"), identity_of(self, object));

    return self->kind->grants_access && json_integer_value(fate) == FATE_PRESENT;
}

static enum fate judge_absent(const struct comparison *self, const json_t *object)
{
    json_int_t recorded = recorded_fate(self, object);

    if (depends_on(self, object, FATE_DELETED) || recorded == FATE_DELETED)
        return FATE_DELETED;
    if ((recorded == FATE_PRESENT || was_passed_on(self, object)) &&
        !may_have_lapsed(self, object) && !depends_on(self, object, FATE_MISSING))
        return FATE_DELETED;
    return self->kind->content && needs_operator(self, object) ? FATE_CONFLICT : FATE_MISSING;
}

static bool differ(const struct comparison *self, const json_t *one, const json_t *other)
{
    const char *content = self->kind->content;

    return content && strcmp(fingerprint(self->move, one, content),
                             fingerprint(self->move, other, content)) != 0;
}

static enum fate judge(const struct comparison *self, const json_t *object)
{
    const json_t *twin = json_object_get(self->present, identity_of(self, object));
    enum fate fate = twin ? FATE_PRESENT : judge_absent(self, object);

    if (fate != FATE_CONFLICT)
        record_fate(self, object, fate);
    if (twin && differ(self, object, twin))
        return FATE_CONFLICT;
    if (twin)
        record_digest(self, object);
    return fate;
}

static void note_fate(const struct comparison *self, const json_t *object, enum fate fate)
{
    const char *name = json_string_in(object, "name");

    if (name[0])
        json_object_set_new(self->fates,
                            fate_key(self, self->kind->list, json_string_in(object, "vhost"), name),
                            json_integer(fate));
}

static void report_left_out(const struct comparison *self, const json_t *object, enum fate fate)
{
    json_t *named = as_named(self, object);

    if (fate == FATE_DELETED)
        report_note(&self->move->report, PART_STAYS, named,
                    "These %s were deleted at the new broker, and are not imported again",
                    self->kind->list);
    else
        report_warn(&self->move->report, PART_STAYS, named,
                    "These %s are missing or different at the new broker. Set them there, or "
                    "import all definitions again with --no-messages",
                    self->kind->list);
    json_decref(named);
}

/* Returns false for an object that was deleted at the target. */
static bool sort_object(void *context, json_t *object)
{
    const struct comparison *self = context;
    struct survey *survey = &self->move->survey;
    enum fate fate = judge(self, object);

    note_fate(self, object, fate);
    if (fate == FATE_MISSING)
        json_array_append(json_object_get(survey->missing, self->kind->list), object);
    else if (fate == FATE_DELETED && is_kind(self, "queues"))
        objects_put(survey->deleted_queues, object);
    else if (fate != FATE_PRESENT)
        report_left_out(self, object, fate);
    return fate != FATE_DELETED;
}

/* Definitions may lack what is transient, and listings what is new or down. The caller owns the result, if any. */
static json_t *read_target(struct move *move)
{
    static const char *const listings[][2] = {
        {"exchanges", "vhost,name"}, {"queues", "vhost,name"}, {"bindings", NULL}};
    json_t *all = side_get_definitions(&move->target, move->options.vhost);

    for (size_t i = 0; all && i < ARRAY_LEN(listings); i++) {
        json_t *listed =
            side_get(&move->target, listings[i][0], move->options.vhost, listings[i][1]);

        if (!listed) {
            json_decref(all);
            return NULL;
        }
        json_array_extend(listed, json_object_get(all, listings[i][0]));
        json_object_set_new(all, listings[i][0], listed);
    }
    /* The record finds a policy by its vhost, which the definitions of a single vhost do not name. */
    if (move->options.vhost)
        FOR_EACH_OBJECT (policy, json_object_get(all, "policies"))
            json_object_set_new(policy, "vhost", json_string(move->options.vhost));
    return all;
}

static bool is_forwarding(void *context, json_t *parameter)
{
    (void)context;
    return forwarding_owns(json_string_in(parameter, "name"));
}

/* A dry run goes on without the comparison. */
static int complain_of_target(struct move *move)
{
    if (!move->options.is_dry_run)
        return side_complain(&move->target, "read the definitions of");
    report_warn(&move->report, PART_UNSEEN, NULL,
                "The definitions of the new broker cannot be read, and are not compared: %s",
                move->target.error);
    return EXIT_SUCCESS;
}

/* They are not removed, since an operator may have unbound the old queue only because its consumers have moved. */
static void report_stale_bindings(struct move *move, const json_t *target)
{
    struct comparison self = comparison_of(move);
    json_t *seen = json_object();

    self.kind = &kinds[ARRAY_LEN(kinds) - 1];
    FOR_EACH_OBJECT (binding, move->survey.bindings)
        json_object_set_new(seen, identity_of(&self, binding), json_true());
    FOR_EACH_OBJECT (binding, move_defined(move, "bindings"))
        json_object_set_new(seen, identity_of(&self, binding), json_true());
    FOR_EACH_OBJECT (binding, json_object_get(target, "bindings")) {
        const char *identity = identity_of(&self, binding);
        json_t *named;

        if (json_object_get(seen, identity) || !objects_find(self.queues, binding, "destination") ||
            !record_get(move, "bindings", json_string_in(binding, "vhost"), identity))
            continue;
        json_object_set_new(seen, identity, json_true());
        named = as_named(&self, binding);
        report_warn(&move->report, PART_CHANGES, named,
                    "These bindings were deleted at the old broker, but the new one still has "
                    "them%s. Unbind them there unless they are wanted",
                    move->options.is_export ? "" : ", and --follow may copy them back");
        json_decref(named);
    }
    json_decref(seen);
    comparison_fini(&self);
}

/* Warns of users, permissions and policies that were deleted at the source, but are still at the target. They are not removed
 * there, because the operator may have deleted them only to keep migrated clients off the old broker. */
static void report_stale_settings(struct move *move, const json_t *target)
{
    struct comparison self = comparison_of(move);

    for (self.kind = kinds; self.kind < kinds + REPLACEABLE_KINDS; self.kind++) {
        if (!self.kind->content)
            continue;
        index_objects(&self, move->survey.unfiltered);
        FOR_EACH_OBJECT (object, json_object_get(target, self.kind->list)) {
            json_t *named;

            if (json_object_get(self.present, identity_of(&self, object)) ||
                (recorded_fate(&self, object) != FATE_PRESENT &&
                 !was_shared_before_turn(&self, object)))
                continue;
            record_fate(&self, object,
                        FATE_PRESENT); /* The other command's record ends with this run. */
            named = as_named(&self, object);
            report_warn(&move->report, PART_CHANGES, named,
                        "These %s were deleted at the old broker, but the new one still has them. "
                        "Delete them there unless they are wanted",
                        self.kind->list);
            json_decref(named);
        }
    }
    comparison_fini(&self);
}

/* Until the tap is unbound, the other broker routes to both copies of such a queue. */
static void report_late_queues(const struct comparison *self)
{
    struct move *move = self->move;

    FOR_EACH_OBJECT (queue, json_object_get(move->survey.missing, "queues"))
        if (objects_first(self->forwardings, "vhost", json_string_in(queue, "vhost")))
            report_warn(&move->report, PART_CLIENTS, queue,
                        "These new queues may get the messages of about a second twice");
}

/* ---- what a full import replaces ---- */

/* A rerun must not undo a new password or a revocation at the target. With --no-messages the operator asks for just the
 * source's definitions. A permission that went with its vhost was not revoked. */
static bool target_decides(const struct comparison *self, const json_t *object)
{
    return self->kind->grants_access && self->move->options.with_messages &&
           !depends_on(self, object, FATE_MISSING) &&
           recorded_digest(self, object) == digest_of(self, object);
}

/* Before RabbitMQ 3.9, the tags are one text. */
static bool is_administrator(const json_t *user)
{
    bool has_tag = strstr(json_string_in(user, "tags"), "administrator") != NULL;

    FOR_EACH_OBJECT (tag, json_object_get(user, "tags"))
        has_tag |= str_equals(json_text(tag), STR("administrator"));
    return has_tag;
}

/* Returns false for an object that stays as it is at the target. */
static bool sort_replacement(void *context, json_t *object)
{
    const struct comparison *self = context;
    struct move_report *report = &self->move->report;
    const json_t *twin = json_object_get(self->present, identity_of(self, object));
    bool is_different = !twin || differ(self, object, twin);
    bool stays =
        depends_on(self, object, FATE_DELETED) || (is_different && target_decides(self, object));
    json_t *named = as_named(self, object);

    note_fate(self, object, twin ? FATE_PRESENT : stays ? FATE_DELETED : FATE_MISSING);
    if (stays)
        report_note(report, PART_STAYS, named,
                    "These %s were changed or deleted at the new broker, and stay so. A run with "
                    "--no-messages imports them again",
                    self->kind->list);
    else if (twin && is_administrator(twin) && !is_administrator(object))
        report_warn(report, PART_REPLACED, named,
                    "These administrators of the new broker lose that tag and their passwords, "
                    "because the old broker has users of the same names. Create another one");
    else if (twin && is_different)
        report_note(report, PART_REPLACED, named,
                    "These %s of the new broker are replaced by those of the old one",
                    self->kind->list);
    else if (!twin &&
             (recorded_fate(self, object) != FATE_MISSING || was_shared_before_turn(self, object)))
        report_note(report, PART_REPLACED, named,
                    "These %s were deleted at the new broker, and are imported again",
                    self->kind->list);
    json_decref(named);
    return !stays;
}

int late_changes_check_full_import(struct move *move)
{
    json_t *target = read_target(move);
    struct comparison self;

    if (!target)
        return complain_of_target(move);
    report_stale_bindings(move, target);
    report_stale_settings(move, target);
    self = comparison_of(move);
    for (self.kind = kinds; self.kind < kinds + REPLACEABLE_KINDS; self.kind++) {
        index_objects(&self, target);
        objects_filter(move_defined(move, self.kind->list), sort_replacement, &self);
    }
    comparison_fini(&self);
    json_decref(target);
    return EXIT_SUCCESS;
}

/* ---- what a later run adds ---- */

int late_changes_find(struct move *move)
{
    json_t *target = read_target(move);
    struct comparison self;

    if (!target)
        return complain_of_target(move);
    report_stale_bindings(move, target);
    report_stale_settings(move, target);
    self = comparison_of(move);
    if (move->options.is_export)
        self.forwardings = side_get(&move->source, "parameters/shovel", move->options.vhost, NULL);
    objects_filter(self.forwardings, is_forwarding, NULL);
    move->survey.missing = json_object();
    move->survey.deleted_queues = json_object();
    for (self.kind = kinds; self.kind < kinds + ARRAY_LEN(kinds); self.kind++) {
        index_objects(&self, target);
        json_object_set_new(move->survey.missing, self.kind->list, json_array());
        objects_filter(move_defined(move, self.kind->list), sort_object, &self);
    }
    report_late_queues(&self);
    comparison_fini(&self);
    json_decref(target);
    return EXIT_SUCCESS;
}

/* ---- importing ---- */

static int note_imported(struct move *move, const json_t *definitions, bool names_each)
{
    struct comparison self = comparison_of(move);

    for (self.kind = kinds; self.kind < kinds + ARRAY_LEN(kinds); self.kind++) {
        FOR_EACH_OBJECT (object, json_object_get(definitions, self.kind->list)) {
            const char *vhost = json_string_in(object, "vhost");

            record_fate(&self, object, FATE_PRESENT);
            record_digest(&self, object);
            if (names_each)
                escape_print_line(stdout, "%s '%s%s%s' was missing at the new broker, and is added",
                                  self.kind->title, name_of(&self, object),
                                  vhost[0] ? "' in vhost '" : "", vhost);
        }
    }
    comparison_fini(&self);
    return record_save(move);
}

/* The record is saved first, so that the next run does not take the rest of a failed import for deleted. */
int late_changes_import(struct move *move)
{
    json_t *missing = move->survey.missing;
    int code = record_save(move);

    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        if (json_array_size(json_object_get(missing, kinds[i].list)) == 0)
            json_object_del(missing, kinds[i].list);
    if (code == EXIT_SUCCESS && json_object_size(missing) > 0)
        code = topology_import(move, json_incref(missing));
    return code == EXIT_SUCCESS ? note_imported(move, missing, true) : code;
}

int late_changes_note_full_import(struct move *move)
{
    int code = note_imported(move, move->survey.definitions, false);

    record_set(move, FULL_IMPORT, move->options.vhost ? move->options.vhost : "", "", json_true());
    FOR_EACH_OBJECT (vhost, move_defined(move, "vhosts"))
        record_set(move, FULL_IMPORT, json_string_in(vhost, "name"), "", json_true());
    return code == EXIT_SUCCESS ? record_save(move) : code;
}
