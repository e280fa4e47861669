/* SPDX-License-Identifier: Apache-2.0 */
/* The least that it costs to send a stream's file to its readers over loopback, with and without a check of its bytes.
 * bench/streams has the same for brokers.
 *
 * usage: bench-stream-floor DIRECTORY */
#include "base/attr.h"
#include "base/bug.h"
#include "base/clock.h"
#include "base/mem.h"

#include <fcntl.h>
#include <isa-l/crc.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define READ_BYTES (1024L * 1024L)
#define CHUNK_BYTES (128L * 1024L)
#define FILE_BYTES (300L * READ_BYTES)
#define ENTRY_BYTES 112.0
#define READERS_MAX 10

struct way {
    const char *title;
    bool is_cold;
    bool is_checked;
    bool uses_sendfile; /* else a cold file is read past the page cache */
    int readers;
};

/* Returns a socket to a child process that drops all it gets. */
static int connect_reader(uint8_t *buffer)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    struct sockaddr *generic = (struct sockaddr *)&address;
    socklen_t size = sizeof address;
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    int fd;

    BUG_ON(listener < 0 || bind(listener, generic, size) != 0 || listen(listener, 1) != 0 ||
               getsockname(listener, generic, &size) != 0,
           "cannot listen");
    if (fork() == 0) {
        fd = socket(AF_INET, SOCK_STREAM, 0);
        BUG_ON(fd < 0 || connect(fd, generic, size) != 0, "cannot connect");
        while (read(fd, buffer, READ_BYTES) > 0)
            continue;
        _exit(0);
    }
    fd = accept(listener, NULL, NULL);
    BUG_ON(fd < 0, "cannot accept");
    close(listener);
    return fd;
}

static void send_part(const struct way *way, int file, int reader, uint8_t *buffer, off_t offset)
{
    for (off_t at = 0; at < READ_BYTES; at += CHUNK_BYTES) {
        ssize_t sent = way->uses_sendfile ? sendfile(reader, file, &offset, CHUNK_BYTES)
                                          : write(reader, buffer + at, CHUNK_BYTES);
        BUG_ON(sent != CHUNK_BYTES, "cannot send");
    }
}

static void measure(const struct way *way, int file, uint8_t *buffer)
{
    int readers[READERS_MAX];
    double entries = (double)FILE_BYTES / ENTRY_BYTES * way->readers;
    uint64_t cpu_ns;
    uint64_t wall_ns;

    for (int i = 0; i < way->readers; i++)
        readers[i] = connect_reader(buffer);
    BUG_ON(fcntl(file, F_SETFL, way->uses_sendfile || !way->is_cold ? 0 : O_DIRECT) != 0,
           "no O_DIRECT here");
    if (way->is_cold)
        (void)posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
    wall_ns = clock_mono_ns();
    cpu_ns = clock_read_ns(CLOCK_PROCESS_CPUTIME_ID);
    for (off_t offset = 0; offset < FILE_BYTES; offset += READ_BYTES) {
        if (way->is_checked) {
            BUG_ON(pread(file, buffer, READ_BYTES, offset) != READ_BYTES, "cannot read");
            (void)crc32_gzip_refl(0, buffer, READ_BYTES);
        }
        for (int i = 0; i < way->readers; i++)
            send_part(way, file, readers[i], buffer, offset);
    }
    cpu_ns = clock_read_ns(CLOCK_PROCESS_CPUTIME_ID) - cpu_ns;
    wall_ns = clock_mono_ns() - wall_ns;
    for (int i = 0; i < way->readers; i++)
        close(readers[i]);
    while (wait(NULL) > 0)
        continue;
    printf("| %s | %.1f | %.0f |\n", way->title, entries * 1e3 / (double)wall_ns,
           (double)cpu_ns / entries);
}

int main(int count, char **words)
{
    /* The last three find the file in the page cache, where the one before them has left it. */
    static const struct way ways[] = {
        {"read past the page cache, check, send", true, true, false, 1},
        {"the same for ten readers, who share the read and the check", true, true, false,
         READERS_MAX},
        {"read through the page cache, check, sendfile", true, true, true, 1},
        {"the same from a warm cache", false, true, true, 1},
        {"read from a warm cache, check, send", false, true, false, 1},
        {"sendfile from a warm cache, without a check", false, false, true, 1},
    };
    int file = count == 2 ? open(words[1], O_TMPFILE | O_RDWR | O_DIRECT, 0600) : -1;
    uint8_t *buffer;

    if (file < 0) {
        (void)fputs("usage: bench-stream-floor DIRECTORY, which is on a disk\n", stderr);
        return 2;
    }
    buffer = memset(mem_alloc_aligned(4096, READ_BYTES), 1, READ_BYTES);
    for (off_t offset = 0; offset < FILE_BYTES; offset += READ_BYTES)
        BUG_ON(write(file, buffer, READ_BYTES) != READ_BYTES, "cannot write");
    printf("| a bare program | million entries/s | CPU ns for each entry |\n|---|---|---|\n");
    for (size_t i = 0; i < ARRAY_LEN(ways); i++)
        measure(&ways[i], file, buffer);
    mem_free(buffer);
    return 0;
}
