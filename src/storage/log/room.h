/* SPDX-License-Identifier: Apache-2.0 */
/* How the message store lives with the size of its volume. FORMAT.md, section 10, has the design. */
#ifndef TOKKI_STORAGE_ROOM_H
#define TOKKI_STORAGE_ROOM_H

#include <stdint.h>

struct log;

/* The segment size that suits a volume of this size. 0 stands for a volume of unknown size. */
uint64_t log_segment_bytes_for(uint64_t volume_bytes);

/* Makes the log keep a reserve of files, with which it can free room on a full disk. A transient log is never replayed,
 * so it writes no checkpoint files. Call it between log_open and log_start. */
void log_keep_reserve(struct log *log, uint64_t volume_bytes, bool is_transient);

/* A file beside the log could not be written because of `error`. If that is a lack of room, this deletes a part of the
 * reserve. Returns whether another try makes sense. Any thread. */
bool log_make_room(struct log *log, int error);

/* The size of the volume as log_keep_reserve got it; UINT64_MAX if it is unknown. Any thread. */
uint64_t log_volume_bytes(const struct log *log);

/* So many bytes may be on their way to the log, and a full disk still leaves it the files to free room. It is 0 while
 * only those files are left. Any thread. */
uint64_t log_sure_room_bytes(struct log *log);
/* So many bytes of records fit into the log's files and `free_bytes` of the disk, and leave it the files to free room.
 * Any thread. */
uint64_t log_room_bytes(struct log *log, uint64_t free_bytes);
/* The bytes that all streams have submitted, and that are not durable yet. Any thread. */
uint64_t log_unwritten_bytes(const struct log *log);

/* While the disk is short of room, the log gives back all that it can, as soon as it can. Any thread. */
void log_set_short_of_room(struct log *log, bool is_short);
bool log_is_short_of_room(struct log *log);

#endif
