/* SPDX-License-Identifier: Apache-2.0 */
/* A walk over the texts of a parameter that may hold a secret. */
#include "admin/json/parameter_secrets.h"

#include "admin/json/json.h"
#include "base/mem.h"
#include "base/url_secrets.h"

#define STARS STR("***")

typedef void text_visit(void *context, const char *key, json_t *text);

static void walk(json_t *value, const char *key, text_visit *visit, void *context)
{
    if (json_is_string(value) &&
        str_has_word(STR("uri src-uri dest-uri dest-secret"), str_from_c(key)))
        visit(context, key, value);
    for (size_t i = 0; i < json_array_size(value); i++)
        walk(json_array_get(value, i), key, visit, context);
    for (void *at = json_object_iter(value); at; at = json_object_iter_next(value, at))
        walk(json_object_iter_value(at), json_object_iter_key(at), visit, context);
}

/* ---- hiding ---- */

static bool is_webhook(struct str uri)
{
    return !str_starts_with(uri, STR("amqp"));
}

static void hide(void *context, const char *key, json_t *text)
{
    size_t room = URL_HIDDEN_MAX(json_string_length(text));
    struct writer w = writer_of(mem_alloc(room), room);

    (void)context;
    if (strcmp(key, "dest-secret") == 0)
        writer_str(&w, STARS);
    else
        url_secrets_hide(&w, json_text(text), is_webhook(json_text(text)));
    json_string_setn(text, (const char *)w.start, writer_len(&w));
    mem_free(w.start);
}

void parameter_secrets_hide(json_t *value)
{
    walk(value, "", hide, NULL);
}

void user_secrets_hide(json_t *value)
{
    json_t *hash = json_object_get(value, "password_hash");

    if (json_string_length(hash) > 0)
        json_string_setn(hash, STARS.data, STARS.len);
    for (size_t i = 0; i < json_array_size(value); i++)
        user_secrets_hide(json_array_get(value, i));
    for (void *at = json_object_iter(value); at; at = json_object_iter_next(value, at))
        user_secrets_hide(json_object_iter_value(at));
}

/* ---- restoring ---- */

struct restoring {
    json_t *
        originals; /* by their key, and then by their hidden form: two ends may differ only in secrets */
    bool is_complete;
};

static void note_original(void *originals, const char *key, json_t *text)
{
    json_t *hidden = json_copy(text);

    hide(NULL, key, hidden);
    if (!json_object_get(originals, key))
        json_object_set_new(originals, key, json_object());
    json_object_set(json_object_get(originals, key), json_string_value(hidden), text);
    json_decref(hidden);
}

static bool has_stars(const char *text)
{
    static const char *const forms[] = {":***@", "/***", "=***", "?***", "&***", "#***"};

    for (size_t i = 0; i < ARRAY_LEN(forms); i++)
        if (strstr(text, forms[i]))
            return true;
    return strcmp(text, "***") == 0;
}

static void restore(void *context, const char *key, json_t *text)
{
    struct restoring *restoring = context;
    const char *given = json_string_value(text);
    const json_t *original = json_object_get(json_object_get(restoring->originals, key), given);

    if (original)
        json_string_setn(text, json_string_value(original), json_string_length(original));
    else if (has_stars(given))
        restoring->is_complete = false;
}

bool parameter_secrets_restore(json_t *value, json_t *stored)
{
    struct restoring restoring = {json_object(), true};

    walk(stored, "", note_original, restoring.originals);
    walk(value, "", restore, &restoring);
    json_decref(restoring.originals);
    return restoring.is_complete;
}

/* ---- what a secret is used for ---- */

/* Returns a copy, which is the caller's. The value of an upstream set is a list of definitions. */
static json_t *without_tuning(const json_t *value)
{
    static const char *const keys[] = {"ack-mode", "reconnect-delay", "prefetch-count",
                                       "src-prefetch-count"};
    json_t *copy = json_deep_copy(value);

    for (size_t k = 0; k < ARRAY_LEN(keys); k++) {
        json_object_del(copy, keys[k]);
        for (size_t i = 0; i < json_array_size(copy); i++)
            json_object_del(json_array_get(copy, i), keys[k]);
    }
    return copy;
}

bool parameter_has_same_reach(const json_t *value, const json_t *other)
{
    json_t *a = without_tuning(value);
    json_t *b = without_tuning(other);
    bool is_same = json_equal(a, b);

    json_decref(a);
    json_decref(b);
    return is_same;
}
