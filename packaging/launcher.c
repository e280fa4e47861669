/* SPDX-License-Identifier: Apache-2.0 */
/* The programs in bin/ of the archive: each has a dynamic loader run its namesake in lib/tokkimq/, with the libraries there.
 *
 * It is linked statically, since a machine may have no C library, or another one. The loader, and with it glibc, is the
 * machine's if that is at least as new as the archive's, and else the archive's. Modules of the name service switch belong
 * to the machine and work with their own glibc or a newer one, so this rule keeps them usable in both cases. */
#include "base/programs.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/wait.h>
#include <unistd.h>

#if defined(__x86_64__)
#define MACHINE_LOADER "/lib64/ld-linux-x86-64.so.2"
#elif defined(__aarch64__)
#define MACHINE_LOADER "/lib/ld-linux-aarch64.so.1"
#endif
#define CANNOT_RUN 127
#define VERSION_LABEL "release version "

[[noreturn]] static void give_up(const char *what, const char *path)
{
    (void)fprintf(stderr, "%s: %s '%s': %s\n", program_invocation_short_name, what, path,
                  strerror(errno));
    exit(CANNOT_RUN);
}

/* Fills `text` with what the machine's loader says to --version. It stays empty when there is no such loader. */
static void ask_loader(char *text, size_t cap)
{
    char loader[] = MACHINE_LOADER;
    char flag[] = "--version";
    posix_spawn_file_actions_t actions;
    size_t len = 0;
    ssize_t got;
    pid_t child;
    int ends[2];
    bool runs;

    text[0] = '\0';
    if (pipe2(ends, O_CLOEXEC) != 0)
        return;
    runs = posix_spawn_file_actions_init(&actions) == 0 &&
           posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO) == 0 &&
           posix_spawn_file_actions_adddup2(&actions, ends[1], STDERR_FILENO) == 0 &&
           posix_spawn(&child, loader, &actions, NULL, (char *[]){loader, flag, NULL},
                       (char *[]){NULL}) == 0;
    close(ends[1]);
    while ((got = read(ends[0], text + len, cap - 1 - len)) > 0)
        len += (size_t)got;
    text[len] = '\0';
    close(ends[0]);
    if (runs)
        (void)waitpid(child, NULL, 0);
}

/* Loaders before glibc 2.33, and the stand-ins of machines with musl, name no version. */
static bool machine_glibc_is_new_enough(void)
{
    char text[1000];
    const char *label;
    long major;
    char *end;

    ask_loader(text, sizeof text);
    label = strstr(text, VERSION_LABEL);
    if (!label)
        return false;
    major = strtol(label + strlen(VERSION_LABEL), &end, 10);
    return major == __GLIBC__ && *end == '.' && strtol(end + 1, NULL, 10) >= __GLIBC_MINOR__;
}

/* The name by which the kernel has started this program needs no /proc, and nobody can have changed it. */
static char *find_self(void)
{
    const char *started =
        (const char *)getauxval(AT_EXECFN); /* NOLINT(performance-no-int-to-ptr) */
    char *self = realpath(started, NULL);

    if (!self)
        give_up("cannot find", started);
    return self;
}

/* A file of lib/tokkimq/, which is beside the directory of `self`. */
static char *find_own(const char *self, const char *directory, const char *name)
{
    char *path;

    if (asprintf(&path, "%.*s../lib/tokkimq/%s%s", (int)(basename(self) - self), self, directory,
                 name) < 0)
        give_up("cannot find", name);
    if (access(path, F_OK) != 0)
        give_up(
            "unpack the whole archive, and link to the program instead of copying it; cannot find",
            path);
    return path;
}

int main(int argc, char **argv)
{
    const char *self = find_self();
    const char *program = find_own(self, "", basename(self));
    bool uses_machine = machine_glibc_is_new_enough();
    const char *loader =
        uses_machine ? MACHINE_LOADER : find_own(self, "glibc/", basename(MACHINE_LOADER));
    const char *name = argc > 0 ? argv[0] : self;
    /* The loader fills in $ORIGIN after it has split the list, so the path may have a colon. The tools need their name. */
    const char *first[] = {
        name, "--library-path", uses_machine ? "$ORIGIN" : "$ORIGIN:$ORIGIN/glibc", "--argv0",
        name, program};
    char **words = calloc(ARRAY_LEN(first) + (size_t)argc + 1, sizeof *words);

    /* The machine's configuration of OpenSSL and its SASL modules are made for its own versions of these libraries. */
    if (!words || setenv(PROGRAM_LAUNCHER_VARIABLE, self, 1) != 0 ||
        setenv("OPENSSL_CONF", "", 0) != 0 || setenv("SASL_PATH", "/nonexistent", 0) != 0)
        give_up("cannot run", program);
    memcpy(words, first, sizeof first);
    for (int i = 1; i < argc; i++)
        words[ARRAY_LEN(first) + (size_t)i - 1] = argv[i];
    execv(loader, words);
    give_up("cannot run", loader);
}
