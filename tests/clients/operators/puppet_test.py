#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
# timeout: 900
"""Puppet's module for RabbitMQ configures and starts a broker, and its resource types set it up and change it.

A second run changes nothing.
"""
import os
import pathlib
import sys

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "lib"))

import harness  # noqa: E402
import machine  # noqa: E402

ROOT = pathlib.Path(__file__).resolve().parents[3]
UNCHANGED, CHANGED = 0, 2
FACTS = f"""--- !ruby/object:Puppet::Node::Facts
name: {machine.HOST}
values: {{kernel: Linux, osfamily: Debian, operatingsystem: Debian, hostname: {machine.HOST},
  os: {{family: Debian, name: Debian}}}}
"""
# Providers ask Facter for single facts, even when the node's facts come from a file.
NO_CLOUD = 'facts : { blocklist : [ "EC2", "ec2_metadata", "ec2_userdata", "az_metadata", "gce", "cloud" ] }\n'
PACKAGE = """Package: tokkimq
Status: install ok installed
Version: 1
Architecture: all
Maintainer: none
Description: none
"""
MANIFEST = """
Service { provider => debian }
class { 'rabbitmq':
  package_name => 'tokkimq', config_shovel => true, heartbeat => $heartbeat, file_limit => 1024,
  tcp_keepalive => true, config_variables => { 'vm_memory_high_watermark' => '0.5' } }
-> rabbitmq_vhost { 'shop': ensure => present }
-> rabbitmq_user { 'anna': password => $password, admin => true, tags => ['monitoring'] }
-> rabbitmq_user_permissions { 'anna@shop':
     configure_permission => '.*', read_permission => '.*', write_permission => '.*' }
-> rabbitmq_exchange { 'events@shop': user => 'anna', password => $password, type => 'topic', durable => true }
-> rabbitmq_queue { 'orders@shop':
     user => 'anna', password => $password, durable => true, arguments => { 'x-max-length' => 10 } }
-> rabbitmq_binding { 'all orders':
     ensure => $ensure, source => 'events', destination => 'orders', vhost => 'shop', routing_key => 'a/b:*.#',
     destination_type => 'queue', user => 'anna', password => $password }
-> rabbitmq_policy { 'short@shop':
     ensure => $ensure, pattern => '^o\\\\.', priority => 3, applyto => 'queues',
     definition => { 'max-length' => '5' } }
-> rabbitmq_parameter { 'move@/':
     ensure => $ensure, component_name => 'shovel',
     value => { 'src-uri' => 'amqp://guest:guest@localhost', 'src-queue' => 'a',
                'dest-uri' => 'amqp://', 'dest-queue' => 'b' } }
"""


def apply_twice(password, ensure, heartbeat):
    values = f"$password = '{password}'\n$ensure = '{ensure}'\n$heartbeat = {heartbeat}\n"
    machine.write("/run/site.pp", values + MANIFEST)
    settings = [f"--certname={machine.HOST}", "--facts_terminus=yaml", "--clientyamldir=/run/puppet-facts"]
    settings += ["--vardir=/var/lib/puppet", "--publicdir=/var/lib/puppet-public", "--color=false"]
    for code in (CHANGED, UNCHANGED):
        print(machine.run("puppet", "apply", *settings, "--detailed-exitcodes", "/run/site.pp", codes=(code,)))
    machine.run("rabbitmqctl", "authenticate_user", "anna", password)
    settings = machine.run("rabbitmqctl", "environment")
    machine.expect("the heartbeat that the class has written", f"heartbeat = {heartbeat} " in settings, True)


def keys_of_bindings():
    rows = machine.listed("list_bindings", "-p", "shop")
    return [row["routing_key"] for row in rows if row["source_name"]]


def install_package():
    """Adds what the class needs of TokkiMQ's package: the entry in dpkg's database, and the scripts of the service."""
    os.renames("/etc/rabbitmq/rabbitmq.conf", "/etc/rabbitmq/conf.d/test.conf")  # It would hide the class's file.
    machine.write("/var/lib/dpkg/status", PACKAGE)
    for script, path in (("init", "/etc/init.d/rabbitmq-server"), ("rabbitmq-server", "/usr/sbin/rabbitmq-server")):
        machine.write(path, (ROOT / "packaging/debian" / script).read_text(), 0o755)


def set_up_and_change():
    machine.install()
    machine.write(f"/run/puppet-facts/facts/{machine.HOST}.yaml", FACTS)
    for folder in ("/etc/facter", "/etc/puppetlabs/facter"):
        machine.write(f"{folder}/facter.conf", NO_CLOUD)
    install_package()
    apply_twice("first secret", "present", 17)
    machine.expect("bindings", keys_of_bindings(), ["a/b:*.#"])
    apply_twice("second secret", "absent", 19)
    machine.expect("bindings", keys_of_bindings(), [])
    machine.expect("parameters", machine.listed("list_parameters"), [])


if machine.is_inside():
    set_up_and_change()
else:
    harness.need_commands("puppet", hint="puppet-agent")
    harness.need_file("/usr/share/puppet/modules/rabbitmq", "puppet-module-puppetlabs-rabbitmq")
    machine.need_namespaces()
    sys.exit(machine.run_inside())
