# SPDX-License-Identifier: Apache-2.0
# Files of core/amqp10/: the message format of AMQP 1.0; the lists are explained in the root meson.build.

sources += files('annotate.c', 'annotations.c', 'data_sections.c', 'death_times.c', 'deaths.c', 'fields.c',
                 'from_sections.c', 'plugin_headers.c', 'private.c', 'read.c', 'sections.c', 'sql_lex.c', 'sql_parse.c',
                 'sql_run.c', 'sql_wide.c', 'to_sections.c', 'write.c', 'exact_time.c')

unit_tests += {
  'core-amqp10-convert': files('convert_test.c'),
  'core-amqp10-sql': files('sql_test.c'),
}
