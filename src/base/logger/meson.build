# SPDX-License-Identifier: Apache-2.0
# Files of base/logger/: where the log goes; the lists are explained in the root meson.build.

sources += files('audit.c', 'audit_memory.c', 'date.c', 'file.c', 'format.c', 'levels.c', 'log.c', 'logger.c',
                 'output.c', 'queue.c', 'repeats.c', 'journal.c', 'syslog.c')

unit_tests += {
  'base-logger-date': files('date_test.c'),
  'base-logger-file': files('file_test.c'),
  'base-logger-format': files('format_test.c'),
  'base-logger': files('logger_test.c'),
}
