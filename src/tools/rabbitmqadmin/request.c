/* SPDX-License-Identifier: Apache-2.0 */
/* HTTP with a user's name and password. */
#include "tools/rabbitmqadmin/request.h"

#include "base/escape.h"
#include "io/tls_machine.h"
#include "tools/http_call.h"
#include "tools/rabbitmqadmin/python_text.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static void set_up_tls(CURL *curl, const struct admin_options *options)
{
    bool is_insecure = option_is_on(options, OPTION_INSECURE);

    if (options->value[OPTION_KEY_FILE])
        curl_easy_setopt(curl, CURLOPT_SSLKEY, options->value[OPTION_KEY_FILE]);
    if (options->value[OPTION_CERT_FILE])
        curl_easy_setopt(curl, CURLOPT_SSLCERT, options->value[OPTION_CERT_FILE]);
    if (options->value[OPTION_CA_FILE]) {
        curl_easy_setopt(curl, CURLOPT_CAINFO, options->value[OPTION_CA_FILE]);
        curl_easy_setopt(curl, CURLOPT_CAPATH, NULL); /* the machine's authorities do not count */
    } else if (option_is_on(options, OPTION_SSL)) {
        struct tls_machine machine = tls_machine_find();

        curl_easy_setopt(curl, CURLOPT_CAINFO, machine.bundle);
        curl_easy_setopt(curl, CURLOPT_CAPATH, machine.directory);
    }
    if (is_insecure)
        curl_easy_setopt(curl, CURLOPT_SSL_VERIFYPEER, 0L);
    if (is_insecure || option_is_on(options, OPTION_ANY_HOSTNAME))
        curl_easy_setopt(curl, CURLOPT_SSL_VERIFYHOST, 0L);
}

char *request_url(const struct admin_options *options, const char *path)
{
    const char *host = options->value[OPTION_HOST];
    bool is_ipv6 = strchr(host, ':') && *host != '[';
    char *url;

    if (asprintf(&url, "%s://%s%s%s:%s%s/api%s",
                 option_is_on(options, OPTION_SSL) ? "https" : "http", is_ipv6 ? "[" : "", host,
                 is_ipv6 ? "]" : "", options->value[OPTION_PORT],
                 options->value[OPTION_PATH_PREFIX], path) < 0)
        abort(); /* out of memory */
    return url;
}

/* A list of words stands there as in a Python program: ['not_integer', 'x']. */
static void print_reason(const json_t *reason)
{
    const json_t *part;
    size_t i;

    if (!json_is_array(reason)) {
        python_print(reason, stderr);
        return;
    }
    json_array_foreach(reason, i, part)
    {
        fputs(i ? "', '" : "['", stderr);
        python_print(part, stderr);
    }
    fputs(i ? "']" : "[]", stderr);
}

static void tell_response(long status, const char *prefix, const char *path, struct str body)
{
    fprintf(stderr, "*** Received response %ld for path %s/api%s\n", status, prefix, path);
    escape_print_json(stderr, body);
    fputs("\n\n", stderr);
}

bool request_reason_is_list(const char *path, struct str reason)
{
    return str_starts_with(str_from_c(path), STR("/definitions")) ||
           str_starts_with(reason, STR("Validation failed\n"));
}

static void tell_reason(const char *path, const char *text, size_t len)
{
    json_t *answer = json_loadb(text, len, JSON_ALLOW_NUL, NULL);
    const json_t *reason = json_object_get(answer, "reason");
    struct str words = str_from_c(json_string_value(reason));

    fputs("*** ", stderr);
    if (words.len > 0 && request_reason_is_list(path, words))
        escape_print_lines(stderr, words);
    else if (reason)
        print_reason(reason);
    else
        escape_print_lines(stderr, str_of(text, len));
    fputs("\n\n", stderr);
    json_decref(answer);
}

static bool is_accepted(const struct admin_options *options, long status, const char *path,
                        const char *text, size_t len)
{
    const char *prefix = options->value[OPTION_PATH_PREFIX];

    if (status >= 200 && status <= 299)
        return true;
    if (status == 400)
        tell_reason(path, text, len);
    else if (status == 401)
        fprintf(stderr, "*** Access refused: %s/api%s\n\n", prefix, path);
    else if (status == 404)
        fprintf(stderr, "*** Not found: %s/api%s\n\n", prefix, path);
    else
        tell_response(status, prefix, path, str_of(text, len));
    return false;
}

static void tell_failure(const struct http_call *call, CURLcode code)
{
    if (code == CURLE_COULDNT_CONNECT && call->os_error)
        fprintf(stderr, "*** Could not connect: [Errno %ld] %s\n", call->os_error,
                strerror((int)call->os_error));
    else
        fprintf(stderr, "*** Could not connect: %s\n", http_call_error(call, code));
    if (code == CURLE_COULDNT_CONNECT && call->os_error == ECONNREFUSED)
        fputs("Start a broker with 'tokkimq' or 'systemctl start rabbitmq-server', or name another "
              "with --host and --port.\n",
              stderr);
    fputc('\n', stderr);
}

bool request_exchange(const struct admin_options *options, const char *method, const char *path,
                      struct str body, struct reply *out)
{
    char *url = request_url(options, path);
    struct http_call call;
    CURLcode code;

    http_call_init(&call, method, url, options->timeout_s);
    http_call_add_header(&call, "Content-Type: application/json");
    curl_easy_setopt(call.curl, CURLOPT_HTTPAUTH, CURLAUTH_BASIC);
    curl_easy_setopt(call.curl, CURLOPT_USERNAME, options->value[OPTION_USERNAME]);
    curl_easy_setopt(call.curl, CURLOPT_PASSWORD, options->value[OPTION_PASSWORD]);
    set_up_tls(call.curl, options);
    code = http_call_perform(&call, body);
    *out = (struct reply){call.status, call.reply, call.reply_len};
    call.reply = NULL;
    if (code != CURLE_OK)
        tell_failure(&call, code);
    http_call_fini(&call);
    free(url);
    return code == CURLE_OK;
}

char *request_send(const struct admin_options *options, const char *method, const char *path,
                   const char *body, size_t body_len, size_t *len)
{
    struct reply reply;

    if (request_exchange(options, method, path, str_of(body, body_len), &reply) &&
        is_accepted(options, reply.status, path, reply.text, reply.len)) {
        *len = reply.len;
        return reply.text;
    }
    free(reply.text);
    return NULL;
}
