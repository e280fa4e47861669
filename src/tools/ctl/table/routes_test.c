/* SPDX-License-Identifier: Apache-2.0 */
/* The tools and the server have a table each, and only this test compares them. */
#include "admin/server/routes.h"
#include "tools/ctl/cli/commands.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

/* The functions of these commands append two names to the path of their row. */
#define APPENDING "check_certificate_expiration remove_classic_queue_mirroring_from_policies"

static void assert_routed(const struct command *command, const char *method, const char *pattern,
                          struct invocation *invocation)
{
    struct str names[REQUEST_NAMES_MAX];
    char methods[OPERATION_METHODS_MAX];
    char path[500];
    char text[sizeof path];

    for (size_t i = 0; i < invocation->count; i++)
        invocation->arguments[i] = "a/name";
    command_expand(invocation, pattern, true, path, sizeof path);
    path[strcspn(path, "?")] = '\0';
    if (str_has_word(STR(APPENDING), str_from_c(command->name)))
        (void)snprintf(path + strlen(path), sizeof path - strlen(path), "/one/two");
    if (!operation_find(admin_routes, method, path, text, names, methods))
        fail_msg("%s: there is no route for %s %s", command->name, method, path);
}

/* An argument that is left out changes the path, and so does --global. Returns how many requests the row can make. */
static unsigned check_row(const struct command *command)
{
    struct invocation invocation = {.vhost = "/", .node_name = "rabbit@host"};
    size_t most = MIN(command->most, 9U);
    size_t least = command->run ? most : command->least; /* a function has defaults of its own */
    unsigned requests = 0;

    if (!command->method || !command->path)
        return 0;
    for (size_t count = least; count <= most; count++)
        for (int is_global = 0; is_global <= 1; is_global++, requests++) {
            invocation.count = count;
            invocation.is_global = is_global;
            assert_routed(command, command->method, command->path, &invocation);
        }
    invocation.count = 1;
    if (command->one_path)
        assert_routed(command, command->method, command->one_path, &invocation);
    return requests + (command->for_all ? check_row(command->for_all) : 0);
}

static void each_command_has_its_route(void **state)
{
    unsigned requests = 0;

    (void)state;
    for (const struct command *row = command_next(NULL); row; row = command_next(row))
        requests += check_row(row);
    assert_true(requests > 300);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_command_has_its_route)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
