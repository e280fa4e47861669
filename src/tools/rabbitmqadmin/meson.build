# SPDX-License-Identifier: Apache-2.0
# Files of tools/rabbitmqadmin/: a part of the program tokkictl; the lists are explained in the root meson.build.

ctl_sources += files(
  'files.c',
  'help.c',
  'listing.c',
  'objects.c',
  'options.c',
  'python_text.c',
  'rabbitmqadmin.c',
  'request.c',
  'v2_actions.c',
  'v2_bulk.c',
  'v2_commands.c',
  'v2_config_file.c',
  'v2_line.c',
  'v2_policies.c',
  'v2_request.c',
  'v2_table.c',
  'v2_transformations.c',
)
