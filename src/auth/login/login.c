/* SPDX-License-Identifier: Apache-2.0 */
/* The way of a login: the shard looks the user up, the thread compares, the shard looks whether that still holds. */
#include "auth/login/login.h"

#include "auth/backend/added_keys.h"
#include "auth/login/login_check.h"
#include "auth/login/login_queue.h"
#include "auth/user/pace.h"
#include "base/bug.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/logger/audit.h"
#include "base/mem.h"
#include "base/thread.h"
#include "io/call.h"
#include "io/listener.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/random.h>

/* Owner: the service. Thread: the shard's, then the service's, then the shard's. Freed by: its end. */
struct login {
    struct call call;
    struct login *next;
    struct list turn; /* in the service's queue */
    struct login_service *service;
    struct shard *shard;
    login_done *done;     /* the shard's; NULL: nobody waits */
    void *context;        /* likewise */
    const char *protocol; /* likewise; known once nobody waits */
    const char *label;
    struct sockaddr_storage peer;
    uint64_t pace_key;
    uint64_t came_ms;
    uint64_t due_ms;
    const char *reason;  /* of a refusal, else NULL */
    const char *unknown; /* why the catalog does not know him, else NULL */
    bool is_refused;     /* its answer waits; else it waits to be looked at */
    bool is_certified;   /* there is no password to compare */
    bool has_answer;     /* `tried` has */
    bool is_over_http;
    _Atomic bool is_forgotten;
    uint32_t rule;         /* of the chain: its turn */
    uint32_t rule_end;     /* the first one that is not for this login */
    struct attempt *tried; /* with a rule that needs another backend; NULL: with none yet */
    char address[INET6_ADDRSTRLEN];
    struct user user;
    struct str name;
    struct str password;
    struct str vhost;
    struct str client_id;
    char text[]; /* what `user` and the four above point to */
};

/* Logins that wait equally long, so the first is due first. */
struct lane {
    struct login *first;
    struct login *last;
};

struct login_service {
    struct login_settings settings;
    struct loopback_users only_local;
    struct auth_chain chain;
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t changed;

    /* Under the mutex. */
    struct login *incoming; /* newest first */
    bool stops;

    /* The thread's. */
    struct lane lanes[PACE_STEPS]; /* by the step of their wait; none in the first */
    struct login_queue queue;
    struct pace pace;

    struct attempts attempts;     /* any thread's */
    _Atomic(struct login *) late; /* their shards had stopped; to be freed */
};

/* ---- the answer, on the shard ---- */

static void login_free(struct login *login)
{
    if (login->tried)
        attempt_fini(login->tried);
    mem_free(login->tried);
    explicit_bzero((void *)(uintptr_t)login->password.data, login->password.len);
    mem_free(login);
}

static void on_ended(struct call *call)
{
    struct login *login = CONTAINER_OF(call, struct login, call);

    if (call->status == 0) {
        login_free(login);
        return;
    }
    /* The connection's end may still want to forget it. */
    login->next = atomic_load(&login->service->late);
    while (!atomic_compare_exchange_weak(&login->service->late, &login->next, login))
        ;
}

/* As the catalog has him now: he may have gone meanwhile, or have another password. */
static const char *read_tags(const struct login *login, struct identity *identity)
{
    const struct setting *setting =
        settings_find(catalog_settings(login->service->settings.catalog), SETTING_USER,
                      identity_name(identity), str_of(NULL, 0));
    struct user user;

    if (!setting)
        return "does not exist in the internal backend";
    user_read(setting->value, &user);
    if (!login->service->chain.rules[login->rule].authn &&
        !str_equals(user.password_hash, login->user.password_hash))
        return "was changed during the login";
    identity->tags |= user_tag_bits(&user);
    return NULL;
}

/* A backend may know the user by another name than the one that the client gave. */
static struct str name_of(const struct login *login)
{
    const struct attempt *tried = login->tried;

    return tried && tried->answer.user[0] ? str_from_c(tried->answer.user) : login->name;
}

