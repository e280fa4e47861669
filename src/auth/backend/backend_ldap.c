/* SPDX-License-Identifier: Apache-2.0 */
/* The directory itself compares the password. What it is asked later is remembered as the entry's name and the password. */
#include "auth/backend/backend_ldap.h"

#include "auth/backend/ldap_query.h"
#include "base/bug.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"

#include <stdio.h>

struct ldap_backend {
    struct auth_backend base;
    struct ldap_backend_settings settings;
    struct ldap_client *client;
    struct arena arena; /* of the queries */
    struct term *queries[QUESTION_TOPIC + 1];
    struct term *tags;
};

/* One question under way. */
struct inquest {
    struct ldap_backend *backend;
    struct answer *answer;
    struct arena arena;
    struct ldap_link link;
    struct ldap_asker asker;
    struct ldap_variable variables[10];
    struct str dn; /* the user's entry */
    struct str password;
};

/* ---- variables ---- */

static void add_variable(struct inquest *self, const char *name, struct str value)
{
    BUG_ON(self->asker.variable_count == ARRAY_LEN(self->variables), "too many LDAP variables");
    self->variables[self->asker.variable_count++] = (struct ldap_variable){name, value};
}

/* "DOMAIN\user" has two more. */
static void add_domain(struct inquest *self, struct str user)
{
    struct str domain = text_cut(&user, '\\');

    if (domain.len == 0 || user.len == 0)
        return;
    add_variable(self, "ad_domain", domain);
    add_variable(self, "ad_user", user);
}

/* Each question has the variables that it has in RabbitMQ. One without a value is not set to "", because
 * "^${client_id}" would then match every name. */
static void set_variables(struct inquest *self, const struct question *question)
{
    bool is_login = question->kind == QUESTION_LOGIN;
    bool is_topic = question->kind == QUESTION_TOPIC;

    add_variable(self, "username", question->user);
    add_domain(self, question->user);
    if (!is_login || question->vhost.len > 0)
        add_variable(self, "vhost", question->vhost);
    if (question->kind == QUESTION_RESOURCE || is_topic) {
        add_variable(self, "resource", question->resource);
        add_variable(self, "name", question->name);
        add_variable(self, "permission", str_from_c(permission_name(question->permission)));
    }
    if (is_topic)
        add_variable(self, "routing_key", question->routing_key);
    if (!is_login && question->client_id.len > 0)
        add_variable(self, is_topic ? "variable_map.client_id" : "client_id", question->client_id);
}

/* Its name is known from now on. */
static void set_dn(struct inquest *self, struct str dn)
{
    const struct ldap_backend_settings *settings = &self->backend->settings;
    const char *groups = settings->groups_base ? settings->groups_base : settings->lookup_base;

    self->dn = dn;
    self->asker.user_dn = dn;
    self->asker.groups_base = groups ? str_from_c(groups) : STR("");
    add_variable(self, "user_dn", dn);
}

static struct str fill_name(struct inquest *self, const char *pattern)
{
    return ldap_fill(&self->asker, str_from_c(pattern), LDAP_AS_NAME);
}

/* ---- connections ---- */

static int fail(struct inquest *self, int rc)
{
    if (rc == ERR_REFUSED)
        answer_set(self->answer, VERDICT_NO, "- the LDAP server refused the login: %s",
                   self->link.error);
    else
        answer_set(self->answer, VERDICT_UNKNOWN, "the LDAP server does not answer: %s",
                   self->link.error);
    return rc;
}

static int bind_link(struct inquest *self, struct str dn, struct str password)
{
    int rc = ldap_link_bind(self->backend->client, &self->link, dn, password);
    return rc == 0 ? 0 : fail(self, rc);
}

/* The user's DN. With user_bind_pattern alone that is only the user name, which the directory does not take. */
static struct str name_to_bind(struct inquest *self)
{
    const struct ldap_backend_settings *settings = &self->backend->settings;
    bool has_dn = settings->lookup_attribute || strcmp(settings->user_dn, "${username}") != 0;

    return has_dn || !settings->user_bind ? self->dn : fill_name(self, settings->user_bind);
}

static bool is_as_user(const struct ldap_identity *identity)
{
    return identity->kind && strcmp(identity->kind, "as_user") == 0;
}

