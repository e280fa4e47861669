/* SPDX-License-Identifier: Apache-2.0 */
/* Regular expressions by PCRE2, which Erlang's are an older version of. */
#define PCRE2_CODE_UNIT_WIDTH 8
#include "auth/user/pattern.h"

#include "base/err.h"
#include "base/mem.h"

#include <pcre2.h>

#include <stdio.h>
#include <string.h>

/* Names have at most 255 bytes: what needs more steps is a pattern that backtracks without end. It takes a
 * millisecond. */
#define MATCH_LIMIT 100000U

/* A pattern that is too large to count its steps pays so many for each text, and has this limit in place of MATCH_LIMIT. */
#define UNCOUNTED_STEPS 25000U
/* Compiling costs time, too, so a step is paid for so many bytes of the compiled pattern. */
#define CODE_BYTES_PER_STEP 8U

/* All of PCRE2's that a match needs. */
struct pattern_match {
    pcre2_match_data *data;
    pcre2_match_context *context;
    uint32_t fixed_steps; /* of each counted search */
    uint32_t steps_left;  /* of the counted search under way */
};

static bool is_all(struct str source)
{
    return str_equals(source, STR(".*")) || str_equals(source, STR("^.*")) ||
           str_equals(source, STR(".*$")) || str_equals(source, STR("^.*$"));
}

static int compile(struct pattern *pattern, struct str source, uint32_t options, char *error,
                   size_t cap)
{
    struct pattern_match *match;
    size_t offset;
    int rc;

    *pattern = (struct pattern){.kind = PATTERN_EMPTY_ONLY};
    if (source.len == 0 || str_equals(source, STR("^$")))
        return 0;
    if (is_all(source)) {
        pattern->kind = PATTERN_ALL;
        return 0;
    }
    pattern->code = pcre2_compile((PCRE2_SPTR)source.data, source.len, options, &rc, &offset, NULL);
    if (!pattern->code) {
        PCRE2_UCHAR text[128] = "";
        pcre2_get_error_message(rc, text, sizeof text);
        snprintf(error, cap, "%s at offset %zu", (const char *)text, offset);
        return ERR_CORRUPT;
    }
    /* Without it, where the system allows no new code, a match is slower. */
    (void)pcre2_jit_compile(pattern->code, PCRE2_JIT_COMPLETE);
    match = mem_alloc_zero(sizeof *match);
    match->data = pcre2_match_data_create(1, NULL);
    match->context = pcre2_match_context_create(NULL);
    pcre2_set_match_limit(match->context, MATCH_LIMIT);
    pattern->match = match;
    pattern->kind = PATTERN_REGEX;
    return 0;
}

int pattern_init(struct pattern *pattern, struct str source, char *error, size_t cap)
{
    return compile(pattern, source, 0, error, cap);
}

int pattern_init_utf8(struct pattern *pattern, struct str source, char *error, size_t cap)
{
    bool spells_bytes =
        source.len > 0 && (!str_is_utf8(source) || memmem(source.data, source.len, "\\x", 2));

    return compile(pattern, source, spells_bytes ? 0 : PCRE2_UTF, error, cap);
}

void pattern_fini(struct pattern *pattern)
{
    struct pattern_match *match = pattern->match;

    if (match) {
        pcre2_match_data_free(match->data);
        pcre2_match_context_free(match->context);
        mem_free(match);
    }
    pcre2_code_free(pattern->code);
    *pattern = (struct pattern){.kind = PATTERN_EMPTY_ONLY};
}

bool pattern_matches(const struct pattern *pattern, struct str text)
{
    const struct pattern_match *match = pattern->match;

    if (pattern->kind != PATTERN_REGEX)
        return pattern->kind == PATTERN_ALL || text.len == 0;
    return pcre2_match(pattern->code, (PCRE2_SPTR)(text.data ? text.data : ""), text.len, 0, 0,
                       match->data, match->context) >= 0;
}

/* ---- counted searches ---- */

/* PCRE2's own limit begins anew at each place of the text, and PCRE2 does not say how much of it was used. So it calls
 * this before each item of the pattern. */
static int take_step(pcre2_callout_block *block, void *context)
{
    struct pattern_match *match = context;

    (void)block;
    if (match->steps_left == 0)
        return PCRE2_ERROR_CALLOUT;
    match->steps_left--;
    return 0;
}

int pattern_init_counted(struct pattern *pattern, struct str source, char *error, size_t cap)
{
    bool is_counted = compile(pattern, source, PCRE2_AUTO_CALLOUT, error, cap) == 0;
    int rc = is_counted ? 0 : compile(pattern, source, 0, error, cap);
    struct pattern_match *match = pattern->match;
    size_t code_bytes = 0;

    if (!match)
        return rc;
    (void)pcre2_pattern_info(pattern->code, PCRE2_INFO_SIZE, &code_bytes);
    match->fixed_steps = is_counted ? (uint32_t)code_bytes / CODE_BYTES_PER_STEP : UNCOUNTED_STEPS;
    pcre2_set_callout(match->context, take_step, match);
    if (!is_counted)
        pcre2_set_match_limit(match->context, UNCOUNTED_STEPS);
    return 0;
}

bool pattern_matches_counted(const struct pattern *pattern, struct str text, uint32_t *shared_steps)
{
    struct pattern_match *match = pattern->match;
    uint32_t steps = PATTERN_OWN_STEPS + *shared_steps;
    bool matches;

    if (!match)
        return pattern_matches(pattern, text);
    match->steps_left = steps - MIN(steps, match->fixed_steps);
    matches = match->steps_left > 0 && pattern_matches(pattern, text);
    *shared_steps = MIN(*shared_steps, match->steps_left);
    return matches;
}

/* ---- prefixes ---- */

static bool is_one_of(char c, const char *set)
{
    return c != '\0' && strchr(set, c);
}

/* Returns how many bytes at the beginning stand for one literal byte, which is the last of them; 0: something else is there. */
static size_t literal_size(struct str rest)
{
    if (rest.len >= 2 && rest.data[0] == '\\')
        return is_one_of(rest.data[1], "\\^$.[]()?*+{}-/:_@# ") ? 2 : 0;
    return rest.len > 0 && !is_one_of(rest.data[0], "\\^$.[]()?*+{}") ? 1 : 0;
}

struct pattern_prefix pattern_prefix_of(struct str source)
{
    struct pattern_prefix prefix = {0};
    struct str rest;
    size_t size;

    if (!str_starts_with(source, STR("^")) || memchr(source.data, '|', source.len))
        return prefix;
    rest = str_of(source.data + 1, source.len - 1);
    while (prefix.len < PATTERN_PREFIX_MAX && (size = literal_size(rest)) > 0) {
        prefix.bytes[prefix.len++] = rest.data[size - 1];
        rest = str_of(rest.data + size, rest.len - size);
    }
    prefix.is_sufficient = rest.len == 0 || str_equals(rest, STR(".*"));
    /* A quantifier makes the last byte optional, also from behind a comment or a \E. */
    if (prefix.len > 0 && rest.len > 0 && !is_one_of(rest.data[0], "$.["))
        prefix.len--;
    return prefix;
}
