/* SPDX-License-Identifier: Apache-2.0 */
/* A setting names a file, or a directory whose files are read by name. */
#include "server/node/definitions_file.h"

#include "admin/json/json_document.h"
#include "base/err.h"
#include "base/file_replace.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/exchange/divided.h"
#include "broker/state/peers.h"
#include "server/node/definitions_download.h"
#include "storage/log/log.h"

#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- reading ---- */

static void add_document(struct definitions_file *self, json_t *document)
{
    self->documents = mem_resize(self->documents, (self->count + 1) * sizeof *self->documents);
    self->documents[self->count++] = document;
}

static int read_file(struct definitions_file *self, const char *path, struct lines *errors)
{
    FILE *file = fopen(path, "re");
    json_error_t error;
    json_t *document;

    if (!file) {
        lines_add(errors, "the definitions '%s' cannot be read: %s", path, err_text(-errno));
        return ERR_USAGE;
    }
    document = json_document_read(file, &error);
    (void)fclose(file);
    if (json_is_object(document)) {
        add_document(self, document);
        return 0;
    }
    if (document)
        lines_add(errors, "%s: definitions must be a JSON object", path);
    else
        lines_add(errors, "%s:%d: %s", path, error.line, error.text);
    json_decref(document);
    return ERR_USAGE;
}

/* RabbitMQ reads every file of a directory. Version 0.7 read only the .json files, so notes and retired files such as
 * users.old may lie there, and must stay without effect. A file without any ending, as from a ConfigMap, is read. */
static int read_of_directory(struct definitions_file *self, const char *path, struct lines *errors)
{
    const char *ending = strrchr(strrchr(path, '/'), '.');
    struct lines ignored = {0};
    struct stat status;

    if (ending && strcmp(ending, ".json") == 0)
        return read_file(self, path, errors);
    if (!ending && path[strlen(path) - 1] != '~' && stat(path, &status) == 0 &&
        S_ISREG(status.st_mode))
        (void)read_file(self, path, &ignored);
    lines_fini(&ignored);
    return 0;
}

/* All files are looked at, so that each mistake is told. */
static int read_directory(struct definitions_file *self, const char *path, struct lines *errors)
{
    struct arena arena = {0};
    struct str directory = config_glob_literal(&arena, str_from_c(path));
    glob_t found = {0};
    int rc = 0;

    if (glob(arena_print(&arena, "%s/*", directory.data).data, 0, NULL, &found) == 0)
        for (size_t i = 0; i < found.gl_pathc; i++)
            if (read_of_directory(self, found.gl_pathv[i], errors) != 0)
                rc = ERR_USAGE;
    globfree(&found);
    arena_fini(&arena);
    return rc;
}

static int read_path(struct definitions_file *self, const char *path, struct lines *errors)
{
    struct stat status;

    if (!path || strcmp(path, "none") == 0)
        return 0;
    if (stat(path, &status) != 0) {
        lines_add(errors, "the definitions '%s' cannot be read: %s", path, err_text(-errno));
        return ERR_USAGE;
    }
    return S_ISDIR(status.st_mode) ? read_directory(self, path, errors)
                                   : read_file(self, path, errors);
}

static int add_errors(struct lines *errors, struct lines *of_definitions)
{
    lines_add(errors,
              "the definitions have errors, so nothing was imported and the node does not start:");
    lines_append(errors, of_definitions);
    return ERR_USAGE;
}

static int read_url(struct definitions_file *self, const struct settings *settings,
                    struct patience patience, struct lines *errors)
{
    struct http_reply reply;
    json_error_t error = {0};
    int rc = definitions_download(settings, patience, &reply, errors);
    FILE *body = rc == 0 && reply.len > 0 ? fmemopen(reply.body, reply.len, "r") : NULL;
    json_t *document = body ? json_document_read(body, &error) : NULL;

    if (body)
        (void)fclose(body);
    http_reply_fini(&reply);
    if (json_is_object(document)) {
        add_document(self, document);
        return 0;
    }
    if (rc == 0)
        lines_add(errors, "the answer from " DEFINITIONS_URL_KEY " is not a JSON object%s%s",
                  error.text[0] ? ": " : "", error.text);
    json_decref(document);
    return ERR_USAGE;
}

/* Without `download`, the URL is left out. */
static int read_sources(const struct settings *settings, const struct patience *download,
                        struct definitions_file *out, struct lines *errors)
{
    int rc = 0;

    *out = (struct definitions_file){.skips_unchanged = settings->skips_unchanged_definitions,
                                     .size_hint = settings->formation.size_hint};
    for (size_t i = 0; i < ARRAY_LEN(settings->definitions); i++)
        if (read_path(out, settings->definitions[i], errors) != 0)
            rc = ERR_USAGE;
    if (rc == 0 && download)
        rc = read_url(out, settings, *download, errors);
    if (rc == 0)
        definitions_read((const json_t *const *)out->documents, out->count, NULL, &settings->node,
                         NULL, &out->definitions);
    if (rc == 0 && out->definitions.errors.count > 0)
        rc = add_errors(errors, &out->definitions.errors);
    if (rc != 0)
        definitions_file_fini(out);
    return rc;
}

