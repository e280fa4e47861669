/* SPDX-License-Identifier: Apache-2.0 */
/* The names of variables and files are those of AWS's own tools. */
#include "cluster/discovery/aws_account.h"

#include "base/config/config_items.h"
#include "base/text.h"

#include <stdlib.h>

#define METADATA_SERVICE "http://169.254.169.254"
#define METADATA_MS 2500U
#define ROLES "iam/security-credentials/"

static const char *variable_or(const char *name, const char *otherwise)
{
    const char *value = getenv(name);

    return value && value[0] ? value : otherwise;
}

/* ---- the instance's metadata ---- */

/* Without a token the request is one of IMDSv1. It never goes through a proxy. */
int aws_read_metadata(struct discovery_call *call, const char *path, const char **out)
{
    static const struct http_client_settings client = {.total_ms = METADATA_MS};
    struct str service =
        str_from_c(variable_or("AWS_EC2_METADATA_SERVICE_ENDPOINT", METADATA_SERVICE));
    const char *headers[] = {"X-aws-ec2-metadata-token-ttl-seconds: 60", NULL};
    struct http_request request = {.method = "PUT", .post = STR(""), .headers = headers};
    struct str text = STR("");
    int rc;

    service.len -= service.data[service.len - 1] == '/';
    request.url = arena_print(&call->texts, "%.*s/latest/api/token", STR_ARG(service)).data;
    if (call->settings->aws.prefers_imdsv2 && discovery_read(call, &client, &request, &text) == 0)
        headers[0] = arena_print(&call->texts, "X-aws-ec2-metadata-token: %s", text.data).data;
    else
        headers[0] = NULL;
    request = (struct http_request){
        .url = arena_print(&call->texts, "%.*s/latest/meta-data/%s", STR_ARG(service), path).data,
        .headers = headers};
    rc = discovery_read(call, &client, &request, &text);
    *out = text.data;
    return rc;
}

static const char *keep_member(struct discovery_call *call, const json_t *object, const char *name)
{
    const char *value = json_string_value(json_object_get(object, name));

    return value ? arena_print(&call->texts, "%s", value).data : NULL;
}

static int take_role(struct discovery_call *call, struct aws_account *out)
{
    const char *text;
    json_t *answer;
    int rc = aws_read_metadata(call, ROLES, &text);

    if (rc == 0)
        rc = aws_read_metadata(
            call, arena_print(&call->texts, ROLES "%.*s", (int)strcspn(text, "\n"), text).data,
            &text);
    if (rc != 0)
        return rc;
    answer = json_loads(text, 0, NULL);
    out->key_id = keep_member(call, answer, "AccessKeyId");
    out->secret = keep_member(call, answer, "SecretAccessKey");
    out->token = keep_member(call, answer, "Token");
    json_decref(answer);
    return out->key_id && out->secret
               ? 0
               : discovery_fail(call, "the instance's role has no credentials for AWS");
}

/* ---- files ---- */

/* Returns the value of `key` in the section of the profile, or NULL. */
static const char *find_in_file(struct discovery_call *call, const char *variable, const char *name,
                                const char *key)
{
    const char *profile = variable_or("AWS_DEFAULT_PROFILE", variable_or("AWS_PROFILE", "default"));
    const char *usual =
        arena_print(&call->texts, "%s/.aws/%s", variable_or("HOME", "."), name).data;
    struct config_error error;
    bool is_in_profile = false;
    struct str text;

    if (config_load_file(&call->texts, variable_or(variable, usual), &text, &error) != 0)
        return NULL;
    while (text.len > 0) {
        struct str line = text_trim(text_cut(&text, '\n'));

        if (text_skip(&line, STR("["))) {
            (void)text_skip(&line, STR("profile "));
            is_in_profile = str_equals(text_cut(&line, ']'), str_from_c(profile));
        } else if (is_in_profile && str_equals(text_trim(text_cut(&line, '=')), str_from_c(key))) {
            return arena_print(&call->texts, "%.*s", STR_ARG(text_trim(line))).data;
        }
    }
    return NULL;
}

static bool take_file(struct discovery_call *call, const char *variable, const char *name,
                      struct aws_account *out)
{
    out->key_id = find_in_file(call, variable, name, "aws_access_key_id");
    out->secret = find_in_file(call, variable, name, "aws_secret_access_key");
    out->token = find_in_file(call, variable, name, "aws_session_token");
    return out->key_id && out->secret;
}

/* ---- the first source that has them ---- */

static int find_credentials(struct discovery_call *call, struct aws_account *out)
{
    if (out->key_id && out->secret)
        return 0;
    out->key_id = variable_or("AWS_ACCESS_KEY_ID", NULL);
    out->secret = variable_or("AWS_SECRET_ACCESS_KEY", NULL);
    out->token = variable_or("AWS_SESSION_TOKEN", NULL);
    if ((out->key_id && out->secret) || take_file(call, "AWS_CONFIG_FILE", "config", out) ||
        take_file(call, "AWS_SHARED_CREDENTIALS_FILE", "credentials", out))
        return 0;
    return take_role(call, out);
}

int aws_account_find(struct discovery_call *call, struct aws_account *out)
{
    const struct aws_settings *aws = &call->settings->aws;
    int rc = 0;

    *out =
        (struct aws_account){.region = aws->region, .key_id = aws->key_id, .secret = aws->secret};
    if (!out->region)
        out->region = variable_or("AWS_EC2_REGION", variable_or("AWS_DEFAULT_REGION", NULL));
    if (!out->region)
        out->region = find_in_file(call, "AWS_CONFIG_FILE", "config", "region");
    if (!out->region)
        rc = aws_read_metadata(call, "placement/region", &out->region);
    return rc == 0 ? find_credentials(call, out) : rc;
}