/* Fill `identity`, or say why there is none. */
static const char *identify(const struct login *login, struct identity *identity)
{
    const struct auth_rule *rule = &login->service->chain.rules[login->rule];
    struct attempt *tried = login->tried;
    const char *reason = NULL;

    identity_set_name(identity, name_of(login));
    if (identity_name(identity).len == 0)
        return "has no name";
    if (!rule->authn || !rule->authz)
        reason = read_tags(login, identity);
    if (reason || !tried)
        return reason;
    identity->tags |= user_tag_bits_of_text(str_from_c(tried->answer.tags));
    identity->rights = tried->rights;
    tried->rights = NULL;
    return NULL;
}

static void tell(const struct login *login)
{
    struct identity identity = {0};
    const char *reason = login->reason ? login->reason : identify(login, &identity);

    if (reason)
        identity_fini(&identity);
    login->done(login->context, reason ? login->name : name_of(login), reason ? NULL : &identity,
                reason);
}

/* Whoever waits for a refusal records it. A client that guesses passwords need not wait, though. */
static void audit_unheard_refusal(const struct login *login)
{
    audit_write(
        &(struct audit_record){.node = login->service->settings.node_name,
                               .user = login->name,
                               .address = login->address,
                               .via = login->protocol,
                               .action = "login",
                               .details = {{"cause", STR("the client left before the refusal")}},
                               .outcome = AUDIT_REFUSED});
}

static void answer(struct call *call, struct shard *here)
{
    const struct login *login = CONTAINER_OF(call, struct login, call);

    (void)here;
    if (login->done)
        tell(login);
    else if (login->is_refused)
        audit_unheard_refusal(login);
    call_end(call, 0);
}

/* ---- the thread ---- */

/* A connection has 10 s for all of its handshake. */
#define PATIENCE_MS 6000U
/* The shortest wait, for who has to ask again whether it may be compared. */
#define RETRY_STEP 1U

static void wait_in_lane(struct login_service *service, struct login *login, unsigned step,
                         uint64_t now_ms)
{
    struct lane *lane = &service->lanes[step];

    login->due_ms = now_ms + pace_wait_ms(step);
    login->next = NULL;
    if (lane->first)
        lane->last->next = login;
    else
        lane->first = login;
    lane->last = login;
}

/* Nobody has looked at the password if a backend did not answer, and nobody guesses who names no user: that is a token. */
static bool is_guess(const struct login *login, const char *reason)
{
    const struct attempt *tried = login->tried;
    return login->name.len > 0 &&
           !(tried && reason == tried->answer.reason && tried->answer.verdict == VERDICT_UNKNOWN);
}

static void refuse(struct login_service *service, struct login *login, const char *reason,
                   uint64_t now_ms)
{
    unsigned step = is_guess(login, reason)
                        ? pace_note_wrong(&service->pace, login->pace_key, login->password, now_ms)
                        : 0;

    login->reason = reason;
    login->is_refused = true;
    attempts_note(&service->attempts, login->label, &login->peer, login->name, false);
    if (step == 0)
        call_start(&login->call, login->shard, answer);
    else
        wait_in_lane(service, login, step, now_ms);
}

static void accept_login(struct login_service *service, struct login *login)
{
    login->reason = NULL;
    attempts_note(&service->attempts, login->label, &login->peer, login->name, true);
    call_start(&login->call, login->shard, answer);
}

/* ---- the chain ---- */

static void on_tried(struct attempt *attempt);

/* Another backend has to say something, beside this thread. */
static void ask_others(struct login *login, const struct auth_rule *rule)
{
    struct attempt *tried = login->tried;

    if (!tried)
        tried = login->tried = mem_alloc_zero(sizeof *tried);
    tried->work.may_use_reserve = login->is_over_http;
    tried->rule = rule;
    tried->internal_user = &login->user;
    tried->is_forgotten = &login->is_forgotten;
    tried->login = login;
    tried->done = on_tried;
    tried->question = (struct question){
        .kind = QUESTION_LOGIN,
        .user = login->name,
        .password = login->is_certified ? (struct str){0} : login->password,
        .address = str_from_c(login->address),
        .vhost = login->vhost,
        .client_id = login->client_id,
    };
    attempt_start(tried);
}

