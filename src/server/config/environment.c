/* SPDX-License-Identifier: Apache-2.0 */
/* One table of RabbitMQ's environment variables. */
#include "server/config/environment.h"

#include "base/attr.h"
#include "base/log.h"
#include "base/text.h"
#include "server/settings/settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define NODE_PORT_SOURCE "$RABBITMQ_NODE_PORT"

enum effect {
    EFFECT_SETTING,  /* that of a setting */
    EFFECT_FILES,    /* says where something is; looked up there */
    EFFECT_MISSING,  /* none yet, and somebody who sets it expects one */
    EFFECT_FALLBACK, /* that of a setting which no file has, as in the old Docker image */
    EFFECT_SECRET,   /* likewise, but it names a file that holds the value */
    EFFECT_REFUSED,  /* none, but it turns on TLS in that image: its setting must stand in a file */
    EFFECT_NEEDLESS, /* none: it tunes the Erlang system that RabbitMQ runs on, or Windows */
};

/* Variables that no version of RabbitMQ reads are not here: programs that talk to a broker have
 * their own, and Kubernetes sets some for a service of the name "rabbitmq". */
static const struct variable {
    const char *name; /* behind "RABBITMQ_" */
    enum effect effect;
    const char *setting; /* its key, if it stands for one */
} variables[] = {
    {"NODENAME", EFFECT_SETTING, "tokkimq.node_name"},
    {"NODE_IP_ADDRESS", EFFECT_SETTING, "tokkimq.address"},
    {"NODE_PORT", EFFECT_FILES, NULL},
    {"PID_FILE", EFFECT_SETTING, "tokkimq.pid_file"},
    {"DEFAULT_PASS", EFFECT_SETTING, "default_pass"},
    {"DEFAULT_USER", EFFECT_SETTING, "default_user"},
    {"DEFAULT_VHOST", EFFECT_SETTING, "default_vhost"},

    {"ADVANCED_CONFIG_FILE", EFFECT_FILES, NULL},
    {"BASE", EFFECT_MISSING, NULL},
    {"CONFIG_FILE", EFFECT_FILES, NULL},
    {"CONFIG_FILES", EFFECT_FILES, NULL},
    {"CONF_ENV_FILE", EFFECT_FILES, NULL},
    {"DEFAULT_PASS_FILE", EFFECT_SECRET, "default_pass"},
    {"DEFAULT_USER_FILE", EFFECT_SECRET, "default_user"},
    {"DIST_PORT", EFFECT_SETTING, "distribution.listener.port_range.min"},
    {"ENABLED_PLUGINS", EFFECT_FILES, NULL},
    {"ENABLED_PLUGINS_FILE", EFFECT_FILES, NULL},
    {"ERLANG_COOKIE", EFFECT_FILES, NULL},
    {"FEATURE_FLAGS", EFFECT_MISSING, NULL},
    {"FEATURE_FLAGS_FILE", EFFECT_MISSING, NULL},
    {"KEEP_PID_FILE_ON_EXIT", EFFECT_MISSING, NULL},
    {"LOG", EFFECT_SETTING, "tokkimq.log"},
    {"LOGS", EFFECT_SETTING, "tokkimq.logs"},
    {"LOG_BASE", EFFECT_SETTING, "log.dir"},
    {"MANAGEMENT_SSL_CACERTFILE", EFFECT_FALLBACK, "management.ssl.cacertfile"},
    {"MANAGEMENT_SSL_CERTFILE", EFFECT_REFUSED, "management.ssl.certfile"},
    {"MANAGEMENT_SSL_DEPTH", EFFECT_FALLBACK, "management.ssl.depth"},
    {"MANAGEMENT_SSL_FAIL_IF_NO_PEER_CERT", EFFECT_FALLBACK, "management.ssl.fail_if_no_peer_cert"},
    {"MANAGEMENT_SSL_KEYFILE", EFFECT_REFUSED, "management.ssl.keyfile"},
    {"MANAGEMENT_SSL_VERIFY", EFFECT_FALLBACK, "management.ssl.verify"},
    {"MNESIA_BASE", EFFECT_FILES, NULL},
    {"MNESIA_DIR", EFFECT_FILES, NULL},
    {"MOTD_FILE", EFFECT_MISSING, NULL},
    {"PLUGINS_DIR", EFFECT_MISSING, NULL},
    {"PRODUCT_NAME", EFFECT_MISSING, NULL},
    {"PRODUCT_VERSION", EFFECT_MISSING, NULL},
    {"QUORUM_DIR", EFFECT_MISSING, NULL},
    /* These three may hold settings of the broker, as in "-rabbit disk_free_limit 2147483648". */
    {"SERVER_ADDITIONAL_ERL_ARGS", EFFECT_FILES, NULL},
    {"SERVER_ERL_ARGS", EFFECT_FILES, NULL},
    {"SERVER_START_ARGS", EFFECT_FILES, NULL},
    {"SSL_CACERTFILE", EFFECT_FALLBACK, "ssl_options.cacertfile"},
    {"SSL_CERTFILE", EFFECT_REFUSED, "ssl_options.certfile"},
    {"SSL_DEPTH", EFFECT_FALLBACK, "ssl_options.depth"},
    {"SSL_FAIL_IF_NO_PEER_CERT", EFFECT_FALLBACK, "ssl_options.fail_if_no_peer_cert"},
    {"SSL_KEYFILE", EFFECT_REFUSED, "ssl_options.keyfile"},
    {"SSL_VERIFY", EFFECT_FALLBACK, "ssl_options.verify"},
    {"STREAM_DIR", EFFECT_MISSING, NULL},
    {"USE_LONGNAME", EFFECT_FILES, NULL},
    {"VM_MEMORY_HIGH_WATERMARK", EFFECT_FALLBACK, "vm_memory_high_watermark"},

    {"ALLOW_INPUT", EFFECT_NEEDLESS, NULL},
    {"CONSOLE_LOG", EFFECT_NEEDLESS, NULL},
    {"CTL_ERL_ARGS", EFFECT_NEEDLESS, NULL},
    {"DBG", EFFECT_NEEDLESS, NULL},
    {"DISTRIBUTION_BUFFER_SIZE", EFFECT_NEEDLESS, NULL},
    {"IO_THREAD_POOL_SIZE", EFFECT_NEEDLESS, NULL},
    {"MAX_NUMBER_OF_PROCESSES", EFFECT_NEEDLESS, NULL},
    {"PLUGINS_EXPAND_DIR", EFFECT_NEEDLESS, NULL},
    {"SCHEMA_DIR", EFFECT_NEEDLESS, NULL},
    {"SERVICENAME", EFFECT_NEEDLESS, NULL},
};