/* An identity of the configuration. Its password is not the user's, so a wrong one is no refusal of his. */
static int bind_as(struct inquest *self, const struct ldap_identity *identity)
{
    bool is_user = is_as_user(identity);
    int rc;

    if (is_user && !self->password.data) {
        answer_set(self->answer, VERDICT_NO, "- an LDAP login needs a password");
        return ERR_REFUSED;
    }
    if (is_user)
        return bind_link(self, name_to_bind(self), self->password);
    rc = identity->dn ? bind_link(self, str_from_c(identity->dn),
                                  str_from_c(identity->password ? identity->password : ""))
                      : bind_link(self, STR(""), STR(""));
    if (rc == ERR_REFUSED)
        answer_set(self->answer, VERDICT_UNKNOWN,
                   "the LDAP server refused the broker's own bind: %s", self->link.error);
    return rc;
}

/* ---- logins ---- */

/* By its attribute. No entry, or several: the pattern has the name. */
static int look_up_dn(struct inquest *self)
{
    const struct ldap_backend_settings *settings = &self->backend->settings;
    struct str value = ldap_fill(&self->asker, str_from_c(settings->user_dn), LDAP_AS_TEXT);
    const struct ldap_question question = {
        .base = str_from_c(settings->lookup_base),
        .depth = LDAP_ALL_BELOW,
        .filter = arena_print(&self->arena, "(%s=%.*s)", settings->lookup_attribute,
                              STR_ARG(ldap_escape_filter(&self->arena, value)))
                      .data,
    };
    struct ldap_entry *entries;
    int rc = ldap_link_search(&self->link, &question, &self->arena, &entries);

    if (rc != 0 && rc != ERR_NOT_FOUND)
        return fail(self, rc);
    set_dn(self, entries && !entries->next ? entries->dn : fill_name(self, settings->user_dn));
    return 0;
}

/* Find the entry, and have the server compare the password if there is one. */
static int log_in(struct inquest *self)
{
    const struct ldap_backend_settings *settings = &self->backend->settings;
    const char *pattern = settings->user_bind ? settings->user_bind : settings->user_dn;
    int rc;

    if (settings->lookup_attribute && !is_as_user(&settings->lookup)) {
        rc = bind_as(self, &settings->lookup);
        if (rc == 0)
            rc = look_up_dn(self);
        return rc == 0 && self->password.data ? bind_link(self, self->dn, self->password) : rc;
    }
    /* A client with a certificate has no password to look its entry up with. */
    rc = self->password.data ? bind_link(self, fill_name(self, pattern), self->password)
                             : bind_as(self, &settings->other);
    if (rc == 0 && settings->lookup_attribute)
        return look_up_dn(self);
    if (rc == 0)
        set_dn(self, fill_name(self, settings->user_dn));
    return rc;
}

static int ask_query(struct inquest *self, const struct term *query)
{
    int rc = ldap_query_ask(&self->asker, query);

    if (rc == ERR_NOT_FOUND)
        return 0;
    if (rc < 0)
        answer_set(self->answer, VERDICT_UNKNOWN, "the LDAP query failed: %s",
                   rc == ERR_CORRUPT ? "the result is not a boolean" : self->link.error);
    return rc;
}

/* [{TAG, QUERY} ...]. A query that fails gives no tag. */
static void find_tags(struct inquest *self)
{
    struct answer *answer = self->answer;
    size_t len = 0;

    for (const struct term *tag = self->backend->tags->first; tag; tag = tag->next)
        if (tag->kind == TERM_TUPLE && tag->count == 2 &&
            ldap_query_ask(&self->asker, tag->first->next) == 1 &&
            len + 1 + tag->first->text.len < sizeof answer->tags)
            len += (size_t)snprintf(answer->tags + len, sizeof answer->tags - len, "%s%.*s",
                                    len ? " " : "", STR_ARG(tag->first->text));
}

/* The entry's name, NUL, the password. */
static struct str make_memory(const struct inquest *self)
{
    size_t len = self->dn.len + 1 + self->password.len;
    char *memory = mem_alloc_zero(len + 1);
    char *at = memory;

    (void)str_place(self->dn, &at);
    at++;
    (void)str_place(self->password, &at);
    return str_of(memory, self->password.data ? len : self->dn.len);
}

static void answer_login(struct inquest *self, struct str password)
{
    const struct ldap_identity *other = &self->backend->settings.other;

    /* A bind without a password succeeds as nobody (RFC 4513, 5.1.2). */
    if (password.data && password.len == 0) {
        answer_set(self->answer, VERDICT_NO, "attempted to log in with a blank password");
        return;
    }
    self->password = password;
    if (log_in(self) != 0)
        return;
    /* The user is bound already, perhaps by user_bind_pattern, and then the DN may be no name to bind with. */
    if (!(password.data && is_as_user(other)) && bind_as(self, other) != 0)
        return;
    find_tags(self);
    self->answer->memory = make_memory(self);
    self->answer->verdict = VERDICT_YES;
}

