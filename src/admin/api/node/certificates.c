/* SPDX-License-Identifier: Apache-2.0 */
/* The certificates of the node's listeners, when they expire, and what the node's TLS library supports. */
#include "admin/api/routes.h"
#include "admin/http/open_ports.h"
#include "admin/totals/node_rows.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/text.h"
#include "broker/state/port.h"
#include "io/tls_support.h"
#include "io/tls_trust_store.h"

#include <stdio.h>
#include <strings.h>
#include <time.h>

#define DAY_S 86400

/* ---- listeners with certificates ---- */

/* False means that the listener has none. The port for nodes and tools has none that anybody must renew. */
static bool read_certificates(const struct request *request, const json_t *listener,
                              struct arena *arena, struct tls_certificates *out)
{
    struct str protocol = json_text(json_object_get(listener, "protocol"));
    json_int_t number = json_integer_value(json_object_get(listener, "port"));

    if (str_equals(protocol, STR("https")))
        return open_ports_certificates(request->ports, HTTP_MANAGEMENT, (uint16_t)number, arena,
                                       out);
    if (str_equals(protocol, STR("https/prometheus")))
        return open_ports_certificates(request->ports, HTTP_METRICS, (uint16_t)number, arena, out);
    for (uint32_t i = 0; i < request->node->port_count; i++) {
        const struct port *port = &request->node->ports[i];
        if (port->tls && listener_port(port->listener) == number &&
            str_equals(protocol, str_from_c(port_protocol(port)))) {
            tls_certificates_read(port->tls, arena, out);
            return true;
        }
    }
    return false;
}

/* Adds what is to be said about a file to the listener's row. Returns whether that makes the row worth listing. */
typedef bool describe_file(json_t *row, const char *option, const struct tls_certificate_file *file,
                           int64_t deadline_s);

static json_t *list_listeners(const struct request *request, describe_file *describe,
                              int64_t deadline_s)
{
    json_t *listeners = node_listener_rows(request);
    json_t *rows = json_array();

    for (size_t i = 0; i < json_array_size(listeners); i++) {
        json_t *row = json_array_get(listeners, i);
        struct tls_certificates certificates;
        struct arena arena = {0};
        if (read_certificates(request, row, &arena, &certificates)) {
            bool by_own = describe(row, "certfile", &certificates.own, deadline_s);
            bool by_authority = describe(row, "cacertfile", &certificates.authorities, deadline_s);
            if (by_own || by_authority)
                json_array_append(rows, row);
        }
        arena_fini(&arena);
    }
    json_decref(listeners);
    return rows;
}

static bool add_pem(json_t *row, const char *option, const struct tls_certificate_file *file,
                    int64_t deadline_s)
{
    struct arena arena = {0};
    struct str text = STR("");

    (void)deadline_s;
    for (const struct tls_certificate *one = file->first; one; one = one->next)
        text = arena_print(&arena, "%.*s%.*s", STR_ARG(text), STR_ARG(one->pem));
    json_object_set_new(row, option, file->name ? json_of_text(text) : json_null());
    arena_fini(&arena);
    return true;
}

static void get_certificates(struct request *request)
{
    request_answer(request, list_listeners(request, add_pem, 0));
}

/* A file is of no use any more when the first of its certificates expires. */
static bool add_end(json_t *row, const char *option, const struct tls_certificate_file *file,
                    int64_t deadline_s)
{
    int64_t ends_s = INT64_MAX;

    (void)deadline_s;
    if (!file->first)
        return false;
    for (const struct tls_certificate *one = file->first; one; one = one->next)
        ends_s = MIN(ends_s, one->ends_s);
    json_object_set_new(row, option,
                        json_pack("{s:o, s:I}", "path",
                                  json_of_text(str_from_c(file->name ? file->name : "")),
                                  "expires_at", (json_int_t)ends_s));
    return true;
}

static void get_ends(struct request *request)
{
    request_answer(request, list_listeners(request, add_end, 0));
}

/* ---- the health check ---- */

static json_t *describe_moment(const char *before, int64_t seconds)
{
    time_t moment = seconds;
    struct tm parts;
    char text[40] = "";

    if (gmtime_r(&moment, &parts))
        (void)strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S", &parts);
    return json_sprintf("%s%s", before, text);
}

static bool add_expiry(json_t *row, const char *option, const struct tls_certificate_file *file,
                       int64_t deadline_s)
{
    json_t *dates = json_array();
    char key[40];

    if (file->name && !file->first)
        json_array_append_new(dates, json_string("The file cannot be read, or has no certificate"));
    for (const struct tls_certificate *one = file->first; one; one = one->next)
        if (one->begins_s > (int64_t)clock_wall_s())
            json_array_append_new(
                dates,
                describe_moment("Certificate is not yet valid. It starts on ", one->begins_s));
        else if (one->ends_s < deadline_s)
            json_array_append_new(dates, describe_moment("", one->ends_s));
    (void)snprintf(key, sizeof key, "%s_expires_on", option);
    json_object_set_new(row, option, json_of_text(str_from_c(file->name ? file->name : "")));
    json_object_set_new(row, key, dates);
    return json_array_size(dates) > 0;
}