int definitions_file_read(const struct settings *settings, struct definitions_file *out,
                          struct lines *errors)
{
    return read_sources(settings, NULL, out, errors);
}

int definitions_file_fetch(const struct settings *settings, struct patience patience,
                           struct definitions_file *out, struct lines *errors)
{
    return read_sources(settings, settings->definitions_url ? &patience : NULL, out, errors);
}

/* A node with data, or one that joins a cluster, may have what the files refer to. */
static bool starts_empty(const struct settings *settings)
{
    struct arena arena = {0};
    struct str directory = config_glob_literal(&arena, str_from_c(settings->data_dir));
    glob_t found = {0};
    bool is_empty = glob(arena_print(&arena, "%s/*", directory.data).data, GLOB_ERR, NULL,
                         &found) == GLOB_NOMATCH ||
                    (access(settings->data_dir, F_OK) != 0 && errno == ENOENT);

    globfree(&found);
    arena_fini(&arena);
    return is_empty && !settings->formation.backend;
}

int definitions_file_foresee(struct definitions_file *self, const struct settings *settings,
                             struct lines *errors)
{
    struct str users[VHOST_DEFAULTS_MAX + 1] = {settings->node.defaults.user};
    size_t count = 1;

    if (settings->definitions_url || !starts_empty(settings))
        return 0;
    for (size_t i = 0; i < settings->vhost_default_count; i++)
        if (settings->vhost_defaults[i].kind == SETTING_USER)
            users[count++] = settings->vhost_defaults[i].name;
    definitions_check_new_node(&self->definitions, settings->node.defaults.vhost, users, count);
    return self->definitions.errors.count > 0 ? add_errors(errors, &self->definitions.errors) : 0;
}

/* ---- importing ---- */

/* What was left out, or has no effect. */
static void log_notes(struct lines *notes)
{
    struct str rest = lines_end(notes);

    while (rest.len > 0) {
        struct str line = lines_take(&rest);
        log_warn("definitions import:", "%.*s", STR_ARG(line));
    }
}

static int import(struct definitions *definitions, size_t files, const char *what,
                  struct node *node, struct lines *errors)
{
    int rc = definitions_import(definitions, node, NULL);

    if (rc == ERR_CORRUPT)
        return add_errors(errors, &definitions->errors);
    if (rc != 0) {
        lines_add(errors, "the definitions could not be imported: %s", err_text(rc));
        return rc;
    }
    log_notes(&definitions->notes);
    log_info("definitions imported", "files=%zu notes=%u part=%s", files, definitions->notes.count,
             what);
    return 0;
}

/* A shovel that ran before its queues and bindings exist would declare classic queues in their place, and move
 * messages to exchanges that drop them. */
enum part { THE_REST, QUEUES_AND_BINDINGS, SHOVELS, ALL_PARTS };

static bool includes(enum part part, enum part other)
{
    return part == other || part == ALL_PARTS;
}

/* The result is the caller's. An exported offset must not move its shovel back at each start, so it is left out. */
static json_t *parameters_of_part(const json_t *parameters, enum part part, const struct node *node)
{
    json_t *chosen = json_array();

    for (size_t i = 0; i < json_array_size(parameters); i++) {
        json_t *parameter = json_array_get(parameters, i);
        bool is_shovel = definitions_entry_is_shovel(parameter);

        if (!includes(part, is_shovel ? SHOVELS : THE_REST))
            continue;
        if (definitions_replace_offset(node, parameter))
            definitions_append_without_offset(chosen, parameter);
        else
            json_array_append(chosen, parameter);
    }
    return chosen;
}

static bool has_parameters(const char *key)
{
    return strcmp(key, "parameters") == 0 || strcmp(key, "global_parameters") == 0;
}

static void read_part(const struct definitions_file *self, enum part part, const struct node *node,
                      struct definitions *out)
{
    json_t **parts = mem_alloc((self->count + 1) * sizeof(json_t *));

    for (size_t i = 0; i < self->count; i++) {
        const char *key;
        json_t *value;

        parts[i] = json_object();
        json_object_foreach(self->documents[i], key, value)
        {
            bool is_late = strcmp(key, "queues") == 0 || strcmp(key, "bindings") == 0;
            if (has_parameters(key) && json_is_array(value))
                json_object_set_new(parts[i], key, parameters_of_part(value, part, node));
            else if (includes(part, is_late ? QUEUES_AND_BINDINGS : THE_REST))
                json_object_set(parts[i], key, value);
        }
    }
    definitions_read((const json_t *const *)parts, self->count, NULL, &node->settings, node, out);
    for (size_t i = 0; i < self->count; i++)
        json_decref(parts[i]);
    mem_free(parts);
}

