/* SPDX-License-Identifier: Apache-2.0 */
/* This uses the kernel's older interface for asynchronous I/O, because containers usually forbid io_uring. */
#include "storage/disk/parallel_read.h"

#include "base/bug.h"
#include "base/err.h"
#include "base/log.h"

#include <errno.h>
#include <sys/syscall.h>
#include <unistd.h>

void parallel_reader_init(struct parallel_reader *reader)
{
    *reader = (struct parallel_reader){.unit = DISK_SECTOR};
    pthread_mutex_init(&reader->mutex, NULL);
}

/* The kernel first waits for the reads that are under way. */
static void end_context(struct parallel_reader *reader)
{
    if (reader->context != 0)
        (void)syscall(SYS_io_destroy, reader->context);
    reader->context = 0;
}

void parallel_reader_fini(struct parallel_reader *reader)
{
    end_context(reader);
    pthread_mutex_destroy(&reader->mutex);
}

static void give_up(struct parallel_reader *reader, int error)
{
    log_info("asynchronous I/O is not available, so scattered messages are read one at a time",
             "error='%s'", err_text(error));
    end_context(reader);
    reader->is_unavailable = true;
}

static struct iocb request_for(const struct disk_extent *extent, int fd, uint64_t unit)
{
    uint64_t before = extent->offset % unit;

    return (struct iocb){.aio_data = (uintptr_t)extent,
                         .aio_lio_opcode = IOCB_CMD_PREAD,
                         .aio_fildes = (uint32_t)fd,
                         .aio_buf = (uintptr_t)(extent->data - before),
                         .aio_nbytes = (before + extent->bytes + unit - 1) / unit * unit,
                         .aio_offset = (int64_t)(extent->offset - before)};
}

static void take_result(struct parallel_reader *reader, const struct io_event *event)
{
    struct disk_extent *extent = (struct disk_extent *)(uintptr_t)event->data;
    const struct iocb *request = (const struct iocb *)(uintptr_t)event->obj;

    extent->is_read = event->res == (int64_t)request->aio_nbytes;
    if (event->res == -EINVAL) /* The drive has larger sectors. */
        reader->unit = DISK_ALIGN;
}

static void read_all(struct parallel_reader *reader, int fd, struct disk_extent *extents,
                     size_t count)
{
    struct iocb requests[DISK_EXTENTS_MAX];
    struct iocb *list[DISK_EXTENTS_MAX];
    struct io_event events[DISK_EXTENTS_MAX];

    for (size_t i = 0; i < count; i++) {
        requests[i] = request_for(&extents[i], fd, reader->unit);
        list[i] = &requests[i];
    }
    for (long left = syscall(SYS_io_submit, reader->context, count, list); left > 0;) {
        long done = syscall(SYS_io_getevents, reader->context, left, left, events, NULL);

        if (done == -1 && errno != EINTR) {
            give_up(reader, -errno);
            return;
        }
        for (long i = 0; i < done; i++, left--)
            take_result(reader, &events[i]);
    }
}

void parallel_read(struct parallel_reader *reader, int fd, struct disk_extent *extents,
                   size_t count)
{
    BUG_ON(count > DISK_EXTENTS_MAX, "%zu reads at once", count);
    pthread_mutex_lock(&reader->mutex);
    if (reader->context == 0 && !reader->is_unavailable &&
        syscall(SYS_io_setup, DISK_EXTENTS_MAX, &reader->context) != 0)
        give_up(reader, -errno);
    if (!reader->is_unavailable)
        read_all(reader, fd, extents, count);
    pthread_mutex_unlock(&reader->mutex);
}
