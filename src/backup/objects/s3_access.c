/* SPDX-License-Identifier: Apache-2.0 */
/* Errors never quote a value that may be a secret. */
#include "backup/objects/s3_access.h"

#include "backup/local_file.h"
#include "base/err.h"
#include "base/text.h"

#include <stdlib.h>
#include <strings.h>

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"
#define NAME_BYTES_MAX 63U
/* S3 allows keys of 1024 bytes, which leaves room for the names of our objects. */
#define PREFIX_BYTES_MAX 900U

/* ---- settings ---- */

static const char *or_variable(const char *value, const char *name)
{
    if (!value)
        value = getenv(name);
    return value && value[0] != '\0' ? value : NULL;
}

struct s3_settings s3_settings_complete(const struct s3_settings *settings, struct arena *arena)
{
    struct str style = str_from_c(getenv("AWS_S3_ADDRESSING_STYLE"));
    struct s3_settings all = *settings;

    all.endpoint =
        or_variable(or_variable(all.endpoint, "AWS_ENDPOINT_URL_S3"), "AWS_ENDPOINT_URL");
    all.region = or_variable(or_variable(all.region, "AWS_REGION"), "AWS_DEFAULT_REGION");
    all.tls.ca_file = local_file_absolute(arena, or_variable(all.tls.ca_file, "AWS_CA_BUNDLE"));
    if (!or_variable(NULL, "AWS_ACCESS_KEY_ID"))
        all.credentials_file = or_variable(all.credentials_file, "AWS_SHARED_CREDENTIALS_FILE");
    all.credentials_file = local_file_absolute(arena, all.credentials_file);
    if (all.addressing == S3_AUTO && str_equals(style, STR("path")))
        all.addressing = S3_PATH_STYLE;
    if (all.addressing == S3_AUTO && str_equals(style, STR("virtual")))
        all.addressing = S3_VIRTUAL_HOSTED;
    return all;
}

/* ---- the address ---- */

static bool consists_of(struct str text, const char *characters)
{
    for (size_t i = 0; i < text.len; i++)
        if (text.data[i] == '\0' || !strchr(characters, text.data[i]))
            return false;
    return text.len > 0;
}

/* Versions of libcurl sign a path with other characters in different ways. */
static bool is_name(struct str text, size_t max)
{
    return text.len <= max && consists_of(text, NAME_CHARACTERS) && !consists_of(text, ".");
}

static bool is_prefix(struct str rest)
{
    bool is_good = rest.len <= PREFIX_BYTES_MAX;

    while (is_good && rest.len > 0)
        is_good = is_name(text_cut(&rest, '/'), PREFIX_BYTES_MAX);
    return is_good;
}

static struct str without_last_slash(struct str text)
{
    return str_of(text.data, text.len - (text.len > 0 && text.data[text.len - 1] == '/'));
}

/* A wildcard certificate does not match a bucket with dots, and other stores than AWS seldom have a DNS name for each bucket. */
static bool uses_path_style(const struct s3_settings *settings, struct str bucket)
{
    if (settings->addressing != S3_AUTO)
        return settings->addressing == S3_PATH_STYLE;
    return settings->endpoint || memchr(bucket.data, '.', bucket.len);
}

static int find_bucket_url(struct str bucket, const struct s3_settings *settings,
                           struct arena *arena, struct s3_address *out,
                           struct backup_failure *failure)
{
    struct str host = settings->endpoint
                          ? without_last_slash(str_from_c(settings->endpoint))
                          : arena_print(arena, "https://s3.%s.amazonaws.com", out->region);
    const char *scheme = str_starts_with(host, STR("http://")) ? "http://" : "https://";

    if (!text_skip(&host, str_from_c(scheme)) || !consists_of(host, NAME_CHARACTERS ":[]"))
        return backup_fail(failure, ERR_USAGE,
                           "the S3 endpoint must be https://HOST[:PORT] or http://HOST[:PORT]");
    if (uses_path_style(settings, bucket))
        out->bucket_url =
            arena_print(arena, "%s%.*s/%.*s/", scheme, STR_ARG(host), STR_ARG(bucket)).data;
    else
        out->bucket_url =
            arena_print(arena, "%s%.*s.%.*s/", scheme, STR_ARG(bucket), STR_ARG(host)).data;
    return 0;
}

int s3_address_parse(const char *place, const struct s3_settings *settings, struct arena *arena,
                     struct s3_address *out, struct backup_failure *failure)
{
    struct str prefix = str_from_c(place);
    bool has_scheme = text_skip(&prefix, STR("s3://"));
    struct str bucket = text_cut(&prefix, '/');

    if (!has_scheme || !is_name(bucket, NAME_BYTES_MAX) || !is_prefix(prefix))
        return backup_fail(failure, ERR_USAGE,
                           "a place in S3 must be s3://BUCKET/PREFIX, with only letters, digits, "
                           "'-', '.' and '_' between single slashes");
    if (!settings->endpoint && !settings->region)
        return backup_fail(
            failure, ERR_USAGE,
            "S3 needs a region or an endpoint: set AWS_REGION or AWS_ENDPOINT_URL, or for the "
            "broker tokkimq.backup.s3.region or tokkimq.backup.s3.endpoint");
    out->region = settings->region ? settings->region : "us-east-1";
    if (!is_name(str_from_c(out->region), NAME_BYTES_MAX))
        return backup_fail(failure, ERR_USAGE, "the S3 region must be a name such as eu-west-1");
    prefix = without_last_slash(prefix);
    out->prefix = arena_print(arena, "%.*s%s", STR_ARG(prefix), prefix.len > 0 ? "/" : "").data;
    return find_bucket_url(bucket, settings, arena, out, failure);
}

