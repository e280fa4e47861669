/* SPDX-License-Identifier: Apache-2.0 */
/* A log file: appended to, opened anew when somebody moved it, rotated when it is full. */
#ifndef TOKKI_BASE_LOGGER_FILE_H
#define TOKKI_BASE_LOGGER_FILE_H

#include "base/attr.h"

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>
#include <time.h>

/* When a file is full it becomes FILE.0, what was that FILE.1 and so on, as with RabbitMQ. */
struct log_rotation {
    uint64_t size_bytes; /* it never gets longer; 0: no limit */
    const char *date;    /* and when it does so besides (date.h); "": never */
    uint32_t count;      /* of old files that are kept; 0: none */
    bool compresses;     /* FILE.0.gz */
};

/* Owner: its output. Thread: the logger's. Freed by: log_file_close. */
struct log_file {
    const char *path; /* borrowed; NULL: the console */
    struct log_rotation rotation;
    int fd;
    bool is_regular; /* no device or pipe */
    bool is_torn;    /* the last write ended inside a line */
    bool is_stuck;   /* nobody reads the pipe or terminal: do not wait again */
    dev_t device;
    ino_t inode;
    uint64_t size;
    time_t due;   /* when the date says so next; 0: never */
    time_t begun; /* when `due` was chosen */
};

/* Missing directories are made. Errors: -errno. */
MUST_CHECK int log_file_open(struct log_file *file, const char *path,
                             const struct log_rotation *rotation);
/* stdout or stderr, which stay open. */
void log_file_attach(struct log_file *file, int fd);
void log_file_close(struct log_file *file);

/* Must it rotate before `more` bytes, when `waiting` others come first? */
bool log_file_is_full(const struct log_file *file, size_t waiting, size_t more);
/* How many older files there are. */
uint32_t log_file_archives(const struct log_file *file);
/* Begin a new one and keep `count` older files. Errors: -errno; the file goes on as it was. */
MUST_CHECK int log_file_rotate(struct log_file *file, uint32_t count);
/* Errors: -errno, of what is missing then; the next write tries again. */
MUST_CHECK int log_file_write(struct log_file *file, const char *bytes, size_t len);

#endif
