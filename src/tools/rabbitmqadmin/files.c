/* SPDX-License-Identifier: Apache-2.0 */
/* Files are read and written whole. */
#include "tools/rabbitmqadmin/files.h"

#include "base/escape.h"
#include "base/file_replace.h"
#include "base/mem.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <openssl/evp.h>
#include <sys/stat.h>
#include <unistd.h>

static void tell_failure(const char *verb, const char *path)
{
    escape_print_line(stderr, "*** Could not %s %s: %m", verb, path);
    (void)fputc('\n', stderr);
}

char *files_read_all(FILE *file, size_t *len)
{
    size_t cap = 65536;
    char *data = mem_alloc(cap);

    *len = 0;
    for (;;) {
        *len += fread(data + *len, 1, cap - *len, file);
        if (*len < cap)
            return data;
        data = mem_resize(data, cap *= 2);
    }
}

char *files_read(const char *path, size_t *len)
{
    FILE *file = fopen(path, "re");
    char *data;

    if (!file) {
        tell_failure("read", path);
        return NULL;
    }
    data = files_read_all(file, len);
    (void)fclose(file);
    return data;
}

bool files_write(const char *path, const void *data, size_t len)
{
    int rc = file_overwrite(path, (struct str){.data = data, .len = len});

    if (rc != 0) {
        errno = -rc;
        tell_failure("write", path);
    }
    return rc == 0;
}

bool files_check_writable(const char *path)
{
    char copy[PATH_MAX]; /* dirname changes its argument. */
    size_t len = strlen(path);
    struct stat status;

    (void)snprintf(copy, sizeof copy, "%s", path);
    if (len == 0 || path[len - 1] == '/' || (stat(path, &status) == 0 && S_ISDIR(status.st_mode)))
        errno = len == 0 ? ENOENT : EISDIR;
    else if (access(path, W_OK) == 0 || (errno == ENOENT && access(dirname(copy), W_OK) == 0))
        return true;
    tell_failure("write", path);
    return false;
}

void files_set_payload(json_t *message, const char *data, size_t len)
{
    unsigned char *text = mem_alloc(len / 3 * 4 + 5);

    EVP_EncodeBlock(text, (const unsigned char *)data, (int)len);
    json_object_set_new(message, "payload", json_string((const char *)text));
    json_object_set_new(message, "payload_encoding", json_string("base64"));
    mem_free(text);
}
