/* SPDX-License-Identifier: Apache-2.0 */
/* Questions that were asked once, with their answers. */
#include "auth/login/rights.h"

#include "auth/backend/workers.h"
#include "auth/user/user.h"
#include "base/clock.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "io/call.h"
#include "io/shard.h"

#include <pthread.h>
#include <stdio.h>

#define BUCKETS 64U
/* Topics have as many questions as there are keys; beyond this the old ones are forgotten. */
#define KEPT_MAX 4096U
/* A refusal counts only for who asks again at once. */
#define REFUSAL_MS 1000U
/* A backend that takes this long to give no answer hangs. */
#define SILENCE_MS 1000U
/* A backend that was slow before gets so many times as long, so that its clients go on waiting for each answer. */
#define SLOWNESS_FACTOR 4U
/* An inquiry that waits for renewals checks at this interval whether the backend is silent. */
#define LOOK_MS 250U
/* A permission that the login has not needed for this long does not outlast an outage. */
#define IN_USE_MS 60000U
/* A renewal that has waited this long for a worker is put off, so that its client can go on. */
#define OVERDUE_MS 10000U

struct kept {
    struct list link;    /* in its bucket */
    struct kept *opened; /* the next open question */
    struct question question;
    enum verdict verdict;  /* VERDICT_UNKNOWN: it is open */
    struct str disclosure; /* heap; it has no data unless the backend discloses why it refused */
    uint64_t answered_ms;
    uint64_t until_ms;
    uint64_t used_ms;
    bool is_granted; /* the last answer was yes, and the permission has been in use since */
    bool is_stale; /* the last request met an outage, so the permission rests on an older answer */
    char text[];
};

struct rights {
    _Atomic uint32_t refs;
    struct auth_backend *backend; /* NULL: they are relayed */
    struct str user;
    struct str tags;
    struct str memory; /* heap */
    struct str address;
    uint64_t expires_s;

    pthread_mutex_t asking; /* held by who waits for the backend; taken before the other */
    pthread_mutex_t mutex;  /* of what follows */
    struct list buckets[BUCKETS];
    uint32_t count;
    uint32_t look_at;  /* the count at which old ones are looked for */
    struct kept *open; /* oldest first */
    struct kept *last_open;
    const struct kept *last_asked; /* or NULL */
    uint64_t opened;               /* questions so far */
    uint64_t answered;
    uint64_t last_retry;      /* the number of the newest question that no inquiry waits for */
    uint64_t last_new;        /* the number of the newest question that renews no permission */
    uint64_t waits_since_ms;  /* for a worker, or with `is_asking` for the backend */
    uint64_t slowest_ms;      /* how long recent answers have taken at most */
    bool is_asking;           /* a request is under way */
    uint64_t silent_until_ms; /* the backend hangs, and is not asked until then */
    uint64_t outage_ms;       /* when the last request met an outage; 0 if it was answered */
    bool hangs;               /* the last request that was sent got no answer for long */
    struct inquiry *waiting;  /* oldest first */
    struct inquiry *last_waiting;
    bool is_at_work; /* `work` is a worker's, with a reference */
    bool has_turn;   /* in the backend's queue of retries */
    bool is_frozen;
    bool is_doubted;
    struct work work;
    struct list retry_link; /* That queue has it while `work` waits for a turn. */

    char text[]; /* user, tags, address */
};

static void find_out(struct work *work);

/* ---- life ---- */

struct rights *rights_new(struct auth_backend *backend, const struct question *login,
                          struct answer *answer)
{
    struct str user = answer->user[0] ? str_from_c(answer->user) : login->user;
    struct str tags = str_from_c(answer->tags);
    struct rights *rights =
        mem_alloc_zero(sizeof *rights + user.len + tags.len + login->address.len);
    char *at = rights->text;