/* Ours. */
static const struct {
    const char *name; /* behind a '$' */
    const char *setting;
} own[] = {
    {"$TOKKI_DATA_DIR", "tokkimq.data_dir"}, /* the tools look there, too */
    {"$TOKKI_MANAGEMENT_PORT", "management.tcp.port"},
    {"$TOKKI_METRICS_PORT", "prometheus.tcp.port"},
    {"$TOKKI_PORT_MAPPER", "tokkimq.port_mapper"},
};

static const char *value_of(const struct variable *variable)
{
    char name[64];
    const char *value;

    snprintf(name, sizeof name, "RABBITMQ_%s", variable->name);
    value = getenv(name);
    return value && value[0] != '\0' ? value : NULL;
}

const char *environment_value(const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(variables); i++)
        if (strcmp(variables[i].name, name) == 0)
            return value_of(&variables[i]);
    return NULL;
}

static bool is_on_all_addresses(struct str listener)
{
    const char *colon = memrchr(listener.data, ':', listener.len);

    return colon ? str_has_word(STR("0.0.0.0 :: [::] auto"),
                                str_of(listener.data, (size_t)(colon - listener.data)))
                 : !str_has_word(STR("none []"), listener);
}

/* Returns NULL, or an item of a file that turns plain AMQP off or keeps it to an address. */
static const struct config_item *find_amqp_restriction(const struct config_items *items)
{
    char text[SETTING_NAME_MAX];

    for (size_t i = 0; i < items->count; i++) {
        const struct config_item *item = &items->all[i];

        if (item->file[0] != '-' && !is_on_all_addresses(item->value) &&
            str_starts_with(setting_name(item->key, text), STR("listeners.tcp")))
            return item;
    }
    return NULL;
}

