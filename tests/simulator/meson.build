# SPDX-License-Identifier: Apache-2.0
# Histories of a simulated cluster; the program is made in the root meson.build.

simulator_sources = files('client.c', 'ephemeral.c', 'history.c', 'machine.c', 'main.c', 'network.c', 'outage.c', 'store.c',
  'mqtt_outage.c', 'system.c', 'verify.c')

simulator_link_args = []
foreach name : ['clock_gettime', 'getrandom', 'dial_start', 'dial_give_up', 'tls_is_ready', 'tls_transport_to_peer']
  simulator_link_args += '-Wl,--wrap=' + name
endforeach
