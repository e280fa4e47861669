# SPDX-License-Identifier: Apache-2.0
# Files of core/recovery/: from records to state; the lists are explained in the root meson.build.

sources += files('applied_entry.c', 'doubt.c', 'dropped_write.c', 'key_records.c', 'marks.c', 'mend.c', 'past_records.c', 'queue_model.c', 'recovery.c', 'restore.c', 'state.c')

unit_tests += {
  'core-recovery': files('recovery_test.c'),
  'core-recovery-mend': files('mend_test.c'),
  'core-recovery-transaction': files('transaction_test.c'),
}
