/* SPDX-License-Identifier: Apache-2.0 */
/* A retention policy is "SECTION.AGE = STEP", in seconds. The term {AGE, STEP} arrives as "SECTION.N = AGE:STEP". */
#include "server/settings/statistics_settings.h"

#include "base/text.h"

/* Returns 0 if the text is no time. */
static uint32_t ticks_of(struct str text)
{
    static const struct value_word words[] = {{"minute", 60}, {"hour", 3600}, {"day", 86400}};
    uint64_t seconds;

    if (!text_to_number(text, UINT32_MAX, &seconds))
        seconds = 0;
    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (str_equals(text, str_from_c(words[i].word)))
            seconds = words[i].number;
    return (uint32_t)((seconds * 1000 + TICK_MS - 1) / TICK_MS);
}

static void add_grain(struct sample_retention *retention, struct grain grain)
{
    if (grain.step > 0 && grain.reach > 0 && retention->count < RETENTION_GRAINS_MAX)
        retention->grains[retention->count++] = grain;
}

static void take_policy(struct node_settings *node, struct str name, struct str value)
{
    struct sample_retention *all = node->retention;
    struct str section = text_cut(&name, '.');
    struct str age =
        value.len > 0 && memchr(value.data, ':', value.len) ? text_cut(&value, ':') : name;
    const struct grain grain = {.step = ticks_of(value), .reach = ticks_of(age)};

    if (str_equals(section, STR("global")))
        add_grain(&all[HISTORY_DAY], grain);
    if (str_equals(section, STR("basic")))
        add_grain(&all[HISTORY_HOUR], grain);
    if (str_equals(section, STR("detailed")))
        add_grain(&node->detailed_retention, grain);
    if (str_has_word(STR("basic detailed"), section))
        add_grain(&all[HISTORY_MINUTES], grain);
}

void statistics_settings_take(struct settings *settings)
{
    struct node_settings *node = &settings->node;
    char text[SETTING_NAME_MAX];

    node->counts_pairs =
        node->rates_mode == RATES_DETAILED || settings->metrics_rules.lists_objects;
    memset(node->retention, 0, sizeof node->retention);
    for (size_t i = 0; i < settings->items.count; i++) {
        const struct config_item *item = &settings->items.all[i];
        struct str name = setting_name(item->key, text);

        if (text_skip(&name, STR("management.sample_retention_policies.")) &&
            config_items_find(&settings->items, item->key) == item)
            take_policy(node, name, item->value);
    }
}
