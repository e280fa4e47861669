# SPDX-License-Identifier: Apache-2.0
# The guide "A cluster of three machines" works as it is written, and needs no other ports.    timeout: 180
import re

from guide import Machine, blocks
from harness import check, eq, main
from hosts import Network, address_of

network = Network()
NAMES = {"a": "mq1", "b": "mq2", "c": "mq3"}


@check
def three_machines():
    for letter, name in NAMES.items():
        print(address_of(letter), name, file=network.names, flush=True)
    machines = {name: Machine(letter, name) for letter, name in NAMES.items()}
    for machine in machines.values():
        machine.variables.update({f"ROOT_OF_{name}": str(other.path("")) for name, other in machines.items()})
    for language, text in blocks("three-nodes.md"):
        eq((language, text[:5]), ("sh", "# on "))
        for name in re.findall(r"mq\d", text.splitlines()[0]):
            try:
                machines[name].follow(text)
            except AssertionError:
                for machine in machines.values():
                    print(machine.shell("tail -n 8 /var/log/rabbitmq/*.log || true"))
                raise
    network.assert_no_other_ports()
    for machine in machines.values():
        machine.assert_no_sanitizer_report()


main()