    rights->refs = 1;
    rights->backend = backend;
    rights->user = str_place(user, &at);
    rights->tags = str_place(tags, &at);
    rights->address = str_place(login->address, &at);
    rights->memory = answer->memory;
    answer->memory = (struct str){0};
    rights->expires_s = answer->expires_s;
    rights->look_at = KEPT_MAX;
    rights->work.owner = str_hash(user, 0);
    rights->work.may_use_reserve = (user_tag_bits_of_text(tags) & USER_ADMINISTRATOR) != 0;
    rights->work.run = find_out;
    list_init(&rights->retry_link);
    pthread_mutex_init(&rights->asking, NULL);
    pthread_mutex_init(&rights->mutex, NULL);
    for (size_t i = 0; i < BUCKETS; i++)
        list_init(&rights->buckets[i]);
    return rights;
}

struct rights *rights_ref(struct rights *rights)
{
    if (rights)
        atomic_fetch_add(&rights->refs, 1);
    return rights;
}

/* Open ones are never too old. */
static void forget_until(struct rights *rights, uint64_t until_ms)
{
    for (size_t i = 0; i < BUCKETS; i++)
        LIST_FOR_EACH_SAFE (link, &rights->buckets[i]) {
            struct kept *kept = CONTAINER_OF(link, struct kept, link);
            if (kept->until_ms > until_ms)
                continue;
            list_remove(link);
            if (kept == rights->last_asked)
                rights->last_asked = NULL;
            str_free(kept->disclosure);
            mem_free(kept);
            rights->count--;
        }
}

void rights_unref(struct rights *rights)
{
    struct answer secret;

    if (!rights || atomic_fetch_sub(&rights->refs, 1) > 1)
        return;
    forget_until(rights, UINT64_MAX);
    secret = (struct answer){.memory = rights->memory};
    answer_fini(&secret);
    pthread_mutex_destroy(&rights->asking);
    pthread_mutex_destroy(&rights->mutex);
    mem_free(rights);
}

struct str rights_tags(const struct rights *rights)
{
    return rights->tags;
}

bool rights_are_renewed(const struct rights *rights)
{
    return rights->backend && rights->backend->is_instant;
}

uint64_t rights_expire_s(const struct rights *rights)
{
    return rights->expires_s;
}

/* ---- what was asked (under the mutex) ---- */

static struct list *bucket_of(struct rights *rights, const struct question *question)
{
    uint64_t hash = str_hash(question->name, (uint64_t)question->kind);
    return &rights->buckets[str_hash(question->routing_key, hash) % BUCKETS];
}

static bool is_same(const struct question *a, const struct question *b)
{
    return a->kind == b->kind && a->permission == b->permission && str_equals(a->name, b->name) &&
           str_equals(a->routing_key, b->routing_key) && str_equals(a->vhost, b->vhost) &&
           str_equals(a->resource, b->resource) && str_equals(a->client_id, b->client_id);
}

static struct kept *find(struct rights *rights, const struct question *question)
{
    LIST_FOR_EACH (link, bucket_of(rights, question)) {
        struct kept *kept = CONTAINER_OF(link, struct kept, link);
        if (is_same(&kept->question, question))
            return kept;
    }
    return NULL;
}

static struct kept *add(struct rights *rights, const struct question *question)
{
    size_t len = question->vhost.len + question->resource.len + question->name.len +
                 question->routing_key.len + question->client_id.len;
    struct kept *kept = mem_alloc_zero(sizeof *kept + len);
    char *at = kept->text;

    if (rights->count >= rights->look_at && !rights->is_frozen) {
        forget_until(rights, clock_mono_ms());
        rights->look_at = MAX(KEPT_MAX, 2 * rights->count);
    }
    kept->question = (struct question){
        .kind = question->kind,
        .user = rights->user,
        .tags = rights->tags,
        .memory = rights->memory,
        .address = rights->address,
        .vhost = str_place(question->vhost, &at),
        .resource = str_place(question->resource, &at),
        .name = str_place(question->name, &at),
        .permission = question->permission,
        .routing_key = str_place(question->routing_key, &at),
        .client_id = str_place(question->client_id, &at),
        .doubts_login = rights->is_doubted,
    };
    list_push_back(bucket_of(rights, question), &kept->link);
    rights->count++;
    return kept;
}

static void open_again(struct rights *rights, struct kept *kept)
{
    kept->verdict = VERDICT_UNKNOWN;
    kept->until_ms = UINT64_MAX;
    kept->opened = NULL;
    if (rights->open)
        rights->last_open->opened = kept;
    else
        rights->open = kept;
    rights->last_open = kept;
    rights->opened++;
    if (!kept->is_granted)
        rights->last_new = rights->opened;
}

