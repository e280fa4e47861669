/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the XML of AWS's answers and its files of credentials. No file is read, and no request is sent. */
#include "checks.h"
#include "base/bug.h"
#include "base/config/config_items.h"
#include "cluster/discovery/backend.h"

static struct str file_content;

static int load_content(struct arena *arena, const char *path, struct str *out,
                        struct config_error *error)
{
    (void)arena, (void)path, (void)error;
    *out = file_content;
    return 0;
}

static int forbid_request(struct discovery_call *call, const struct http_client_settings *settings,
                          const struct http_request *request, struct str *body)
{
    (void)call, (void)settings, (void)body;
    BUG_ON(request, "a parser makes a request");
    return -1;
}

#define config_load_file load_content
#define discovery_read forbid_request
#include "cluster/discovery/aws_account.c"
#include "cluster/discovery/by_aws.c"

void check_aws_texts(struct str text)
{
    static const char *paths[] = {"privateDnsName", "set,2,name"};
    static const struct discovery_settings settings = {
        .aws.hostname_paths = {paths, ARRAY_LEN(paths)}};
    struct discovery_call call = {.settings = &settings, .own_name = "rabbit@a"};
    struct str root = content_at(text, STR("1"));
    json_t *names = json_array();
    const char *region;

    BUG_ON(root.len > 0 && (root.data <= text.data || root.data + root.len >= text.data + text.len),
           "an element leaves its document");
    add_reservations(&call, root, names);
    file_content = text;
    region = find_in_file(&call, "AWS_CONFIG_FILE", "config", "region");
    BUG_ON(region && (strchr(region, '\n') || !strstr(text.data, region)),
           "a value is not a part of one line");
    json_decref(names);
    arena_fini(&call.texts);
}
