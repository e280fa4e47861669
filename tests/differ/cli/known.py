# SPDX-License-Identifier: Apache-2.0
"""The differences that are meant. Each pattern matches "command kind". docs/differences.md has their rows."""
import re

KNOWN = [
    # Both refuse it, but RabbitMQ prints an Erlang term and ends with a general exit code.
    r" exit (69|70) against (65|67|69)$",
    r"^(purge_queue exit 65|delete_shovel exit 1) against 69$",
    # RabbitMQ prints an empty line for a table without rows. Ansible needs that of list_vhost_limits for one vhost.
    r"^list_(?!vhost_limits empty)\w+( --global)? empty lines$",
    # With --quiet RabbitMQ still says what was done.
    r"^(delete_queue|trace_on|trace_off) other output$",
    # RabbitMQ does not look whether the virtual host exists.
    r"^(clear_topic_permissions|list_queues|list_consumers|close_all_connections|trace_on|trace_off)"
    r" exit 0 against (65|69)$",
    # There is nothing to clear.
    r"^clear_vhost_limits exit 69 against 0$",
]


def is_known(signature):
    return any(re.search(pattern, signature) for pattern in KNOWN)
