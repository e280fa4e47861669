# SPDX-License-Identifier: Apache-2.0
# Files of cluster/replica/: queues with copies on several nodes; the lists are explained in the root meson.build.

sources += files('control.c', 'election.c', 'feed.c', 'follower.c', 'handover.c', 'host.c', 'leader.c', 'marks.c', 'match.c',
  'members.c', 'replica.c', 'replicated_queue.c', 'stream_copy.c')
sources += files('consumer_claims.c', 'undelivered.c', 'window.c')
sources += files('cache_hints.c')
sources += files('key_notes.c', 'numbered.c', 'receipt_notes.c', 'restores.c')
sources += files('ending.c', 'history.c', 'rescue.c', 'stall.c', 'survey.c')

unit_tests += {
  'cluster-replica-stall': files('stall_test.c'),
}
