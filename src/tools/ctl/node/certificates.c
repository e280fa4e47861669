/* SPDX-License-Identifier: Apache-2.0 */
/* The node reads its certificates and asks its own library, since the tool may run on another machine. */
#include "tools/ctl/node/certificates.h"

#include "admin/json/json.h"
#include "base/escape.h"
#include "base/text.h"
#include "tools/ctl/cli/help.h"
#include "tools/ctl/client/ask.h"
#include "tools/ctl/format/terms.h"
#include "tools/ctl/node/status.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

/* ---- certificates ---- */

int show_certificates(struct invocation *invocation, const struct command *command)
{
    json_t *listeners;
    int code = ask_node(invocation, command, &listeners);

    if (code == EXIT_SUCCESS && !print_as_data(invocation, listeners))
        term_print_rows(listeners);
    json_decref(listeners);
    return code;
}

static void print_dates(const json_t *listener, const char *option, const char *list)
{
    const json_t *dates = json_object_get(listener, list);

    for (size_t i = 0; i < json_array_size(dates); i++)
        escape_print_line(
            stderr, "Listener %s on port %d, %s %s: %s", json_string_in(listener, "protocol"),
            (int)json_integer_value(json_object_get(listener, "port")), option,
            json_string_in(listener, option), json_string_value(json_array_get(dates, i)));
}

static void print_expired(const struct invocation *invocation, json_t *expired)
{
    json_t *data = json_pack("{s:s, s:O}", "result", "error", "expired", expired);

    if (!print_as_data(invocation, data) && !invocation->is_silent) {
        fputs("Error:\nThese certificates have expired or expire soon (times are in UTC):\n",
              stderr);
        for (size_t i = 0; i < json_array_size(expired); i++) {
            print_dates(json_array_get(expired, i), "certfile", "certfile_expires_on");
            print_dates(json_array_get(expired, i), "cacertfile", "cacertfile_expires_on");
        }
    }
    json_decref(data);
}

static void print_not_expiring(const struct invocation *invocation, uint64_t count,
                               const char *unit)
{
    json_t *data = json_pack("{s:s}", "result", "ok");

    if (!print_as_data(invocation, data) && !invocation->is_silent)
        printf("No certificates are expiring within %llu %.*s.\n", (unsigned long long)count,
               (int)strlen(unit) - (count == 1), unit);
    json_decref(data);
}

int check_certificate_expiration(struct invocation *invocation, const struct command *command)
{
    const char *unit = invocation_option_or(invocation, "unit", "weeks");
    struct answer answer = {0};
    uint64_t count;
    char text[200];
    int code;

    if (!str_has_word(STR("days weeks months years"), str_from_c(unit))) {
        (void)snprintf(
            text, sizeof text,
            "unit '%.40s' is not supported. Please use one of: days, weeks, months, years", unit);
        return refuse_usage(invocation, command, text);
    }
    if (!text_to_number(str_from_c(invocation_option_or(invocation, "within", "4")), UINT32_MAX,
                        &count))
        return refuse_usage(invocation, command, "--within must be a whole number");
    code = begin_command(invocation, command);
    if (code != EXIT_SUCCESS)
        return code;
    (void)snprintf(text, sizeof text, "%s/%llu/%s", command->path, (unsigned long long)count, unit);
    client_request(invocation, "GET", text, NULL, false, &answer);
    if (answer.status == 200) {
        print_not_expiring(invocation, count, unit);
    } else if (json_object_get(answer.body, "expired")) {
        print_expired(invocation, json_object_get(answer.body, "expired"));
        code = EXIT_UNAVAILABLE;
    } else {
        code = refuse_answer(invocation, command, &answer);
    }
    json_decref(answer.body);
    return code;
}

/* ---- the library ---- */

int list_tls_versions(struct invocation *invocation, const struct command *command)
{
    json_t *answer;
    int code = ask_node(invocation, command, &answer);
    const json_t *versions = json_object_get(answer, "versions");

    if (code == EXIT_SUCCESS && !print_as_data(invocation, answer))
        for (size_t i = 0; i < json_array_size(versions); i++)
            puts(json_string_value(json_array_get(versions, i)));
    json_decref(answer);
    return code;
}

static void print_suite_names(const struct invocation *invocation, const json_t *suites)
{
    json_t *names = json_array();

    for (size_t i = 0; i < json_array_size(suites); i++)
        json_array_append(names, json_object_get(json_array_get(suites, i), "name"));
    if (!print_as_data(invocation, names))
        for (size_t i = 0; i < json_array_size(names); i++)
            puts(json_string_value(json_array_get(names, i)));
    json_decref(names);
}

/* A suite whose cipher has no name in Erlang is left out. */
static void print_suite_terms(const json_t *suites, bool as_maps)
{
    const char *separator = "";

    puts("[");
    for (size_t i = 0; i < json_array_size(suites); i++) {
        const json_t *suite = json_array_get(suites, i);
        if (strcmp(json_string_in(suite, "cipher"), "unknown") == 0)
            continue;
        printf(as_maps ? "%s#{key_exchange => %s,cipher => %s,mac => %s,prf => %s}\n"
                       : "%s{%s,%s,%s,%s}\n",
               separator, json_string_in(suite, "key_exchange"), json_string_in(suite, "cipher"),
               json_string_in(suite, "mac"), json_string_in(suite, "prf"));
        separator = ",";
    }
    puts("]");
}

int list_cipher_suites(struct invocation *invocation, const struct command *command)
{
    const char *format = invocation_option_or(invocation, "format", "openssl");
    bool as_names = strcasecmp(format, "openssl") == 0;
    bool as_maps = strcasecmp(format, "map") == 0;
    struct command chosen = *command;
    json_t *suites;
    int code;

    if (!as_names && !as_maps && strcasecmp(format, "erlang") != 0) {
        tell_arguments(invocation, "Bad argument: Format should be either openssl, erlang or map");
        return EXIT_DATA;
    }
    if (!as_names)
        chosen.banner = as_maps ? "Listing available cipher suites in map format"
                                : "Listing available cipher suites in Erlang term format";
    if (invocation_option(invocation, "all"))
        chosen.path = "/api/node/cipher-suites?all=true";
    code = ask_node(invocation, &chosen, &suites);
    if (code == EXIT_SUCCESS && as_names)
        print_suite_names(invocation, suites);
    else if (code == EXIT_SUCCESS && !print_as_data(invocation, suites))
        print_suite_terms(suites, as_maps);
    json_decref(suites);
    return code;
}
