# SPDX-License-Identifier: Apache-2.0
# Users: from where one may connect, those that the configuration brings, what passwords must be like, mechanisms.
import base64
import http.client
import json
import shutil
import subprocess
import tempfile

from broker import TokkiMQ
from harness import *

if not TOKKI:
    skip("starts TokkiMQ brokers")


def ctl(broker, *arguments, code=0, stdin=""):
    """Runs a command of rabbitmqctl; returns its output, or with another `code` than 0 its errors."""
    tool = os.path.join(os.path.dirname(broker.binary), "rabbitmqctl")
    command = [tool, "--data-dir", broker.data, *arguments]
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=60)
    assert done.returncode == code, f"{arguments}: {done.returncode}, {done.stdout!r}, {done.stderr!r}"
    return done.stderr if code else done.stdout


def refusal(broker, user, password, mechanism="PLAIN"):
    """What a client is told when it logs in; None: it may."""
    c = Connection(port=broker.port)
    c.start()
    response = b"" if mechanism == "ANONYMOUS" else f"\0{user}\0{password}".encode()
    capabilities = {"capabilities": {"authentication_failure_close": True}}
    c.send("connection.start-ok", client_properties=capabilities, mechanism=mechanism, response=response)
    answer = c.wait(0, "connection.tune", "connection.close")
    c.close()
    return (answer.reply_code, answer.reply_text) if answer.name == "connection.close" else None


def management_status(broker, user, password):
    """What the management API answers to a login."""
    c = http.client.HTTPConnection("127.0.0.1", broker.http_port(), timeout=60)
    login = base64.b64encode(f"{user}:{password}".encode()).decode()
    c.request("GET", "/api/whoami", headers={"Authorization": f"Basic {login}"})
    status = c.getresponse().status
    c.close()
    return status


@check
def source_ranges():
    with TokkiMQ() as broker:
        ctl(broker, "add_user", "shop", "secret")
        ctl(broker, "set_user_tags", "shop", "management")
        wrong = refusal(broker, "shop", "wrong")
        eq(wrong[0], 403)
        eq(refusal(broker, "shop", "secret"), None)
        eq(
            ctl(broker, "set_user_source_ranges", "shop", "10.0.0.0/8", "2001:db8::/32"),
            'Setting source ranges for user "shop" to [10.0.0.0/8, 2001:db8::/32] ...\n',
        )
        eq(refusal(broker, "shop", "secret"), wrong)
        until(lambda: b"user 'shop' may not connect from this address" in broker.log())
        eq(management_status(broker, "shop", "secret"), 401)
        ctl(broker, "set_user_source_ranges", "shop", "10.0.0.0/8", "127.0.0.1")
        eq(refusal(broker, "shop", "secret"), None)
        eq(management_status(broker, "shop", "secret"), 200)
        eq(ctl(broker, "list_users", "-q"), "user\ttags\nguest\t[administrator]\nshop\t[management]\n")
        listed = ctl(broker, "list_users", "-s", "user", "source_ranges")
        eq(listed, "guest\t[]\nshop\t[10.0.0.0/8, 127.0.0.1]\n")

        path = os.path.join(broker.directory, "definitions.json")
        ctl(broker, "export_definitions", path)
        ctl(broker, "clear_user_source_ranges", "shop")
        ctl(broker, "clear_user_source_ranges", "shop")
        eq(ctl(broker, "list_users", "-s", "user", "source_ranges"), "guest\t[]\nshop\t[]\n")
        ctl(broker, "import_definitions", path)
        eq(ctl(broker, "list_users", "-s", "user", "source_ranges"), listed)
        with open(path) as file:
            definitions = json.load(file)
        definitions["users"][1]["source_ranges"] = ["10.0.0.0/33"]
        errors = ctl(broker, "import_definitions", stdin=json.dumps(definitions), code=69)
        assert "'10.0.0.0/33' is not an IP address" in errors, errors

        assert "not an IP address or a range" in ctl(broker, "set_user_source_ranges", "shop", "shop.example", code=69)
        assert "does not exist" in ctl(broker, "set_user_source_ranges", "nobody", "10.0.0.0/8", code=67)
        ctl(broker, "delete_user", "shop")
        ctl(broker, "add_user", "shop", "secret")
        eq(refusal(broker, "shop", "secret"), None)


class Configured(TokkiMQ):
    """A broker with a configuration file of this text."""

    def __init__(self, text, options=()):
        super().__init__(options=options, starts=False)
        path = os.path.join(self.directory, "rabbitmq.conf")
        with open(path, "w") as file:
            file.write(text)
        self.options = [*options, "--config", path]
        self.start()


