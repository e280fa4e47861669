/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes what a start reads besides the configuration. The first byte chooses the parser, which gets the rest. */
#include "backup/rescue_file.h"
#include "base/bug.h"
#include "base/cgroup.h"
#include "base/config/environment_file.h"
#include "base/config/plugins.h"
#include "base/config/secret.h"
#include "base/mem.h"
#include "base/text.h"
#include "server/config/erlang_arguments.h"

#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* The parsers read files, which are below this directory. */
static char root[] = "/tmp/tokkimq-fuzz-XXXXXX";

static int remove_entry(const char *path, const struct stat *status, int type, struct FTW *place)
{
    (void)status;
    (void)type;
    (void)place;
    return remove(path);
}

static void remove_root(void)
{
    (void)nftw(root, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}

static const char *path_of(const char *name, char path[PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%s/%s", root, name);
    return path;
}

static void write_file(const char *name, struct str content)
{
    char path[PATH_MAX];
    FILE *file;

    (void)unlink(path_of(name, path)); /* ext4 would flush a file that is truncated */
    file = fopen(path, "we");
    BUG_ON(!file, "cannot open %s", path);
    if (content.len > 0)
        (void)fwrite(content.data, 1, content.len, file);
    BUG_ON(fclose(file) != 0, "cannot write %s", path);
}

static void check_environment_file(struct str text)
{
    struct lines errors = {0};
    char path[PATH_MAX];
    int rc;

    write_file("file", text);
    (void)clearenv();
    (void)setenv("RABBITMQ_CONF_ENV_FILE", path_of("file", path), 1);
    rc = environment_file_load(&errors);
    BUG_ON((rc != 0) != (errors.count > 0), "the result and the list of mistakes disagree");
    lines_fini(&errors);
}

static void check_plugins_file(struct str text)
{
    struct config_error error = {0};
    char path[PATH_MAX];
    plugin_set set;

    write_file("file", text);
    BUG_ON(plugins_read_source(path_of("file", path), &set, &error) != 0 && error.reason[0] == '\0',
           "the file is refused without a reason");
}

/* A NUL separates the contents of the files. */
static void check_cgroup_files(struct str text)
{
    static const char *const names[] = {"proc/self/cgroup",   "proc/self/mountinfo",
                                        "a/memory.max",       "a/cpu.max",
                                        "a/cpu.cfs_quota_us", "a/cpu.cfs_period_us"};

    if (memmem(text.data, text.len, "..", 2)) /* Such a path would leave the directory. */
        return;
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        write_file(names[i], text_cut(&text, '\0'));
    (void)cgroup_memory_bytes(root);
    (void)cgroup_cores(root);
}

static void check_erlang_arguments(struct str text)
{
    struct config_items items = {0};
    struct lines lines = {0};
    struct arena arena = {0};

    (void)clearenv();
    /* Unlike setenv, putenv makes no copy that stays for ever. */
    (void)putenv((char *)arena_print(&arena, "RABBITMQ_SERVER_ERL_ARGS=%.*s", STR_ARG(text)).data);
    erlang_arguments_read(&items, &lines);
    erlang_arguments_warn(&lines);
    (void)clearenv();
    arena_fini(&arena);
    lines_fini(&lines);
    config_items_fini(&items);
}

/* A search cannot find ciphertext that decrypts to a term, so the input also serves as the plaintext. */
static void check_secret(struct str text)
{
    const char *cipher = text.len % 2 ? "aes_128_cbc" : "aes_256_ctr";
    struct secret_method method;
    struct term_value value;
    struct term_value again;
    struct arena arena = {0};
    struct str encrypted;

    BUG_ON(secret_method_find(cipher, NULL, NULL, &method) != NULL, "%s is missing", cipher);
    (void)!secret_decrypt(&method, STR("passphrase"), text, &arena, &value);
    /* A longer term may grow past the limit of an encrypted value when it is written again. */
    if (external_term_read(text, &arena, &value) && text.len <= 8000) {
        encrypted = secret_encrypt(&method, STR("passphrase"), value, &arena);
        BUG_ON(!secret_decrypt(&method, STR("passphrase"), encrypted, &arena, &again) ||
                   again.kind != value.kind || !str_equals(again.text, value.text),
               "a value does not come back from its encryption");
    }
    arena_fini(&arena);
}

/* A search cannot find a checksum, so the right one is added. */
static void check_rescue_file(struct str text)
{
    uint8_t *bytes = mem_alloc(text.len + 4);
    struct backup_failure failure = {0};
    struct rescue_file file;
    char path[PATH_MAX];

    memcpy(bytes, text.data, text.len);
    store_u32(bytes + text.len, format_crc(UINT32_MAX, bytes, text.len));
    write_file("file", str_of(bytes, text.len + 4));
    if (rescue_file_open(path_of("file", path), &file, &failure) == 0)
        for (size_t i = 0; i < file.count; i++)
            BUG_ON(rescued_queue_walk(&file.queues[i], NULL, NULL, NULL) != 0,
                   "a file that was accepted cannot be read");
    rescue_file_close(&file);
    mem_free(bytes);
}

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
    static const char *const folders[] = {"proc", "proc/self", "a"};
    char path[PATH_MAX];

    (void)argc;
    (void)argv;
    BUG_ON(!mkdtemp(root) || atexit(remove_root) != 0, "cannot make %s", root);
    for (size_t i = 0; i < ARRAY_LEN(folders); i++)
        BUG_ON(mkdir(path_of(folders[i], path), 0700) != 0, "cannot make %s", path);
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const checks[])(struct str) = {check_environment_file, check_plugins_file,
                                                 check_cgroup_files,     check_erlang_arguments,
                                                 check_secret,           check_rescue_file};

    if (size > 0 && data[0] < ARRAY_LEN(checks))
        checks[data[0]](str_of(data + 1, size - 1));
    return 0;
}
