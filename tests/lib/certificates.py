# SPDX-License-Identifier: Apache-2.0
"""Certificates for tests of TLS, made by the tool openssl."""
import os
import ssl
import subprocess
import tempfile
import time


def openssl(*arguments):
    done = subprocess.run(["openssl", *arguments], capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done.stderr


def validity(days):
    """OpenSSL 3.4 brought options for both dates, and refuses a negative number of days."""
    if days >= 0 or ssl.OPENSSL_VERSION_INFO < (3, 4):
        return ["-days", str(days)]
    start, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + 86400 * day)) for day in (days - 1, days))
    return ["-not_before", start, "-not_after", end]


class Authority:
    """Signs certificates; all files lie in `directory`, which goes with the process's temporary files."""

    def __init__(self, name="authority"):
        self.temporary = tempfile.TemporaryDirectory(prefix="tokkimq-tls-")
        self.directory = self.temporary.name
        self.serial = 1
        self.file = self.path(f"{name}.pem")
        openssl("req", "-x509", *self.new_key(name), "-out", self.file, "-subj", f"/CN={name}", "-days", "30",
                "-addext", "keyUsage=critical,keyCertSign,cRLSign")  # Python 3.13 refuses an authority without it.
        self.key = self.path(f"{name}.key")

    def path(self, name):
        return os.path.join(self.directory, name)

    def new_key(self, name):
        return ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", self.path(f"{name}.key")]

    def sign(self, name, subject=None, days=20, extension="subjectAltName=DNS:localhost,IP:127.0.0.1"):
        """Returns the files of a new certificate and its key. `days` below 0: it has expired."""
        request, certificate, more = self.path(f"{name}.csr"), self.path(f"{name}.pem"), self.path(f"{name}.ext")
        with open(more, "w") as file:
            file.write(extension + "\n")
        openssl("req", *self.new_key(name), "-out", request, "-subj", subject or f"/O=shop/CN={name}")
        self.serial += 1
        openssl("x509", "-req", "-in", request, "-CA", self.file, "-CAkey", self.key, "-set_serial", str(self.serial),
                "-extfile", more, "-out", certificate, *validity(days))
        return certificate, self.path(f"{name}.key")

    def revocation_list(self, *certificates):
        index, conf, crl = (self.path(f"{len(certificates)}.{ending}") for ending in ("txt", "cnf", "crl"))
        open(index, "w").close()
        with open(conf, "w") as file:
            file.write(f"[ca]\ndefault_ca = a\n[a]\ndatabase = {index}\ndefault_md = sha256\ndefault_crl_days = 9\n")
        ca = ["ca", "-config", conf, "-cert", self.file, "-keyfile", self.key]
        for certificate in certificates:
            openssl(*ca, "-revoke", certificate)
        openssl(*ca, "-gencrl", "-out", crl)
        return crl

    def client(self, certificate=None, key=None):
        """What a client trusts and, if it has one, shows."""
        context = ssl.create_default_context(cafile=self.file)
        if certificate:
            context.load_cert_chain(certificate, key)
        return context
