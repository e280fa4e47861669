/* SPDX-License-Identifier: Apache-2.0 */
/* Whole files: reading, atomic replacement and appending. The message store has its own way, through `struct disk`. */
#ifndef TOKKI_BASE_FILE_REPLACE_H
#define TOKKI_BASE_FILE_REPLACE_H

#include "base/attr.h"
#include "base/str.h"

#include <sys/types.h>

/* Reads a regular file into the heap. The caller frees `*out` with str_free. Returns 0 or -errno. */
MUST_CHECK int file_read(const char *path, struct str *out);

/* Writes PATH.new, syncs it, renames it to `path` and syncs the directory. A reader, or a start
 * after a power cut, finds either the old content or the new one. The umask applies to `mode`.
 * A path may have only one writer at a time. Returns 0 or -errno. */
MUST_CHECK int file_replace(const char *path, struct str content, mode_t mode);

/* Adds to the end of a file that exists, and syncs it. An error may leave a part of `content` there. Returns 0 or -errno. */
MUST_CHECK int file_append(const char *path, struct str content);

/* Writes a file that a user has named. It keeps its owner, mode and links, and may be a device or a pipe.
 * This is not atomic, but the space is reserved first, so a full disk leaves the old content on file systems that
 * write in place. Returns 0 or -errno. */
MUST_CHECK int file_overwrite(const char *path, struct str content);

/* Syncs the directory that contains `path`, so that the creation or removal of that name survives
 * a power cut. Returns 0 or -errno. */
MUST_CHECK int file_sync_parent(const char *path);

#endif
