/* SPDX-License-Identifier: Apache-2.0 */
/* Questions and verdicts as JSON. */
#include "admin/request/relayed_user.h"

#include "auth/login/rights.h"

#include <stdio.h>

static json_t *question_write(const struct question *question)
{
    return json_pack("{s:i, s:i, s:o, s:o, s:o, s:o}", "kind", (int)question->kind, "permission",
                     (int)question->permission, "vhost", json_of_text(question->vhost), "resource",
                     json_of_text(question->resource), "name", json_of_text(question->name), "key",
                     json_of_text(question->routing_key));
}

/* Borrows from `json`. False: it is no question about a permission. */
static bool question_read(const json_t *json, struct question *out)
{
    *out = (struct question){
        .kind = (enum question_kind)json_count(json, "kind"),
        .permission = (enum permission)json_count(json, "permission"),
        .vhost = json_text(json_object_get(json, "vhost")),
        .resource = json_text(json_object_get(json, "resource")),
        .name = json_text(json_object_get(json, "name")),
        .routing_key = json_text(json_object_get(json, "key")),
    };
    return out->kind >= QUESTION_VHOST && out->kind <= QUESTION_TOPIC &&
           out->permission <= PERMISSION_READ;
}

json_t *relayed_user_new(const struct caller *caller)
{
    return json_pack("{s:o, s:i, s:I, s:[]}", "name",
                     json_of_text(identity_name(&caller->identity)), "tags", (int)caller->tags,
                     "expires", (json_int_t)rights_expire_s(caller->identity.rights), "verdicts");
}

bool relayed_user_decide(struct rights *rights, json_t *question)
{
    struct question read;

    if (!question_read(question, &read))
        return false;
    if (rights_ask(rights, &read) == VERDICT_UNKNOWN)
        rights_find_out(rights);
    json_object_set_new(question, "may", json_boolean(rights_ask(rights, &read) == VERDICT_YES));
    return true;
}

void relayed_user_add_verdict(json_t *user, const struct caller *caller, json_t *question)
{
    if (relayed_user_decide(caller->identity.rights, question))
        json_array_append(json_object_get(user, "verdicts"), question);
}

void relayed_user_read(const char *text, struct caller *caller)
{
    struct identity *identity = &caller->identity;
    json_t *user = json_loads(text, JSON_ALLOW_NUL, NULL);
    struct str name = json_text(json_object_get(user, "name"));
    const json_t *verdicts = json_object_get(user, "verdicts");

    caller->tags = (unsigned)json_count(user, "tags");
    identity_set_name(identity, name);
    identity->rights = rights_new_relayed(name, json_count(user, "expires"));
    for (size_t i = 0; i < json_array_size(verdicts); i++) {
        const json_t *verdict = json_array_get(verdicts, i);
        bool may = json_is_true(json_object_get(verdict, "may"));
        struct question question;
        if (question_read(verdict, &question))
            rights_settle(identity->rights, &question, may ? VERDICT_YES : VERDICT_NO);
    }
    json_decref(user);
}

void relayed_user_ask(struct request *request)
{
    struct rights *rights = request->caller.identity.rights;
    const struct question *question =
        rights_are_relayed(rights) ? rights_open_question(rights) : NULL;

    if (!question || request->status < 400) /* what has worked must not be repeated */
        return;
    json_decref(request->answer);
    request->answer = question_write(question);
    request->status = RELAYED_QUESTION_STATUS;
}

json_t *relayed_user_exchange(struct rights *rights, const json_t *verdict)
{
    bool may = json_is_true(json_object_get(verdict, "may"));
    const struct question *next;
    struct question answered;

    if (question_read(verdict, &answered))
        rights_answer(rights, &answered, may ? VERDICT_YES : VERDICT_NO);
    next = rights_open_question(rights);
    return next ? question_write(next) : NULL;
}