/* ---- asking ---- */

static void note_unknown(const struct rights *rights, const struct answer *answer, bool is_stale)
{
    const char *backend = rights->backend->ops->name;

    if (is_stale)
        log_warn_rarely("authorization backend failed; a client keeps a permission that it was "
                        "granted before. Check the backend's server and settings",
                        "backend=%s user='%.*s' reason=\"%s\"", backend, STR_ARG(rights->user),
                        answer->reason);
    else
        log_warn(
            "authorization backend failed; access denied. Check the backend's server and settings",
            "backend=%s user='%.*s' reason=\"%s\"", backend, STR_ARG(rights->user), answer->reason);
}

static enum verdict ask_now(const struct rights *rights, const struct question *question)
{
    struct question full = *question;
    struct answer answer;

    full.user = rights->user;
    full.tags = rights->tags;
    full.memory = rights->memory;
    full.address = rights->address;
    backend_ask(rights->backend, &full, &answer);
    answer_fini(&answer);
    return answer.verdict == VERDICT_YES ? VERDICT_YES : VERDICT_NO;
}

static bool has_expired(const struct rights *rights)
{
    return rights->expires_s != 0 && clock_wall_ms() / 1000 >= rights->expires_s;
}

static bool is_in_outage(const struct rights *rights, uint64_t now_ms)
{
    return rights->outage_ms != 0 &&
           (now_ms - rights->outage_ms < RIGHTS_KEEP_MS || rights->answered < rights->last_retry);
}

/* Returns whether the backend seems to hang, before a timeout proves it. A login that waits for a worker can only go by
 * the answers that others get. Under the mutex. */
static bool is_silent(const struct rights *rights, uint64_t now_ms)
{
    uint64_t since_ms = rights->waits_since_ms;

    if (rights->is_doubted || (!rights->is_asking && !rights->is_at_work))
        return false;
    if (!rights->is_asking)
        since_ms = MAX(since_ms, atomic_load(&rights->backend->answered_ms));
    return now_ms >= since_ms + MAX((uint64_t)SILENCE_MS, SLOWNESS_FACTOR * rights->slowest_ms);
}

static bool is_renewal_next(const struct rights *rights)
{
    return rights->open && rights->open->is_granted;
}

/* The caller must put the work, once it has released the mutex. Under the mutex. */
static void prepare_work(struct rights *rights)
{
    rights->is_at_work = true;
    rights->work.is_renewal = is_renewal_next(rights);
    if (!rights->is_asking)
        rights->waits_since_ms = clock_mono_ms();
}

/* Opens the question again if its answer is too old. The client does not wait for a retry that follows an outage closely,
 * because a backend that hangs would stall it for one timeout after the other. Nor does it wait for a renewal while the backend
 * is silent, but any answer ends that. Under the mutex. */
static enum verdict use(struct rights *rights, struct kept *kept)
{
    uint64_t now_ms = clock_mono_ms();

    if (now_ms >= kept->until_ms && !(rights->is_frozen && kept->verdict == VERDICT_YES)) {
        kept->is_granted &= now_ms - kept->used_ms < IN_USE_MS;
        kept->is_stale = kept->is_granted && is_in_outage(rights, now_ms);
        open_again(rights, kept);
        if (kept->is_stale)
            rights->last_retry = rights->opened;
    } else if (kept->verdict == VERDICT_UNKNOWN && kept->is_stale &&
               now_ms - kept->used_ms >= IN_USE_MS) {
        /* A retry can wait for its turn so long that its permission falls out of use. */
        kept->is_granted = kept->is_stale = false;
        rights->last_new = rights->opened;
    }
    kept->used_ms = now_ms;
    if (kept->is_stale && !rights->is_doubted)
        return VERDICT_YES;
    if (kept->verdict != VERDICT_UNKNOWN || !kept->is_granted || !is_silent(rights, now_ms))
        return kept->verdict;
    rights->last_retry = rights->opened;
    return VERDICT_YES;
}

