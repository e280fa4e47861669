# SPDX-License-Identifier: Apache-2.0
# Histories of a simulated cluster with replicated queues; the program is made in the root meson.build.

replication_sources = simulation_sources + files('agreement.c', 'checks.c', 'clients.c', 'copies.c', 'ending.c', 'history.c',
  'main.c', 'network.c', 'node.c', 'scenarios.c', 'script.c', 'senders.c', 'sim.c', 'streams.c')
replication_sources += files('alterations.c', 'holders.c', 'keys.c', 'old_disks.c', 'pairs.c')
