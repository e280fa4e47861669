/* SPDX-License-Identifier: Apache-2.0 */
/* The tool reads the store itself, with the variables AWS_*, because no broker may be left. */
#include "tools/ctl/queues/backup_source.h"

#include "backup/local_file.h"
#include "base/err.h"
#include "base/escape.h"
#include "base/text.h"
#include "io/http_proxy.h"
#include "tools/ctl/cli/moment.h"
#include "tools/ctl/client/ask.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define OPEN_TRIES 5U

const char *backup_time_text(uint64_t time_ms, char text[BACKUP_TIME_MAX])
{
    time_t second = (time_t)(time_ms / 1000);
    struct tm tm;

    text[0] = '\0';
    if (gmtime_r(&second, &tm))
        (void)strftime(text, BACKUP_TIME_MAX, "%Y-%m-%d %H:%M:%S UTC", &tm);
    return text;
}

static int read_index(struct backup_source *source, struct backup_failure *failure)
{
    struct backup_failure of_copy;
    int rc = index_read(&source->repository, &source->index, failure);

    if (damage_is_error(rc) &&
        index_read_copy(&source->repository, &source->index, &of_copy) == 0) {
        escape_print_line(stderr, "Warning: %s. Its copy is used, which may lack the newest backup",
                          failure->text);
        return 0;
    }
    if (rc == 0 && source->index.count == 0)
        return backup_fail(failure, ERR_NOT_FOUND, "no backup was finished in '%s'",
                           source->repository.place);
    return rc == -ENOENT ? ERR_NOT_FOUND : rc;
}

static int refuse_time(uint64_t oldest_ms, struct backup_failure *failure)
{
    char text[BACKUP_TIME_MAX];

    return backup_fail(failure, ERR_NOT_FOUND, "no backup is that old: the oldest is of %s",
                       backup_time_text(oldest_ms, text));
}

static int open_kept(struct backup_source *source, uint64_t until_s, bool takes_rest,
                     struct backup_failure *failure)
{
    const struct kept_backup *chosen = NULL;
    uint64_t oldest_ms = UINT64_MAX;
    int rc = read_index(source, failure);

    if (rc != 0)
        return rc;
    for (size_t i = 0; i < source->index.count; i++) {
        oldest_ms = MIN(oldest_ms, source->index.kept[i].time_ms);
        if (source->index.kept[i].time_ms / 1000 <= until_s)
            chosen = &source->index.kept[i];
    }
    if (!chosen)
        return refuse_time(oldest_ms, failure);
    if (source->download.repository)
        download_close(&source->download);
    source->download =
        (struct download){.repository = &source->repository, .spool = &source->spool};
    source->backup = &source->download.backup;
    return download_open(&source->download, chosen, takes_rest, failure);
}

static int open_plain(struct backup_source *source, uint64_t until_s, bool takes_rest,
                      struct backup_failure *failure)
{
    int rc = backup_open(source->repository.place, takes_rest, &source->plain, failure);
    uint64_t time_ms;

    if (rc != 0)
        return rc;
    time_ms = (uint64_t)json_integer_value(
        json_object_get(source->plain.parts[0].manifest->about, "time_ms"));
    return time_ms / 1000 <= until_s ? 0 : refuse_time(time_ms, failure);
}

/* Other users can see a command line, so an address with a password belongs in a file. */
static int take_proxy(struct backup_source *source, const char *given,
                      struct backup_failure *failure)
{
    struct str url = str_from_c(given);
    struct saved_text file = {0};
    int rc = 0;

    if (!given)
        return 0;
    if (!strstr(given, "://") && access(given, F_OK) == 0) {
        rc = local_file_read_text(given, &file, failure);
        url = text_trim(text_cut(&(struct str){file.data, file.len}, '\n'));
    }
    if (rc == 0)
        source->proxy = str_dup(url);
    saved_text_fini(&file);
    if (rc != 0)
        return backup_fail_within(failure, rc, "the file of --proxy");
    source->settings.s3.proxy = source->proxy.data;
    if (http_proxy_is_valid(source->proxy.data))
        return 0;
    return backup_fail(failure, ERR_USAGE,
                       "--proxy must be " HTTP_PROXY_FORM ", or a file with that line");
}

int backup_source_open(struct backup_source *source, const struct invocation *invocation,
                       bool takes_rest, bool reads_queues, struct backup_failure *failure)
{
    const char *place = invocation->arguments[0];
    const char *at = invocation_option(invocation, "at");
    const char *scratch = getenv("TMPDIR");
    time_t until_s = INT64_MAX;
    uint32_t tries = 0;
    int rc;

    *source = (struct backup_source){.backup = &source->plain,
                                     .settings.key_file = invocation_option(invocation, "key-file"),
                                     .repository = {.place = place, .settings = &source->settings},
                                     .spool.fd = -1};
    if (at && (!moment_parse(at, time(NULL), &until_s) || until_s < 0))
        return backup_fail(failure, ERR_USAGE,
                           "--at must be a local time such as \"2026-01-31 10:30\", an age such as "
                           "2h, or @SECONDS since 1970");
    if (invocation_option(invocation, "proxy") && !place_is_s3(place))
        return backup_fail(failure, ERR_USAGE, "--proxy is only for a backup in S3");
    if (!repository_is_meant(place, &source->settings))
        return open_plain(source, (uint64_t)until_s, takes_rest, failure);
    if (directory_has(place, NODE_MARKER) || directory_has(place, CLUSTER_MARKER))
        return backup_fail(failure, ERR_USAGE, "'%s' is not encrypted, but a key was given", place);
    if (!scratch)
        scratch = "/var/tmp";
    rc = take_proxy(source, invocation_option(invocation, "proxy"), failure);
    if (rc == 0)
        rc = repository_open(&source->repository, failure);
    if (rc == 0)
        rc = spool_init(&source->spool, reads_queues ? scratch : NULL, failure);
    if (rc != 0)
        return rc;
    do {
        rc = open_kept(source, (uint64_t)until_s, takes_rest, failure);
    } while (rc == ERR_AGAIN && ++tries < OPEN_TRIES);
    return rc;
}

int backup_source_close(struct backup_source *source, int code)
{
    if (source->download.is_unreachable) {
        escape_print_line(stderr,
                          "The store has failed, so this says nothing about the backup itself: %s",
                          source->download.failure.text);
        code = EXIT_UNAVAILABLE;
    } else if (source->download.rc != 0) {
        escape_print_line(stderr, "Warning: %s", source->download.failure.text);
    }
    if (source->download.repository)
        download_close(&source->download);
    backup_close(&source->plain);
    spool_fini(&source->spool);
    index_fini(&source->index);
    repository_close(&source->repository);
    str_free(source->proxy);
    return code;
}
