/* SPDX-License-Identifier: Apache-2.0 */
/* A new file gets its name when it is complete: several nodes of a user may start at once. */
#include "cluster/net/cookie.h"

#include "base/err.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

/* Where the package has it: RabbitMQ's tools become its user when root runs them. */
#define SYSTEM_FILE "/var/lib/rabbitmq/.erlang.cookie"
/* As many as Erlang makes; 94 bits. */
#define NEW_LETTERS 20U

static int complain(char error[COOKIE_ERROR_MAX], const char *path, const char *what, int rc)
{
    (void)snprintf(error, COOKIE_ERROR_MAX, "the cookie '%s' %s", path, what);
    return rc;
}

static int take(const char *text, size_t len, const char *path, struct cookie *out,
                char error[COOKIE_ERROR_MAX])
{
    while (len > 0 && (text[len - 1] == '\n' || text[len - 1] == '\r'))
        len--;
    if (len == 0 || len > COOKIE_MAX)
        return complain(error, path, len == 0 ? "is empty" : "is too long", ERR_USAGE);
    memcpy(out->text, text, len);
    out->text[len] = '\0';
    return 0;
}

static int read_open(int fd, const char *path, struct cookie *out, char error[COOKIE_ERROR_MAX])
{
    char text[COOKIE_MAX + 3]; /* with the end of a line, and one byte more: it is too long */
    struct stat status;
    ssize_t len;
    int rc;

    if (fstat(fd, &status) != 0)
        return complain(error, path, strerror(errno), -errno);
    if (S_ISDIR(status.st_mode))
        return complain(error, path, "is a directory: replace it with a file", -EISDIR);
    if (status.st_mode & (S_IRWXG | S_IRWXO))
        return complain(
            error, path,
            "can be read by others: run chmod 400 on it, and replace it if it may have leaked",
            ERR_REFUSED);
    len = read(fd, text, sizeof text);
    rc = len < 0 ? complain(error, path, strerror(errno), -errno)
                 : take(text, (size_t)len, path, out, error);
    explicit_bzero(text, sizeof text);
    return rc;
}

static int read_file(const char *path, struct cookie *out, char error[COOKIE_ERROR_MAX])
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    int rc;

    if (fd < 0)
        return complain(error, path, strerror(errno), errno == ENOENT ? ERR_NOT_FOUND : -errno);
    rc = read_open(fd, path, out, error);
    close(fd);
    return rc;
}

static void find_file(char *path, size_t cap)
{
    const char *home = getenv("HOME");

    snprintf(path, cap, "%s/.erlang.cookie", home ? home : "");
}

void cookie_file_of_tool(char *path, size_t cap)
{
    if (geteuid() == 0 && access(SYSTEM_FILE, F_OK) == 0)
        snprintf(path, cap, "%s", SYSTEM_FILE);
    else
        find_file(path, cap);
}

int cookie_of_tool(const char *named, struct cookie *out, char error[COOKIE_ERROR_MAX])
{
    char path[PATH_MAX];

    if (named)
        return take(named, strlen(named), "$RABBITMQ_ERLANG_COOKIE", out, error);
    cookie_file_of_tool(path, sizeof path);
    return read_file(path, out, error);
}

int cookie_check(const char *named, char error[COOKIE_ERROR_MAX])
{
    struct cookie cookie;
    char path[PATH_MAX];
    int rc;

    find_file(path, sizeof path);
    rc = named ? take(named, strlen(named), "$RABBITMQ_ERLANG_COOKIE", &cookie, error)
               : read_file(path, &cookie, error);
    explicit_bzero(&cookie, sizeof cookie);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* ---- a new one ---- */

static int write_letters(int fd)
{
    uint8_t noise[NEW_LETTERS];
    char letters[NEW_LETTERS];
    ssize_t written;

    if (getrandom(noise, sizeof noise, 0) != (ssize_t)sizeof noise)
        return -EIO;
    for (size_t i = 0; i < NEW_LETTERS; i++) {
        while (noise[i] >=
               26 * 9) /* 256 is no multiple of 26: the first letters would come more often */
            if (getrandom(&noise[i], 1, 0) != 1)
                return -EIO;
        letters[i] = (char)('A' + noise[i] % 26);
    }
    written = write(fd, letters, sizeof letters);
    explicit_bzero(letters, sizeof letters);
    explicit_bzero(noise, sizeof noise);
    return written == (ssize_t)sizeof letters && fsync(fd) == 0 ? 0 : -EIO;
}

static int make_file(const char *path)
{
    char unfinished[PATH_MAX];
    int fd;
    int rc;

    if (snprintf(unfinished, sizeof unfinished, "%s.%d", path, (int)getpid()) >= PATH_MAX)
        return -ENAMETOOLONG;
    (void)unlink(unfinished);
    fd = open(unfinished, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR);
    if (fd < 0)
        return -errno;
    rc = write_letters(fd);
    close(fd);
    if (rc == 0 && link(unfinished, path) != 0 && errno != EEXIST)
        rc = -errno;
    (void)unlink(unfinished);
    return rc;
}

int cookie_of_node(const char *named, struct cookie *out, char error[COOKIE_ERROR_MAX])
{
    char path[PATH_MAX];
    int rc;

    if (named)
        return take(named, strlen(named), "$RABBITMQ_ERLANG_COOKIE", out, error);
    find_file(path, sizeof path);
    rc = read_file(path, out, error);
    if (rc != ERR_NOT_FOUND)
        return rc;
    rc = make_file(path);
    return rc == 0 ? read_file(path, out, error)
                   : complain(error, path, "cannot be created: there is no home directory", rc);
}

void cookie_hash(const struct cookie *cookie, char hash[COOKIE_HASH_MAX])
{
    unsigned char digest[EVP_MAX_MD_SIZE];
    unsigned len = 0;

    hash[0] = '\0';
    if (EVP_Digest(cookie->text, strlen(cookie->text), digest, &len, EVP_md5(), NULL) == 1)
        EVP_EncodeBlock((unsigned char *)hash, digest, (int)len);
}

void cookie_derive(const struct cookie *cookie, uint64_t number, struct cookie *out)
{
    /* The authority hashes the whole text. The very longest cookies lose their last letters here and stay long enough. */
    out->cache = NULL;
    snprintf(out->text, sizeof out->text, "%016llx%.*s", (unsigned long long)number,
             (int)COOKIE_MAX - 16, cookie->text);
}
