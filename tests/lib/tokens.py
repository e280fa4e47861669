# SPDX-License-Identifier: Apache-2.0
"""An issuer of signed tokens (JWT), with keys made by openssl."""
import json
import os
import subprocess
import tempfile
import time
from base64 import urlsafe_b64encode


def encoded(data):
    return urlsafe_b64encode(data if isinstance(data, bytes) else json.dumps(data).encode()).rstrip(b"=").decode()


class Issuer:
    """One key; `kind` is RS256 or ES256."""

    def __init__(self, name="k1", kind="RS256"):
        self.name, self.kind = name, kind
        self.temporary = tempfile.TemporaryDirectory(prefix="tokkimq-issuer-")
        self.key, self.public = (os.path.join(self.temporary.name, file) for file in ("key.pem", "public.pem"))
        options = ["RSA", "-pkeyopt", "rsa_keygen_bits:2048"] if kind == "RS256" else ["EC", "-pkeyopt", "ec_paramgen_curve:P-256"]
        self.openssl("genpkey", "-algorithm", *options, "-out", self.key)
        self.openssl("pkey", "-in", self.key, "-pubout", "-out", self.public)

    def openssl(self, *arguments, data=None):
        return subprocess.run(["openssl", *arguments], input=data, capture_output=True, check=True).stdout

    def sign(self, data):
        made = self.openssl("dgst", "-sha256", "-sign", self.key, data=data)
        if self.kind == "RS256":
            return made
        first = made[4 : 4 + made[3]]  # a sequence of two numbers
        second = made[6 + made[3] :]
        return b"".join(number.lstrip(b"\0").rjust(32, b"\0") for number in (first, second))

    def token(self, scope="rabbitmq.configure:*/* rabbitmq.read:*/* rabbitmq.write:*/*", header=None, signature=None, **claims):
        claims = {"sub": "erin", "aud": ["rabbitmq"], "exp": time.time() + 600, "scope": scope, **claims}
        claims = {name: value for name, value in claims.items() if value is not None}
        header = {"alg": self.kind, "typ": "JWT", "kid": self.name, **(header or {})}
        text = encoded({name: value for name, value in header.items() if value is not None}) + "." + encoded(claims)
        return text + "." + encoded(self.sign(text.encode()) if signature is None else signature)

    def jwk(self):
        """The public key as an issuer publishes it."""
        if self.kind == "RS256":
            modulus = self.openssl("rsa", "-in", self.key, "-noout", "-modulus").decode().strip().partition("=")[2]
            return {"kty": "RSA", "kid": self.name, "use": "sig", "n": encoded(bytes.fromhex(modulus)), "e": "AQAB"}
        point = self.openssl("pkey", "-in", self.key, "-pubout", "-outform", "DER")[-64:]
        return {"kty": "EC", "crv": "P-256", "kid": self.name, "x": encoded(point[:32]), "y": encoded(point[32:])}
