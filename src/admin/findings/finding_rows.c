/* SPDX-License-Identifier: Apache-2.0 */
/* A row has figures and names only. The node that answers a person adds the sentences (finding_entries.c). */
#include "admin/findings/finding_rows.h"

#include "admin/json/json.h"

#include <math.h>
#include <stdio.h>

#define ID_MAX 17U
#define FIGURE_MAX 9e15

const struct finding_rule *finding_rule_of_row(const json_t *row)
{
    return finding_rule_find(json_string_in(row, "kind"), json_string_in(row, "cause"));
}

uint64_t finding_last_seen(const json_t *row)
{
    return json_object_get(row, "last_seen") ? json_count(row, "last_seen") : FINDING_SEEN_NOW;
}

/* The id is the same on each node, so a finding keeps it when its queue moves. */
static const char *write_id(const struct symptom *symptom, struct str node, char id[ID_MAX])
{
    const struct finding_rule *rule = symptom->rule;
    uint64_t hash = str_hash(symptom->name, str_hash(str_from_c(rule->kind), 0));

    if (symptom->vhost.data)
        hash = str_hash(symptom->vhost, hash);
    if (rule->cause && !rule->cause_may_change)
        hash = str_hash(str_from_c(rule->cause), hash);
    if (rule->object == ABOUT_CERTIFICATE)
        hash = str_hash(node, hash);
    (void)snprintf(id, ID_MAX, "%016llx", (unsigned long long)hash);
    return id;
}

static void set_figure(json_t *evidence, const char *name, double value)
{
    json_object_set_new(evidence, name,
                        strstr(name, "rate") ? json_real(value)
                                             : json_integer(llround(MIN(value, FIGURE_MAX))));
}

static json_t *describe_evidence(const struct finding *finding)
{
    const struct symptom *symptom = &finding->symptom;
    const struct finding_rule *rule = symptom->rule;
    json_t *evidence = json_object();

    for (size_t i = 0; i < RULE_FIGURES && rule->figures[i]; i++)
        set_figure(evidence, rule->figures[i], symptom->figures[i]);
    if (rule->trigger != ON_SIGHT) {
        set_figure(evidence, "total", (double)finding->total);
        set_figure(evidence, "rate", finding->rate);
    }
    if (symptom->note.data)
        json_object_set_new(evidence, rule->object == ABOUT_CONNECTION ? "user" : "error",
                            json_of_text(symptom->note));
    return evidence;
}

static json_t *describe(const struct finding *finding, const char *id, struct str node,
                        int64_t date_offset_s)
{
    const struct symptom *symptom = &finding->symptom;
    const struct finding_rule *rule = symptom->rule;

    return json_pack(
        "{s:s, s:s, s:s*, s:o*, s:o, s:o*, s:I, s:o*, s:o}", "id", id, "kind", rule->kind, "cause",
        rule->cause, "vhost", symptom->vhost.data ? json_of_text(symptom->vhost) : NULL, "name",
        json_of_text(symptom->name), "node", rule->is_seen_by_all ? NULL : json_of_text(node),
        "since", (json_int_t)finding->since_s + date_offset_s, "last_seen",
        finding->has_streak ? NULL : json_integer((json_int_t)finding->seen_s + date_offset_s),
        "evidence", describe_evidence(finding));
}

static bool is_chosen(const struct row_choice *choice, const struct symptom *symptom)
{
    if ((choice->is_for_peer && symptom->rule->is_seen_by_all) ||
        (choice->name.data && !str_equals(choice->name, symptom->name)))
        return false;
    return !choice->vhost.data ||
           (symptom->vhost.data ? str_equals(choice->vhost, symptom->vhost) : !choice->name.data);
}

/* Returns the array of the rows that have this cause and that the same users may see. */
static json_t *group_of(json_t *groups, const struct symptom *symptom)
{
    const struct finding_rule *rule = symptom->rule;
    struct str owner = rule->object == ABOUT_USER         ? symptom->name
                       : rule->object == ABOUT_CONNECTION ? symptom->note
                                                          : symptom->vhost;
    uint64_t key = str_hash_pair(owner.data ? owner : STR(""), (uint64_t)(rule - finding_rules));
    json_t *group = json_object_getn(groups, (const char *)&key, sizeof key);

    if (!group) {
        group = json_array();
        json_object_setn_new_nocheck(groups, (const char *)&key, sizeof key, group);
    }
    return group;
}

json_t *finding_rows_of(const struct tracker *tracker, const struct row_choice *choice,
                        struct str node, int64_t date_offset_s)
{
    json_t *groups = json_object();
    json_t *rows = json_object();
    char id[ID_MAX];

    LIST_FOR_EACH (link, &tracker->active) {
        const struct finding *finding = CONTAINER_OF(link, struct finding, order);
        json_t *group =
            is_chosen(choice, &finding->symptom) ? group_of(groups, &finding->symptom) : NULL;
        json_t *row = json_array_get(group, 0);

        if (row && json_array_size(group) >= choice->limit) {
            json_object_set_new(row, "unlisted",
                                json_integer((json_int_t)json_count(row, "unlisted") + 1));
            if (finding->has_streak)
                json_object_del(row, "last_seen");
        } else if (group) {
            row = describe(finding, write_id(&finding->symptom, node, id), node, date_offset_s);
            json_array_append(group, row);
            json_object_set_new(rows, id, row);
        }
    }
    json_decref(groups);
    return rows;
}

/* The result must not depend on which node merges. */
static bool comes_first(const json_t *row, const json_t *other)
{
    if (finding_last_seen(row) != finding_last_seen(other))
        return finding_last_seen(row) > finding_last_seen(other);
    if (json_count(row, "since") != json_count(other, "since"))
        return json_count(row, "since") < json_count(other, "since");
    return strcmp(json_string_in(row, "node"), json_string_in(other, "node")) < 0;
}

static void add_up(json_t *row, const json_t *other, const char *name)
{
    json_t *evidence = json_object_get(row, "evidence");
    const json_t *more = json_object_get(json_object_get(other, "evidence"), name);

    if (more)
        set_figure(evidence, name,
                   json_number_value(json_object_get(evidence, name)) + json_number_value(more));
}

void finding_rows_merge(json_t *rows, json_t *more)
{
    const char *id;
    json_t *row;

    json_object_foreach(more, id, row)
    {
        json_t *known = json_object_get(rows, id);
        json_t *kept = known && comes_first(known, row) ? known : row;

        if (!finding_rule_of_row(row))
            continue;
        add_up(kept, kept == row ? known : row, "total");
        add_up(kept, kept == row ? known : row, "rate");
        if (known)
            json_object_set_new(kept, "since",
                                json_integer((json_int_t)MIN(json_count(known, "since"),
                                                             json_count(row, "since"))));
        json_object_set(rows, id, kept);
    }
}
