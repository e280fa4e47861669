/* SPDX-License-Identifier: Apache-2.0 */
/* An override is checked together with the items that were read last, so no file is read again for it. */
#include "server/config/overrides.h"

#include "base/err.h"
#include "base/machine.h"
#include "base/text.h"
#include "server/config/encrypted_values.h"
#include "server/config/settings_terms.h"
#include "server/settings/settings_keys.h"

#define SOURCE "rabbitmqctl eval"

void overrides_apply(const struct config_items *overrides, struct config_items *items,
                     struct lines *errors)
{
    for (size_t k = 0; k < overrides->count; k++) {
        const struct config_item *override = &overrides->all[k];
        size_t kept = 0;
        for (size_t i = 0; i < items->count; i++)
            if (!settings_path_covers(override->key, &items->all[i]))
                items->all[kept++] = items->all[i];
        items->count = kept;
        (void)config_read_term(items, override->key, override->value, SOURCE, errors);
    }
}

/* The caller holds the mutex, and frees `out` also after an error. */
static int combine(const struct configuration *configuration, const struct config_items *overrides,
                   struct settings *out, struct lines *errors)
{
    const struct settings *reloaded = &configuration->reloaded;

    *out = (struct settings){0};
    config_items_append(&out->items,
                        reloaded->data_dir ? &reloaded->items : &configuration->settings.items);
    overrides_apply(overrides, &out->items, errors);
    if (settings_take_items(out, machine_memory_bytes(), configuration->options->is_lenient,
                            errors) == 0 &&
        out->unknown_term_count > 0)
        lines_add(errors, "there is no setting '%s'", out->unknown_terms[0].key.data);
    encrypted_values_hide(&out->items, errors);
    return errors->count == 0 ? 0 : ERR_USAGE;
}

struct str overrides_get(struct configuration *configuration, struct str path,
                         const struct limits *limits, struct arena *arena)
{
    struct str term = str_of(NULL, 0);
    struct lines errors = {0};
    struct settings settings;
    int rc;

    pthread_mutex_lock(&configuration->mutex);
    rc = combine(configuration, &configuration->overrides, &settings, &errors);
    pthread_mutex_unlock(&configuration->mutex);
    if (limits)
        settings.limits = *limits;
    if (rc == 0)
        term = settings_term(&settings, path, arena);
    settings_fini(&settings);
    lines_fini(&errors);
    return term;
}

/* ---- changes ---- */

static size_t field_bytes(enum setting_type type)
{
    if (type == SETTING_BOOL)
        return sizeof(bool);
    return type == SETTING_ENUM || type == SETTING_NUMBER32 || type == SETTING_BYTES32
               ? sizeof(uint32_t)
               : sizeof(uint64_t);
}

/* Only the key's own field is copied, because other commands may have changed the other limits. */
static void take_effect(const struct settings *settings, struct str name, struct limits *limits,
                        struct lines *remarks)
{
    const struct setting_key *key = setting_key_find(name);

    if (key && key->effect != KEY_WORKS) {
        lines_add(remarks, "'%.*s' has no effect in TokkiMQ", STR_ARG(name));
    } else if (!key || setting_key_is_fixed(key) || setting_key_is_item(key)) {
        lines_add(remarks, "'%.*s' takes effect only after stop_app and start_app", STR_ARG(name));
    } else if (limits) {
        memcpy((char *)limits + (key->field - offsetof(struct settings, limits)),
               setting_field(settings, key), field_bytes(key->type));
        limits->follow_level &= settings->limits.follow_level;
    }
}

static void take_effects(const struct settings *settings, struct str path, struct limits *limits,
                         struct lines *remarks)
{
    bool is_set = false;

    for (struct str rest = settings->items.warnings; rest.len > 0;) {
        struct str warning = text_cut(&rest, '\n');
        if (str_starts_with(warning, STR(SOURCE))) /* A value was capped or is ignored. */
            lines_add(remarks, "%.*s", STR_ARG(warning));
    }
    for (size_t i = 0; i < settings->items.count; i++) {
        if (!settings_path_covers(path, &settings->items.all[i]))
            continue;
        take_effect(settings, settings->items.all[i].key, limits, remarks);
        is_set = true;
    }
    if (!is_set) /* The default applies again. */
        take_effect(settings, path, limits, remarks);
}

int overrides_set(struct configuration *configuration, struct str path, struct str term,
                  struct limits *limits, struct lines *remarks)
{
    struct config_items *overrides = &configuration->overrides;
    struct config_items changed = {0};
    struct settings settings;
    int rc;

    pthread_mutex_lock(&configuration->mutex);
    for (size_t i = 0; i < overrides->count; i++)
        if (!str_equals(overrides->all[i].key, path))
            config_items_add(&changed, overrides->all[i].key, overrides->all[i].value, SOURCE, 0);
    config_items_add(&changed, path, term, SOURCE, 0);
    rc = combine(configuration, &changed, &settings, remarks);
    if (rc == 0) {
        config_items_fini(overrides);
        *overrides = changed;
        take_effects(&settings, path, limits, remarks);
    } else {
        config_items_fini(&changed);
    }
    pthread_mutex_unlock(&configuration->mutex);
    settings_fini(&settings);
    return rc;
}
