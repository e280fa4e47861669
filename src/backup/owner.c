/* SPDX-License-Identifier: Apache-2.0 */
/* The parameter's value is the number in decimal, as a string. */
#include "backup/owner.h"

#include "base/bug.h"
#include "base/err.h"
#include "base/text.h"
#include "broker/control/administration.h"
#include "core/table.h"

#include <stdio.h>
#include <sys/random.h>

#define PARAMETER "internal_backup_owner"
#define VALUE_MAX 64U

uint64_t backup_random_id(void)
{
    uint64_t id;

    BUG_ON(getrandom(&id, sizeof id, 0) != sizeof id, "getrandom");
    return id >> 1 | 1;
}

static uint64_t find_in(const struct setting_set *settings)
{
    const struct setting *setting =
        settings_find(settings, SETTING_GLOBAL_PARAMETER, STR(PARAMETER), STR(""));
    struct str text;
    uint64_t owner;

    if (setting && table_find_longstr(setting->value, STR("value"), &text) &&
        text_to_number(text, INT64_MAX, &owner))
        return owner;
    return 0;
}

static struct catalog_setting setting_of(uint64_t owner, uint8_t table[VALUE_MAX])
{
    struct writer w = writer_of(table, VALUE_MAX);
    char text[24];

    (void)snprintf(text, sizeof text, "%llu", (unsigned long long)owner);
    table_put_longstr(&w, STR("value"), str_from_c(text));
    return (struct catalog_setting){.kind = SETTING_GLOBAL_PARAMETER,
                                    .name = STR(PARAMETER),
                                    .value = str_of(table, writer_len(&w))};
}

uint64_t owner_find(const struct node *node)
{
    struct reclaim_pin pin;
    uint64_t owner;

    reclaim_pin(node->reclaim, &pin);
    owner = find_in(catalog_settings(node->catalog));
    reclaim_unpin(node->reclaim, &pin);
    return owner;
}

int owner_establish(struct node *node, uint64_t *out, struct backup_failure *failure)
{
    uint8_t table[VALUE_MAX];
    struct catalog_setting setting = setting_of(backup_random_id(), table);
    int rc = 0;

    setting.condition = SETTING_MUST_BE_NEW;
    if (owner_find(node) == 0)
        rc = setting_put(node, NULL, STR(""), &setting, NULL);
    *out = owner_find(node);
    if (*out != 0)
        return 0;
    return backup_fail(failure, ERR_REFUSED, "cannot set the global parameter " PARAMETER ": %s",
                       err_text(rc));
}

bool owner_is_in(const struct catalog *catalog)
{
    return find_in(catalog_working_settings(catalog)) != 0;
}

void owner_set(struct catalog *catalog, uint64_t owner)
{
    uint8_t table[VALUE_MAX];
    const struct catalog_command put = {.version = CATALOG_COMMAND_VERSION,
                                        .kind = CATALOG_SETTING_PUT,
                                        .setting = setting_of(owner, table)};
    struct catalog_result result;

    catalog_apply(catalog, &put, &result);
}

struct catalog_command owner_removal(void)
{
    return (struct catalog_command){
        .version = CATALOG_COMMAND_VERSION,
        .kind = CATALOG_SETTING_DELETE,
        .setting = {.kind = SETTING_GLOBAL_PARAMETER, .name = STR(PARAMETER)}};
}