/* ---- credentials ---- */

struct credential_texts {
    struct str key_id;
    struct str secret;
    struct str token;
};

/* A Kubernetes secret that was made from a file often ends with a line break. */
static bool copy_credential(struct str text, char *out, size_t capacity)
{
    while (text.len > 0 && memchr("\r\n", text.data[text.len - 1], 2))
        text.len--;
    for (size_t i = 0; i < text.len; i++)
        if (text.data[i] < ' ' || text.data[i] > '~')
            return false;
    return (size_t)snprintf(out, capacity, "%.*s", STR_ARG(text)) < capacity;
}

static int take_texts(struct credential_texts texts, struct s3_credentials *out,
                      struct backup_failure *failure)
{
    if (!copy_credential(texts.key_id, out->key_id, sizeof out->key_id) ||
        !copy_credential(texts.secret, out->secret, sizeof out->secret) ||
        !copy_credential(texts.token, out->token, sizeof out->token))
        return backup_fail(
            failure, ERR_USAGE,
            "an S3 credential is too long, or has a character that is not printable ASCII");
    if (out->key_id[0] == '\0' || out->secret[0] == '\0')
        return backup_fail(failure, ERR_USAGE, "S3 needs both an access key id and a secret key");
    return 0;
}

/* Returns the value without quotes, and without a comment behind it. */
static struct str value_of(struct str rest)
{
    rest = text_trim(rest);
    if (text_skip(&rest, STR("\"")) || text_skip(&rest, STR("'")))
        return text_cut(&rest, rest.data[-1]);
    for (size_t i = 1; i < rest.len; i++)
        if (memchr("#;", rest.data[i], 2) && memchr(" \t", rest.data[i - 1], 2))
            return text_trim(str_of(rest.data, i));
    return rest;
}

static bool is_key(struct str key, const char *name)
{
    return key.len == strlen(name) && strncasecmp(key.data, name, key.len) == 0;
}

static void take_line(struct str line, struct credential_texts *texts)
{
    struct str key = text_trim(text_cut(&line, '='));

    if (is_key(key, "aws_access_key_id"))
        texts->key_id = value_of(line);
    else if (is_key(key, "aws_secret_access_key"))
        texts->secret = value_of(line);
    else if (is_key(key, "aws_session_token"))
        texts->token = value_of(line);
}

int s3_credentials_parse(struct str text, struct str profile, struct s3_credentials *out,
                         struct backup_failure *failure)
{
    struct credential_texts texts = {0};
    struct str section = STR("default");

    while (text.len > 0) {
        struct str line = text_trim(text_cut(&text, '\n'));

        if (text_skip(&line, STR("[")))
            section = text_trim(text_cut(&line, ']'));
        else if (str_equals(section, profile))
            take_line(line, &texts);
    }
    if (texts.key_id.len == 0 || texts.secret.len == 0)
        return backup_fail(failure, ERR_USAGE, "the profile [%.*s] has no line '%s = ...'",
                           STR_ARG(profile),
                           texts.key_id.len == 0 ? "aws_access_key_id" : "aws_secret_access_key");
    return take_texts(texts, out, failure);
}

static int read_file(const char *path, struct s3_credentials *out, struct backup_failure *failure)
{
    const char *profile = or_variable(NULL, "AWS_PROFILE");
    struct saved_text text;
    int rc = local_file_read_text(path, &text, failure);

    if (rc == 0)
        rc = s3_credentials_parse(str_of(text.data, text.len),
                                  str_from_c(profile ? profile : "default"), out, failure);
    saved_text_fini(&text);
    return rc == 0 ? 0 : backup_fail_within(failure, rc, "credentials file '%s'", path);
}

int s3_credentials_find(const struct s3_settings *settings, struct s3_credentials *out,
                        struct backup_failure *failure)
{
    const struct credential_texts configured = {.key_id = str_from_c(settings->access_key_id),
                                                .secret = str_from_c(settings->secret_key)};
    const struct credential_texts variables = {str_from_c(getenv("AWS_ACCESS_KEY_ID")),
                                               str_from_c(getenv("AWS_SECRET_ACCESS_KEY")),
                                               str_from_c(getenv("AWS_SESSION_TOKEN"))};

    if (settings->access_key_id || settings->secret_key)
        return take_texts(configured, out, failure);
    if (settings->credentials_file)
        return read_file(settings->credentials_file, out, failure);
    if (variables.key_id.len > 0)
        return take_texts(variables, out, failure);
    return backup_fail(
        failure, ERR_USAGE,
        "S3 needs credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
        "AWS_SHARED_CREDENTIALS_FILE, or for the broker tokkimq.backup.s3.credentials_file");
}
