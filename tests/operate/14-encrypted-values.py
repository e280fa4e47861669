# SPDX-License-Identifier: Apache-2.0
# Encrypted values of the configuration are decrypted as RabbitMQ does it, never shown, and never taken as they stand.
# timeout: 120
import contextlib
import socket
import ssl
from pathlib import Path

from broker import free_port
from certificates import Authority
from configured import Configured, assert_refused, run_tool
from harness import TOKKI, check, eq, main, skip, until
from management import Api
from wire import connect

if not TOKKI:
    skip("starts TokkiMQ brokers")

# RabbitMQ 4.2.5 made these with the passphrase "phrase": the value, the options, and what it decrypts them to.
OF_RABBITMQ = [
    ("wcXTfYC47jH+ILsFp3m5cqVHxuAEapypi1niB/uzkT0Tz5ijN8DuBz7ttCI7Gpmv", "", '"a string"'),
    ("4+ZZ78zARRgVoEZYhtWdjy1s6smsq5OIXn6d4L2Fst/uP3qClHT7mbO030urgq/U", "", "word"),
    (
        "bW1GAlSMkp2v0nBhxelhXb9SpYwhhv93ICTBsLldKVOUyAGYqH/nlaKJG9evBxCh",
        "--cipher aes_256_cbc --hash sha512 --iterations 1000",
        '<<"big">>',
    ),
    (
        "GrtDeeLvTB8tlpXdvDgB3M+HjRVMLIOnnceuNEQ6P5RpfI8QuAph4g==",
        "--cipher aes_128_cfb128 --hash sha3_256 --iterations 2",
        '"cfb"',
    ),
    ("Z/1pE2Lnf9c7/4AsJ0g0yGJEfMw+tdTdxoq5dUNnRdDfRTqKS1Gg", "--cipher aes_256_ctr", "5672"),
]
# It made these in the same way.
TERMS_OF_RABBITMQ = {
    '[<<"guest">>,<<"bob">>]': (
        "1QjXB6SQprcLVDQ7/YHiNo/EGGm9tfBtwZ39CnPDJuJeUIn382soVWRsxebmPniZIRMbipw7J87lzuBEtpIx+w=="
    ),
    "{relative,0.25}": "fAu489TREzOYarBL5q8berXMS2PdB/fQcH82rOHIdxcrtA7zKV7bNvrZsV3N0E8BRIYgWO5H4KZttMTaG2D1MQ==",
    "5000000000": "iuDs64iVyhsbGhKS9IB4qe4+nO6RNimyDm/1Y7gsdTaz1fje7rTNOJWsb2IVUgRi",
}
DECODER = '{config_entry_decoder, [{passphrase, <<"phrase">>}]}'


def ctl(*arguments, **more):
    return run_tool("rabbitmqctl", "-q", *arguments, **more).strip()


def encrypted(value):
    return ctl("encrypt_conf_value", value, "phrase")


def encoded(term):
    return ctl("encode", term, "phrase")


@check
def the_tool_reads_what_rabbitmq_has_encrypted():
    for text, options, value in OF_RABBITMQ:
        eq(ctl("decrypt_conf_value", f'"encrypted:{text}"', "phrase", *options.split()), value)
    for text, passphrase in (OF_RABBITMQ[0][0], "other"), ("", "phrase"), ("A===", "phrase"), ("A" * 44, "phrase"):
        assert "Failed to decrypt" in ctl("decrypt_conf_value", text, passphrase, code=69)


@check
def the_tool_reads_what_it_has_encrypted():
    for value in '<<"a \\"word\\"">>', '"text"', "atom", "-5":
        eq(ctl("decrypt_conf_value", ctl("encrypt_conf_value", "--", value, "phrase"), "phrase"), value)
    for password in "Pass word!", "007", "a. %b", "[abc]":
        typed = ctl("encrypt_conf_value", input_text=f"{password}\nphrase\n")
        eq(ctl("decrypt_conf_value", typed, input_text="phrase\n"), f'<<"{password}">>')


@check
def the_broker_uses_the_plain_value_and_never_shows_it():
    password = f"encrypted:{OF_RABBITMQ[0][0]}"
    conf = f"default_user = {encrypted('annabel')}\ndefault_pass = {password}\n"
    uri = ctl("encode", '"amqp://annabel:a%20string@/%2F"', "phrase")
    ends = f'{{source, [{{uris, [{uri}]}}, {{queue, <<"in">>}}]}}, {{destination, [{{uris, [{uri}]}}]}}'
    terms = f"""[{{rabbit, [{DECODER}, {{channel_max, {ctl("encode", "1234", "phrase")}}}]}},
        {{rabbitmq_shovel, [{{shovels, [{{moves, [{ends}, {{reconnect_delay, 1}}]}}]}}]}}]."""
    with Configured(conf, terms, plugins="[rabbitmq_management, rabbitmq_shovel_management].") as broker:
        api = Api(broker.http_port(), "annabel", "a string")
        eq(api.get("/whoami")["name"], "annabel")
        api.as_user("annabel", password).get("/whoami", 401)
        api.put("/queues/%2F/in", {"durable": True})
        until(lambda: b"Shovel 'moves' is running" in broker.log(), "the shovel's start")
        shown = broker.check()[1] + broker.ctl("environment")
        assert "channel_max = (hidden)" in shown, shown
        for secret in "a string", "a%20string", "annabel", "= phrase":
            assert secret not in shown, secret