/* In RabbitMQ, the listeners of files always win over $RABBITMQ_NODE_PORT. Here the variable can move a listener, as it
 * could in every release, but it never undoes a restriction. It still gives the distribution port. */
static void take_node_port(struct config_items *items, const char *value)
{
    const struct str distribution = STR("distribution.listener.port_range.min");
    unsigned long port = strtoul(value, NULL, 10);

    if (!find_amqp_restriction(items))
        config_items_add(items, STR("listeners.tcp.default"), str_from_c(value), NODE_PORT_SOURCE,
                         0);
    else if (port > 0 && port <= UINT16_MAX - DISTRIBUTION_PORT_ABOVE_AMQP &&
             !setting_item_find(items, distribution))
        config_items_add(items, distribution,
                         arena_print(&items->arena, "%lu", port + DISTRIBUTION_PORT_ABOVE_AMQP),
                         NODE_PORT_SOURCE, 0);
}

void environment_settings(struct config_items *items)
{
    if (environment_value("NODE_PORT"))
        take_node_port(items, environment_value("NODE_PORT"));
    for (size_t i = 0; i < ARRAY_LEN(own); i++) {
        const char *value = getenv(own[i].name + 1);
        if (value && value[0] != '\0')
            config_items_add(items, str_from_c(own[i].setting), str_from_c(value), own[i].name, 0);
    }
    for (size_t i = 0; i < ARRAY_LEN(variables); i++) {
        const char *value = variables[i].effect == EFFECT_SETTING ? value_of(&variables[i]) : NULL;
        if (value)
            config_items_add(items, str_from_c(variables[i].setting), str_from_c(value),
                             arena_print(&items->arena, "$RABBITMQ_%s", variables[i].name).data, 0);
    }
}

static bool has_setting(const struct config_items *items, const char *begin)
{
    char text[SETTING_NAME_MAX];

    for (size_t i = 0; i < items->count; i++) {
        struct str rest = setting_name(items->all[i].key, text);
        if (text_skip(&rest, str_from_c(begin)) && (rest.len == 0 || rest.data[0] == '.'))
            return true;
    }
    return false;
}

/* The older keys of the management plugin's HTTPS port have another beginning. */
static struct str key_of(const struct config_items *items, const struct variable *variable,
                         struct arena *arena)
{
    const struct config_item *legacy = setting_item_find(items, STR("management.listener.ssl"));
    struct str key = str_from_c(variable->setting);

    if (legacy && str_has_word(STR("true on"), legacy->value) &&
        text_skip(&key, STR("management.ssl.")))
        return arena_print(arena, "management.listener.ssl_opts.%.*s", STR_ARG(key));
    return key;
}

static bool is_watermark(const struct variable *variable)
{
    return strcmp(variable->setting, "vm_memory_high_watermark") == 0;
}

/* The image takes "0.6", "60%", "1073741824" and "1024MiB". */
static void add_watermark(struct config_items *items, const char *value, const char *source)
{
    char *unit;
    double number = strtod(value, &unit);
    bool is_percent = unit != value && strcmp(unit, "%") == 0;

    config_items_add(
        items,
        is_percent || (*unit == '\0' && number <= 1) ? STR("vm_memory_high_watermark.relative")
                                                     : STR("vm_memory_high_watermark.absolute"),
        is_percent ? arena_print(&items->arena, "%g", number / 100) : str_from_c(value), source, 0);
}

