/* SPDX-License-Identifier: Apache-2.0 */
/* Saved states: written in pieces, then named by one key; then what is older than the state before goes.
 *
 * The state before and all that came after it stay, with etcd's history. So who begins to read just now is not cut off,
 * unless two more states are saved meanwhile: then he begins again. */
#include "cluster/metadata/agreement_internal.h"

#include "base/err.h"
#include "base/mem.h"

#include <inttypes.h>
#include <stdio.h>

#define PIECE_BYTES (1000U << 10)

static int ask(struct agreement_etcd *agreement, const char *call, json_t *request)
{
    json_t *answer;
    int rc = etcd_ask(agreement->writes, call, request, &answer);

    json_decref(answer);
    return rc;
}

static int write_piece(struct agreement_etcd *agreement, struct saving *saving)
{
    struct key key = key_of_piece(agreement->settings.prefix, &saving->saved, saving->saved.pieces);
    size_t from = (size_t)saving->saved.pieces * PIECE_BYTES;
    struct str piece = str_of(saving->bytes + from, MIN(saving->len - from, PIECE_BYTES));
    int rc = ask(agreement, "kv/put", request_put(key_str(&key), piece));

    if (rc == 0)
        saving->saved.pieces++;
    return rc;
}

/* ---- cleaning up ---- */

static int delete_range(struct agreement_etcd *agreement, const struct key *first,
                        const struct key *end)
{
    return ask(agreement, "kv/deleterange", request_range(key_str(first), key_str(end), 0));
}

/* An author's entries stand in the order of their places: from the first to the last old one they go at once. */
static int delete_entries(struct agreement_etcd *agreement, const struct runs *runs,
                          uint64_t before)
{
    const char *prefix = agreement->settings.prefix;
    int rc = 0;

    for (size_t i = 0; i < runs->count && rc == 0;) {
        uint64_t author = runs->items[i].author;
        struct key first = key_of_entry(prefix, author, runs->items[i].first);
        uint64_t end = 0;
        for (; i < runs->count && runs->items[i].author == author; i++)
            end = runs->items[i].revision < before ? runs->items[i].last + 1 : end;
        if (end > 0) {
            struct key behind = key_of_entry(prefix, author, end);
            rc = delete_range(agreement, &first, &behind);
        }
    }
    return rc;
}

/* Whatever fails here, the next state's turn does it. */
static void clean_up(struct agreement_etcd *agreement, const struct saved *old)
{
    const char *prefix = agreement->settings.prefix;
    struct key first = key_of(prefix, "state/");
    struct key end = key_of(prefix, "state/%016" PRIx64, old->place);
    struct runs runs = {0};
    int rc = runs_find(agreement->writes, prefix, 0, &runs);

    if (rc == 0)
        rc = delete_entries(agreement, &runs, old->place / INDEX_MAX);
    if (rc == 0)
        rc = delete_range(agreement, &first, &end);
    if (rc == 0 && !agreement->settings.is_shared)
        (void)ask(agreement, "kv/compaction",
                  json_pack("{s:o}", "revision", etcd_number(old->since)));
    mem_free(runs.items);
}

/* ---- naming the valid one ---- */

/* Only if `old` is still the valid one. */
static json_t *naming(const struct agreement_etcd *agreement, const struct saved *new,
                      const struct saved *old)
{
    struct key key = key_of(agreement->settings.prefix, "saved");
    struct key value = key_of("", "%016" PRIx64 "/%016" PRIx64 "/%08" PRIx32, new->place,
                              new->author, new->pieces);

    return json_pack("{s:[{s:o, s:s, s:s, s:o}], s:[o]}", "compare", "key",
                     etcd_bytes(key_str(&key)), "target", "MOD", "result", "EQUAL", "mod_revision",
                     etcd_number(old->since), "success",
                     operation("request_put", request_put(key_str(&key), key_str(&value))));
}

/* After a lost answer it finds its own name there, and somebody else will clean up. */
static int name_state(struct agreement_etcd *agreement, const struct saved *new)
{
    struct saved old;
    uint64_t revision;
    json_t *answer;
    int rc = saved_find(agreement->writes, agreement->settings.prefix, &old, &revision);

    if (rc != 0)
        return rc;
    if (old.place >= new->place)
        return 0;
    rc = etcd_ask(agreement->writes, "kv/txn", naming(agreement, new, &old), &answer);
    if (rc != 0)
        return rc;
    if (!json_is_true(json_object_get(answer, "succeeded")))
        rc = ERR_AGAIN;
    else if (old.place > 0)
        clean_up(agreement, &old);
    json_decref(answer);
    return rc;
}

int agreement_save_step(struct agreement_etcd *agreement)
{
    struct saving *saving = agreement->saving;
    int rc;

    if ((size_t)saving->saved.pieces * PIECE_BYTES < saving->len)
        return write_piece(agreement, saving);
    rc = name_state(agreement, &saving->saved);
    if (rc == 0) {
        atomic_store(&agreement->had_state, true);
        mem_free(saving);
        agreement->saving = NULL;
    }
    return rc == ERR_AGAIN ? 0 : rc;
}
