# SPDX-License-Identifier: Apache-2.0
# Files of backup/: backups of a running node, and what is made of them; the lists are explained in the root meson.build.

sources += files(
  'backup.c',
  'contents.c',
  'copy.c',
  'damage.c',
  'directory.c',
  'failure.c',
  'leaders.c',
  'manifest.c',
  'plan.c',
  'reading.c',
  'rescue.c',
  'rescue_file.c',
  'restore.c',
  'take.c',
  'view.c',
)

unit_tests += {
  'backup-leaders': files('leaders_test.c'),
}
