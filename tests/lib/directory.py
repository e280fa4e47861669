# SPDX-License-Identifier: Apache-2.0
"""A directory of people and groups: OpenLDAP's slapd on a port of its own."""
import os
import re
import shutil
import socket
import subprocess
import tempfile
import time

from broker import free_port

SLAPD = shutil.which("slapd") or shutil.which("/usr/sbin/slapd")
BASE = "dc=shop"
ROOT = f"cn=admin,{BASE}"

CONFIGURATION = """
include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
pidfile {directory}/slapd.pid
{more}
database mdb
suffix "{base}"
rootdn "{root}"
rootpw secret
directory {directory}/data
maxsize 10485760
"""


class Directory:
    """`people` are names with passwords, `groups` names with members: people, or other groups as "cn=...".
    `attributes` has more lines of LDIF for some people, and `others` whole entries."""

    def __init__(self, people, groups, more="", tls_port=None, attributes=None, others=()):
        self.tls_port = tls_port
        self.temporary = tempfile.TemporaryDirectory(prefix="tokkimq-slapd-")
        self.port = free_port()
        directory = self.temporary.name
        os.mkdir(os.path.join(directory, "data"))
        self.file = os.path.join(directory, "slapd.conf")
        with open(self.file, "w") as file:
            file.write(CONFIGURATION.format(directory=directory, base=BASE, root=ROOT, more=more))
        entries = [f"dn: {BASE}\nobjectClass: dcObject\nobjectClass: organization\no: shop\ndc: shop"]
        entries += [f"dn: ou={unit},{BASE}\nobjectClass: organizationalUnit\nou: {unit}" for unit in ("people", "groups")]
        for name, password in people.items():
            entries.append(f"dn: {self.person(name)}\nobjectClass: inetOrgPerson\ncn: {name}\nsn: x\nuid: {name}-id\nuserPassword: {password}")
            entries[-1] += "".join(f"\n{line}" for line in (attributes or {}).get(name, ()))
        for name, members in groups.items():
            lines = "".join(f"\nmember: {m + f',ou=groups,{BASE}' if m.startswith('cn=') else self.person(m)}" for m in members)
            entries.append(f"dn: cn={name},ou=groups,{BASE}\nobjectClass: groupOfNames\ncn: {name}{lines}")
        entries += others
        subprocess.run([SLAPD, "-T", "add", "-f", self.file], input="\n\n".join(entries).encode(), check=True, stdout=subprocess.DEVNULL)
        self.start()

    @staticmethod
    def person(name):
        escaped = re.sub(r'([,+"\\<>;=])', r"\\\1", name)
        return f"cn={escaped},ou=people,{BASE}"

    def start(self):
        urls = f"ldaps://127.0.0.1:{self.tls_port} " if self.tls_port else ""
        self.process = subprocess.Popen([SLAPD, "-d", "0", "-f", self.file, "-h", f"{urls}ldap://127.0.0.1:{self.port}"])
        deadline = time.monotonic() + 30
        while True:
            try:
                socket.create_connection(("127.0.0.1", self.port)).close()
                return
            except OSError:
                assert time.monotonic() < deadline and self.process.poll() is None, "slapd does not start"
                time.sleep(0.05)

    def stop(self):
        self.process.terminate()
        self.process.wait(30)