static const char *compare(const struct login *login)
{
    if (login->unknown || login->is_certified)
        return login->unknown;
    return password_matches(login->user.hashing, login->user.password_hash, login->password)
               ? NULL
               : "- invalid credentials (wrong password)";
}

/* From `login->rule` on: the first that knows him lets him in. */
static void try_rules(struct login_service *service, struct login *login)
{
    const struct auth_chain *chain = &service->chain;
    const char *reason = login->reason;

    for (; login->rule < login->rule_end; login->rule++) {
        const struct auth_rule *rule = &chain->rules[login->rule];
        const char *why = rule->authn ? NULL : compare(login);
        if (rule->is_for_loopback && !address_is_loopback(&login->peer))
            why = "can only connect via localhost (the backend is internal_loopback)";
        if (why) {
            reason = why;
            continue;
        }
        if (rule->authn || rule->authz)
            ask_others(login, rule);
        else
            accept_login(service, login);
        return;
    }
    refuse(service, login, reason, clock_mono_ms());
}

/* What another backend has said. */
static void take_answer(struct login_service *service, struct login *login)
{
    struct attempt *tried = login->tried;

    login->has_answer = false;
    if (tried->answer.verdict == VERDICT_YES && !tried->rule->authz && login->unknown &&
        !tried->answer.user[0])
        answer_set(&tried->answer, VERDICT_NO, "does not exist in the internal backend");
    if (tried->answer.verdict == VERDICT_YES) {
        accept_login(service, login);
        return;
    }
    if (tried->answer.verdict == VERDICT_UNKNOWN && !atomic_load(&login->is_forgotten))
        log_warn("authentication backend failed; login refused. Check the backend's server and "
                 "settings",
                 "user='%.*s' reason=\"%s\"", STR_ARG(login->name), tried->answer.reason);
    login->reason = tried->answer.reason;
    login->rule++;
    try_rules(service, login);
}

/* Whether there is such a user must not show in the time of the answer, so all refusals take the same way. */
static void look_at(struct login_service *service, struct login *login)
{
    uint64_t now_ms = clock_mono_ms();

    if (login->is_certified && !login->reason) {
        try_rules(service, login);
    } else if (!pace_may_compare(&service->pace, login->pace_key, login->password, now_ms)) {
        if (now_ms - login->came_ms < PATIENCE_MS)
            wait_in_lane(service, login, RETRY_STEP, now_ms);
        else
            refuse(service, login,
                   "- invalid credentials (too many wrong passwords from this address)", now_ms);
    } else if (login->reason) {
        refuse(service, login, login->reason, now_ms);
    } else {
        try_rules(service, login);
    }
}

static void wait_for_turn(struct login_service *service, struct login *login)
{
    const uint64_t keys[LOGIN_LEVELS] = {
        [LOGIN_BY_WAY] = login->is_over_http,
        [LOGIN_BY_ADDRESS] = pace_key(&service->pace, STR(""), &login->peer),
        [LOGIN_BY_NAME] = login->pace_key,
    };

    login_queue_push(&service->queue, keys, &login->turn);
}

/* One login, so that those who come meanwhile get their turns; all of them when the service ends. */
static void serve_turns(struct login_service *service, bool goes_on)
{
    struct list *turn;

    do {
        turn = login_queue_pop(&service->queue);
        if (turn)
            look_at(service, CONTAINER_OF(turn, struct login, turn));
    } while (turn && !goes_on);
}

static void take_one(struct login_service *service, struct login *login)
{
    if (login->has_answer) {
        take_answer(service, login);
        return;
    }
    login->pace_key = pace_key(&service->pace, login->name, &login->peer);
    login->came_ms = clock_mono_ms();
    wait_for_turn(service, login);
}