@check
def users_of_new_virtual_hosts():
    begin = "default_users.qa"
    text = f"""
        default_user_tags.monitoring = true
        {begin}.password = secret
        {begin}.tags = policymaker, x
        {begin}.vhost_pattern = ^qa
        {begin}.read = ^r
        default_users.nobody.vhost_pattern = ^none
        default_limits.vhosts.1.pattern = ^qa
        default_limits.vhosts.1.max_queues = 7
        default_limits.vhosts.1.max_connections = 8
        default_limits.vhosts.2.max_queues = 9
        password_hashing_module = rabbit_password_hashing_sha512
    """
    with Configured(text) as broker:
        eq(ctl(broker, "list_users", "-s"), "guest\t[monitoring]\n")
        eq(json.loads(ctl(broker, "list_vhost_limits", "-s")), {"max-queues": 9})
        ctl(broker, "add_vhost", "qa-1")
        ctl(broker, "add_vhost", "other")
        eq(ctl(broker, "list_users", "-s"), "guest\t[monitoring]\nqa\t[policymaker, x]\n")
        eq(ctl(broker, "list_user_permissions", "qa", "-s"), "qa-1\t.*\t.*\t^r\n")
        eq(json.loads(ctl(broker, "list_vhost_limits", "-p", "qa-1", "-s")), {"max-queues": 7, "max-connections": 8})
        connect(port=broker.port, user="qa", password="secret", vhost="qa-1").end()
        ctl(broker, "change_password", "qa", "better")
        ctl(broker, "add_vhost", "qa-2")
        connect(port=broker.port, user="qa", password="better", vhost="qa-2").end()
        hashes = json.loads(ctl(broker, "export_definitions", "-"))["users"]
        eq({user["hashing_algorithm"] for user in hashes}, {"rabbit_password_hashing_sha512"})
        listed = ctl(broker, "environment")
        values = listed.replace("/run/secrets/", "").replace("_secret =", " =").replace(".secret_key =", " =")
        assert begin in listed and "secret" not in values, listed


@check
def changes_are_logged_in_words_of_rabbitmq():
    told = (
        "Created user 'anna'",
        "Successfully set user tags for user 'anna' to [monitoring,management]",
        "Successfully set topic permissions on exchange 'amq.topic' for 'anna' in virtual host '/' to '^a', '^b'",
        "Successfully cleared topic permissions on exchange 'amq.topic' for 'anna' in virtual host '/'",
        "Clearing password for 'anna'",
        "Successfully set user tags for user 'anna' to []",
    )
    with TokkiMQ() as broker:
        ctl(broker, "add_user", "anna", "secret")
        ctl(broker, "set_user_tags", "anna", "monitoring", "management")
        ctl(broker, "set_topic_permissions", "anna", "amq.topic", "^a", "^b")
        ctl(broker, "clear_topic_permissions", "anna")
        ctl(broker, "clear_password", "anna")
        ctl(broker, "set_user_tags", "anna")
        for text in told:
            until(lambda: text in broker.log().decode(), text)


@check
def passwords_are_checked():
    begin = "credential_validator.validation_backend = rabbit_credential_validator_"
    with Configured(begin + "min_password_length\ncredential_validator.min_length = 8\n") as broker:
        short = "Error:\nminimum required password length is 8\n"
        eq(ctl(broker, "add_user", "anna", "short", code=69), short)
        ctl(broker, "add_user", "anna", "long enough")
        eq(ctl(broker, "change_password", "anna", "short", code=69), short)
        eq(refusal(broker, "anna", "long enough"), None)
    with Configured(begin + "password_regexp\ncredential_validator.regexp = ^[a-z]+$\n") as broker:
        said = ctl(broker, "add_user", "anna", "A1", code=69)
        eq(said, "Error:\nprovided password does not match the validator regular expression\n")
        ctl(broker, "add_user", "anna", "abc")


@check
def mechanisms():
    def offered(broker):
        c = Connection(port=broker.port)
        names = c.start().mechanisms
        c.close()
        return names

    with Configured("auth_mechanisms.1 = AMQPLAIN\n") as broker:
        eq(offered(broker), "AMQPLAIN")
        c = Connection(port=broker.port)
        c.start()
        c.start_ok()
        c.cut()
    text = "auth_mechanisms.1 = PLAIN\nauth_mechanisms.2 = ANONYMOUS\nauth_backends.1 = internal\n"
    with Configured(text) as broker:
        eq(offered(broker), "PLAIN ANONYMOUS")
        eq(refusal(broker, "", "", "ANONYMOUS"), None)
        ctl(broker, "change_password", "guest", "other")
        text = "ACCESS_REFUSED - Login was refused using authentication mechanism ANONYMOUS. For details see the broker logfile."
        eq(refusal(broker, "", "", "ANONYMOUS"), (403, text))
    with Configured("anonymous_login_user = none\n") as broker:
        eq(offered(broker), "PLAIN AMQPLAIN")


@check
def what_needs_more():
    for line, feature in {
        "auth_oauth2.option_of_a_later_release = 1": "this option of the OAuth 2 plugin",
    }.items():
        path = os.path.join(tempfile.mkdtemp(prefix="tokkimq-test-"), "rabbitmq.conf")
        with open(path, "w") as file:
            file.write(line + "\n")
        command = [os.environ["TOKKI_BIN"], "--config", path, "--check-config"]
        done = subprocess.run(command, capture_output=True, text=True, timeout=60)
        shutil.rmtree(os.path.dirname(path))
        eq(done.returncode, 2)
        assert f"needs {feature}, which this version does not have" in done.stderr, done.stderr


main()
