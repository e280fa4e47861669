/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the selectors of JMS. The first line is a selector, and the rest are the headers of a message. */
#include "base/bug.h"
#include "base/mem.h"
#include "base/text.h"
#include "core/amqp10/sql_internal.h"
#include "core/routing/jms_selector.h"
#include "core/table.h"

#include <malloc.h>

/* A binding keeps its program. The text of a computed number may be a little longer than its source. */
static size_t program_bytes_max(struct str selector)
{
    return SQL_TOKENS_MAX * (sizeof(struct sql_token) + 32) + selector.len;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char error[JMS_SELECTOR_ERROR_MAX] = "";
    struct str headers = str_of(data, size);
    struct str selector = text_cut(&headers, '\n');
    struct sql_program *program = jms_selector_compile(selector, error);

    BUG_ON(!program == (error[0] == '\0'),
           "a selector is either compiled, or refused with a reason");
    if (!program)
        return 0;
    BUG_ON(malloc_usable_size(program) > program_bytes_max(selector),
           "the program of a selector is much larger than its text");
    (void)sql_matches_headers(program, table_validate(headers) == 0 ? headers : STR(""),
                              &(uint64_t){0});
    mem_free(program);
    return 0;
}
