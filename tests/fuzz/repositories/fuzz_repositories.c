/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes all that is read on the way to a repository of backups. Each parser gets each input. */
#include "backup/objects/s3_access.h"
#include "backup/objects/s3_reply.h"
#include "backup/repository/index.h"
#include "backup/standby/marker.h"
#include "base/bug.h"
#include "base/cursor.h"
#include "base/mem.h"

struct one_page {
    struct object_store store;
    struct str body;
};

static int list_page(struct object_store *store, object_listed_fn *each, void *context,
                     struct backup_failure *failure)
{
    char next[S3_TOKEN_MAX];

    (void)failure;
    (void)s3_reply_read_page(CONTAINER_OF(store, struct one_page, store)->body, STR("p/"), each,
                             context, next);
    return 0;
}

static void try_replies(struct str text)
{
    struct one_page page = {{.list = list_page}, text};
    struct backup_failure failure;
    struct inventory inventory;
    struct s3_error error;

    (void)s3_reply_read_error(text, &error);
    BUG_ON(strpbrk(error.message, "\r\n\033"), "an error has a control character");
    BUG_ON(repository_list(&(struct repository){.store = &page.store}, &inventory, &failure) != 0,
           "the listing has failed");
    for (size_t i = 0; i < inventory.count; i++)
        BUG_ON(inventory.all[i].kind == OBJECT_DATA && !inventory.all[i].is_unfinished &&
                   inventory_find(&inventory, inventory.all[i].id) != &inventory.all[i],
               "an object is lost");
    mem_free(inventory.all);
}

static void try_settings(struct str text)
{
    const struct s3_settings settings = {.endpoint = "http://127.0.0.1:1"};
    struct s3_credentials credentials;
    struct backup_failure failure;
    struct s3_address address;
    struct arena arena = {0};

    if (s3_address_parse(arena_copy(&arena, text).data, &settings, &arena, &address, &failure) == 0)
        BUG_ON(strpbrk(address.prefix, "?#% ") || strstr(address.prefix, "/../"),
               "a prefix leads elsewhere");
    if (s3_credentials_parse(text, STR("default"), &credentials, &failure) == 0)
        BUG_ON(strpbrk(credentials.key_id, "\r\n") || strpbrk(credentials.token, "\r\n"),
               "a credential breaks its header");
    (void)backup_key_parse(text, &(struct backup_key){0});
    arena_fini(&arena);
}

/* The input gets the right checksum, since nothing else would pass it. */
static void try_envelope(struct str text, const struct backup_key *key)
{
    uint8_t *summed = mem_alloc(text.len + 4);
    struct backup_failure failure;
    struct str sealed;
    struct str plain;
    int rc;

    memcpy(summed, text.data, text.len);
    store_u32(summed + text.len, format_crc(UINT32_MAX, summed, text.len));
    rc = envelope_open(key, "a", str_of(summed, text.len + 4), &plain, &failure);
    BUG_ON(rc == 0 && key->is_set, "an envelope was forged");
    str_free(plain);
    mem_free(summed);
    BUG_ON(envelope_seal(key, "a", text, &sealed, &failure) != 0, "%s", failure.text);
    BUG_ON(envelope_open(key, "a", sealed, &plain, &failure) != 0 || !str_equals(plain, text),
           "an object has changed");
    str_free(sealed);
    str_free(plain);
}

static void try_index(struct str text)
{
    struct backup_index index = {0};
    struct backup_index again = {0};

    if (index_parse(text, &index)) {
        struct str written = index_format(&index);

        BUG_ON(!index_parse(written, &again) || again.count != index.count ||
                   again.owner != index.owner,
               "the index has changed");
        str_free(written);
    }
    index_fini(&index);
    index_fini(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str text = size > 0 ? str_of(data, size) : STR("");

    try_replies(text);
    try_settings(text);
    try_envelope(text, &(struct backup_key){.is_set = false});
    try_envelope(text, &(struct backup_key){.is_set = true});
    try_index(text);
    (void)standby_marker_parse(text, &(struct standby_marker){0});
    return 0;
}