/* All is checked first, so that a mistake in the queues stops this start and is not found much later. */
static int import_without_queues(struct definitions_file *self, struct node *node,
                                 struct lines *errors)
{
    struct definitions rest;
    int rc;

    definitions_check(&self->definitions, node);
    if (self->definitions.errors.count > 0)
        return add_errors(errors, &self->definitions.errors);
    read_part(self, THE_REST, node, &rest);
    rest.import.awaits_queues = true;
    rc = import(&rest, self->count, "all_but_queues_bindings_and_shovels", node, errors);
    definitions_fini(&rest);
    self->has_queues_left = rc == 0;
    return rc;
}

/* The documents count as imported only with the last part. */
int definitions_file_import_queues(const struct definitions_file *self, struct node *node,
                                   struct lines *errors)
{
    const json_t *const *documents = (const json_t *const *)self->documents;
    struct definitions shovels;
    struct definitions queues;
    int rc = 0;

    read_part(self, QUEUES_AND_BINDINGS, node, &queues);
    read_part(self, SHOVELS, node, &shovels);
    if (!self->skips_unchanged ||
        definitions_have_changed(&shovels, node, documents, self->count)) {
        rc = import(&queues, self->count, "queues_and_bindings", node, errors);
        if (rc == 0)
            rc = import(&shovels, self->count, "shovels", node, errors);
    }
    definitions_fini(&shovels);
    definitions_fini(&queues);
    if (rc == 0)
        node_start_divisions(node, self->is_first_start);
    return rc;
}

/* A cluster that has formed serves clients. New policies would drop their dead letters if the bindings had to wait for a node that
 * is down. */
static bool is_cluster_forming(const struct definitions_file *self, const struct node *node)
{
    return self->size_hint > 1 &&
           (self->is_first_start || peers_count_members(node) < self->size_hint);
}

int definitions_file_import(struct definitions_file *self, struct node *node, struct lines *errors)
{
    const json_t *const *documents = (const json_t *const *)self->documents;
    int rc = import_resume(node);

    if (rc != 0) {
        lines_add(errors, "an interrupted import could not be finished: %s", err_text(rc));
        return rc;
    }
    if (self->count == 0)
        return 0;
    /* The documents were read before the node existed, but what it has stored decides some of their effects. */
    definitions_fini(&self->definitions);
    read_part(self, ALL_PARTS, node, &self->definitions);
    if (self->skips_unchanged &&
        !definitions_have_changed(&self->definitions, node, documents, self->count)) {
        log_info("definitions were imported before and have not changed", "files=%zu", self->count);
        return 0;
    }
    if (is_cluster_forming(self, node))
        return import_without_queues(self, node, errors);
    return import(&self->definitions, self->count, "all", node, errors);
}

/* ---- after a restore ---- */

static const char *restored_path(const struct settings *settings, char path[PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%s/" RESTORED_DEFINITIONS_FILE, settings->data_dir);
    return path;
}

bool definitions_file_is_restored(const struct settings *settings)
{
    char path[PATH_MAX];

    return access(restored_path(settings, path), F_OK) == 0;
}

/* The file must be gone before clients come: a second import would bring back what they have deleted. */
int definitions_file_import_restored(const struct settings *settings, struct node *node,
                                     struct lines *errors)
{
    struct definitions_file file = {0};
    char path[PATH_MAX];
    int rc;

    if (!definitions_file_is_restored(settings))
        return 0;
    rc = read_file(&file, restored_path(settings, path), errors);
    if (rc == 0) {
        definitions_read((const json_t *const *)file.documents, file.count, NULL, &settings->node,
                         node, &file.definitions);
        rc = definitions_file_import(&file, node, errors);
    }
    definitions_file_fini(&file);
    if (rc == 0)
        rc = unlink(path) == 0 ? file_sync_parent(path) : -errno;
    if (rc != 0)
        lines_add(
            errors,
            "cannot import and remove the backup's definitions '%s': %s. Correct that file, or "
            "move it away to start without them",
            path, err_text(rc));
    return rc;
}

/* ---- life ---- */

void definitions_file_copy(const struct definitions_file *self, struct definitions_file *out)
{
    *out = (struct definitions_file){.skips_unchanged = self->skips_unchanged,
                                     .size_hint = self->size_hint,
                                     .is_first_start = self->is_first_start};
    for (size_t i = 0; i < self->count; i++)
        add_document(out, json_incref(self->documents[i]));
}

void definitions_file_fini(struct definitions_file *self)
{
    definitions_fini(&self->definitions);
    for (size_t i = 0; i < self->count; i++)
        json_decref(self->documents[i]);
    mem_free(self->documents);
    *self = (struct definitions_file){0};
}
