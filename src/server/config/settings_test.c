/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of settings.c: what keys do, which are refused, and which source counts. */
#include "server/settings/settings.h"

#include "base/err.h"
#include "base/size.h"
#include "core/table.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#define GIB (1024ULL * 1024 * 1024)

/* Add "key=value" from `file`. */
static void add(struct settings *settings, const char *file, const char *text)
{
    const char *equals = strchr(text, '=');
    config_items_add(&settings->items, str_of(text, (size_t)(equals - text)),
                     str_from_c(equals + 1), file, 7);
}

static void memory_sizes(void **state)
{
    static const struct {
        const char *text;
        uint64_t bytes; /* 0: refused */
    } cases[] = {
        {"100000", 100000},
        {"1GiB", GIB},
        {"1G", GIB},
        {"1GB", 1000000000},
        {"512MiB", 512 * 1024 * 1024},
        {"512M", 512 * 1024 * 1024},
        {"64MB", 64000000},
        {"64k", 65536},
        {"64kB", 64000},
        {"64KB", 64000},
        {"64kiB", 65536},
        {"64KiB", 65536},
        {"1.5GiB", GIB + GIB / 2},
        {"0.5GiB", GIB / 2},
        {"0.4", 6871947673},
        {"1", 16 * GIB},
        {"0.25", 4 * GIB},
        {"2", 2},
        {"", 0},
        {"0", 0},
        {"0.0", 0},
        {"-1", 0},
        {"-0.4", 0},
        {"x", 0},
        {"GiB", 0},
        {"1gib", GIB},
        {"4Gi", 4 * GIB},
        {"2gb", 2000000000},
        {"1Gbi", 0},
        {"1 GiB", 0},
        {"1GiBs", 0},
        {"1TB", 1000000000000},
        {"0.4%", 0},
        {"nan", 0},
        {"inf", 0},
        {"1e400", 0},
        /* Beyond 64 bits: the product was converted without a look, which is undefined. */
        {"100000000000GB", 0},
        {"999999999999999GiB", 0},
        /* Rounds to no bytes. */
        {"0.00000000000001", 0},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        uint64_t bytes = 0;
        int rc = memory_size_parse(cases[i].text, 16 * GIB, &bytes);
        if (rc != (cases[i].bytes ? 0 : ERR_USAGE) || (rc == 0 && bytes != cases[i].bytes))
            fail_msg("'%s': rc %d, %llu bytes", cases[i].text, rc, (unsigned long long)bytes);
    }
}

static void defaults_hold(void **state)
{
    struct settings settings = {0};
    struct lines errors = {0};

    assert_int_equal(settings_take_items(&settings, 10 * GIB, false, &errors), 0);
    assert_string_equal(settings.data_dir, "data");
    assert_int_equal(settings.amqp.plain.count, 1);
    assert_int_equal(settings.amqp.plain.all[0].port, 5672);
    assert_null(settings.amqp.plain.all[0].address);
    assert_int_equal(settings.limits.heartbeat_s, 60);
    assert_int_equal(settings.limits.memory_bytes, 4 * GIB);
    settings_fini(&settings);
}

/* Both notations, with the old one's names and shapes. */
static void keys_of_both_notations(void **state)
{
    struct settings settings = {0};
    struct lines errors = {0};

    add(&settings, "/a.conf", "heartbeat=30");
    add(&settings, "/a.config", "rabbit.frame_max=8192");
    add(&settings, "/a.config", "rabbit.vm_memory_high_watermark=0.5");
    add(&settings, "/a.config", "rabbit.disk_free_limit.mem_relative=1.5");
    add(&settings, "/a.config", "rabbit.queue_master_locator=min-masters");
    assert_int_equal(settings_take_items(&settings, 10 * GIB, false, &errors), 0);
    assert_int_equal(settings.limits.heartbeat_s, 30);
    assert_int_equal(settings.limits.frame_max, 8192);
    assert_int_equal(settings.limits.memory_bytes, 5 * GIB);
    assert_int_equal(settings.limits.disk_free_bytes, 15 * GIB);
    settings_fini(&settings);
}

