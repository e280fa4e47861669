# SPDX-License-Identifier: Apache-2.0
# Files of proto/: what protocols have in common; the lists are explained in the root meson.build.

sources += files('client.c', 'client_describe.c', 'client_input.c', 'client_login.c', 'client_move.c', 'client_session.c', 'flow.c', 'flow_output.c', 'module.c')
