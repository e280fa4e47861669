/* SPDX-License-Identifier: Apache-2.0 */
/* A record has the names of the path, the status, and those members of the body that its row lists. The reason of a refusal
 * is left out, because it may quote the body. */
#include "admin/server/request_audit.h"

#include "admin/http/http.h"
#include "admin/json/parameter_secrets.h"
#include "admin/server/audit_actions.h"
#include "base/arena.h"
#include "base/logger/audit.h"
#include "base/text.h"
#include "io/listener.h"

#include <stdlib.h>

/* A record while it is made. Owner: request_audit. */
struct draft_record {
    struct audit_record record;
    size_t detail_count;
    struct arena texts;
};

static void add_detail(struct draft_record *draft, struct str name, struct str value)
{
    if (draft->detail_count < AUDIT_DETAILS_MAX)
        draft->record.details[draft->detail_count++] =
            (struct audit_detail){arena_copy(&draft->texts, name).data, value};
}

static void add_names(struct draft_record *draft, const char *path, const struct str *names)
{
    for (const char *at = strchr(path, '{'); at; at = strchr(at + 1, '{'), names++) {
        struct str word = str_of(at + 1, strcspn(at + 1, "}"));
        if (str_equals(word, STR("vhost")))
            draft->record.vhost = *names;
        else if (str_equals(word, STR("object")))
            draft->record.object = *names;
        else if (word.len > 0)
            add_detail(draft, word, *names);
    }
}

static void add_members(struct draft_record *draft, struct str members, const json_t *body)
{
    while (members.len > 0) {
        struct str name = text_cut(&members, ' ');
        const json_t *value = json_object_getn(body, name.data, name.len);
        char *text;
        if (json_is_string(value)) {
            add_detail(draft, name, json_text(value));
        } else if (value) {
            text = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);
            add_detail(draft, name, arena_copy(&draft->texts, str_from_c(text)));
            free(text);
        }
    }
}

static void describe_action(struct draft_record *draft, const struct audit_action *action,
                            const struct admin_operation *operation, const struct request *request,
                            const struct str *names)
{
    const char *verb = strcmp(operation->method, "DELETE") == 0 ? "delete" : "set";

    draft->record.action = action->method
                               ? action->name
                               : arena_print(&draft->texts, "%s.%s", action->name, verb).data;
    add_names(draft, action->path, names);
    add_members(draft, str_from_c(action->members), request->body);
}

/* A route without a row is named by its method and pattern. */
static void describe_route(struct draft_record *draft, const struct admin_operation *operation,
                           const struct request *request)
{
    draft->record.action =
        arena_print(&draft->texts, "%s %s", operation->method, operation->path).data;
    draft->record.object = str_of(request->address, strcspn(request->address, "?"));
}

static enum audit_outcome outcome_of(unsigned status)
{
    if (status < 400)
        return AUDIT_DONE;
    if (status == 401)
        return AUDIT_REFUSED;
    return status < 500 ? AUDIT_FAILED : AUDIT_UNKNOWN;
}

/* A list for a user over TCP is a text by now (page.h). */
static bool shows_secrets(const struct request *request)
{
    json_t *answer = request->text ? json_loads(request->text, JSON_ALLOW_NUL, NULL)
                                   : json_incref(request->answer);
    json_t *hidden = json_deep_copy(answer);
    bool differs = false;

    if (hidden) {
        parameter_secrets_hide(hidden);
        user_secrets_hide(hidden);
        differs = !json_equal(hidden, answer);
    }
    json_decref(answer);
    json_decref(hidden);
    return differs;
}

static bool is_recorded(const struct audit_action *action, const struct admin_operation *operation,
                        const struct request *request)
{
    if (!action)
        return strcmp(operation->method, "GET") != 0;
    return action->name && (!action->needs_secrets || shows_secrets(request));
}

void request_audit(const struct admin_operation *operation, const struct request *request,
                   const struct str names[REQUEST_NAMES_MAX], struct str node)
{
    const struct caller *caller = &request->caller;
    bool has_logged_in = caller->is_local || (caller->tags & TAG_MANAGEMENT);
    const struct audit_action *action = audit_action_find(operation);
    struct draft_record draft = {0};
    char account[REQUEST_ACCOUNT_MAX];
    char host[INET6_ADDRSTRLEN] = "";
    struct sockaddr_storage peer;

    if (request->is_part || !has_logged_in || !is_recorded(action, operation, request))
        return;
    http_peer(request, &peer);
    if (peer.ss_family != AF_UNSPEC)
        (void)address_host(&peer, host);
    draft.record = (struct audit_record){
        .node = node,
        .user =
            caller->is_local ? request_account(request, account) : identity_name(&caller->identity),
        .address = peer.ss_family == AF_UNSPEC ? "local" : host,
        .via = caller->is_local ? "tool" : "HTTP",
        .outcome = outcome_of(request->status),
        .is_of_client = !caller_is_administrator(caller),
    };
    add_detail(&draft, STR("status"), arena_print(&draft.texts, "%u", request->status));
    if (action)
        describe_action(&draft, action, operation, request, names);
    else
        describe_route(&draft, operation, request);
    audit_write(&draft.record);
    arena_fini(&draft.texts);
}
