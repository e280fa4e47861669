# SPDX-License-Identifier: Apache-2.0
# Files of io/: bytes in and out: loop, shards, mailboxes, sockets; the lists are explained in the root meson.build.

sources += files('accept_thread.c', 'block.c', 'busy.c', 'call.c', 'dial.c', 'http_client.c', 'http_connect.c', 'http_errors.c', 'http_proxy.c', 'input.c', 'listener.c', 'lookups.c', 'mailbox.c', 'proxy.c', 'proxy_facts.c', 'shard.c', 'socket_options.c', 'socket_place.c',
  'stream.c', 'timer.c', 'tls.c', 'tls_context.c',
  'tls_ca_cache.c', 'tls_certificates.c', 'tls_client.c', 'tls_der.c',
  'tls_downloads.c', 'tls_facts.c', 'tls_issuers.c', 'tls_list_files.c', 'tls_lists.c', 'tls_machine.c', 'tls_resumption.c', 'tls_revocation.c', 'tls_support.c', 'tls_trust_provider.c', 'tls_trust_store.c', 'websocket.c', 'websocket_deflate.c', 'websocket_handshake.c', 'websocket_send.c')

unit_tests += {
  'io-block': files('block_test.c'),
  'io-busy': files('busy_test.c'),
  'io-call': files('call_test.c'),
  'io-input': files('input_test.c'),
  'io-mailbox': files('mailbox_test.c'),
  'io-spin': files('spin_test.c'),
  'io-stream': files('stream_test.c'),
  'io-timer': files('timer_test.c'),
  'io-tls': files('tls_test.c'),
}
