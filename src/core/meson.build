# SPDX-License-Identifier: Apache-2.0
# Files of core/: the broker model; the lists are explained in the root meson.build.

sources += files('compatibility.c', 'content.c', 'death.c', 'history.c', 'image.c', 'lane_key.c', 'long_key.c', 'memory_record.c', 'message.c', 'mqtt_names.c', 'message_copy.c', 'message_key.c', 'pace.c', 'receipt.c', 'record.c', 'refusal.c', 'stage.c', 'story.c', 'table.c', 'table_equals.c', 'table_number.c', 'table_text.c', 'table_write.c', 'validation.c')

unit_tests += {
  'core-content': files('content_test.c'),
  'core-death': files('death_test.c'),
  'core-history': files('history_test.c'),
  'core-stage': files('stage_test.c'),
  'core-pace': files('pace_test.c'),
  'core-message': files('message_test.c'),
  'core-message-key': files('message_key_test.c'),
  'core-table': files('table_test.c'),
  'core-table-equals': files('table_equals_test.c'),
  'core-table-text': files('table_text_test.c'),
  'core-table-write': files('table_write_test.c'),
}