enum verdict rights_ask(struct rights *rights, const struct question *question)
{
    enum verdict verdict;
    bool begins;
    struct kept *kept;

    if (has_expired(rights))
        return VERDICT_NO;
    if (rights->backend && rights->backend->is_instant)
        return ask_now(rights, question);
    pthread_mutex_lock(&rights->mutex);
    kept = find(rights, question);
    if (!kept)
        kept = add(rights, question); /* it has no answer yet, which is like one that is too old */
    verdict = use(rights, kept);
    rights->last_asked = kept;
    begins = rights->answered < rights->last_retry && !rights->is_at_work;
    if (begins)
        prepare_work(rights);
    pthread_mutex_unlock(&rights->mutex);
    if (begins)
        workers_put(rights_ref(rights)->backend->workers, &rights->work);
    return verdict;
}

const char *rights_disclosure(struct rights *rights, char room[ANSWER_TEXT_MAX])
{
    room[0] = '\0';
    if (!rights)
        return room;
    pthread_mutex_lock(&rights->mutex);
    if (rights->last_asked)
        (void)snprintf(room, ANSWER_TEXT_MAX, "%.*s", STR_ARG(rights->last_asked->disclosure));
    pthread_mutex_unlock(&rights->mutex);
    return room;
}

void rights_doubt(struct rights *rights)
{
    pthread_mutex_lock(&rights->mutex);
    forget_until(rights, UINT64_MAX - 1); /* all but the open questions */
    rights->is_doubted = true;
    pthread_mutex_unlock(&rights->mutex);
}

void rights_freeze(struct rights *rights)
{
    pthread_mutex_lock(&rights->mutex);
    rights->is_frozen = true;
    pthread_mutex_unlock(&rights->mutex);
}

/* The longer an answer takes the longer it counts: a request may need several. */
static void keep(struct kept *kept, enum verdict verdict, uint64_t began_ms)
{
    uint64_t now_ms = clock_mono_ms();

    kept->verdict = verdict == VERDICT_YES ? VERDICT_YES : VERDICT_NO;
    kept->answered_ms = now_ms;
    kept->until_ms =
        now_ms + (verdict == VERDICT_YES ? RIGHTS_KEEP_MS : REFUSAL_MS) + 4 * (now_ms - began_ms);
}

/* Under the mutex. */
static void take_answer(struct rights *rights, struct kept *kept, const struct answer *answer,
                        uint64_t began_ms)
{
    kept->is_stale = answer->is_outage && kept->is_granted && !rights->is_doubted;
    kept->is_granted = kept->is_stale || answer->verdict == VERDICT_YES;
    keep(kept, kept->is_granted ? VERDICT_YES : VERDICT_NO, began_ms);
    if (kept->is_stale)
        kept->until_ms = kept->answered_ms + REFUSAL_MS;
    str_free(kept->disclosure);
    kept->disclosure = answer->is_disclosed ? str_dup(str_from_c(answer->reason)) : (struct str){0};
    rights->outage_ms = answer->is_outage ? kept->answered_ms : 0;
}

/* The request that began then has ended. Under the mutex. */
static void note_duration(struct rights *rights, const struct answer *answer, uint64_t began_ms)
{
    uint64_t now_ms = clock_mono_ms();

    rights->hangs = answer->is_outage && now_ms - began_ms >= SILENCE_MS;
    if (rights->hangs)
        rights->silent_until_ms = now_ms + REFUSAL_MS;
    if (answer->is_outage)
        return;
    rights->slowest_ms = MAX(now_ms - began_ms, rights->slowest_ms - rights->slowest_ms / 8);
    atomic_store(&rights->backend->answered_ms, now_ms);
}

/* The retries of a login whose last request hung will probably hang too. Under the mutex. */
static bool needs_turn(const struct rights *rights, const struct kept *kept)
{
    return kept->is_stale && rights->hangs;
}

/* Returns why the backend is not asked this question, or NULL. A retry that holds up nobody is sent even after another question
 * has hung, or that one could hide a denial for ever. Under the mutex. */
