/* SPDX-License-Identifier: Apache-2.0 */
/* Definitions that were read become a node's; those that were imported already are known by a
 * hash. */
#include "admin/definitions/definitions.h"

#include "base/bug.h"
#include "base/err.h"
#include "broker/limits/disk_budget.h"
#include "core/table.h"

#include <openssl/evp.h>
#include <stdio.h>

/* RabbitMQ's name for the same. */
#define HASH_PARAMETER "imported_definition_hash_value"
#define HEX_MAX (2 * EVP_MAX_MD_SIZE + 1)

/* An import is written down, then applied, and is in each checkpoint and its copy. */
#define DISK_COPIES 4U

/* An import without room would stop the store, also for the purges that free room. */
static void check_room(struct definitions *definitions, struct node *node)
{
    struct disk_need need = {.is_remote = true};
    struct refusal refusal;
    enum disk_verdict verdict;

    for (uint32_t i = 0; i < definitions->import.count; i++)
        need.bytes += (uint64_t)definitions->import.pieces[i].bytes * DISK_COPIES;
    verdict = disk_budget_take(node, need, "import", &refusal);
    if (verdict == DISK_ALARMED || verdict == DISK_REFUSED)
        lines_add(&definitions->errors, "%s", refusal.text);
}

int definitions_import(struct definitions *definitions, struct node *node,
                       const struct identity *by)
{
    definitions_check(definitions, node);
    if (definitions->must_fit && definitions->errors.count == 0)
        check_room(definitions, node);
    if (definitions->errors.count > 0)
        return ERR_CORRUPT;
    return import_run(node, by, &definitions->import, &definitions->notes);
}

/* ---- what was imported last ---- */

bool definitions_parameter_is_internal(struct str name)
{
    return str_starts_with(name, STR("internal")) || str_equals(name, STR(HASH_PARAMETER));
}

static int feed(const char *data, size_t len, void *context)
{
    return EVP_DigestUpdate(context, data, len) == 1 ? 0 : -1;
}

/* Spaces and the order of names do not count. */
static struct str hash(const json_t *const *documents, size_t count, char hex[HEX_MAX])
{
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    unsigned char digest[EVP_MAX_MD_SIZE];
    unsigned int len = 0;
    bool works = context && EVP_DigestInit_ex(context, EVP_sha256(), NULL) == 1;

    for (size_t i = 0; i < count && works; i++)
        works = json_dump_callback(documents[i], feed, context, JSON_COMPACT | JSON_SORT_KEYS) == 0;
    works = works && EVP_DigestFinal_ex(context, digest, &len) == 1;
    BUG_ON(!works, "SHA-256 does not work");
    EVP_MD_CTX_free(context);
    for (unsigned int i = 0; i < len; i++)
        (void)snprintf(hex + 2 * (size_t)i, 3, "%02x", digest[i]);
    return str_of(hex, 2 * (size_t)len);
}

static bool is_known(const struct node *node, struct str hash)
{
    const struct setting *setting;
    struct str known = {NULL, 0};
    struct reclaim_pin pin;
    bool is_same;

    reclaim_pin(node->reclaim, &pin);
    setting = settings_find(catalog_settings(node->catalog), SETTING_GLOBAL_PARAMETER,
                            STR(HASH_PARAMETER), STR(""));
    if (setting)
        (void)table_find_longstr(setting->value, STR("value"), &known);
    is_same = str_equals(known, hash);
    reclaim_unpin(node->reclaim, &pin);
    return is_same;
}

bool definitions_have_changed(struct definitions *definitions, const struct node *node,
                              const json_t *const *documents, size_t count)
{
    char hex[HEX_MAX];
    uint8_t table[HEX_MAX + 32];
    struct writer w = writer_of(table, sizeof table);
    struct str now = hash(documents, count, hex);
    struct catalog_command command = {
        .kind = CATALOG_SETTING_PUT,
        .setting = {.kind = SETTING_GLOBAL_PARAMETER, .name = STR(HASH_PARAMETER)},
    };

    if (is_known(node, now))
        return false;
    table_put_longstr(&w, STR("value"), now);
    command.setting.value = str_of(table, writer_len(&w));
    return import_add(&definitions->import, &command) == 0;
}
