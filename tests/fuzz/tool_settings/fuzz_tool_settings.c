/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes two readers of keys and values: that of rabbitmqadmin's file, and that of a login form. Both get each input. */
#include "tools/rabbitmqadmin/options.c"

#include "admin/request/form.h"
#include "base/bug.h"
#include "base/mem.h"

static void check_file(char *text, size_t size)
{
    FILE *file = fmemopen(text, size, "r");
    struct admin_options options = {0};

    BUG_ON(!file, "out of memory");
    options.is_version_2 = is_toml(file);
    if (options_read_section(file, "default", &options))
        (void)options_read_section(file, "DEFAULT", &options);
    for (int i = 0; i < OPTION_COUNT; i++)
        BUG_ON(options.value[i] && strlen(options.value[i]) > size, "option %d has grown", i);
    options_fini(&options);
    (void)fclose(file);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *name = form_field(str_of(data, size), "username");
    char *text = mem_alloc(size + 1);

    BUG_ON(name && strlen(name) > size, "a field has grown");
    form_forget(name);
    if (size > 0)
        check_file(memcpy(text, data, size), size);
    mem_free(text);
    return 0;
}