@check
def the_tool_takes_terms_with_members():
    for term, text in TERMS_OF_RABBITMQ.items():
        eq(ctl("decode", f'{{encrypted,<<"{text}">>}}', "phrase"), term)
    for term in "[]", """[{a,'B c'},#{<<"k\\"">> => [-5000000000,0.25,"text",{}]}]""":
        eq(ctl("decrypt_conf_value", encoded(term), "phrase"), term)


@check
def a_whole_list_may_be_encrypted():
    authority, port = Authority(), free_port()
    certificate, key = authority.sign("server")
    users, _, size = (f'{{encrypted,<<"{text}">>}}' for text in TERMS_OF_RABBITMQ.values())
    tls = encoded(f"""[{{certfile, "{certificate}"}}, {{keyfile, "{key}"}}, {{versions, ['tlsv1.3']}}]""")
    login = f"""{encoded('{login, <<"annabel">>}')}, {{passcode, <<"a">>}}"""
    terms = f"""[{{rabbit, [{DECODER}, {{loopback_users, {users}}}, {{ssl_options, {tls}}}, {{max_message_size, 1000}},
        {{total_memory_available_override_value, {size}}},
        {{ssl_listeners, {encoded(f'[{{"127.0.0.1", {port}}}]')}}}]}},
        {{rabbitmq_stomp, [{{default_user, [{login}]}}]}}]."""
    with Configured(terms=terms, environment={"RABBITMQ_SSL_CERTFILE": "/nonexistent"}) as broker:
        connect(port=port, tls=authority.client()).close()
        older = authority.client()
        older.maximum_version = ssl.TLSVersion.TLSv1_2
        with socket.create_connection(("127.0.0.1", port)) as plain, contextlib.suppress(OSError):
            older.wrap_socket(plain, server_hostname="localhost")
            raise AssertionError("TLS 1.2 was accepted")
        shown = broker.check()[1] + broker.ctl("environment")
        for line in "loopback_users = (hidden)", "stomp.default_user = (hidden)", "max_message_size = 1000":
            assert line in shown, shown
        for secret in "guest, bob", "annabel", certificate, "tlsv1.3", "5000000000":
            assert secret not in shown, secret
        broker.environment["RABBITMQ_SSL_CERTFILE"] = None
        for users in encoded("[]"), f"""[{encoded('<<"annabel">>')}, <<"bob">>]""":
            broker.write("advanced.config", f"[{{rabbit, [{DECODER}, {{loopback_users, {users}}}]}}].")
            code, said = broker.check()
            assert code == 0 and "annabel" not in said, said


@check
def a_mistake_in_an_encrypted_list_is_named_without_its_value():
    for reason, key, term in (
        ("must be verify_peer or verify_none", "ssl_options", "[{verify, 'hush hush'}]"),
        ("the list of TLS versions needs", "ssl_options", "[{versions, ['hush hush', 'hush hush']}]"),
        ("'(hidden)'", "ssl_options", '[{certfile, "/hush hush"}, {keyfile, "/hush hush"}]'),
        ("must be true or false", "default_user_tags", "[{administrator, 'hush hush'}]"),
        ("there is no setting 'rabbit.default_pass.1'", "default_pass", "['hush hush']"),
    ):
        terms = f"[{{rabbit, [{DECODER}, {{ssl_listeners, [{free_port()}]}}, {{{key}, {encoded(term)}}}]}}]."
        told = assert_refused(reason, terms=terms)
        assert "hush hush" not in told, told


@check
def the_passphrase_may_be_in_a_file_or_typed():
    conf = f"default_pass = encrypted:{OF_RABBITMQ[2][0]}\n"
    method = "{cipher, aes_256_cbc}, {hash, sha512}, {iterations, 1000}"
    with Configured(conf, starts=False) as broker:
        path = broker.write("phrase", "phrase\r\nsecond line\n")
        for source, typed, code in (f'{{file, "{path}"}}', "", 0), ("prompt", "phrase\n", 0), ("prompt", "", 2):
            decoder = f"{{config_entry_decoder, [{{passphrase, {source}}}, {method}]}}"
            broker.write("advanced.config", f"[{{rabbit, [{decoder}]}}].")
            eq(broker.check(typed)[0], code, source)


@check
def every_cipher_and_hash_of_rabbitmq():
    for cipher, digest, value in map(str.split, Path(__file__).with_name("ciphers.txt").read_text().splitlines()[1:]):
        method = "--cipher", cipher, "--hash", digest, "--iterations", "2"
        eq(ctl("decode", f'{{encrypted,<<"{value}">>}}', "phrase", *method), "sesame", method)


@check
def a_value_that_cannot_be_decrypted_stops_the_start():
    conf = f"default_pass = encrypted:{OF_RABBITMQ[0][0]}\n"
    assert_refused("'default_pass' cannot be decrypted: there is no passphrase", conf, options=["--lenient"])
    for options, reason in (
        ('{passphrase, <<"other">>}', "not those that it was encrypted with"),
        ('{passphrase, {file, "/nonexistent"}}', "'/nonexistent', cannot be read"),
        ('{passphrase, {file, "/dev/null"}}', "has no passphrase"),
        ('{passphrase, <<"phrase">>}, {cipher, rot13}', "cipher is not supported"),
    ):
        assert_refused(reason, conf, terms=f"[{{rabbit, [{{config_entry_decoder, [{options}]}}]}}].")
    told = assert_refused("must be a number", f"heartbeat = {encrypted('hush')}\n", terms=f"[{{rabbit, [{DECODER}]}}].")
    assert "hush" not in told, told


main()
