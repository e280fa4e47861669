/* SPDX-License-Identifier: Apache-2.0 */
/* Runs seeded histories, as the command line says. */
#include "shared.h"

#include "base/bug.h"
#include "base/clock.h"
#include "base/log.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

struct options {
    uint64_t first;
    uint64_t histories;
    uint64_t seconds; /* 0: no limit */
    bool is_verbose;
    bool goes_on;
};

static void usage(void)
{
    fprintf(stderr, "options: [--seed N] [--histories N] [--seconds N] [--verbose] [--all]\n"
                    "One history, or as many as the seconds allow.\n"
                    "--all goes on after a failure and counts; each history is a process then.\n"
                    "Without --seed the first seed is taken from the clock and printed.\n");
    exit(2);
}

static uint64_t number(const char *text)
{
    char *end;
    uint64_t value = text ? strtoull(text, &end, 0) : 0;

    if (!text || *text == '\0' || *end != '\0')
        usage();
    return value;
}

static struct options parse(int count, char **words)
{
    struct options options = {0};

    options.first = clock_read_ns(CLOCK_REALTIME) / 1000000U * 1000000U;
    for (int i = 1; i < count; i++) {
        if (strcmp(words[i], "--verbose") == 0)
            options.is_verbose = true;
        else if (strcmp(words[i], "--all") == 0)
            options.goes_on = true;
        else if (strcmp(words[i], "--seed") == 0)
            options.first = number(words[++i]);
        else if (strcmp(words[i], "--histories") == 0)
            options.histories = number(words[++i]);
        else if (strcmp(words[i], "--seconds") == 0)
            options.seconds = number(words[++i]);
        else
            usage();
    }
    if (options.histories == 0)
        options.histories = options.seconds > 0 ? UINT64_MAX : 1;
    return options;
}

static bool run_apart(uint64_t seed, bool is_verbose)
{
    int status = 0;
    pid_t child;

    fflush(stdout);
    child = fork();
    if (child == 0) {
        history_run(seed, is_verbose);
        fflush(stdout);
        _exit(0);
    }
    BUG_ON(child < 0 || waitpid(child, &status, 0) != child, "cannot fork");
    if (status != 0 && !WIFEXITED(status))
        printf("history %llu: ended by signal %d\n", (unsigned long long)seed, WTERMSIG(status));
    return status == 0;
}

#define PROGRESS_MS 30000U

static void run(const struct options *options, uint64_t *done, uint64_t *failed)
{
    uint64_t began = clock_mono_ms();
    uint64_t now = began;
    uint64_t next = began + PROGRESS_MS;

    for (; *done < options->histories &&
           (options->seconds == 0 || now < began + options->seconds * 1000U);
         ++*done, now = clock_mono_ms()) {
        if (now >= next) {
            printf("%llu s: %llu histories, %llu failed\n", U((now - began) / 1000U), U(*done),
                   U(*failed));
            next = now + PROGRESS_MS;
        }
        fflush(stdout);
        if (options->goes_on)
            *failed += !run_apart(options->first + *done, options->is_verbose);
        else
            history_run(options->first + *done, options->is_verbose);
    }
}

int seeds_run(int count, char **words)
{
    struct options options = parse(count, words);
    uint64_t done = 0;
    uint64_t failed = 0;

    /* It is told of every planned failure. */
    log_set_level(options.is_verbose ? LOG_DEBUG : (enum log_level)(LOG_ERROR + 1));
    if (options.is_verbose)
        (void)setvbuf(stdout, NULL, _IOLBF, 0); /* beside the node's own lines */
    printf("first seed: %llu\n", U(options.first));
    run(&options, &done, &failed);
    if (!options.goes_on)
        history_tell_totals();
    printf("%llu histories, %llu failed\n", U(done), U(failed));
    printf("%d passed, %d failed, 0 skipped\n", failed == 0, failed != 0);
    return failed != 0;
}
