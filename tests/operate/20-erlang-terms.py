# SPDX-License-Identifier: Apache-2.0
# A setting means the same as an Erlang term as in rabbitmq.conf, and a term that nothing reads costs only a warning.
# timeout: 120
import json

from configured import Configured, assert_refused
from harness import TOKKI, check, eq, main, skip, until
from management import Api

if not TOKKI:
    skip("starts TokkiMQ brokers")


def checked(terms):
    with Configured(terms=terms, starts=False) as broker:
        code, said = broker.check()
        eq(code, 0, said)
        return said


@check
def terms_with_other_names_reach_their_fields():
    said = checked("""[
      {rabbit, [{quorum_cluster_size, 5}, {quorum_membership_reconciliation_target_group_size, 7},
                {stream_queues_enabled, false}, {default_queue_type, rabbit_quorum_queue},
                {runtime_parameters, [{limits, [{<<"policy">>, 9}]}]},
                {cluster_formation, [{perform_registration, false},
                                     {peer_discovery_consul, [{consul_svc, "shop"}, {cluster_name, "east"}]},
                                     {peer_discovery_etcd, [{etcd_node_ttl, 40}]}]}]},
      {rabbitmq_auth_backend_ldap, [{other_bind, {"cn=broker", "sesame"}}]},
      {rabbitmq_web_mqtt, [{cowboy_ws_opts, [{max_frame_size, 5000}]}]},
      {rabbitmq_stream, [{advertised_port, undefined}]}].""")
    for line in (
        "quorum_queue.initial_cluster_size = 5",
        "quorum_queue.continuous_membership_reconciliation.target_group_size = 7",
        "queue_types.stream.enabled = false",
        "default_queue_type = quorum",
        "runtime_parameters.limits.policy = 9",
        "cluster_formation.registration.enabled = false",
        "cluster_formation.consul.svc = shop",
        "cluster_formation.consul.cluster_name = east",
        "cluster_formation.etcd.node_ttl = 40",
        "auth_ldap.other_bind.user_dn = cn=broker",
        "web_mqtt.ws_opts.max_frame_size = 5000",
    ):
        assert f"{line} " in said, f"{line}: {said}"
    assert "sesame" not in said and "Warning" not in said, said


@check
def structured_terms_take_effect():
    terms = """[{rabbit, [
        {cluster_tags, [{<<"region">>, <<"east">>}]},
        {default_users, [{<<"shop.robot">>, [{<<"vhost_pattern">>, "^shop"},
                                             {<<"tags">>, [monitoring, policymaker]}]}]},
        {default_limits, [{vhosts, [{<<"a">>, [{<<"pattern">>, "^shop"}, {<<"max_queues">>, 3}]}]}]},
        {default_policies, [{operator, [{<<"short">>, [{<<"vhost_pattern">>, "^shop"}, {<<"max_length">>, 4}]}]}]},
        {log, [{file, [{file, "LOG"},
                       {formatter, {rabbit_logger_json_fmt,
                                    #{time_format => {rfc3339, $T, ""}, level_format => uc3,
                                      field_map => [{level, l}, {msg, m}, {'$REST', false}]}}}]},
               {console, [{enabled, true}]}]}]}]."""
    with Configured(starts=False) as broker:
        log = broker.write("json.log", "")
        broker.write("advanced.config", terms.replace("LOG", log))
        broker.start()
        broker.ctl("add_vhost", "shop")
        broker.ctl("set_permissions", "-p", "shop", "guest", ".*", ".*", ".*")
        api = Api(broker.http_port())
        eq(api.get("/overview")["cluster_tags"], {"region": "east"})
        eq(api.get("/users/shop.robot")["tags"], ["monitoring", "policymaker"])
        eq(api.get("/vhost-limits/shop")[0]["value"], {"max-queues": 3})
        eq(api.get("/operator-policies/shop")[0]["definition"], {"max-length": 4})
        until(lambda: "\n" in open(log).read(), "a line of the log")
        first = json.loads(open(log).readline())
        eq((sorted(first), len(first["l"])), (["l", "m"], 3))


@check
def an_unknown_term_is_a_warning():
    terms = '[{rabbit, [{heartbeet, 5}]}, {our_plugin, [{token, "sesame"}]}].'
    said = checked(terms)
    assert "no setting 'rabbit.heartbeet', so the term is ignored; did you mean 'heartbeat'?" in said, said
    assert "'our_plugin.token'" in said and "sesame" not in said, said
    with Configured(terms=terms) as broker:
        until(lambda: b"no setting 'rabbit.heartbeet'" in broker.log(), "the warning")
        broker.ctl("reload")
        assert "heartbeet" not in broker.ctl("environment")


@check
def an_unknown_option_of_tls_stops_the_start():
    assert_refused("verify_fun", terms="[{rabbit, [{ssl_options, [{verify_fun, {our_module, check}}]}]}].")
    inline = """[{rabbit, [{ssl_options, [{key, {'PrivateKeyInfo', "sesame"}}]}]}]."""
    said = assert_refused("a binary with DER", terms=inline)
    assert "sesame" not in said, said


@check
def a_key_whose_absence_shows_is_a_warning():
    said = checked("[{rabbit, [{vm_memory_calculation_strategy, allocated}]}].")
    assert "'rabbit.vm_memory_calculation_strategy' has no effect: " in said
    assert "Warning" not in checked("[{rabbit, [{vm_memory_calculation_strategy, rss}]}].")


main()