/* In the order in which they came. */
static void take_all(struct login_service *service, struct login *newest)
{
    struct login *oldest = NULL;

    while (newest) {
        struct login *login = newest;
        newest = login->next;
        login->next = oldest;
        oldest = login;
    }
    while (oldest) {
        struct login *login = oldest;
        oldest = login->next;
        take_one(service, login);
    }
}

/* NULL: none waits. */
static struct lane *next_due(struct login_service *service)
{
    struct lane *next = NULL;

    for (size_t i = 0; i < ARRAY_LEN(service->lanes); i++) {
        struct lane *lane = &service->lanes[i];
        if (lane->first && (!next || lane->first->due_ms < next->first->due_ms))
            next = lane;
    }
    return next;
}

/* Until something comes in, the first that waits is due, or (false) the service ends. */
static bool sleep_until_work(struct login_service *service, struct login **newest)
{
    const struct lane *next = next_due(service);
    uint64_t due_ms = next ? next->first->due_ms : 0;
    bool goes_on;

    pthread_mutex_lock(&service->mutex);
    while (!service->stops && !service->incoming && login_queue_is_empty(&service->queue) &&
           (!next || clock_mono_ms() < due_ms)) {
        if (next)
            thread_wait_until(&service->changed, &service->mutex, due_ms * 1000000U);
        else
            pthread_cond_wait(&service->changed, &service->mutex);
    }
    *newest = service->incoming;
    service->incoming = NULL;
    goes_on = !service->stops;
    pthread_mutex_unlock(&service->mutex);
    return goes_on;
}

/* All of them when the service ends. */
static void end_waits(struct login_service *service, bool goes_on)
{
    uint64_t now_ms = clock_mono_ms();
    struct lane *lane;

    while ((lane = next_due(service)) && (!goes_on || lane->first->due_ms <= now_ms)) {
        struct login *login = lane->first;
        lane->first = login->next;
        if (goes_on && !login->is_refused) {
            wait_for_turn(service, login);
            continue;
        }
        if (!login->reason)
            login->reason = "cannot log in while the node is stopping";
        call_start(&login->call, login->shard, answer);
    }
}

static void *run(void *arg)
{
    struct login_service *service = arg;
    struct login *newest;
    bool goes_on;

    login_queue_init(&service->queue);
    do {
        goes_on = sleep_until_work(service, &newest);
        take_all(service, newest);
        serve_turns(service, goes_on);
        end_waits(service, goes_on);
    } while (goes_on || newest); /* at the end, until no answer of another backend is left */
    login_queue_fini(&service->queue);
    return NULL;
}

/* ---- the service ---- */

/* Any thread. */
static void bring(struct login_service *service, struct login *login)
{
    pthread_mutex_lock(&service->mutex);
    login->next = service->incoming;
    service->incoming = login;
    pthread_cond_signal(&service->changed);
    pthread_mutex_unlock(&service->mutex);
}

static void on_tried(struct attempt *attempt)
{
    struct login *login = attempt->login;

    login->has_answer = true;
    bring(login->service, login);
}

int login_service_start(const struct login_settings *settings, struct login_service **out,
                        char error[AUTH_ERROR_MAX])
{
    static const struct auth_settings internal = {0};
    struct login_service *service = mem_alloc_zero(sizeof *service);
    int rc = auth_chain_open(&service->chain, settings->backends ? settings->backends : &internal,
                             error);

    *out = NULL;
    if (rc != 0) {
        mem_free(service);
        return rc;
    }
    service->settings = *settings;
    BUG_ON(getrandom(&service->pace.seed, sizeof service->pace.seed, 0) !=
               sizeof service->pace.seed,
           "getrandom");
    pthread_mutex_init(&service->mutex, NULL);
    attempts_init(&service->attempts);
    loopback_users_init(&service->only_local, settings->loopback_users,
                        settings->loopback_user_count);
    pthread_cond_init(&service->changed, NULL);
    rc = thread_start(&service->thread, "login", run, service);
    if (rc != 0) {
        auth_chain_stop(&service->chain);
        auth_chain_close(&service->chain);
        loopback_users_fini(&service->only_local);
        mem_free(service);
        snprintf(error, AUTH_ERROR_MAX, "cannot start a thread");
        return rc;
    }
    *out = service;
    return 0;
}

