/* SPDX-License-Identifier: Apache-2.0 */
/* What is said to etcd, and what is read from its output. No etcd runs here. */
#include "cluster/etcd/member_command.h"

#include "cluster/etcd/member_failure.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <signal.h>
#include <string.h>
#include <sys/wait.h>

#include <cmocka.h>

static void flags_follow_the_version(void **state)
{
    static const char *const cases[][2] = {
        {"etcd Version: 3.4.23\nGit SHA: Not provided\n", "--experimental-peer-skip-client-san"},
        {"etcd Version: 3.5.16\n", "--experimental-peer-skip-client-san"},
        {"a warning\netcd Version: 3.6.0-rc.1\n", "--peer-skip-client-san"},
        {"etcd Version: 3.10.2\n", "--peer-skip-client-san"},
        {"etcd Version: 4.0.0\n", "--peer-skip-client-san"},
    };
    const struct member_setup setup = {.name = "rabbit@a", .host = "a", .address = "127.0.0.1"};
    struct arena arena = {0};
    char **command = member_command(&arena, "etcd", &setup, "/data");

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char *words[MEMBER_WORDS_MAX];
        size_t found = 0;

        member_command_for(command, member_parse_version(cases[i][0]), words);
        for (char **word = words; *word; word++) {
            bool is_wanted = strncmp(*word, cases[i][1], strlen(cases[i][1])) == 0;
            found += is_wanted;
            assert_true(is_wanted || (!strstr(*word, "experimental") && !strstr(*word, "-san-")));
        }
        assert_int_equal(found, 1);
    }
    assert_int_equal(member_parse_version("etcd Version: none"), 0);
    arena_fini(&arena);
}

static void only_damage_is_blamed_on_the_files(void **state)
{
    static const struct {
        const char *output;
        const char *cause;
        bool is_damage;
    } cases[] = {
        {"{\"level\":\"info\",\"msg\":\"starting\"}\n"
         "{\"level\":\"fatal\",\"msg\":\"cannot read\",\"error\":\"crc mismatch\"}\n",
         "cannot read: crc mismatch", true},
        {"{\"level\":\"panic\",\"msg\":\"out of range\"}\npanic: again\n", "out of range", true},
        {"panic: invalid page type", "panic: invalid page type", true},
        {"{\"level\":\"fatal\",\"msg\":\"cannot save\",\"error\":\"no space left on device\"}\n",
         "cannot save: no space left on device", false},
        {"flag provided but not defined: -x\nUsage:\n", "flag provided but not defined: -x", false},
        {"{\"level\":\"fatal\", cut off\n\n", "", false},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char cause[MEMBER_CAUSE_MAX] = "";

        member_find_cause(str_from_c(cases[i].output), cause);
        assert_string_equal(cause, cases[i].cause);
        assert_int_equal(member_blames_files(W_EXITCODE(1, 0), cause), cases[i].is_damage);
        assert_false(member_blames_files(W_EXITCODE(0, SIGKILL), cause));
    }
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(flags_follow_the_version),
        cmocka_unit_test(only_damage_is_blamed_on_the_files),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
