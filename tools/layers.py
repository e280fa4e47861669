# SPDX-License-Identifier: Apache-2.0
"""The order of the folders of src/, which tools/check-layers checks. The README of each folder says what is in it."""

# A layer may include those before it. The layers of one group never include each other.
LAYERS = [["base"], ["io"], ["storage"], ["core"], ["auth", "cluster"], ["broker"], ["proto"], ["links"], ["backup"],
          ["admin"], ["server", "tools"]]

# A sub-folder may include those before it, and the files that lie in the folder itself. Those files may include no
# sub-folder. Sub-folders that have no order here, such as the protocols, never include each other.
ORDERS = {
    "base": "config logger",
    "core": "amqp10 routing catalog queue stream recovery",
    "storage": "disk sim format log fetch clean life stream",
    "core/queue": "index model lane paging classic features replica",
    "auth": "user backend login",
    "cluster": "util net etcd metadata discovery replica",
    "broker": "policy state session commit events metadata limits remote stats exchange ops control node",
    "proto/mqtt": "codec store conn",
    "links": "client endpoint run",
    "backup": "objects repository standby",
    "admin": "json request http totals views definitions findings metrics jobs api server",
    "admin/api": "access messaging node",
    "server": "settings config node cluster process",
    "tools/ctl": "cli format client node queues move eval table",
    "tools": "perf rabbitmqadmin ctl",
}

# The simulated disks are for tests. These files name them under TOKKI_FAULTS, which a release build does not define.
SIMULATED = "storage/sim/"
MAY_SIMULATE = ("server/node/store.c",)
