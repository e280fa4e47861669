/* SPDX-License-Identifier: Apache-2.0 */
/* A prefix in an S3 bucket as an object store. Objects are far below the 5 GB of one PUT, so there are no multipart uploads.
 *
 * libcurl 7.88 signs a query as it stands, and does not send x-amz-content-sha256. So queries are written in their canonical
 * form, and that header is ours. */
#include "backup/objects/object_store.h"

#include "backup/objects/s3_access.h"
#include "backup/objects/s3_reply.h"
#include "backup/objects/s3_signature.h"
#include "backup/owner.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/percent.h"
#include "base/text.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define CONNECT_MS 5000U
#define REQUEST_MS 600000U
#define STALL_S 15U
/* The pause between tries doubles, so the pauses of the first TRIES together last 3 to 6 s. */
#define TRIES 7U
#define FIRST_PAUSE_MS 50U
/* A job that has made progress goes on trying for so long. */
#define OUTAGE_MS 60000U
#define RETRY_AFTER_MAX_S 30U
#define HEADERS_MAX (5U + S3_SIGNATURE_HEADERS)
/* Stores accept a difference of 5 minutes or more, so a smaller one is not the cause of a refusal. */
#define HARMLESS_SKEW_S 240

struct s3_store {
    struct object_store store;
    struct arena texts;
    const char *place;
    struct s3_settings settings;
    struct s3_address address;
    struct patience patience;
    struct http_client *client;
    _Atomic int64_t skew_s; /* This machine's clock is so far ahead of the store's. */
};

/* One request with its retries. Freed by: call_fini. */
struct s3_call {
    const char *method;
    const char *name; /* of an object; a listing has a `query` instead */
    const char *query;
    struct str body;
    const struct object_version *expected;
    bool is_brief; /* The call gets only TRIES, because no work is lost if it fails. */
    struct arena texts;
    int64_t skew_s;     /* The last try was corrected by so much. */
    uint64_t failed_ms; /* The first try ended then. */
    struct http_signed signing;
    struct http_reply reply;
};

static struct s3_store *self_of(struct object_store *store)
{
    return CONTAINER_OF(store, struct s3_store, store);
}

static void call_fini(struct s3_call *call)
{
    http_reply_fini(&call->reply);
    arena_fini(&call->texts);
}

/* ---- one try ---- */

static void write_headers(const struct s3_store *self, struct s3_call *call, const char *url,
                          const struct s3_credentials *credentials,
                          const char *headers[HEADERS_MAX])
{
    const char *hash = s3_hash(&call->texts, call->body);
    const char *token = credentials->token;
    size_t count = 0;

    call->skew_s = self->skew_s;
    if (call->skew_s != 0) {
        s3_sign(&(struct s3_signed_request){call->method, url, hash, self->address.region,
                                            credentials, (int64_t)clock_wall_s() - call->skew_s},
                &call->texts, headers);
        count = S3_SIGNATURE_HEADERS;
    }
    headers[count++] = arena_print(&call->texts, "x-amz-content-sha256: %s", hash).data;
    if (token[0] != '\0')
        headers[count++] = arena_print(&call->texts, "x-amz-security-token: %s", token).data;
    if (call->body.data)
        headers[count++] = "Content-Type: application/octet-stream";
    if (call->expected && call->expected->text[0] == '\0')
        headers[count++] = "If-None-Match: *";
    else if (call->expected)
        headers[count++] = arena_print(&call->texts, "If-Match: %s", call->expected->text).data;
    headers[count] = NULL;
}

/* Here and below, ERR_AGAIN means that another try may succeed. */
static int send_call(struct s3_store *self, struct s3_call *call, struct backup_failure *failure)
{
    const struct s3_address *address = &self->address;
    const char *headers[HEADERS_MAX];
    struct s3_credentials credentials;
    struct http_request request = {.method = call->method,
                                   .post = call->body,
                                   .headers = headers,
                                   .goes_on = self->patience.goes_on,
                                   .context = self->patience.context};
    int rc;

    /* The file was good when the store was opened, so it is probably being rewritten. */
    if (s3_credentials_find(&self->settings, &credentials, failure) != 0)
        return ERR_AGAIN;
    request.url =
        arena_print(&call->texts, "%s%s%s", address->bucket_url, call->name ? address->prefix : "?",
                    call->name ? call->name : call->query)
            .data;
    write_headers(self, call, request.url, &credentials, headers);
    call->signing = (struct http_signed){
        .scope = arena_print(&call->texts, "aws:amz:%s:s3", address->region).data,
        .key_id = credentials.key_id,
        .secret = credentials.secret,
        .stall_s = STALL_S};
    /* With credentials and our signature, libcurl would hold the body back for a negotiation. */
    if (call->skew_s != 0)
        call->signing = (struct http_signed){.stall_s = STALL_S};
    http_reply_fini(&call->reply);
    call->reply = (struct http_reply){.most = OBJECT_BYTES_MAX};
    rc = http_client_send_signed(self->client, &request, &call->signing, &call->reply);
    call->signing.key_id = call->signing.secret = NULL;
    explicit_bzero(&credentials, sizeof credentials);
    if (rc == 0)
        return 0;
    if (!patience_lasts(&self->patience))
        return backup_fail(failure, ERR_STOPPED, "%s has not answered yet", address->bucket_url);
    return backup_fail(failure, call->reply.is_untrusted ? -ECOMM : ERR_AGAIN, "%s: %s",
                       address->bucket_url, call->reply.error);
}

