# SPDX-License-Identifier: Apache-2.0
"""Makes random command lines that read and change what a node stores."""
import random

from side import Scene
from stages import ODD, odd_names

ABSENT = "absent"
# A word in capitals stands for one of these values.
VALUES = {
    "VHOST": ["v", ODD],
    "USER": ["u", ODD],
    "NAME": ["n", ODD],
    "QUEUE": ["q", ODD],
    "PASSWORD": ["secret", "", "a b"],
    "TAG": ["management", "administrator", "odd"],
    "PATTERN": [".*", "", r"^a\.b"],
    "DEFINITION": ['{"max-length":5}', '{"expires":60000,"message-ttl":5}', "{}"],
    "VHOST_LIMITS": ['{"max-queues":5}', '{"max-connections":-1}', "{}"],
    "USER_LIMITS": ['{"max-channels":5}', '{"max-connections":-1}', "{}"],
    "USER_LIMIT": ["max-channels", "all"],
    "UPSTREAM": ['{"uri":"amqp://u:p@127.0.0.1:1"}', "{}"],
    "JSON": ['"text"', "1", '{"a":[1,true]}', "{"],
    "KIND": ["queues", "all", "quorum_queues"],
    "TYPE": ["quorum", "classic", "odd"],
    "FLAG": ["quorum_queue", "all", ABSENT],
    "NUMBER": ["0", "5"],
}
CAN_BE_ABSENT = {"VHOST", "USER", "NAME", "QUEUE"}
COMMANDS = """
add_vhost VHOST
add_vhost VHOST --description NAME --tags TAG
delete_vhost VHOST
set_vhost_tags VHOST TAG
list_vhosts name tags
list_vhosts name description tracing default_queue_type
update_vhost_metadata VHOST --description NAME --default-queue-type TYPE
trace_on -p VHOST
trace_off -p VHOST
restart_vhost -p VHOST
add_user USER PASSWORD
change_password USER PASSWORD
authenticate_user USER PASSWORD
clear_password USER
delete_user USER
set_user_tags USER TAG
set_user_tags USER
list_users
set_permissions -p VHOST USER PATTERN PATTERN PATTERN
set_permissions_globally USER PATTERN PATTERN PATTERN
clear_permissions -p VHOST USER
list_permissions -p VHOST
list_user_permissions USER
set_topic_permissions -p VHOST USER NAME PATTERN PATTERN
clear_topic_permissions -p VHOST USER
clear_topic_permissions -p VHOST USER NAME
list_topic_permissions -p VHOST
list_user_topic_permissions USER
set_policy -p VHOST NAME PATTERN DEFINITION --priority NUMBER --apply-to KIND
clear_policy -p VHOST NAME
list_policies -p VHOST
set_operator_policy -p VHOST NAME PATTERN DEFINITION
clear_operator_policy -p VHOST NAME
list_operator_policies -p VHOST
set_parameter -p VHOST federation-upstream NAME UPSTREAM
clear_parameter -p VHOST federation-upstream NAME
list_parameters -p VHOST
set_global_parameter NAME JSON
clear_global_parameter NAME
set_vhost_limits -p VHOST VHOST_LIMITS
clear_vhost_limits -p VHOST
list_vhost_limits -p VHOST
list_vhost_limits --global
set_user_limits USER USER_LIMITS
clear_user_limits USER USER_LIMIT
list_user_limits --user USER
list_user_limits --global
list_queues -p VHOST name durable messages
purge_queue -p VHOST QUEUE
delete_queue -p VHOST QUEUE
list_exchanges -p VHOST name type
list_bindings -p VHOST
list_consumers -p VHOST
list_unresponsive_queues -p VHOST name
close_all_connections -p VHOST NAME
close_all_user_connections USER NAME
delete_shovel -p VHOST NAME
restart_shovel -p VHOST NAME
restart_federation_link NAME
enable_feature_flag FLAG
""".strip().splitlines()


def make_program(seed):
    """It has each command once. Those that delete come late, so that most of the others find their objects."""
    dice = random.Random(seed)

    def value(word):
        if word in CAN_BE_ABSENT and dice.random() < 0.1:
            return ABSENT
        return dice.choice(VALUES.get(word, [word]))

    lines = sorted(COMMANDS, key=lambda line: dice.random() + 0.7 * line.startswith("delete_"))
    return Scene(f"seed-{seed}", odd_names, [["ctl", "-q", *map(value, line.split())] for line in lines])


def make_absences():
    """It has each command once for each object that can be absent, because random programs miss some of those."""
    commands = []
    for words in map(str.split, COMMANDS):
        usual = [VALUES.get(word, [word])[0] for word in words]
        commands += [["ctl", "-q", *usual[:i], ABSENT, *usual[i + 1:]]
                     for i, word in enumerate(words) if word in CAN_BE_ABSENT and not words[0].startswith("add_")]
    return Scene("absences", odd_names, commands)
