/* SPDX-License-Identifier: Apache-2.0 */
/* etcd logs JSON lines. The Go runtime and the parser of flags write plain text. */
#include "cluster/etcd/member_failure.h"

#include <jansson.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#define UNKNOWN_FLAG "flag provided but not defined"

static void read_json_line(struct str line, char cause[MEMBER_CAUSE_MAX])
{
    json_t *entry = json_loadb(line.data, line.len, 0, NULL);
    const char *message = json_string_value(json_object_get(entry, "msg"));
    const char *error = json_string_value(json_object_get(entry, "error"));

    if (message)
        (void)snprintf(cause, MEMBER_CAUSE_MAX, "%s%s%s", message, error ? ": " : "",
                       error ? error : "");
    json_decref(entry);
}

static void read_line(struct str line, char cause[MEMBER_CAUSE_MAX])
{
    if (str_starts_with(line, STR("{\"level\":\"fatal\"")) ||
        str_starts_with(line, STR("{\"level\":\"panic\"")))
        read_json_line(line, cause);
    else if (str_starts_with(line, STR("panic: ")) || str_starts_with(line, STR("fatal error: ")) ||
             str_starts_with(line, STR(UNKNOWN_FLAG)))
        (void)snprintf(cause, MEMBER_CAUSE_MAX, "%.*s", STR_ARG(line));
}

void member_find_cause(struct str lines, char cause[MEMBER_CAUSE_MAX])
{
    while (lines.len > 0 && cause[0] == '\0') {
        const char *end = memchr(lines.data, '\n', lines.len);
        size_t len = end ? (size_t)(end - lines.data) : lines.len;
        size_t taken = end ? len + 1 : len;

        read_line(str_of(lines.data, len), cause);
        lines = str_of(lines.data + taken, lines.len - taken);
    }
}

bool member_lacked_room(const char *cause)
{
    return strstr(cause, "no space left on device") || strstr(cause, "disk quota exceeded");
}

/* Damage shows in too many ways to list, so the list has the causes that are not damage. */
bool member_blames_files(int status, const char *cause)
{
    static const char *const of_the_machine[] = {
        "file too large",
        "read-only file system",
        "permission denied",
        "too many open files",
        "address already in use",
        "out of memory",
        "cannot allocate memory",
        "resource temporarily unavailable",
        "newosproc", /* Go cannot make a thread. */
        "downgrade",
        UNKNOWN_FLAG,
    };

    if (status < 0 || cause[0] == '\0' || member_lacked_room(cause) ||
        (WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL))
        return false;
    for (size_t i = 0; i < ARRAY_LEN(of_the_machine); i++)
        if (strstr(cause, of_the_machine[i]))
            return false;
    return true;
}
