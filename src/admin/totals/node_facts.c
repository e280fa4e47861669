/* SPDX-License-Identifier: Apache-2.0 */
/* Clients look for names; descriptions are for people. */
#include "admin/totals/node_facts.h"

#include "admin/http/http_policy.h"
#include "admin/totals/node_rows.h"
#include "core/routing/exchange.h"

json_t *fact_exchange_types(void)
{
    json_t *rows = json_array();

    for (int i = 0; i < EXCHANGE_TYPE_COUNT; i++) {
        const char *name = exchange_type_name((enum exchange_type)i);
        if (i == EXCHANGE_FEDERATION_UPSTREAM) /* only links declare it */
            continue;
        json_array_append_new(rows,
                              json_pack("{s:s, s:o, s:b}", "name", name, "description",
                                        json_sprintf("exchanges of type %s", name), "enabled", 1));
    }
    return rows;
}

json_t *fact_auth_mechanisms(const struct request *request)
{
    static const char *const descriptions[] = {
        [SASL_PLAIN] = "name and password",
        [SASL_AMQPLAIN] = "name and password, in a table",
        [SASL_EXTERNAL] = "the name in the client's certificate",
        [SASL_ANONYMOUS] = "no credentials: all clients log in as one user",
        [SASL_CR_DEMO] = "the name, and after a challenge the password",
    };
    const struct sasl_settings *settings = &request->node->settings.sasl;
    json_t *rows = json_array();

    for (int i = 0; i < SASL_UNKNOWN; i++) {
        enum sasl_mechanism mechanism = (enum sasl_mechanism)i;
        json_array_append_new(rows,
                              json_pack("{s:s, s:s, s:b}", "name", sasl_mechanism_name(mechanism),
                                        "description", descriptions[i], "enabled",
                                        (int)sasl_is_offered(settings, mechanism)));
    }
    return rows;
}

json_t *fact_contexts(const struct request *request, bool has_node)
{
    json_t *listeners = node_listener_rows(request);
    json_t *rows = json_array();
    json_t *listener;
    size_t i;

    json_array_foreach(listeners, i, listener)
    {
        json_t *row;
        if (strncmp(json_string_value(json_object_get(listener, "protocol")), "http", 4) != 0)
            continue;
        row = json_pack("{s:O, s:s, s:s, s:o, s:[]}", "description",
                        json_object_get(listener, "purpose"), "path", "/", "ip", "::", "port",
                        json_sprintf("%lld", json_integer_value(json_object_get(listener, "port"))),
                        "ssl_opts");
        if (request->policy && request->policy->path_prefix &&
            !strchr(json_string_in(listener, "protocol"), '/'))
            json_object_set_new(row, "path",
                                json_of_text(str_from_c(request->policy->path_prefix)));
        if (has_node)
            json_object_set(row, "node", json_object_get(listener, "node"));
        json_array_append_new(rows, row);
    }
    json_decref(listeners);
    return rows;
}

const char *fact_rates_mode(const struct request *request)
{
    static const char *const names[] = {
        [RATES_BASIC] = "basic", [RATES_DETAILED] = "detailed", [RATES_NONE] = "none"};

    return names[request->node->settings.rates_mode];
}