/* Listeners of one source add up, another source takes their place. */
static void listeners_by_source(void **state)
{
    struct settings settings = {0};
    struct lines errors = {0};

    add(&settings, "/a.conf", "listeners.tcp.default=5673");
    add(&settings, "/a.conf", "listeners.tcp.local=127.0.0.1:5674");
    add(&settings, "/b.conf", "listeners.tcp.default=5675");
    add(&settings, "/b.conf", "listeners.tcp.six=[::1]:5676");
    assert_int_equal(settings_take_items(&settings, GIB, false, &errors), 0);
    assert_int_equal(settings.amqp.plain.count, 3);
    assert_int_equal(settings.amqp.plain.all[0].port, 5675);
    assert_string_equal(settings.amqp.plain.all[1].address, "127.0.0.1");
    assert_string_equal(settings.amqp.plain.all[2].address, "::1");
    add(&settings, "--port", "listeners.tcp.default=0");
    assert_int_equal(settings_take_items(&settings, GIB, false, &errors), 0);
    assert_int_equal(settings.amqp.plain.count, 1);
    assert_int_equal(settings.amqp.plain.all[0].port, 0);
    add(&settings, "--port", "listeners.tcp=none");
    assert_int_equal(settings_take_items(&settings, GIB, false, &errors), 0);
    assert_int_equal(settings.amqp.plain.count, 0);
    settings_fini(&settings);
}

/* "a,b": who may connect from this machine only, after these items. */
static void assert_loopback(const char *file, const char *const *texts, const char *expected)
{
    struct settings settings = {0};
    struct lines errors = {0};
    char names[100] = "";

    for (size_t i = 0; texts[i]; i++)
        add(&settings, file, texts[i]);
    assert_int_equal(settings_take_items(&settings, GIB, false, &errors), 0);
    for (uint32_t i = 0; i < settings.loopback_user_count; i++)
        snprintf(names + strlen(names), sizeof names - strlen(names), "%s%.*s", i ? "," : "",
                 STR_ARG(settings.loopback_users[i]));
    assert_string_equal(names, expected);
    settings_fini(&settings);
}

static void who_may_connect_from_here_only(void **state)
{
    static const char *const none[] = {"heartbeat=5", NULL};
    static const char *const parts[] = {"loopback_users.guest=false", "loopback_users.a=true",
                                        NULL};
    static const char *const empty[] = {"loopback_users=none", NULL};
    static const char *const terms[] = {"rabbit.loopback_users.1=a", "rabbit.loopback_users.2=b",
                                        NULL};
    static const char *const no_terms[] = {"rabbit.loopback_users=[]", NULL};
    static const char *const named[] = {"default_user=guest", NULL};
    (void)state;

    assert_loopback("/a.conf", none, "guest");
    assert_loopback("/a.conf", parts, "a");
    assert_loopback("/a.conf", empty, "");
    assert_loopback("/a.config", terms, "a,b");
    assert_loopback("/a.config", no_terms, "");
    assert_loopback("/a.conf", named, "guest");
    assert_loopback("$RABBITMQ_DEFAULT_USER", named, "guest");
}

static void refuses(const char *text, const char *reason)
{
    struct settings settings = {0};
    struct lines errors = {0};
    char expected[300];

    add(&settings, "rabbitmq.conf", text);
    assert_int_equal(settings_take_items(&settings, GIB, false, &errors), ERR_USAGE);
    snprintf(expected, sizeof expected, "rabbitmq.conf:7: %s", reason);
    assert_string_equal(lines_end(&errors).data, expected);
    lines_fini(&errors);
    settings_fini(&settings);
}

static void all_mistakes_are_named(void **state)
{
    struct settings settings = {0};
    struct lines errors = {0};

    add(&settings, "a", "heartbeat=x");
    add(&settings, "b", "heartbeat=5");
    add(&settings, "b", "hartbeat=5");
    assert_int_equal(settings_take_items(&settings, GIB, false, &errors), ERR_USAGE);
    assert_string_equal(lines_end(&errors).data,
                        "a:7: 'heartbeat' must be a number from 0 to 65535, not 'x'\n"
                        "b:7: there is no setting 'hartbeat'; did you mean 'heartbeat'?");
    lines_fini(&errors);
    settings_fini(&settings);
}