static int code_of(const struct s3_call *call, const char *code)
{
    long status = call->reply.status;

    if (strcmp(code, "NoSuchKey") == 0)
        return call->expected ? ERR_EXISTS : -ENOENT;
    if (strcmp(code, "NoSuchBucket") == 0)
        return -ENXIO;
    if (strcmp(code, "InvalidObjectState") == 0)
        return -ENOMEDIUM;
    if (status == 412)
        return ERR_EXISTS;
    if (status == 501)
        return -ENOTSUP;
    /* 409 is a race of two conditional writes. A 200 has an error in its body. */
    if (status >= 500 || status == 200 || status == 408 || status == 409 || status == 429 ||
        str_has_word(STR("RequestTimeout IncompleteBody XAmzContentSHA256Mismatch ExpiredToken"),
                     str_from_c(code)))
        return ERR_AGAIN;
    return status == 403 ? -EACCES : -ECOMM;
}

/* Returns whether the call was signed for a wrong time. Later tries and calls then use the store's. */
static bool corrects_clock(struct s3_store *self, const struct s3_call *call, uint64_t store_s)
{
    int64_t skew_s = (int64_t)clock_wall_s() - (int64_t)store_s;

    if (llabs(skew_s - call->skew_s) <= HARMLESS_SKEW_S)
        return false;
    self->skew_s = skew_s;
    if (llabs(skew_s) > HARMLESS_SKEW_S)
        log_warn_rarely(
            "this machine's clock differs from the store's. Requests allow for that, but "
            "the times and ages of backups do not, so set it right",
            "path='%s' ahead_s=%lld", self->place, (long long)skew_s);
    return true;
}

static int judge_reply(struct s3_store *self, const struct s3_call *call,
                       struct backup_failure *failure)
{
    const struct http_reply *reply = &call->reply;
    uint64_t store_s = s3_reply_read_time(call->signing.date, "%a, %d %b %Y %H:%M:%S");
    struct s3_error error;
    bool has_error = s3_reply_read_error(str_of(reply->body, reply->len), &error);

    /* Not every store says RequestTimeTooSkewed, so the dates decide and not the code. */
    if (reply->status == 403 && store_s != 0 && corrects_clock(self, call, store_s))
        return backup_fail(failure, ERR_AGAIN,
                           "this machine's clock differs from the store's by %lld s; set it right",
                           (long long)self->skew_s);
    if (reply->status == 407)
        return backup_fail(failure, -ECOMM,
                           "the proxy answers with status 407; check its user and password");
    if (has_error || reply->status / 100 != 2)
        return backup_fail(failure, code_of(call, error.code), "the store answers %ld %s%s%s%s",
                           reply->status, error.code, has_error ? ": " : "", error.message,
                           reply->status / 100 == 3 ? " Check the region and the endpoint" : "");
    if (call->name && strcmp(call->method, "DELETE") != 0 && call->signing.etag[0] == '\0')
        return backup_fail(failure, -ECOMM,
                           "the answer has no ETag, so it is not from S3; check the endpoint");
    return 0;
}

/* ---- retries ---- */

/* 507 means that the store is full, which waiting does not mend. */
static bool waits_long(const struct s3_store *self, const struct s3_call *call)
{
    return self->store.has_progress && !self->store.is_hurried && !call->is_brief &&
           call->reply.status != 507 && clock_mono_ms() - call->failed_ms < OUTAGE_MS;
}

/* The length is partly random, so that nodes which were told to slow down do not all come back together. */
static void pause_after_try(const struct s3_store *self, const struct s3_call *call, uint32_t try)
{
    uint64_t pause_ms = (uint64_t)FIRST_PAUSE_MS << (MIN(try, TRIES - 1) - 1);
    uint64_t until_ms = clock_mono_ms() + backup_random_id() % pause_ms;
    uint64_t asked_s;

    if (waits_long(self, call) &&
        text_to_number(str_from_c(call->signing.retry_after), UINT32_MAX, &asked_s))
        pause_ms = MAX(pause_ms, MIN(asked_s, (uint64_t)RETRY_AFTER_MAX_S) * 1000);
    until_ms += pause_ms;
    while (clock_mono_ms() < until_ms && patience_lasts(&self->patience))
        (void)usleep(FIRST_PAUSE_MS * 1000U / 2);
}

