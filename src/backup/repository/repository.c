/* SPDX-License-Identifier: Apache-2.0 */
/* The objects of a repository: their names, and reading, writing and listing them. */
#include "backup/repository/repository.h"

#include "backup/damage.h"
#include "backup/directory.h"
#include "base/array.h"
#include "base/err.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define DOWNLOAD_TRIES 4U

static const char *const kind_names[OBJECT_KINDS] = {"data", "part", "hold"};

bool repository_is_meant(const char *place, const struct backup_settings *settings)
{
    return place_is_s3(place) || settings->key_file ||
           (settings->place && strcmp(place, settings->place) == 0) ||
           directory_has(place, REPOSITORY_MARKER) || directory_has(place, INDEX_COPY_OBJECT);
}

static bool goes_on(void *context)
{
    const struct repository *repository = context;

    return patience_lasts(&repository->patience);
}

int repository_open(struct repository *repository, struct backup_failure *failure)
{
    const struct patience patience = {goes_on, repository};
    int rc = backup_key_read(repository->settings->key_file, &repository->key, failure);

    if (rc != 0)
        return rc;
    if (place_is_s3(repository->place))
        return s3_store_new(repository->place, &repository->settings->s3, patience,
                            &repository->store, failure);
    repository->store = directory_store_new(repository->place, repository->reserve_bytes, patience);
    return 0;
}

void repository_close(struct repository *repository)
{
    if (repository->store)
        repository->store->free(repository->store);
    repository->store = NULL;
    explicit_bzero(&repository->key, sizeof repository->key);
}

/* ---- objects ---- */

const char *object_name(enum object_kind kind, struct object_id id, char name[OBJECT_NAME_MAX])
{
    (void)snprintf(name, OBJECT_NAME_MAX, "%s-%llu-%llu", kind_names[kind],
                   (unsigned long long)id.backup, (unsigned long long)id.tag);
    return name;
}

bool object_is_unusable(int rc)
{
    return damage_is_error(rc) || rc == -ENOMEDIUM;
}

static int fail_in(const struct repository *repository, const char *name, int rc,
                   struct backup_failure *failure)
{
    return rc == 0 ? 0 : backup_fail_within(failure, rc, "'%s/%s'", repository->place, name);
}

/* A download without Content-Length can be cut unnoticed. So an object counts as damaged only if the same bytes come twice. */
int repository_get(const struct repository *repository, const char *name, struct str *out,
                   struct object_version *version, struct backup_failure *failure)
{
    uint64_t last_hash = 0;

    *out = (struct str){0};
    for (uint32_t try = 0; try < DOWNLOAD_TRIES; try++) {
        struct str sealed;
        uint64_t hash;
        int rc = repository->store->get(repository->store, name, &sealed, version, failure);

        if (rc != 0)
            return rc;
        rc = envelope_open(&repository->key, name, sealed, out, failure);
        hash = rc == ERR_CORRUPT && sealed.len > 0 ? str_hash(sealed, 0) : 0;
        str_free(sealed);
        if (rc != ERR_CORRUPT || (try > 0 && hash == last_hash))
            return fail_in(repository, name, rc, failure);
        last_hash = hash;
    }
    return fail_in(
        repository, name,
        backup_fail(
            failure, -ECOMM,
            "each download is cut or altered in another way; check the network and any proxy"),
        failure);
}

int repository_put(const struct repository *repository, const char *name, struct str plain,
                   const struct object_version *expected, struct backup_failure *failure)
{
    struct str sealed;
    int rc = envelope_seal(&repository->key, name, plain, &sealed, failure);

    if (rc == 0)
        rc = repository->store->put(repository->store, name, sealed, expected, failure);
    str_free(sealed);
    return rc;
}

int repository_get_manifest(const struct repository *repository, struct object_id id,
                            struct manifest *out, struct backup_failure *failure)
{
    char name[OBJECT_NAME_MAX];
    struct str text;
    int rc =
        repository_get(repository, object_name(OBJECT_MANIFEST, id, name), &text, NULL, failure);

