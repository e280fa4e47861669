# SPDX-License-Identifier: Apache-2.0
# Files of proto/amqp10/: AMQP 1.0; the lists are explained in the root meson.build.

sources += files(
  'address.c',
  'attach.c',
  'attach_answer.c',
  'attach_node.c',
  'conn.c',
  'describe.c',
  'engine.c',
  'engine_link.c',
  'filter.c',
  'frame.c',
  'handshake.c',
  'incoming.c',
  'incoming_credit.c',
  'link.c',
  'management.c',
  'management_queues.c',
  'management_routing.c',
  'module.c',
  'outgoing.c',
  'outgoing_flow.c',
  'outgoing_settle.c',
  'partial.c',
  'progress.c',
  'send.c',
  'session.c',
  'unsettled.c',
)

unit_tests += {
  'proto-amqp10-unsettled': files('unsettled_test.c'),
}
