# SPDX-License-Identifier: Apache-2.0
# Files of core/catalog/: all that is declared, as an immutable value; the lists are explained in the root meson.build.

sources += files('binding.c', 'catalog.c', 'command_codec.c', 'exchange.c', 'group.c',
  'journal.c', 'own.c', 'queue.c', 'queue_alter.c',
  'replicated.c', 'settings.c', 'stage_catalog.c', 'sweep.c')

unit_tests += {
  'core-catalog': files('catalog_test.c'),
  'core-catalog_journal': files('journal_test.c'),
  'core-catalog_history': files('journal_history_test.c'),
  'core-catalog_threads': files('catalog_threads_test.c'),
  'core-catalog_ephemeral': files('ephemeral_test.c'),
  'core-catalog_group': files('group_test.c'),
  'core-catalog_replicated': files('replicated_test.c'),
  'core-catalog_settings': files('settings_test.c'),
  'core-catalog_sweep': files('sweep_test.c'),
  'core-command_codec': files('command_codec_test.c'),
}