static const char *reason_to_skip(const struct rights *rights, const struct kept *kept,
                                  bool is_awaited, uint64_t now_ms)
{
    if ((needs_turn(rights, kept) && (is_awaited || !rights->has_turn)) ||
        (now_ms < rights->silent_until_ms && (is_awaited || !kept->is_stale)))
        return "the previous request got no answer";
    if (kept->is_granted && !kept->is_stale && !rights->is_doubted &&
        now_ms - kept->used_ms >= OVERDUE_MS)
        return "too many requests wait for the backend";
    return NULL;
}

/* The oldest. One at a time for a login, so none gets more of the backend than others; but if the backend hangs, those that wait
 * behind do not wait as long once more. False: none is open. */
static bool answer_one(struct rights *rights, bool is_awaited)
{
    struct answer answer = {0};
    bool is_stale = false;
    struct kept *kept;

    pthread_mutex_lock(&rights->asking);
    pthread_mutex_lock(&rights->mutex);
    kept = rights->open;
    if (kept) {
        uint64_t began_ms = clock_mono_ms();
        const char *reason = reason_to_skip(rights, kept, is_awaited || rights->waiting, began_ms);

        /* A client that went on while it waited for a worker is not stopped by the start of its request. */
        if (!is_silent(rights, began_ms))
            rights->waits_since_ms = began_ms;
        rights->is_asking = true;
        rights->open = kept->opened;
        pthread_mutex_unlock(&rights->mutex);
        if (reason) {
            answer_set(&answer, VERDICT_UNKNOWN, "%s", reason);
            answer.is_outage = true;
        } else {
            /* An open question is never forgotten, so it can be read without the mutex. */
            backend_ask(rights->backend, &kept->question, &answer);
        }
        pthread_mutex_lock(&rights->mutex);
        take_answer(rights, kept, &answer, began_ms);
        if (!reason)
            note_duration(rights, &answer, began_ms);
        rights->is_asking = false;
        rights->waits_since_ms = kept->answered_ms;
        is_stale = kept->is_stale;
        rights->answered++;
    }
    pthread_mutex_unlock(&rights->mutex);
    pthread_mutex_unlock(&rights->asking);
    if (answer.verdict == VERDICT_UNKNOWN)
        note_unknown(rights, &answer, is_stale);
    answer_fini(&answer);
    return kept != NULL;
}

/* Who has waited since then needs all answers together: none may be too old when he comes. Nor could he use his
 * other permissions meanwhile. Under the mutex. */
static void renew(struct rights *rights, uint64_t since_ms)
{
    uint64_t now_ms = clock_mono_ms();

    if (now_ms - since_ms < REFUSAL_MS / 2)
        return;
    for (size_t i = 0; i < BUCKETS; i++)
        LIST_FOR_EACH (link, &rights->buckets[i]) {
            struct kept *kept = CONTAINER_OF(link, struct kept, link);
            if (kept->answered_ms >= since_ms)
                kept->until_ms = MAX(kept->until_ms, now_ms + REFUSAL_MS);
            if (kept->used_ms + IN_USE_MS > since_ms)
                kept->used_ms = MIN(kept->used_ms + (now_ms - since_ms), now_ms);
        }
}

void rights_find_out(struct rights *rights)
{
    uint64_t began_ms = clock_mono_ms();

    while (rights->backend && answer_one(rights, true))
        ;
    pthread_mutex_lock(&rights->mutex);
    renew(rights, began_ms);
    pthread_mutex_unlock(&rights->mutex);
}

/* ---- relayed ---- */

struct rights *rights_new_relayed(struct str user, uint64_t expires_s)
{
    return rights_new(NULL, &(struct question){.user = user},
                      &(struct answer){.expires_s = expires_s});
}

bool rights_are_relayed(const struct rights *rights)
{
    return rights && !rights->backend;
}

void rights_settle(struct rights *rights, const struct question *question, enum verdict verdict)
{
    struct kept *kept = add(rights, question);

    kept->verdict = verdict;
    kept->until_ms = UINT64_MAX;
}

const struct question *rights_open_question(struct rights *rights)
{
    const struct kept *kept;

    pthread_mutex_lock(&rights->mutex);
    kept = rights->open;
    pthread_mutex_unlock(&rights->mutex);
    return kept ? &kept->question : NULL;
}

