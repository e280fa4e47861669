# SPDX-License-Identifier: Apache-2.0
# Files of proto/amqp091/: AMQP 0-9-1; the lists are explained in the root meson.build.

sources += files('assembly.c', 'channel.c', 'channel_lookup.c', 'channel_parking.c', 'codec.c', 'conn.c', 'conn_departed.c', 'conn_flow.c', 'conn_input.c',
  'conn_log.c', 'conn_move.c', 'deliver.c', 'describe.c', 'handshake.c', 'methods.gen.c',
  'methods_basic.c', 'methods_exchange.c', 'methods_queue.c', 'publish.c', 'publish_in_place.c', 'transaction.c',
  'uri.c')

unit_tests += {'amqp091-codec': files('codec_test.c'), 'amqp091-uri': files('uri_test.c')}