static void add_secret(struct config_items *items, struct str key, const char *path,
                       const char *source, struct lines *errors)
{
    struct arena arena = {0};
    struct config_error error;
    struct str text;

    if (config_load_file(&arena, path, &text, &error) == 0) {
        while (text.len > 0 && text.data[text.len - 1] == '\n')
            text.len--;
        config_items_add(items, key, text, source, 0);
    } else {
        config_complain(errors, source, 0,
                        "cannot read '%s': %s; provide the file, or set '%.*s' in rabbitmq.conf",
                        path, error.reason, STR_ARG(key));
    }
    arena_fini(&arena);
}

static bool says_no(const char *value)
{
    return strcasecmp(value, "false") == 0 || strcasecmp(value, "no") == 0 ||
           strcmp(value, "0") == 0;
}

static void follow(struct config_items *items, const struct variable *variable,
                   struct lines *errors)
{
    const char *value = value_of(variable);
    const char *source = arena_print(&items->arena, "$RABBITMQ_%s", variable->name).data;
    struct str key = key_of(items, variable, &items->arena);
    bool is_flag = strstr(variable->name, "FAIL_IF_NO_PEER_CERT") != NULL;
    /* Neither a variable nor a file may take back the other's demand for clients' certificates. */
    bool demands_certificates = is_flag ? str_has_word(STR("true on"), str_from_c(value))
                                        : strcmp(value, "verify_peer") == 0;

    if (has_setting(items, key.data) && !demands_certificates)
        return;
    if (variable->effect == EFFECT_REFUSED)
        lines_add(errors,
                  "%s asks for TLS, which a variable cannot turn on: set '%s' and the TLS port in "
                  "rabbitmq.conf instead",
                  source, key.data);
    else if (variable->effect == EFFECT_SECRET)
        add_secret(items, key, value, source, errors);
    else if (is_watermark(variable))
        add_watermark(items, value, source);
    else
        config_items_add(items, key, is_flag && says_no(value) ? STR("false") : str_from_c(value),
                         source, 0);
}

static bool is_set_for_image(const struct variable *variable)
{
    return variable->setting && variable->effect != EFFECT_SETTING && value_of(variable);
}

void environment_follow_image(struct config_items *items, struct lines *errors)
{
    for (size_t i = 0; i < ARRAY_LEN(variables); i++)
        if (is_set_for_image(&variables[i]))
            follow(items, &variables[i], errors);
}

static bool has_added_item(const struct config_items *items, const struct variable *variable)
{
    for (size_t i = 0; i < items->count; i++) {
        struct str source = str_from_c(items->all[i].file);
        if (text_skip(&source, STR("$RABBITMQ_")) && str_equals(source, str_from_c(variable->name)))
            return true;
    }
    return false;
}

void environment_warn(const struct config_items *items, struct lines *warnings)
{
    const struct config_item *restriction = find_amqp_restriction(items);

    if (restriction && environment_value("NODE_PORT"))
        config_complain(warnings, restriction->file, restriction->line,
                        NODE_PORT_SOURCE " opens no AMQP listener, because '%s' is set too",
                        restriction->key.data);
    for (const struct variable *v = variables; v < variables + ARRAY_LEN(variables); v++)
        if (is_set_for_image(v) && !has_added_item(items, v))
            lines_add(warnings, "$RABBITMQ_%s has no effect, because '%s' is set too", v->name,
                      v->setting);
}

/* "names=A,B" of those with this effect that are set; empty when none is. */
static const char *names_of(enum effect effect, char *out, size_t cap)
{
    size_t len = 0;

    out[0] = '\0';
    for (size_t i = 0; i < ARRAY_LEN(variables); i++)
        if (variables[i].effect == effect && value_of(&variables[i]) && len < cap)
            len += (size_t)snprintf(out + len, cap - len, "%sRABBITMQ_%s",
                                    len == 0 ? "names=" : ",", variables[i].name);
    return out;
}

void environment_report(void)
{
    char names[ARRAY_LEN(variables) * 48];

    if (names_of(EFFECT_MISSING, names, sizeof names)[0] != '\0')
        log_warn("unsupported environment variables are ignored; unset them", "%s", names);
    if (names_of(EFFECT_NEEDLESS, names, sizeof names)[0] != '\0')
        log_info("environment variables that tune Erlang are ignored", "%s", names);
}
