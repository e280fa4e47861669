# SPDX-License-Identifier: Apache-2.0
"""What profiles are made of: steps, known differences, and the player with the steps that all protocols share."""
import collections
import re

from wire import connect

PASSWORD = "secret"


class Step:
    """A call of the player's method `name`. What the method returns is compared."""

    def __init__(self, name, /, *arguments, **options):
        self.name, self.arguments, self.options = name, arguments, options

    def __repr__(self):
        words = [*map(repr, self.arguments), *(f"{key}={value!r}" for key, value in self.options.items())]
        return f"{self.name}({', '.join(words)})"


# A program waits at this step until the others of its batch have reached theirs. Then both brokers restart once.
RESTART = Step("restarted")


class Known:
    """An intended difference. `pattern` is searched in the line "STEP/PATH: RABBITMQ'S VALUE | TOKKIMQ'S VALUE".
    With `ends`, the brokers are in different states afterwards, so the program ends there."""

    def __init__(self, pattern, reason, level=None, ends=False):
        self.pattern, self.reason, self.level, self.ends = re.compile(pattern), reason, level, ends

    def explains(self, line, level):
        return self.level in (None, level) and self.pattern.search(line)


class BasePlayer:
    """Plays one program on one broker, in a new vhost with a new user of the same name.

    Shrinking leaves steps out, so each step must do nothing if its client is missing. A step whose name begins with
    "list_" must change nothing, because it is repeated until both brokers agree."""

    def __init__(self, side, name):
        self.side, self.api, self.level = side, side.api, side.level
        self.vhost = self.user = name
        self.password = PASSWORD
        self.api.put(f"/vhosts/{name}")
        self.api.put(f"/users/{name}", {"password": PASSWORD, "tags": ""})
        self.permit()

    # ---- what a profile overrides

    def poll(self):
        """What has arrived since the last call, as a list for each source. Only the order within a source counts."""
        return {}

    def drop_clients(self):
        """Closes all sockets, before a restart and at the end."""

    def compares_event(self, key, headers):
        return True

    # ---- helpers

    def amqp(self):
        """A channel of AMQP 0-9-1 on a new connection of the administrator."""
        return connect(port=self.side.ports["AMQP"], vhost=self.vhost).channel()

    def stable(self, name):
        """A name without the part that the broker has made up."""
        return re.sub(r"(amq\.gen-|amq\.ctag-|stomp-subscription-)[\w-]+", r"\1*", name)

    def end(self):
        self.drop_clients()
        self.side.events_of(self.vhost).clear()
        self.api.delete(f"/vhosts/{self.vhost}")
        self.api.delete(f"/users/{self.user}")

    # ---- steps

    def restarted(self):
        self.api = self.side.api

    def permit(self, configure=".*", write=".*", read=".*"):
        self.api.put(f"/permissions/{self.vhost}/{self.user}", {"configure": configure, "write": write, "read": read})

    def policy(self, definition):
        """A policy for all queues."""
        body = {"pattern": ".*", "apply-to": "queues", "definition": definition}
        return self.api.send("PUT", f"/policies/{self.vhost}/all", body)[0]

    def limit(self, scope, name, value):
        """`scope` is "vhost" or "user"."""
        self.api.put(f"/{scope}-limits/{self.vhost}/{name}", {"value": value})

    def list_queues(self):
        found = collections.defaultdict(list)
        for row in self.api.get(f"/queues/{self.vhost}?disable_stats=true"):
            fields = {field: row.get(field) for field in ("type", "durable", "auto_delete", "exclusive")}
            found[self.stable(row["name"])].append(fields | {"arguments": dict(sorted(row["arguments"].items()))})
        return {name: sorted(rows, key=repr) for name, rows in found.items()}

    def list_bindings(self):
        rows = [row for row in self.api.get(f"/bindings/{self.vhost}") if row["source"]]
        return {f"{r['source']} {r['routing_key']} {self.stable(r['destination'])}": r["arguments"] for r in rows}

    def list_events(self):
        """How often each kind of event has happened. A binding counts once, because RabbitMQ repeats the event for a
        bind without effect."""
        seen = {}
        for number, (key, headers) in enumerate(self.side.events_of(self.vhost)):
            binding = tuple(map(headers.get, ("source_name", "routing_key", "destination_name")))
            if self.compares_event(key, headers):
                seen[key, binding if key.startswith("binding.") else number] = key
        return collections.Counter(seen.values())