/* 0 means that there is no such unit. */
static int64_t unit_seconds(struct str unit)
{
    static const struct {
        const char *name;
        int seconds;
    } units[] = {{"days", DAY_S},
                 {"weeks", 7 * DAY_S},
                 {"months", 365 * DAY_S / 12},
                 {"years", 365 * DAY_S}};

    for (size_t i = 0; i < ARRAY_LEN(units); i++)
        if (unit.len == strlen(units[i].name) &&
            strncasecmp(unit.data, units[i].name, unit.len) == 0)
            return units[i].seconds;
    return 0;
}

static void check_certificates(struct request *request)
{
    struct str digits = request->names[0];
    int64_t unit_s = unit_seconds(request->names[1]) * (text_skip(&digits, STR("-")) ? -1 : 1);
    uint64_t count;
    json_t *expired;

    if (!text_to_number(digits, UINT32_MAX, &count)) {
        request_refuse(request, REQUEST_BAD, "Invalid expiration value.");
        return;
    }
    if (unit_s == 0) {
        request_refuse(request, REQUEST_BAD,
                       "Time unit not recognised. Supported units: days, weeks, months, years.");
        return;
    }
    expired =
        list_listeners(request, add_expiry, (int64_t)clock_wall_s() + (int64_t)count * unit_s);
    request_answer_check(request, "Certificates expiring", "expired", expired);
    json_decref(expired);
}

/* ---- the trust store ---- */

static const struct trust_store *trust_store_of(const struct port *port)
{
    return port->tls ? tls_context_trust_store(port->tls) : NULL;
}

static void add_trusted(void *rows, const char *file, const struct tls_facts *facts)
{
    json_array_append_new(rows, json_pack("{s:o, s:s+, s:s, s:s, s:s}", "name",
                                          json_of_text(str_from_c(file)), "serial", "0x",
                                          facts->serial, "subject", facts->subject, "issuer",
                                          facts->issuer, "validity", facts->validity));
}

/* All listeners that have a trust store have the same one. */
static const struct trust_store *find_trust_store(const struct node *node)
{
    const struct trust_store *store = NULL;

    for (uint32_t i = 0; i < node->port_count && !store; i++)
        store = trust_store_of(&node->ports[i]);
    return store;
}

static void get_trust_store(struct request *request)
{
    const struct trust_store *store = find_trust_store(request->node);
    json_t *rows = json_array();
    int rc = store ? tls_trust_store_list(store, add_trusted, rows) : 0;

    if (rc == 0)
        request_answer(request, json_incref(rows));
    else
        request_refuse(request, REQUEST_UNAVAILABLE, "Cannot read the trust store '%s': %s",
                       store->directory, err_text(rc));
    json_decref(rows);
}

static void refresh_trust_store(struct request *request)
{
    const struct trust_store *store = find_trust_store(request->node);
    char cause[HTTP_ERROR_MAX];
    int rc = store && store->provider ? trust_provider_refresh(store->provider, cause) : 0;
    char error[TLS_ERROR_MAX];

    for (uint32_t i = 0; i < request->node->port_count; i++) {
        const struct port *port = &request->node->ports[i];
        if (trust_store_of(port) && tls_context_reload(port->tls, error) != 0) {
            request_refuse(request, REQUEST_UNAVAILABLE, "%s", error);
            return;
        }
    }
    if (rc == 0)
        request_end(request, 0);
    else
        request_refuse(request, REQUEST_UNAVAILABLE, "Cannot download from trust_store.url: %s",
                       cause);
}

/* ---- the library ---- */

static void add_version(void *rows, const char *version)
{
    json_array_append_new(rows, json_string(version));
}

static void get_tls_versions(struct request *request)
{
    json_t *rows = json_array();

    tls_support_versions(add_version, rows);
    request_answer(request, json_pack("{s:o}", "versions", rows));
}

static void add_suite(void *rows, const struct tls_suite *suite)
{
    json_array_append_new(rows, json_pack("{s:s, s:s, s:s, s:s, s:s}", "name", suite->name,
                                          "key_exchange", suite->key_exchange, "cipher",
                                          suite->cipher, "mac", suite->mac, "prf", suite->prf));
}

static void get_cipher_suites(struct request *request)
{
    json_t *rows = json_array();

    tls_support_suites(request_has_flag(request, "all"), add_suite, rows);
    request_answer(request, rows);
}

/* ---- routes ---- */

static const struct admin_operation certificate_operations[] = {
    ROUTE("GET", "/api/node/certificates", get_certificates, FOR_TOOLS),
    ROUTE("GET", "/api/certificates", get_ends, FOR_MONITORS,
          .help = "when the certificates of each listener expire", .rows = ROWS_ARE_PUBLIC,
          .reach = REACH_ROWS),
    ROUTE("GET", "/api/node/trust-store", get_trust_store, FOR_TOOLS),
    ROUTE("POST", "/api/node/trust-store", refresh_trust_store, FOR_TOOLS),
    ROUTE("GET", "/api/node/tls-versions", get_tls_versions, FOR_TOOLS, .need = NEEDS_NOTHING),
    ROUTE("GET", "/api/node/cipher-suites", get_cipher_suites, FOR_TOOLS, .need = NEEDS_NOTHING),
    ROUTE("GET", "/api/health/checks/certificate-expiration/*/*", check_certificates,
          FOR_MANAGEMENT,
          .help = "fails if a certificate expires within that many days, weeks, months or years"),
};
const struct route_table certificate_routes = ROUTE_TABLE(certificate_operations);