static int perform(struct s3_store *self, struct s3_call *call, struct backup_failure *failure)
{
    int rc = backup_fail(failure, ERR_AGAIN, "it was interrupted");

    for (uint32_t try = 1; patience_lasts(&self->patience); try++) {
        rc = send_call(self, call, failure);
        if (rc == 0)
            rc = judge_reply(self, call, failure);
        if (try == 1)
            call->failed_ms = clock_mono_ms();
        if (rc != ERR_AGAIN || (try >= TRIES && !waits_long(self, call)))
            break;
        pause_after_try(self, call, try);
    }
    if (rc == 0) {
        self->store.has_progress = true;
        return 0;
    }
    if (rc == ERR_AGAIN)
        rc = patience_lasts(&self->patience) ? -ECOMM : ERR_STOPPED;
    return backup_fail_within(failure, rc, "%s of %s in %s", call->method,
                              call->name ? call->name : "the listing", self->place);
}

/* ---- the store ---- */

static int get_object(struct object_store *store, const char *name, struct str *out,
                      struct object_version *version, struct backup_failure *failure)
{
    struct s3_call call = {.method = "GET", .name = name};
    int rc = perform(self_of(store), &call, failure);

    *out = (struct str){0};
    if (rc == 0) {
        *out = str_of(call.reply.body, call.reply.len);
        call.reply.body = NULL;
    }
    if (rc == 0 && version)
        memcpy(version->text, call.signing.etag, sizeof version->text);
    call_fini(&call);
    return rc;
}

static int put_object(struct object_store *store, const char *name, struct str bytes,
                      const struct object_version *expected, struct backup_failure *failure)
{
    struct s3_call call = {.method = "PUT",
                           .name = name,
                           .body = bytes,
                           .expected = expected,
                           .is_brief = bytes.len == 0};
    int rc = perform(self_of(store), &call, failure);

    call_fini(&call);
    return rc;
}

static int remove_object(struct object_store *store, const char *name,
                         struct backup_failure *failure)
{
    struct s3_call call = {.method = "DELETE", .name = name, .is_brief = true};
    int rc = perform(self_of(store), &call, failure);

    call_fini(&call);
    return rc == -ENOENT ? 0 : rc;
}

/* The parameters stand in alphabetical order. The delimiter leaves out other places below this one. */
static const char *listing_query(struct arena *arena, struct str prefix, struct str token)
{
    size_t capacity = percent_encoded_len(prefix) + percent_encoded_len(token) + 100;
    char *query = arena_take(arena, capacity);
    struct writer w = writer_of(query, capacity);

    if (token.len > 0) {
        writer_str(&w, STR("continuation-token="));
        percent_encode(&w, token);
        writer_u8(&w, '&');
    }
    writer_str(&w, STR("delimiter=%2F&list-type=2"));
    if (prefix.len > 0) {
        writer_str(&w, STR("&prefix="));
        percent_encode(&w, prefix);
    }
    return query;
}

static int list_objects(struct object_store *store, object_listed_fn *each, void *context,
                        struct backup_failure *failure)
{
    struct s3_store *self = self_of(store);
    struct str prefix = str_from_c(self->address.prefix);
    char next[S3_TOKEN_MAX] = "";
    int rc;

    do {
        struct s3_call call = {.method = "GET"};
        struct str token = arena_copy(&call.texts, str_from_c(next));

        call.query = listing_query(&call.texts, prefix, token);
        rc = perform(self, &call, failure);
        if (rc == 0 && (!s3_reply_read_page(str_of(call.reply.body, call.reply.len), prefix, each,
                                            context, next) ||
                        (token.len > 0 && strcmp(token.data, next) == 0)))
            rc =
                backup_fail(failure, -ECOMM, "the store's listing of %s is malformed", self->place);
        call_fini(&call);
    } while (rc == 0 && next[0] != '\0');
    return rc;
}

static void free_store(struct object_store *store)
{
    struct s3_store *self = self_of(store);

    http_client_free(self->client);
    arena_fini(&self->texts);
    mem_free(self);
}

static int set_up(struct s3_store *self, struct backup_failure *failure)
{
    const struct http_client_settings http = {.connect_ms = CONNECT_MS,
                                              .total_ms = REQUEST_MS,
                                              .tls = self->settings.tls,
                                              .proxy = self->settings.proxy};
    struct s3_credentials credentials;
    char error[HTTP_ERROR_MAX] = "libcurl cannot be initialized";
    int rc = s3_address_parse(self->place, &self->settings, &self->texts, &self->address, failure);

    if (rc == 0)
        rc = s3_credentials_find(&self->settings, &credentials, failure);
    explicit_bzero(&credentials, sizeof credentials);
    if (rc == 0 && http_client_new(&http, &self->client, error) != 0)
        rc = backup_fail(failure, ERR_USAGE, "%s", error);
    return rc;
}

int s3_store_new(const char *place, const struct s3_settings *settings, struct patience patience,
                 struct object_store **out, struct backup_failure *failure)
{
    struct s3_store *self = mem_alloc_zero(sizeof *self);
    int rc;

    self->store = (struct object_store){.get = get_object,
                                        .put = put_object,
                                        .remove = remove_object,
                                        .list = list_objects,
                                        .free = free_store};
    self->place = arena_copy(&self->texts, str_from_c(place)).data;
    self->settings = s3_settings_complete(settings, &self->texts);
    self->patience = patience;
    rc = set_up(self, failure);
    *out = rc == 0 ? &self->store : NULL;
    if (rc != 0)
        free_store(&self->store);
    return rc;
}
