/* SPDX-License-Identifier: Apache-2.0 */
/* How a node comes into the agreement of its cluster. A mark that it adds itself tells it when it has seen all that was there. */
#include "base/thread.h"
#include "broker/metadata/agreed_internal.h"
#include "broker/session/far.h"
#include "broker/state/peers.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "cluster/metadata/proposal.h"

#include <errno.h>
#include <stdio.h>
#include <sys/random.h>

/* ---- the beginning ---- */

static void drop_first(struct agreed *agreed)
{
    catalog_free(agreed->first);
    reclaim_free(agreed->reclaim);
    agreed->first = NULL;
    agreed->reclaim = NULL;
}

static void begin_first(struct agreed *agreed)
{
    uint64_t seed;

    drop_first(agreed);
    BUG_ON(getrandom(&seed, sizeof seed, 0) != sizeof seed, "getrandom");
    agreed->reclaim = reclaim_new(1);
    agreed->first = catalog_new(agreed->reclaim, seed);
}

/* What nobody here understands was written by a newer program, and to go on without it would make another catalog. */
static void give_up(struct agreed *agreed, const char *reason)
{
    log_error("this node cannot apply the cluster's metadata changes", "reason='%s'", reason);
    pthread_mutex_lock(&agreed->mutex);
    agreed->is_lost = true;
    pthread_cond_broadcast(&agreed->changed);
    pthread_mutex_unlock(&agreed->mutex);
    agreed->setup.lost(agreed->setup.context);
}

static void on_restored(void *context, uint64_t place, struct str state)
{
    struct agreed *agreed = context;

    if (agreed->is_lost)
        return;
    if (agreed->is_complete) {
        give_up(
            agreed,
            "etcd has compacted changes that this node missed, or was restored from a snapshot");
        return;
    }
    begin_first(agreed);
    agreed->first_place = place;
    agreed->unsaved = 0;
    agreed->place = place;
    if (place > 0 && catalog_state_read(state, agreed->first) != 0)
        give_up(agreed,
                "the state of the cluster needs a newer version of TokkiMQ; upgrade this node");
}

static void apply_first(struct agreed *agreed, const struct agreed_entry *entry)
{
    if (entry->bytes.len > 0 && proposal_apply(entry->bytes, agreed->first) != 0)
        give_up(agreed, "a change needs a newer version of TokkiMQ; upgrade this node");
}

/* ---- entries for the catalog shard ---- */

static void keep_entry(struct agreed *agreed, const struct agreed_entry *entry)
{
    struct waiting_entry *waiting = mem_alloc(sizeof *waiting + entry->bytes.len);
    char *bytes = (char *)(waiting + 1);

    waiting->next = NULL;
    waiting->entry = *entry;
    if (entry->bytes.len > 0)
        memcpy(bytes, entry->bytes.data, entry->bytes.len);
    waiting->entry.bytes = str_of(bytes, entry->bytes.len);
    pthread_mutex_lock(&agreed->mutex);
    *agreed->entries_end = waiting;
    agreed->entries_end = &waiting->next;
    if (agreed->node)
        shard_poke(agreed->node->shards->shards[CATALOG_SHARD]);
    pthread_mutex_unlock(&agreed->mutex);
}

static void on_agreed(void *context, const struct agreed_entry *entry)
{
    struct agreed *agreed = context;

    if (agreed->is_lost)
        return;
    if (agreed->is_complete) {
        keep_entry(agreed, entry);
        return;
    }
    apply_first(agreed, entry);
    agreed->unsaved++;
    agreed->place = entry->place;
    agreed->place_author = entry->author;
    if (entry->author != agreed->author)
        return;
    pthread_mutex_lock(&agreed->mutex);
    agreed->is_complete = true;
    pthread_cond_broadcast(&agreed->changed);
    pthread_mutex_unlock(&agreed->mutex);
}

struct waiting_entry *agreed_take_entries(struct agreed *agreed)
{
    struct waiting_entry *entries;

    pthread_mutex_lock(&agreed->mutex);
    entries = agreed->entries;
    agreed->entries = NULL;
    agreed->entries_end = &agreed->entries;
    pthread_mutex_unlock(&agreed->mutex);
    return entries;
}

static void on_contact(void *context, bool has_contact)
{
    struct agreed *agreed = context;
    struct agreement_trouble trouble;

    agreed_trouble(agreed, &trouble);
    atomic_store(&agreed->alone_since_ms, has_contact ? 0 : clock_mono_ms());
    if (has_contact)
        log_info("a majority of the cluster answers again; metadata changes are possible", "%s",
                 "");
    else if (!trouble.is_refusal) /* a refusal has its own line */
        log_warn("no majority of the cluster answers (etcd has no quorum): queues and exchanges "
                 "cannot be declared or deleted; check the other nodes and the network",
                 "etcd='%s'", trouble.text[0] ? trouble.text : "no answer");
}

/* ---- life ---- */

static uint64_t new_author(void)
{
    uint64_t author;

    BUG_ON(getrandom(&author, sizeof author, 0) != sizeof author, "getrandom");
    return author;
}