void login_service_free(struct login_service *service)
{
    struct login *login;

    if (!service)
        return;
    auth_chain_stop(&service->chain);
    pthread_mutex_lock(&service->mutex);
    service->stops = true;
    pthread_cond_signal(&service->changed);
    pthread_mutex_unlock(&service->mutex);
    pthread_join(service->thread, NULL);
    login = atomic_load(&service->late);
    while (login) {
        struct login *next = login->next;
        login_free(login);
        login = next;
    }
    pthread_cond_destroy(&service->changed);
    pthread_mutex_destroy(&service->mutex);
    attempts_fini(&service->attempts);
    loopback_users_fini(&service->only_local);
    auth_chain_close(&service->chain);
    mem_free(service);
}

void login_clear_caches(struct login_service *service)
{
    for (uint32_t i = 0; i < service->chain.backend_count; i++)
        cache_backend_clear(service->chain.backends[i]);
}

int login_add_signing_key(struct login_service *service, const struct configured_key *key,
                          char error[HTTP_ERROR_MAX])
{
    for (uint32_t i = 0; i < service->chain.backend_count; i++)
        if (strcmp(service->chain.backends[i]->ops->name, "oauth2") == 0)
            return oauth2_backend_add_key(service->chain.backends[i], key, error);
    snprintf(error, HTTP_ERROR_MAX, "oauth2 is not among the auth_backends of this node");
    return ERR_USAGE;
}

struct attempts *login_attempts(struct login_service *service)
{
    return &service->attempts;
}

/* ---- asking ---- */

struct loopback_users *login_loopback_users(struct login_service *service)
{
    return &service->only_local;
}

bool login_is_only_local(struct login_service *service, struct str name)
{
    return loopback_users_has(&service->only_local, name);
}

struct login *login_start(struct login_service *service, struct shard *here,
                          const struct login_request *request, login_done *done, void *context)
{
    const struct auth_chain *chain = &service->chain;
    bool has_http_rules = request->is_over_http && chain->rule_count > chain->protocol_rule_count;
    struct str name = request->name;
    struct str password = request->password ? *request->password : STR("");
    /* No vhost has a longer name, and no backend is to be sent one. */
    struct str vhost = request->vhost.len <= UINT8_MAX ? request->vhost : STR("");
    struct user user;
    const char *unknown = login_check_user(&service->settings, name, request->password, &user);
    struct login *login =
        mem_alloc_zero(sizeof *login + user.password_hash.len + user.tags.len + name.len +
                       password.len + vhost.len + request->client_id.len);
    char *at = login->text;

    login->call.ended = on_ended;
    login->service = service;
    login->shard = here;
    login->done = done;
    login->context = context;
    login->peer = *request->peer;
    login->label = request->label;
    login->unknown = unknown;
    login->reason =
        login_check_place(&service->settings, &service->only_local, name, request->peer);
    (void)address_host(request->peer, login->address);
    login->is_certified = !request->password;
    login->is_over_http = request->is_over_http;
    login->user.hashing = user.hashing;
    login->user.password_hash = str_place(user.password_hash, &at);
    login->user.tags = str_place(user.tags, &at);
    login->name = str_place(name, &at);
    login->password = str_place(password, &at);
    login->vhost = str_place(vhost, &at);
    login->client_id = str_place(request->client_id, &at);
    login->rule = has_http_rules ? chain->protocol_rule_count : 0;
    login->rule_end = has_http_rules ? chain->rule_count : chain->protocol_rule_count;
    bring(service, login);
    return login;
}

void login_forget(struct login *login, const char *protocol)
{
    login->protocol = protocol;
    login->done = NULL;
    atomic_store(&login->is_forgotten, true);
}
