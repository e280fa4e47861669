# SPDX-License-Identifier: Apache-2.0
# Histories of a node whose confirms are checked at many crashes; the program is made in the root meson.build.

promise_sources = simulation_sources + files('audit.c', 'clients.c', 'history.c', 'machine.c', 'streams.c')