static void what_is_wrong_is_named(void **state)
{
    refuses("heartbeats=1", "there is no setting 'heartbeats'; did you mean 'heartbeat'?");
    refuses("rabbit.heartbeet=3",
            "there is no setting 'rabbit.heartbeet'; did you mean 'heartbeat'?");
    refuses("rabbit.tcp_listener.1=3",
            "there is no setting 'rabbit.tcp_listener.1'; did you mean 'tcp_listeners.1'?");
    refuses("frame_max=1KB", "'frame_max' must be a number from 4096 to 524288, not '1KB'");
    refuses("xyz=1", "there is no setting 'xyz'");
    refuses("heartbeat=-1", "'heartbeat' must be a number from 0 to 65535, not '-1'");
    refuses("heartbeat= 1", "'heartbeat' must be a number from 0 to 65535, not ' 1'");
    refuses("tokkimq.log_segment_size=1k",
            "'tokkimq.log_segment_size' must be a size from 1MiB to 1024MiB, not '1k'");
    refuses("tokkimq.queue_memory=100kB",
            "'tokkimq.queue_memory' must be a size of at least 1MiB, not '100kB'");
    refuses("listeners.tcp.a=99999",
            "'listeners.tcp.a' must be a port from 0 to 65535, or ADDRESS:PORT; eight at most, "
            "not '99999'");
    refuses("message_interceptors.other=true",
            "'message_interceptors.other' needs this message interceptor, which this "
            "version does not have; remove the line, or start with --lenient");
    refuses("ssl_options.fail_if_no_peer_cert=true",
            "'ssl_options.fail_if_no_peer_cert' needs 'verify = verify_peer'");
    refuses("ssl_options.verify=yes",
            "'ssl_options.verify' must be verify_peer or verify_none, not 'yes'");
}

static void a_lenient_start_passes_over_missing_features(void **state)
{
    struct settings settings = {0};
    struct lines errors = {0};

    add(&settings, "/a.conf", "message_interceptors.other=true");
    add(&settings, "/a.conf", "heartbeat=5");
    assert_int_equal(settings_take_items(&settings, GIB, true, &errors), 0);
    assert_int_equal(settings.limits.heartbeat_s, 5);
    settings_fini(&settings);
}

/* Working files of RabbitMQ say these. */
static void words_and_units_of_numbers(void **state)
{
    struct settings settings = {0};
    struct lines errors = {0};

    add(&settings, "/a.conf", "channel_max=0");
    add(&settings, "/a.conf", "frame_max=128KB");
    add(&settings, "/a.conf", "handshake_timeout=infinity");
    add(&settings, "/a.config", "rabbit.consumer_timeout=undefined");
    add(&settings, "/a.config", "rabbit.num_tcp_acceptors=10");
    add(&settings, "/a.config", "rabbit.default_permissions.1=^a");
    add(&settings, "/a.config", "rabbit.default_permissions.2=^b");
    add(&settings, "/a.config", "rabbit.default_permissions.3=^c");
    assert_int_equal(settings_take_items(&settings, GIB, false, &errors), 0);
    assert_int_equal(settings.limits.channel_max, 65535);
    assert_int_equal(settings.limits.frame_max, 131072);
    assert_int_equal(settings.limits.handshake_ms, UINT32_MAX);
    assert_int_equal(settings.limits.ack_timeout_ms, 0);
    assert_string_equal(settings.node.defaults.permissions.of[0].data, "^a");
    assert_string_equal(settings.node.defaults.permissions.of[1].data, "^b");
    assert_string_equal(settings.node.defaults.permissions.of[2].data, "^c");
    settings_fini(&settings);
}

static void names_and_words_of_advanced_config(void **state)
{
    struct settings settings = {0};
    struct lines errors = {0};

    add(&settings, "/a.config", "rabbit.total_memory_available_override_value=undefined");
    add(&settings, "/a.config", "rabbitmq_management.login_session_timeout=undefined");
    add(&settings, "/a.config", "rabbitmq_management.cors_max_age=7");
    add(&settings, "/a.config", "rabbitmq_management.content_security_policy=none at all");
    add(&settings, "/a.config", "rabbitmq_auth_backend_oauth2.key_config.jwks_url=https://a/k");
    add(&settings, "/a.config", "rabbitmq_auth_backend_oauth2.key_config.cacertfile=/ca.pem");
    add(&settings, "/a.config",
        "rabbitmq_auth_backend_ldap.ssl_options.server_name_indication=undefined");
    assert_int_equal(settings_take_items(&settings, GIB, false, &errors), 0);
    assert_int_equal(settings.limits.memory_total_bytes, GIB);
    assert_int_equal(settings.http_policy.session_minutes, 0);
    assert_int_equal(settings.http_policy.cors_max_age_s, 7);
    assert_string_equal(settings.http_policy.content_security, "none at all");
    assert_string_equal(settings.backends.oauth2.providers[0].keys.url, "https://a/k");
    assert_string_equal(settings.backends.oauth2.providers[0].keys.client.tls.ca_file, "/ca.pem");
    assert_null(settings.backends.ldap.client.tls.server_name);
    settings_fini(&settings);
}

