# SPDX-License-Identifier: Apache-2.0
# Files of core/stream/: the queue type stream; the lists are explained in the root meson.build.

sources += files('bypass.c', 'change.c', 'client_chunk.c', 'copying.c', 'cursor.c', 'deliver.c', 'files.c', 'group.c', 'host.c', 'publish.c', 'raw_entry.c', 'reader.c', 'replay.c', 'senders.c', 'sharing.c', 'state.c', 'stream.c', 'tape.c', 'tracking.c', 'transaction.c')

unit_tests += {
  'core-stream-senders': files('senders_test.c'),
  'core-stream-tape': files('tape_test.c'),
  'core-stream-tracking': files('tracking_test.c'),
}
