# SPDX-License-Identifier: Apache-2.0
# One tenant gets only a share of the jobs, HTTP connections and backend threads, and administrators keep room.
import base64
import contextlib
import http.client
import threading

from configured import Configured
from harness import PATIENCE, TOKKI, check, eq, main, skip, until
from login_service import LoginService
from management import Api
from wire import Connection, connect

if not TOKKI:
    skip("RabbitMQ has other limits")

ALL = dict.fromkeys(("configure", "write", "read"), ".*")


def add_tenant(api, name, *vhosts):
    api.put(f"/users/{name}", {"password": name, "tags": "management"})
    for vhost in vhosts:
        api.put(f"/vhosts/{vhost}")
        api.put(f"/permissions/{vhost}/{name}", ALL)
    return api.as_user(name, name)


@check
def jobs_are_shared():
    def start_jobs(api, vhost, count):
        order = {"action": "copy", "destination": "to", "rate": 1}
        return sum(api.send("POST", f"/queues/{vhost}/from/jobs", order)[0] == 201 for _ in range(count))

    with Configured() as broker:
        admin = Api(broker.http_port())
        one, mate = add_tenant(admin, "one", "a", "b"), add_tenant(admin, "mate", "a")
        two, three, four = (add_tenant(admin, name, vhost) for name, vhost in zip(("two", "three", "four"), "bcd"))
        for vhost in "abcd":
            channel = connect(port=broker.port, vhost=vhost).channel()
            for queue in "from", "to":
                channel.queue(queue, exclusive=False, durable=True)
            for _ in range(1000):
                channel.publish("", "from", b"m")
            eq(channel.count("from"), 1000)
        eq(start_jobs(one, "a", 20), 16)
        eq((start_jobs(one, "b", 1), start_jobs(mate, "a", 1)), (0, 0), "the shares of the user and of the vhost")
        eq((start_jobs(two, "b", 16), start_jobs(three, "c", 16), start_jobs(four, "d", 2)), (16, 16, 1))
        eq(start_jobs(admin, "a", 17), 16)
        for job in [job for job in one.get("/jobs") if job["started_by"] == "one"][:2]:
            one.delete(f"/jobs/{job['id']}")
        until(lambda: start_jobs(one, "a", 1), "the room of stopped jobs")


@check
def http_connections_are_shared():
    def hold(user, count):
        """Opens connections that stay open, and returns how many of them were served."""
        login = {"Authorization": "Basic " + base64.b64encode(f"{user}:{user}".encode()).decode()}
        served = 0
        for _ in range(count):
            connection = http.client.HTTPConnection("127.0.0.1", admin.port, timeout=PATIENCE)
            held.callback(connection.close)
            connection.request("GET", "/api/whoami", headers=login)
            answer = connection.getresponse()
            assert answer.status == 200 or (answer.status, b"for one user" in answer.read()) == (503, True)
            served += answer.status == 200
        return served

    conf = "management.tcp.max_connections = 40\nmanagement.tcp.idle_timeout = 600000\n"
    with Configured(conf) as broker:
        admin = Api(broker.http_port())
        tenants = [add_tenant(admin, name) for name in "abcd"]
        with contextlib.ExitStack() as held:
            eq([hold(name, 12) for name in "abcd"], [10, 10, 5, 1])
            eq(hold("guest", 2), 2)
        until(lambda: tenants[0].send("GET", "/whoami")[0] == 200, "the room of closed connections")


@check
def threads_of_a_backend_are_shared():
    goes_on = threading.Event()

    def rules(kind, fields):
        if fields["username"].startswith("slow"):
            goes_on.wait()
        return "allow administrator" if kind == "user" else "allow"

    def begin_logins(user, count):
        for _ in range(count):
            waiting.append(Connection(port=broker.port))
            waiting[-1].start()
            waiting[-1].start_ok(user=user)

    service, waiting = LoginService(rules), []
    service.server.socket.listen(1000)
    times = "auth_http.request_timeout = 600000\nhandshake_timeout = 600000\n"
    with Configured(f"auth_backends.1 = http\n{times}{service.settings()}", starts=False) as broker:
        broker.wrapper = ["prlimit", "--nofile=1024", *broker.wrapper]  # This limit allows a burst of 64 threads.
        broker.start()
        try:
            begin_logins("slow1", 60)
            until(lambda: service.count("user", username="slow1") >= 16 + 32, "the first user's share")
            connect(port=broker.port, user="other").end()
            eq(service.count("user", username="slow1"), 16 + 32)
            for user in "slow2", "slow3":
                begin_logins(user, 40)
            until(lambda: service.count("user") >= 41 + 64, "all threads outside the reserve")
            eq(Api(broker.http_port(), "boss").get("/whoami")["name"], "boss")
            eq(service.count("user"), 42 + 64)
        finally:
            goes_on.set()
        for connection in waiting:
            connection.wait(0, "connection.tune")
            connection.close()


main()
