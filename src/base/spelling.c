/* SPDX-License-Identifier: Apache-2.0 */
/* A wrong suggestion is worse than none, so only slips of the fingers are corrected.
 *
 * A slip is a letter that is missing, added or wrong, or two neighbours that are swapped. How many are allowed
 * depends on the words that differ, and not on the whole name: a long common beginning does not make
 * "channel_min" a spelling of "channel_max". */
#include "base/spelling.h"

#include <stdio.h>

#define DIFFERENCE_MAX 64
/* One other letter makes another word of so short a one: "get" and "set". */
#define SHORT_WORD 3
#define LONG_WORD 8
#define SLIPS_MAX 2U

static bool is_separator(char c)
{
    return c == '.' || c == '_' || c == '-';
}

/* Takes off the whole words with which both names begin or end. */
static void drop_common_words(struct str *a, struct str *b)
{
    size_t head = 0;
    size_t tail = 0;
    size_t len = MIN(a->len, b->len);

    for (size_t i = 0; i < len && a->data[i] == b->data[i]; i++)
        if (is_separator(a->data[i]))
            head = i + 1;
    for (size_t i = 1; i <= len - head && a->data[a->len - i] == b->data[b->len - i]; i++)
        if (is_separator(a->data[a->len - i]))
            tail = i;
    *a = str_of(a->data + head, a->len - head - tail);
    *b = str_of(b->data + head, b->len - head - tail);
}

/* The optimal string alignment distance. Both texts are shorter than DIFFERENCE_MAX. */
static size_t count_slips(struct str a, struct str b, size_t wrong_letter)
{
    size_t rows[3][DIFFERENCE_MAX] = {{0}};

    for (size_t j = 0; j <= b.len; j++)
        rows[0][j] = j;
    for (size_t i = 1; i <= a.len; i++) {
        size_t *row = rows[i % 3];
        const size_t *last = rows[(i + 2) % 3];
        const size_t *before_last = rows[(i + 1) % 3];
        row[0] = i;
        for (size_t j = 1; j <= b.len; j++) {
            size_t changed = last[j - 1] + (a.data[i - 1] == b.data[j - 1] ? 0 : wrong_letter);
            size_t moved = MIN(last[j], row[j - 1]) + 1;
            row[j] = MIN(changed, moved);
            if (i > 1 && j > 1 && a.data[i - 1] == b.data[j - 2] && a.data[i - 2] == b.data[j - 1])
                row[j] = MIN(row[j], before_last[j - 2] + 1);
        }
    }
    return rows[a.len % 3][b.len];
}

static bool is_one_word(struct str text)
{
    for (size_t i = 0; i < text.len; i++)
        if (is_separator(text.data[i]))
            return false;
    return true;
}

void spelling_offer(struct spelling *spelling, struct str name)
{
    struct str typed = spelling->typed;
    struct str known = name;
    size_t shorter;
    size_t slips;

    if (name.len >= sizeof spelling->best || typed.len == 0 || name.len == 0 ||
        name.len > typed.len + SLIPS_MAX || typed.len > name.len + SLIPS_MAX)
        return;
    drop_common_words(&typed, &known);
    if (typed.len >= DIFFERENCE_MAX || known.len >= DIFFERENCE_MAX)
        return;
    shorter = MIN(typed.len, known.len);
    slips = count_slips(typed, known, shorter <= SHORT_WORD ? 2 : 1);
    if (slips == 0 || slips > (shorter >= LONG_WORD && is_one_word(known) ? SLIPS_MAX : 1U))
        return;
    if (spelling->slips == 0 || slips < spelling->slips) {
        spelling->slips = slips;
        spelling->is_tie = false;
        (void)snprintf(spelling->best, sizeof spelling->best, "%.*s", STR_ARG(name));
    } else if (slips == spelling->slips && !str_equals(name, str_from_c(spelling->best))) {
        spelling->is_tie = true;
    }
}

const char *spelling_best(const struct spelling *spelling)
{
    return spelling->slips > 0 && !spelling->is_tie ? spelling->best : NULL;
}

const char *spelling_hint(struct spelling *spelling, const char *prefix)
{
    if (!spelling_best(spelling))
        return "";
    (void)snprintf(spelling->hint, sizeof spelling->hint, "; did you mean '%.2s%s'?", prefix,
                   spelling->best);
    return spelling->hint;
}

struct str spelling_option_name(const char *word)
{
    word += strspn(word, "-");
    return str_of(word, strcspn(word, "="));
}
