# SPDX-License-Identifier: Apache-2.0
"""The HTTP service, the directory and the token issuer that both brokers ask."""
import contextlib
import json
from urllib.parse import urlencode

from certificates import Authority
from directory import BASE, Directory
from directory_front import DirectoryFront
from login_service import LoginService
from tokens import Issuer

PASSWORD = "right&=+ ü"
# What the service answers to the right password.
GREETINGS = {
    "anna": "allow administrator",
    "bert": "allow",
    "boss": "allow administrator",
    "loud": "ALLOW Management",
    "spaced": " allow  monitoring x ",
    "created": (201, "allow management"),
    "broken": (500, "allow"),
    "almost": "allowed",
    "silent": "",
    "reasoned": "deny not today",
    "a b&c/ü": "allow management",
}
PEOPLE = "anna", "bert", "a+b", "a.b", "doe, jo"
GROUPS = {
    "admins": ["anna"],
    "shop-users": ["anna", "doe, jo"],
    "/-users": PEOPLE,
    "all": ["cn=admins"],
    "top": ["cn=all"],
}
ATTRIBUTES = {
    "anna": [
        "mail: anna@shop.example",
        "description: can-declare-queues",
        "description: RMQ-shop",
        "title: ^op",
        "title: ^none",
    ],
    "bert": ["mail: bert@shop.example", "description: RMQ-/", "title: ^sec"],
}
OTHERS = [
    f"dn: ou=vhosts,{BASE}\nobjectClass: organizationalUnit\nou: vhosts",
    f"dn: ou=shop,ou=vhosts,{BASE}\nobjectClass: organizationalUnit\nou: shop",
    f"dn: cn=phone,cn=bert,ou=people,{BASE}\nobjectClass: device\ncn: phone\ndescription: can-declare-queues",
]


class Backends:
    def __init__(self):
        self.authority = Authority()
        self.certificate = self.authority.sign("localhost")
        self.service, self.secure = LoginService(self.answer), LoginService(self.answer, *self.certificate)
        self.rsa, self.curve, self.stranger = Issuer("rsa"), Issuer("curve", "ES256"), Issuer("rsa")
        self.directory = Directory(dict.fromkeys(PEOPLE, "ldap-secret"), GROUPS, attributes=ATTRIBUTES, others=OTHERS)
        aliases = {form.format(name): name for name in PEOPLE for form in ("{}@shop.example", "SHOP\\{}")}
        self.front = DirectoryFront(self.directory, aliases)
        self.plain_url, self.secure_url = (
            f"http://localhost:{self.service.port}",
            f"https://localhost:{self.secure.port}",
        )
        self.denies_all = self.is_down = False

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.directory.stop()

    @contextlib.contextmanager
    def denying(self):
        self.denies_all = self.front.refuses_all = True
        try:
            yield
        finally:
            self.denies_all = self.front.refuses_all = False

    @contextlib.contextmanager
    def outage(self):
        self.is_down = True
        try:
            yield
        finally:
            self.is_down = False

    def answer(self, kind, fields):
        """The last part of a path may be STATUS-SCHEME-KIND, which redirects to KIND."""
        if self.is_down:
            return 503, ""
        if kind[0] == "3":
            status, scheme, kind = kind.split("-")
            query = "?" + urlencode(fields) if fields and status != "307" else ""
            return int(status), f"{self.secure_url if scheme == 'https' else self.plain_url}/{kind}{query}"
        if kind in ("openid-configuration", "discovery"):
            return json.dumps({"issuer": self.secure_url, "jwks_uri": f"{self.secure_url}/keys"})
        if kind == "keys":
            padded = self.rsa.jwk() | {"kid": "padded", "n": self.rsa.jwk()["n"] + "=="}
            return json.dumps({"keys": [self.rsa.jwk(), self.curve.jwk(), padded]})
        if fields.get("username") not in GREETINGS or self.denies_all:
            return "deny"
        if kind == "user":
            return (
                GREETINGS[fields["username"]] if fields.get("password", PASSWORD) in (PASSWORD, "internal") else "deny"
            )
        if kind == "vhost":
            return "deny" if fields["vhost"] == "shop" and fields["username"] in ("bert", "boss") else "allow"
        return "deny" if fields["name"].startswith("secret") or "closed" in fields.get("routing_key", "") else "allow"

    def take_requests(self):
        """Returns the requests since the last call, as texts."""
        texts = set()
        for service in self.service, self.secure:
            while service.requests:
                method, path, fields = service.requests.pop()
                texts.add(
                    f"{method} {service.scheme}:{path} " + " ".join(f"{k}={v}" for k, v in sorted(fields.items()))
                )
        while self.front.asked:
            texts.add(" | ".join(self.front.asked.pop()))
        return texts