/* ---- questions ---- */

static void answer_query(struct inquest *self, const struct question *question)
{
    const struct str memory = question->memory;
    const char *end = memory.len ? memchr(memory.data, '\0', memory.len) : NULL;
    size_t len = end ? (size_t)(end - memory.data) : memory.len;
    int rc;

    set_dn(self, str_of(memory.data, len));
    if (end)
        self->password = str_of(end + 1, memory.len - len - 1);
    if (bind_as(self, &self->backend->settings.other) != 0)
        return;
    rc = ask_query(self, self->backend->queries[question->kind]);
    if (rc >= 0)
        self->answer->verdict = rc == 1 ? VERDICT_YES : VERDICT_NO;
}

static bool is_constant(const struct term *query)
{
    return query->kind == TERM_TUPLE && query->count == 2 &&
           term_is_atom(query->first, STR("constant"));
}

static void ldap_ask(struct auth_backend *base, const struct question *question,
                     struct answer *answer)
{
    struct ldap_backend *backend = CONTAINER_OF(base, struct ldap_backend, base);
    struct inquest self = {.backend = backend, .answer = answer, .link.client = backend->client};

    /* RabbitMQ binds even for a constant, but only once for a channel. Here answers are renewed every few seconds. */
    if (question->kind != QUESTION_LOGIN && !question->doubts_login &&
        is_constant(backend->queries[question->kind])) {
        answer->verdict = term_is_atom(backend->queries[question->kind]->first->next, STR("true"))
                              ? VERDICT_YES
                              : VERDICT_NO;
        return;
    }
    self.asker =
        (struct ldap_asker){.link = &self.link, .arena = &self.arena, .variables = self.variables};
    set_variables(&self, question);
    if (question->kind == QUESTION_LOGIN)
        answer_login(&self, question->password);
    else
        answer_query(&self, question);
    answer->is_outage =
        answer->verdict == VERDICT_UNKNOWN && (self.link.is_broken || self.link.is_busy);
    ldap_link_give(&self.link);
    arena_fini(&self.arena);
}

/* ---- life ---- */

static void ldap_free(struct auth_backend *base)
{
    struct ldap_backend *backend = CONTAINER_OF(base, struct ldap_backend, base);

    ldap_client_free(backend->client);
    arena_fini(&backend->arena);
    mem_free(backend);
}

static const struct auth_backend_ops ldap_ops = {
    .name = "ldap", .ask = ldap_ask, .free = ldap_free};

static int read_queries(struct ldap_backend *backend, char *error)
{
    const struct ldap_backend_settings *settings = &backend->settings;
    const struct {
        const char *text;
        struct term **to;
    } queries[] = {
        {settings->vhost_query, &backend->queries[QUESTION_VHOST]},
        {settings->resource_query, &backend->queries[QUESTION_RESOURCE]},
        {settings->topic_query, &backend->queries[QUESTION_TOPIC]},
        {settings->tag_queries, &backend->tags},
    };
    int rc = 0;

    for (size_t i = 0; i < ARRAY_LEN(queries) && rc == 0; i++)
        rc = ldap_query_parse(&backend->arena, queries[i].text, queries[i].to, error);
    return rc == 0 ? 0 : ERR_USAGE;
}

int ldap_backend_new(const struct ldap_backend_settings *settings, struct auth_backend **out,
                     char error[LDAP_TEXT_MAX])
{
    struct ldap_backend *backend = mem_alloc_zero(sizeof *backend);
    struct ldap_client_settings client = settings->client;
    int rc = ERR_USAGE;

    backend->base.ops = &ldap_ops;
    backend->base.requests_max = settings->pool_size ? settings->pool_size : UINT32_MAX;
    backend->base.authorizes_tags = true;
    backend->settings = *settings;
    client.stops = &backend->base.stops;
    if (settings->client.servers.count == 0)
        snprintf(error, LDAP_TEXT_MAX, "ldap needs 'auth_ldap.servers.1'");
    else if (settings->lookup_attribute && !settings->lookup_base)
        snprintf(error, LDAP_TEXT_MAX,
                 "'auth_ldap.dn_lookup_attribute' needs 'auth_ldap.dn_lookup_base'");
    else
        rc = read_queries(backend, error);
    if (rc == 0)
        rc = ldap_client_new(&client, &backend->client, error);
    *out = rc == 0 ? &backend->base : NULL;
    if (rc != 0)
        ldap_free(&backend->base);
    return rc;
}
