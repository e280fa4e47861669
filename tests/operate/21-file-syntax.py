# SPDX-License-Identifier: Apache-2.0
# Configuration files mean what they mean to RabbitMQ, however they were saved.
# timeout: 180
import os
import re

from configured import Configured, assert_refused
from harness import TOKKI, check, eq, main, skip
from management import Api
from saved_forms import SAVED_FORMS

if not TOKKI:
    skip("starts TokkiMQ brokers")


def save(broker, name, content):
    path = os.path.join(broker.directory, name)
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "wb") as file:
        file.write(content if isinstance(content, bytes) else content.encode())
    return path


def checked(files, **variables):
    """Returns the settings that --check-config lists, and its warnings. {} in a variable is the files' directory."""
    with Configured(starts=False) as broker:
        for name, content in files.items():
            save(broker, name, content)
        broker.environment |= {f"RABBITMQ_{name}": v.replace("{}", broker.directory) for name, v in variables.items()}
        code, said = broker.check()
        eq(code, 0, said)
        return dict(re.findall(r"^(\S+) = (.*?)    # ", said, re.M)), "\n".join(re.findall("^Warning: .*", said, re.M))


def setting(name, conf):
    return checked({"rabbitmq.conf": conf})[0][name]


@check
def sizes_have_the_units_of_rabbitmq():
    for text, size in ("4Gi", 4 << 30), ("2gb", 2 * 10**9), ("1TB", 10**12), ("0", 0), ("0MB", 0), ("1", 1):
        eq(setting("disk_free_limit.absolute", f"disk_free_limit.absolute = {text}"), str(size))
    with Configured() as broker:
        broker.ctl("set_disk_free_limit", "1Mi")
        eq(Api(broker.http_port()).get("/nodes")[0]["disk_free_limit"], 1 << 20)


@check
def the_absolute_limit_wins_over_the_relative_one():
    lines = ["vm_memory_high_watermark.absolute = 2GiB\n", "vm_memory_high_watermark.relative = 0.5\n"]
    for first, second in lines, lines[::-1]:
        settings, warnings = checked({"rabbitmq.conf": first, "more/1.conf": second}, CONFIG_FILES="{}/more")
        eq(settings["vm_memory_high_watermark.absolute"], str(2 << 30))
        assert "relative' has no effect" in warnings, warnings
    files = {
        "rabbitmq.conf": lines[0] + "total_memory_available_override_value = 1GB\n",
        "advanced.config": "[{rabbit, [{vm_memory_high_watermark, 0.5}]}].",
    }
    eq(checked(files)[0]["vm_memory_high_watermark.absolute"], "500000000")


@check
def a_number_above_our_maximum_counts_as_the_maximum():
    settings, warnings = checked({"rabbitmq.conf": f"frame_max = 1048576\nconsumer_timeout = {10**22}\n"})
    eq((settings["frame_max"], settings["consumer_timeout"]), ("524288", "315360000000"))
    assert "'frame_max' counts as 524288" in warnings, warnings
    eq(setting("mqtt.prefetch", "mqtt.prefetch = 100000"), "65535")
    assert_refused("must be a number", "max_message_size = 536870913\n")
    assert_refused("must be a number", "distribution.listener.port_range.max = 70000\n")


@check
def an_empty_value_may_mean_something():
    with Configured("default_permissions.configure = ''\nmanagement.path_prefix = ''\n") as broker:
        eq(Api(broker.http_port()).get("/permissions/%2F/guest")["configure"], "")


@check
def other_files_are_found_from_the_one_that_names_them():
    files = {
        "rabbitmq.conf": "heartbeat = soon\ninclude [a]/*.cfg # more\ninclude none.cfg\nvhost_max = $(heartbeat)\n",
        "a/1.cfg": "heartbeat = 1\ninclude b/c",
        "a/2.cfg": "heartbeat = 2\n",
        "a/b/c": "default_user = $(< name )",
        "a/b/name": "anna#1\r\n",
    }
    settings, warnings = checked(files)
    eq([settings[name] for name in ("heartbeat", "vhost_max", "default_user")], ["2", "2", "anna#1"])
    assert "'none.cfg' does not exist" in warnings, warnings
    assert_refused("includes itself", "include rabbitmq.conf\ninclude rabbitmq.conf\n")


