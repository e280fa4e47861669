# SPDX-License-Identifier: Apache-2.0
# Files of base/config/: readers of configuration files; the lists are explained in the root meson.build.

sources += files('basic_rules.c', 'conf_file.c', 'conf_values.c', 'config_items.c', 'environment_file.c', 'external_term.c', 'node_place.c', 'plugins.c', 'secret.c', 'term.c', 'term_file.c', 'term_forms.c', 'term_print.c')
sources += files('shell_arithmetic.c', 'shell_builtins.c', 'shell_commands.c', 'shell_state.c', 'shell_words.c')

unit_tests += {
  'base-config-environment-file': files('environment_file_test.c'),
  'base-config-files': files('config_files_test.c'),
  'base-config-node-place': files('node_place_test.c'),
  'base-config-plugins': files('plugins_test.c'),
  'base-config-term': files('term_test.c'),
}
