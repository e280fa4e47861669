/* SPDX-License-Identifier: Apache-2.0 */
/* A thread that calls broker/control/administration.h, as the HTTP API will. */
#include "server/node/control.h"

#ifdef TOKKI_FAULTS

#include "base/err.h"
#include "base/mem.h"
#include "base/thread.h"
#include "broker/control/administration.h"
#include "core/table.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define ARGUMENTS_MAX 6U

struct control {
    struct node *node;
    int fd;
};

static int put_user(struct node *node, const struct str *a)
{
    uint8_t tags[300];
    struct writer w = writer_of(tags, sizeof tags);
    struct user user = {.hashing = PASSWORD_SHA256};

    if (a[2].len > 0)
        array_put_longstr(&w, a[2]);
    user.tags = str_of(tags, writer_len(&w));
    return users_put(node, NULL, a[0], &user, &a[1], SETTING_ANY);
}

static int delete_user(struct node *node, const struct str *a)
{
    return users_delete(node, NULL, a[0]);
}

static int permit(struct node *node, const struct str *a)
{
    return permissions_put(node, NULL, a[0], a[1],
                           &(struct permission_patterns){{a[2], a[3], a[4]}});
}

static int forbid(struct node *node, const struct str *a)
{
    return setting_delete(node, NULL, a[0], SETTING_PERMISSION, a[1], STR(""));
}

static int permit_topic(struct node *node, const struct str *a)
{
    return topic_permissions_put(node, NULL, a[0], a[1], a[2],
                                 &(struct permission_patterns){{STR(""), a[3], a[4]}});
}

static int add_vhost(struct node *node, const struct str *a)
{
    return vhosts_add(node, NULL, a[0], STR(""));
}

static int delete_vhost(struct node *node, const struct str *a)
{
    return vhosts_delete(node, NULL, a[0]);
}

/* One limit; a former one is replaced. */
static int limit(struct node *node, enum setting_kind kind, struct str vhost, struct str user,
                 const struct str *a)
{
    uint8_t table[100];
    char number[20];
    struct writer w = writer_of(table, sizeof table);
    struct catalog_setting setting = {.kind = kind, .name = user};

    snprintf(number, sizeof number, "%.*s", STR_ARG(a[2]));
    table_put_i64(&w, a[1], strtoll(number, NULL, 10));
    setting.value = str_of(table, writer_len(&w));
    return setting_put(node, NULL, vhost, &setting, NULL);
}

static int limit_user(struct node *node, const struct str *a)
{
    return limit(node, SETTING_USER_LIMITS, STR(""), a[0], a);
}

static int limit_vhost(struct node *node, const struct str *a)
{
    return limit(node, SETTING_VHOST_LIMITS, a[0], STR(""), a);
}

static const struct command {
    const char *name;
    int (*run)(struct node *node, const struct str *arguments);
} commands[] = {
    {"put_user", put_user},
    {"delete_user", delete_user},
    {"permit", permit},
    {"forbid", forbid},
    {"permit_topic", permit_topic},
    {"add_vhost", add_vhost},
    {"delete_vhost", delete_vhost},
    {"limit_user", limit_user},
    {"limit_vhost", limit_vhost},
};

static int run_line(struct node *node, char *line)
{
    struct str arguments[ARGUMENTS_MAX] = {0};
    char *rest = line;
    const char *name = strsep(&rest, "\t");

    for (size_t i = 0; i < ARGUMENTS_MAX && rest; i++)
        arguments[i] = str_from_c(strsep(&rest, "\t"));
    for (size_t i = 0; i < ARRAY_LEN(commands); i++)
        if (strcmp(commands[i].name, name) == 0)
            return commands[i].run(node, arguments);
    return ERR_USAGE;
}

static void serve(const struct control *control, FILE *stream)
{
    char line[4096];

    while (fgets(line, sizeof line, stream)) {
        int rc;
        line[strcspn(line, "\n")] = '\0';
        rc = run_line(control->node, line);
        fprintf(stream, "%s\n", rc == 0 ? "ok" : err_text(rc));
        fflush(stream);
    }
}

static void *run(void *arg)
{
    const struct control *control = arg;
    int fd;

    while ((fd = accept(control->fd, NULL, NULL)) >= 0) {
        FILE *stream = fdopen(fd, "r+");
        serve(control, stream);
        fclose(stream);
    }
    return NULL;
}

void control_start(struct node *node)
{
    static struct control control = {.fd = -1}; /* until the process ends */
    const char *path = getenv("TOKKI_CONTROL");
    struct sockaddr_un address = {.sun_family = AF_UNIX};

    if (!path)
        return;
    if (control.fd >= 0) { /* the node was started again */
        control.node = node;
        return;
    }
    control = (struct control){node, socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0)};
    snprintf(address.sun_path, sizeof address.sun_path, "%s", path);
    unlink(path);
    if (bind(control.fd, (const struct sockaddr *)&address, sizeof address) != 0 ||
        listen(control.fd, 4) != 0 || thread_start_detached("test-control", run, &control) != 0)
        perror("TOKKI_CONTROL");
}

#else

void control_start(struct node *node)
{
    (void)node;
}

#endif