@check
def a_name_may_have_a_dot():
    conf = r"""
        default_users.anna\.b.password = secret
        default_users.anna\.b.vhost_pattern = ^shop$
        default_policies.operator.p\.q.max_length_bytes = 1GB
        node_tags.a\.b = c
    """
    with Configured(conf) as broker:
        api = Api(broker.http_port())
        api.put("/vhosts/shop")
        api.get("/permissions/shop/anna.b")
        eq(api.get("/operator-policies/shop/p.q")["definition"], {"max-length-bytes": 1 << 30})
        eq(api.get("/overview")["node_tags"], {"a.b": "c"})


@check
def a_file_that_a_variable_names_may_be_absent():
    for name in "CONFIG_FILE", "ADVANCED_CONFIG_FILE":
        assert f"$RABBITMQ_{name} names" in checked({}, **{name: "{}/none"})[1]
        assert "is a directory" in checked({"x.conf/y": ""}, **{name: "{}/x.conf"})[1]
    checked({"plugins": ""}, CONFIG_FILES="{}/none", CONF_ENV_FILE="{}")
    assert_refused("the file has no term", terms="")


@check
def the_content_tells_the_format_and_terms_win():
    files = {
        "main": "% terms\n[{rabbit, [{heartbeat, 3 * 5}]}].",
        "more/1.conf": "heartbeat = 1\n",
        "more/1.conf.bak": "channel_max = 9\n",
        "more/1.disabled": "channel_max = 8\n",
        "more/2": "vhost_max = 7\n",
        "more/README": "These are ours.\n",
    }
    settings, warnings = checked(files, CONFIG_FILE="{}/main", CONFIG_FILES="{}/more")
    eq([settings.get(name) for name in ("heartbeat", "vhost_max", "channel_max")], ["15", "7", None])
    assert "1.conf.bak' is not read" in warnings, warnings


@check
def the_environment_file_may_read_others():
    files = {
        "rabbitmq.conf": "cluster_name = $(SITE)\n",
        "env": 'for f in "${RABBITMQ_CONF_ENV_FILE%/*}"/env.d/*; do . "$f"; done\n',
        "env.d/1": 'export SITE=$(cat "$f.txt" ) ; SERVER_ADDITIONAL_ERL_ARGS="+P 1\n-rabbit heartbeat 17"',
        "env.d/1.txt": "a=north\n",
    }
    settings, _ = checked(files, CONF_ENV_FILE="{}/env")
    eq((settings["cluster_name"], settings["heartbeat"]), ("a=north", "17"))


@check
def every_way_to_save_a_file_gives_the_same():
    texts = {
        "rabbitmq.conf": "# shop\ncluster_name = '''\n가게\n'''\nlisteners.tcp.1 = 5673\n",
        "advanced.config": "% shop\n[{rabbit, [{heartbeat, 17}]}].\n",
        "env": "# shop\nDEFAULT_USER=anna\n",
        "plugins": "% shop\n[rabbitmq_mqtt].\n",
    }
    for form, encode in SAVED_FORMS.items():
        settings, _ = checked({name: encode(text) for name, text in texts.items()}, CONF_ENV_FILE="{}/env")
        eq([settings[name] for name in ("cluster_name", "heartbeat", "default_user")], ["가게", "17", "anna"], form)
    with Configured(starts=False) as broker:
        save(broker, "rabbitmq.conf", b"# shop\n" + "heartbeat = 1\n".encode("utf-16"))
        assert "UTF-16" in broker.refused()


@check
def mistakes_that_turn_a_protection_off_are_named():
    with Configured("vm_memory_high_watermark.relative = 60\ntokkimq.backup.interval = 600", starts=False) as broker:
        os.makedirs(f"{broker.directory}/more/mounted.conf")
        broker.environment["RABBITMQ_CONFIG_FILES"] = f"{broker.directory}/more"
        code, said = broker.check()
        warnings = "more than all memory", "schedules no backup", "mounted.conf' is a directory"
        eq((code, [words for words in warnings if words not in said]), (0, []))


main()
