# SPDX-License-Identifier: Apache-2.0
"""Stands before a Directory, notes the requests that pass, and takes bind names as Active Directory does."""
import contextlib
import io
import socket
import socketserver
import threading

BIND, SEARCH, EQUALITY, PRESENCE = 0x60, 0x63, 0xA3, 0x87
SCOPES = "base", "one", "subtree"


def read_element(file):
    """Returns the tag and the content of one element of BER, or None at the end."""
    if len(head := file.read(2)) < 2:
        return None
    size = int.from_bytes(file.read(head[1] & 127), "big") if head[1] > 127 else head[1]
    return head[0], file.read(size)


def elements(content):
    file = io.BytesIO(content)
    return list(iter(lambda: read_element(file), None))


def encode(tag, *parts):
    content = b"".join(part if isinstance(part, bytes) else encode(*part) for part in parts)
    return bytes([tag, 0x84]) + len(content).to_bytes(4, "big") + content


def filter_text(tag, content):
    if tag == EQUALITY:
        return "=".join(part.decode() for _, part in elements(content))
    return content.decode() + "=*" if tag == PRESENCE else content.hex()


class Relay(socketserver.StreamRequestHandler):
    disable_nagle_algorithm = True

    def handle(self):
        self.bound = ""
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.server.directory.port)) as back:
            threading.Thread(target=self.pass_answers, args=(back,), daemon=True).start()
            while message := read_element(self.rfile):
                number, request, *controls = elements(message[1])
                back.sendall(encode(message[0], number, self.note(*request), *controls))
            back.shutdown(socket.SHUT_RDWR)

    def pass_answers(self, back):
        with contextlib.suppress(OSError):
            while data := back.recv(65536):
                self.connection.sendall(data)

    def note(self, tag, content):
        """Returns the request for the directory."""
        if tag == BIND:
            version, (kind, name), password = elements(content)
            self.bound = name.decode()
            self.server.asked.append(("bind", self.bound, password[1].decode()))
            return encode(tag, version, (kind, self.server.dn_of(self.bound).encode()), password)
        if tag == SEARCH:
            base, scope, _, _, _, _, condition, _ = elements(content)
            self.server.asked.append(
                ("search", self.bound, base[1].decode(), SCOPES[scope[1][0]], filter_text(*condition))
            )
        return encode(tag, content)


class DirectoryFront(socketserver.ThreadingTCPServer):
    """`aliases` maps names such as anna@shop.example to people. Any other name that is no DN gets the answer to a wrong
    password. `asked` has ("bind", name, password) and ("search", bound name, base, scope, filter)."""

    daemon_threads = True
    refuses_all = False

    def __init__(self, directory, aliases):
        super().__init__(("127.0.0.1", 0), Relay)
        self.directory, self.aliases, self.asked, self.port = directory, aliases, [], self.server_address[1]
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def dn_of(self, name):
        if self.refuses_all:
            return self.directory.person("nobody")
        return name if "=" in name or not name else self.directory.person(self.aliases.get(name, "nobody"))