void rights_let_expire(struct rights *rights)
{
    pthread_mutex_lock(&rights->mutex);
    for (size_t i = 0; i < BUCKETS; i++)
        LIST_FOR_EACH (link, &rights->buckets[i]) {
            struct kept *kept = CONTAINER_OF(link, struct kept, link);
            if (kept->verdict != VERDICT_UNKNOWN)
                keep(kept, kept->verdict, clock_mono_ms());
        }
    pthread_mutex_unlock(&rights->mutex);
}

void rights_answer(struct rights *rights, const struct question *question, enum verdict verdict)
{
    struct kept *kept;

    pthread_mutex_lock(&rights->mutex);
    kept = rights->open;
    if (kept && is_same(&kept->question, question)) {
        rights->open = kept->opened;
        keep(kept, verdict, clock_mono_ms());
    }
    pthread_mutex_unlock(&rights->mutex);
}

/* ---- beside the shards ---- */

/* Owner: who started it and its rights, each with a reference. Freed by: the last. */
struct inquiry {
    struct inquiry *next; /* that waits */
    uint64_t began_ms;
    uint64_t last;      /* the number of the newest question that it waits for */
    uint64_t last_new;  /* rights.last_new at its start */
    struct timer timer; /* the shard's */
    struct call call;
    _Atomic uint32_t refs;
    struct rights *rights;
    struct shard *shard;
    void (*done)(void *context); /* the shard's; NULL: nobody waits */
    void *context;
};

static void inquiry_unref(struct inquiry *inquiry)
{
    if (atomic_fetch_sub(&inquiry->refs, 1) > 1)
        return;
    rights_unref(inquiry->rights);
    mem_free(inquiry);
}

static void on_ended(struct call *call)
{
    inquiry_unref(CONTAINER_OF(call, struct inquiry, call));
}

static void tell(struct call *call, struct shard *here)
{
    struct inquiry *inquiry = CONTAINER_OF(call, struct inquiry, call);
    void (*done)(void *context) = inquiry->done;

    timer_stop(&here->timers, &inquiry->timer);
    if (done) {
        inquiry->done = NULL;
        done(inquiry->context);
        inquiry_unref(inquiry);
    }
    call_end(call, 0);
}

/* Those whose questions are answered, or who have left. False: nobody waits any more, and no retry is open. */
static bool tell_ready(struct rights *rights)
{
    struct inquiry *first;
    bool goes_on;

    pthread_mutex_lock(&rights->mutex);
    while ((first = rights->waiting) != NULL) {
        bool has_left = atomic_load(&first->refs) == 1;
        if (!has_left && first->last > rights->answered)
            break;
        if (has_left)
            backend_note_abandoned(rights->backend, rights->user, first->began_ms);
        else
            renew(rights, first->began_ms);
        rights->waiting = first->next;
        call_start(&first->call, first->shard, tell);
    }
    /* If the work has the last reference, the login is over and needs no retries. */
    goes_on = rights->is_at_work =
        first != NULL || (rights->answered < rights->last_retry && atomic_load(&rights->refs) > 1);
    rights->work.is_renewal = is_renewal_next(rights);
    pthread_mutex_unlock(&rights->mutex);
    return goes_on;
}

/* Returns true if the work now waits in the backend's queue of retries, so that the caller no longer has it. */
static bool waits_for_turn(struct rights *rights)
{
    bool waits = false;

    pthread_mutex_lock(&rights->mutex);
    if (!rights->has_turn && !rights->waiting && rights->open && needs_turn(rights, rights->open)) {
        rights->has_turn = retry_queue_enter(&rights->backend->retries, &rights->retry_link);
        waits = !rights->has_turn;
    }
    pthread_mutex_unlock(&rights->mutex);
    return waits;
}

/* Returns what `has_turn` was before. */
static bool set_turn(struct rights *rights, bool has_turn)
{
    bool had_turn;

    pthread_mutex_lock(&rights->mutex);
    had_turn = rights->has_turn;
    rights->has_turn = has_turn;
    pthread_mutex_unlock(&rights->mutex);
    return had_turn;
}