static void missing_features_that_are_switched_off(void **state)
{
    static const char *const texts[] = {"listeners.ssl=none",
                                        "ssl_options=none",
                                        "proxy_protocol=false",
                                        "cluster_partition_handling=ignore",
                                        "management.ssl.honor_cipher_order=false",
                                        "rabbit.ssl_listeners=[]",
                                        "rabbit.ssl_options=[]",
                                        "rabbit.cluster_nodes.1=[]",
                                        "rabbit.cluster_nodes.2=disc"};
    struct settings settings = {0};
    struct lines errors = {0};

    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        add(&settings, "/a", texts[i]);
    assert_int_equal(settings_take_items(&settings, GIB, false, &errors), 0);
    settings_name_missing(&settings, &errors);
    assert_int_equal(errors.count, 0);
    settings_fini(&settings);
}

static void options_of_tls(void **state)
{
    static const char *const texts[] = {
        "listeners.ssl.default=5671",
        "ssl_options.certfile=/a.pem",
        "ssl_options.verify=verify_peer",
        "ssl_options.versions.1=tlsv1.3",
        "ssl_options.versions.2=tlsv1.2",
        "ssl_options.ciphers.1=TLS_AES_128_GCM_SHA256",
        "ssl_options.ciphers.2=ECDHE-RSA-AES128-GCM-SHA256",
        "ssl_options.ciphers.3=ECDHE-RSA-AES256-GCM-SHA384",
        "rabbit.ssl_options.password=secret",
        "management.ssl.certfile=/b.pem",
        "ssl_cert_login_from=subject_alternative_name",
        "ssl_cert_login_san_type=email",
    };
    struct settings settings = {0};
    struct lines errors = {0};

    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        add(&settings, "/a.conf", texts[i]);
    assert_int_equal(settings_take_items(&settings, GIB, false, &errors), 0);
    assert_int_equal(settings.amqp.plain.count, 1);
    assert_int_equal(settings.amqp.tls.all[0].port, 5671);
    assert_string_equal(settings.tls.certificate_file, "/a.pem");
    assert_string_equal(settings.tls.password, "secret");
    assert_string_equal(settings.tls.suites, "TLS_AES_128_GCM_SHA256");
    assert_string_equal(settings.tls.ciphers,
                        "ECDHE-RSA-AES128-GCM-SHA256:ECDHE-RSA-AES256-GCM-SHA384");
    assert_int_equal(settings.tls.versions, TLS_1_2 | TLS_1_3);
    assert_true(settings.tls.asks_client);
    assert_string_equal(settings.management.tls.certificate_file, "/b.pem");
    assert_int_equal(settings.name_source, TLS_SAN_EMAIL);
    settings_fini(&settings);
}

static void options_of_outgoing_tls(void **state)
{
    struct settings settings = {0};
    struct lines errors = {0};
    const struct tls_client_options *etcd = &settings.formation.etcd.client.tls;

    add(&settings, "a.conf", "cluster_formation.etcd.ssl_options.cacertfile=/ca.pem");
    add(&settings, "a.conf", "cluster_formation.etcd.ssl_options.depth=0");
    add(&settings, "a.conf", "cluster_formation.consul.ssl_options.versions.1=tlsv1.2");
    add(&settings, "a.conf", "auth_oauth2.https.peer_verification=verify_none");
    add(&settings, "a.config", "ssl.versions.1=tlsv1.3");
    assert_int_equal(settings_take_items(&settings, GIB, false, &errors), 0);
    assert_string_equal(etcd->ca_file, "/ca.pem");
    assert_true(etcd->has_depth && etcd->depth == 0 && !etcd->trusts_anyone);
    assert_true(settings.backends.oauth2.providers[0].keys.client.tls.trusts_anyone);
    assert_int_equal(settings.formation.consul.client.tls.versions, TLS_1_2);
    assert_int_equal(etcd->versions, TLS_1_3);
    assert_int_equal(settings.tls.versions, TLS_1_3);
    settings_fini(&settings);
}

static void a_certificate_alone_turns_https_on(void **state)
{
    struct settings settings = {0};
    struct lines errors = {0};

    add(&settings, "a.conf", "management.ssl.certfile=/a.pem");
    add(&settings, "a.config", "rabbitmq_prometheus.ssl_config.ssl_opts.certfile=/a.pem");
    assert_int_equal(settings_take_items(&settings, GIB, false, &errors), 0);
    assert_true(settings.management.is_only_tls && settings.metrics.is_only_tls);
    assert_int_equal(settings.management.tls_port, 15671);
    assert_int_equal(settings.metrics.tls_port, 15691);
    settings_fini(&settings);
}