static int open_journal(struct agreed *agreed, char error[AGREED_ERROR_MAX])
{
    const struct agreed_setup *setup = &agreed->setup;
    int rc = setup->journal_directory
                 ? metadata_journal_open(setup->journal_directory, setup->history, &agreed->journal)
                 : 0;

    if (rc != 0)
        (void)snprintf(error, AGREED_ERROR_MAX, "cannot start a thread: %s", err_text(rc));
    return rc;
}

int agreed_open(const struct agreed_setup *setup, struct agreed **out, char error[AGREED_ERROR_MAX])
{
    struct agreed *agreed = mem_alloc_zero(sizeof *agreed);
    const struct agreement_events events = {
        .context = agreed, .restored = on_restored, .agreed = on_agreed, .contact = on_contact};
    int rc;

    *out = NULL;
    agreed->setup = *setup;
    agreed->author = new_author();
    timer_init(&agreed->timer, agreed_on_timer);
    agreed->entries_end = &agreed->entries;
    pthread_mutex_init(&agreed->mutex, NULL);
    pthread_mutex_init(&agreed->closing, NULL);
    pthread_cond_init(&agreed->changed, NULL);
    rc = open_journal(agreed, error);
    if (rc == 0)
        rc = setup->open(setup->context, agreed->author, &events, &agreed->agreement, error);
    if (rc != 0) {
        agreed_close(agreed);
        return rc;
    }
    (void)agreed_mark(agreed);
    *out = agreed;
    return 0;
}

int agreed_wait(struct agreed *agreed, uint32_t timeout_ms)
{
    uint64_t end_ns = clock_mono_ns() + timeout_ms * 1000000ULL;
    int rc = 0;

    pthread_mutex_lock(&agreed->mutex);
    while (!agreed->is_complete && !agreed->is_lost && rc == 0)
        rc = thread_wait_until(&agreed->changed, &agreed->mutex, end_ns) ? 0 : -ETIMEDOUT;
    if (agreed->is_lost)
        rc = ERR_CORRUPT;
    else if (agreed->is_complete)
        rc = agreed->first_place > 0 ? 0 : ERR_NOT_FOUND;
    pthread_mutex_unlock(&agreed->mutex);
    return rc;
}

static void free_entries(struct waiting_entry *entries)
{
    while (entries) {
        struct waiting_entry *next = entries->next;
        mem_free(entries);
        entries = next;
    }
}

void agreed_disconnect(struct agreed *agreed)
{
    struct agreement *agreement;

    if (!agreed)
        return;
    pthread_mutex_lock(&agreed->closing);
    agreement = agreed->agreement;
    agreed->agreement = NULL;
    pthread_mutex_unlock(&agreed->closing);
    agreement_close(agreement);
}

void agreed_close(struct agreed *agreed)
{
    if (!agreed)
        return;
    agreed_disconnect(agreed);
    metadata_journal_close(agreed->journal);
    drop_first(agreed);
    free_entries(agreed->entries);
    free_entries(agreed->taken);
    mem_free(agreed->proposals.items);
    mem_free(agreed->retries.items);
    mem_free(agreed->answers.items);
    pthread_cond_destroy(&agreed->changed);
    pthread_mutex_destroy(&agreed->closing);
    pthread_mutex_destroy(&agreed->mutex);
    mem_free(agreed);
}

struct catalog *agreed_first(const struct agreed *agreed)
{
    return agreed->first_place > 0 ? agreed->first : NULL;
}

bool agreed_find_home(const struct agreed *agreed, struct str node, uint32_t *home)
{
    struct peer_facts facts;
    const struct setting *setting =
        settings_find(catalog_settings(agreed->first), SETTING_CLUSTER_NODE, node, STR(""));

    if (!setting)
        return false;
    peer_facts_read(setting, &facts);
    *home = facts.home;
    return true;
}

void agreed_attach(struct agreed *agreed, struct node *node)
{
    drop_first(agreed);
    atomic_store(&node->catalog_place, agreed->place);
    atomic_store(&node->catalog_seen, agreed->place);
    pthread_mutex_lock(&agreed->mutex);
    agreed->node = node;
    pthread_mutex_unlock(&agreed->mutex);
}

/* ---- a new cluster ---- */

struct found_call {
    struct call call;
    struct agreed *agreed;
};

/* Between two commands of the catalog. Nobody else adds entries before this state is there: he would not find one. */
static void found(struct call *call, struct shard *shard)
{
    struct agreed *agreed = CONTAINER_OF(call, struct found_call, call)->agreed;
    struct node *node = broker_of(shard)->node;
    struct str state = catalog_state_write(node->catalog);

    agreement_save(agreed->agreement, agreed->place, state);
    mem_free((char *)(uintptr_t)state.data);
    node->agreed = agreed;
    far_homes_begin(node);
    for (uint16_t i = 0; i < node->settings.shards; i++)
        shard_poke(node->shards->shards[i]); /* starts its pulse (agreed_catch_up.c) */
    call_end(call, 0);
}

int agreed_found(struct agreed *agreed, struct node *node)
{
    struct found_call request = {.agreed = agreed};

    agreed_attach(agreed, node);
    return call_wait(&request.call, node->shards->shards[CATALOG_SHARD], found, CALL_WAITS_ALWAYS);
}