static void end_turn(struct rights *rights)
{
    struct list *link =
        set_turn(rights, false) ? retry_queue_pass_on(&rights->backend->retries) : NULL;

    if (link) {
        struct rights *next = CONTAINER_OF(link, struct rights, retry_link);

        (void)set_turn(next, true);
        workers_put(rights->backend->workers, &next->work);
    }
}

/* A worker's turn: one question. Then it is the turn of others, however many this login has. */
static void find_out(struct work *work)
{
    struct rights *rights = CONTAINER_OF(work, struct rights, work);
    bool goes_on = tell_ready(rights);

    if (!goes_on)
        end_turn(rights);
    while (goes_on) {
        if (waits_for_turn(rights))
            return;
        (void)answer_one(rights, false);
        end_turn(rights);
        goes_on = tell_ready(rights);
        if (!atomic_load(&rights->backend->stops)) /* else no answer takes time */
            break;
    }
    if (goes_on)
        workers_put(rights->backend->workers, work);
    else
        rights_unref(rights);
}

/* Returns false if a worker has taken it already. Under the mutex. */
static bool stop_waiting(struct rights *rights, const struct inquiry *inquiry)
{
    struct inquiry *before = NULL;

    for (struct inquiry **at = &rights->waiting; *at; before = *at, at = &before->next) {
        if (*at != inquiry)
            continue;
        *at = inquiry->next;
        if (rights->last_waiting == inquiry)
            rights->last_waiting = before;
        return true;
    }
    return false;
}

/* An inquiry ends early if the backend is silent and only renewals are left, because its client keeps those permissions
 * meanwhile. The worker goes on with them. */
static void look_for_silence(struct timer *timer)
{
    struct inquiry *inquiry = CONTAINER_OF(timer, struct inquiry, timer);
    struct rights *rights = inquiry->rights;
    bool ends;

    pthread_mutex_lock(&rights->mutex);
    ends = rights->answered >= inquiry->last_new && is_silent(rights, clock_mono_ms()) &&
           stop_waiting(rights, inquiry);
    if (ends) {
        rights->last_retry = MAX(rights->last_retry, inquiry->last);
        renew(rights, inquiry->began_ms);
    }
    pthread_mutex_unlock(&rights->mutex);
    if (ends)
        call_start(&inquiry->call, inquiry->shard, tell);
    else
        timer_start(&inquiry->shard->timers, timer, inquiry->shard->now_ms + LOOK_MS);
}

/* Behind those that wait. A client does not wait for the turn of its retries, which are skipped instead. */
static void wait_for_answers(struct rights *rights, struct inquiry *inquiry)
{
    bool begins;
    bool resumes;

    pthread_mutex_lock(&rights->mutex);
    inquiry->last = rights->opened;
    inquiry->last_new = rights->last_new;
    if (rights->waiting)
        rights->last_waiting->next = inquiry;
    else
        rights->waiting = inquiry;
    rights->last_waiting = inquiry;
    begins = !rights->is_at_work;
    resumes = retry_queue_leave(&rights->backend->retries, &rights->retry_link);
    if (begins || resumes)
        prepare_work(rights);
    pthread_mutex_unlock(&rights->mutex);
    if (begins)
        rights_ref(rights);
    if (begins || resumes)
        workers_put(rights->backend->workers, &rights->work);
}

struct inquiry *inquiry_start(struct rights *rights, struct shard *here,
                              void (*done)(void *context), void *context)
{
    struct inquiry *inquiry = mem_alloc_zero(sizeof *inquiry);

    inquiry->began_ms = clock_mono_ms();
    inquiry->call.ended = on_ended;
    inquiry->refs = 2;
    inquiry->rights = rights_ref(rights);
    inquiry->shard = here;
    inquiry->done = done;
    inquiry->context = context;
    timer_init(&inquiry->timer, look_for_silence);
    wait_for_answers(rights, inquiry);
    if (inquiry->last_new < inquiry->last)
        timer_start(&here->timers, &inquiry->timer, here->now_ms + LOOK_MS);
    return inquiry;
}

void inquiry_forget(struct inquiry *inquiry)
{
    timer_stop(&inquiry->shard->timers, &inquiry->timer);
    inquiry->done = NULL;
    inquiry_unref(inquiry);
}