static void changes_that_need_a_restart(void **state)
{
    struct settings before = {0};
    struct settings now = {0};
    struct lines errors = {0};
    struct arena arena = {0};

    add(&before, "/a.conf", "heartbeat=5");
    add(&before, "/a.conf", "listeners.tcp.default=5672");
    add(&before, "/a.conf", "cluster_name=x");
    add(&now, "/a.conf", "heartbeat=6");
    add(&now, "/a.conf", "listeners.tcp.default=5673");
    assert_int_equal(settings_take_items(&before, GIB, false, &errors), 0);
    assert_int_equal(settings_take_items(&now, GIB, false, &errors), 0);
    assert_string_equal(settings_fixed_changes(&before, &now, &arena).data,
                        "listeners.tcp.default,cluster_name");
    assert_int_equal(settings_fixed_changes(&now, &now, &arena).len, 0);
    arena_fini(&arena);
    settings_fini(&before);
    settings_fini(&now);
}

/* In files of Erlang terms tags are a list. */
static void tags_of_the_first_user(void **state)
{
    struct settings settings = {0};
    struct lines errors = {0};
    const struct user *user;

    assert_int_equal(settings_take_items(&settings, GIB, false, &errors), 0);
    assert_null(settings.node.defaults.tags.data); /* administrator */
    add(&settings, "a.config", "rabbit.default_user_tags.1=monitoring");
    add(&settings, "a.conf", "default_user_tags.x=true");
    add(&settings, "a.conf", "default_user_tags.administrator=false");
    assert_int_equal(settings_take_items(&settings, GIB, false, &errors), 0);
    user = &(struct user){.tags = settings.node.defaults.tags};
    assert_true(user_has_tag(user, STR("monitoring")) && user_has_tag(user, STR("x")));
    assert_false(user_has_tag(user, STR("administrator")));
    add(&settings, "a.conf", "default_user_tags.x=yes");
    assert_int_equal(settings_take_items(&settings, GIB, false, &errors), ERR_USAGE);
    lines_fini(&errors);
    settings_fini(&settings);
}

static void policies_of_new_vhosts(void **state)
{
    struct settings settings = {0};
    struct lines errors = {0};
    struct str definition;
    struct table_value value;
    int64_t number;

    add(&settings, "f", "default_policies.operator.a.expires=1h");
    add(&settings, "f", "default_policies.operator.b.max_length=5");
    add(&settings, "f", "default_policies.operator.a.max_length_bytes=1MiB");
    add(&settings, "f", "default_policies.operator.a.queue_pattern=^q");
    add(&settings, "f", "default_policies.operator.a.expires=1h30m");
    assert_int_equal(settings_take_items(&settings, GIB, false, &errors), 0);
    assert_int_equal(settings.vhost_default_count, 2);
    assert_true(table_find(settings.vhost_defaults[0].setting, STR("definition"), &value));
    definition = value.bytes;
    assert_true(table_find_integer(definition, STR("max-length"), &number) && number == 5);
    assert_true(table_find(settings.vhost_defaults[1].setting, STR("definition"), &value));
    definition = value.bytes;
    assert_true(table_find_integer(definition, STR("expires"), &number) && number == 5400000);
    assert_true(table_find_integer(definition, STR("max-length-bytes"), &number));
    assert_int_equal(number, 1 << 20);
    add(&settings, "f", "default_policies.operator.b.max_length=x");
    assert_int_equal(settings_take_items(&settings, GIB, false, &errors), ERR_USAGE);
    assert_non_null(strstr(lines_end(&errors).data, "is not a valid maximum length"));
    lines_fini(&errors);
    settings_fini(&settings);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(memory_sizes),
        cmocka_unit_test(defaults_hold),
        cmocka_unit_test(keys_of_both_notations),
        cmocka_unit_test(listeners_by_source),
        cmocka_unit_test(who_may_connect_from_here_only),
        cmocka_unit_test(what_is_wrong_is_named),
        cmocka_unit_test(all_mistakes_are_named),
        cmocka_unit_test(a_lenient_start_passes_over_missing_features),
        cmocka_unit_test(words_and_units_of_numbers),
        cmocka_unit_test(names_and_words_of_advanced_config),
        cmocka_unit_test(missing_features_that_are_switched_off),
        cmocka_unit_test(options_of_tls),
        cmocka_unit_test(options_of_outgoing_tls),
        cmocka_unit_test(a_certificate_alone_turns_https_on),
        cmocka_unit_test(changes_that_need_a_restart),
        cmocka_unit_test(policies_of_new_vhosts),
        cmocka_unit_test(tags_of_the_first_user),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
