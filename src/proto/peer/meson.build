# SPDX-License-Identifier: Apache-2.0
# Files of proto/peer/: links between the nodes of a cluster; the lists are explained in the root meson.build.

sources += files('absence.c', 'skipped_queues.c', 'repeats.c')
sources += files('client.c', 'client_queues.c', 'ephemeral_copies.c', 'ephemeral_links.c', 'frames.c', 'full_shares.c', 'handshake.c',
  'homes.c', 'link.c', 'link_message.c', 'outstanding.c', 'peers.c', 'questions.c', 'replication.c', 'server.c',
  'server_publishes.c',
  'server_questions.c', 'transit.c', 'transactions.c', 'usage_reports.c')

unit_tests += {
  'peer-frames': files('frames_test.c'),
  'peer-nodes': files('peer_test.c'),
}