    *out = (struct manifest){0};
    if (rc != 0)
        return rc;
    rc = manifest_read(text, out, failure);
    out->generation = id.backup;
    str_free(text);
    return fail_in(repository, name, rc, failure);
}

int repository_get_range(const struct repository *repository, const struct backup_range *range,
                         struct str *out, struct backup_failure *failure)
{
    char name[OBJECT_NAME_MAX];
    int rc = repository_get(repository, object_name(OBJECT_DATA, range->object, name), out, NULL,
                            failure);

    if (rc != 0 ||
        (out->len == range->bytes && format_crc(RANGE_CRC_SEED, out->data, out->len) == range->crc))
        return rc;
    str_free(*out);
    *out = (struct str){0};
    return fail_in(
        repository, name,
        backup_fail(failure, ERR_CORRUPT, "it is not the object that the manifest describes"),
        failure);
}

/* ---- listing ---- */

static bool parse_name(struct str name, struct listed_object *out)
{
    struct str rest = name;
    struct str kind = text_cut(&rest, '-');
    char canonical[OBJECT_NAME_MAX];

    while (out->kind < OBJECT_KINDS && !str_equals(kind, str_from_c(kind_names[out->kind])))
        out->kind++;
    if (out->kind == OBJECT_KINDS ||
        !text_to_number(text_cut(&rest, '-'), INT64_MAX, &out->id.backup) ||
        !text_to_number(text_cut(&rest, '.'), INT64_MAX, &out->id.tag) ||
        !text_skip(&name, str_from_c(object_name(out->kind, out->id, canonical))))
        return false;
    out->is_unfinished = str_equals(name, STR(UNFINISHED_SUFFIX));
    return name.len == 0 || out->is_unfinished;
}

static void note_object(void *context, struct str name, struct object_facts facts)
{
    struct inventory *inventory = context;
    struct listed_object object = {.facts = facts};

    if (parse_name(name, &object)) {
        ARRAY_RESERVE(inventory->all, inventory->capacity, inventory->count + 1, 64);
        inventory->all[inventory->count++] = object;
    } else if (str_equals(name, STR(INDEX_OBJECT))) {
        inventory->index_s = facts.modified_s;
    } else if (!str_has_word(
                   STR(REPOSITORY_MARKER " " INDEX_COPY_OBJECT " " INDEX_OBJECT UNFINISHED_SUFFIX),
                   name)) {
        inventory->foreign++;
    }
}

static int compare_objects(const void *left, const void *right)
{
    const struct listed_object *a = left;
    const struct listed_object *b = right;

    if (a->id.backup != b->id.backup)
        return a->id.backup < b->id.backup ? -1 : 1;
    if (a->id.tag != b->id.tag)
        return a->id.tag < b->id.tag ? -1 : 1;
    if (a->kind != b->kind)
        return a->kind < b->kind ? -1 : 1;
    return a->is_unfinished - b->is_unfinished;
}

/* An object that a store lists twice must not be taken for a needed and an unneeded one. */
int repository_list(const struct repository *repository, struct inventory *out,
                    struct backup_failure *failure)
{
    size_t kept = 1;
    int rc;

    *out = (struct inventory){0};
    rc = repository->store->list(repository->store, note_object, out, failure);
    if (rc != 0 || out->count == 0)
        return rc;
    qsort(out->all, out->count, sizeof *out->all, compare_objects);
    for (size_t i = 1; i < out->count; i++)
        if (compare_objects(&out->all[kept - 1], &out->all[i]) != 0)
            out->all[kept++] = out->all[i];
    out->count = kept;
    return 0;
}

struct listed_object *inventory_find(const struct inventory *inventory, struct object_id id)
{
    const struct listed_object key = {.id = id, .kind = OBJECT_DATA};

    return inventory->count > 0
               ? bsearch(&key, inventory->all, inventory->count, sizeof key, compare_objects)
               : NULL;
}
