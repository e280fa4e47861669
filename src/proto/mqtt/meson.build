# SPDX-License-Identifier: Apache-2.0
# Files of proto/mqtt/; the lists are explained in the root meson.build.

sources += files('acks.c', 'aliases.c', 'codec_read.c', 'codec_write.c', 'conn.c', 'connect.c', 'delivery.c',
  'describe.c', 'filters.c', 'flights.c', 'id_set.c', 'login.c', 'mapping.c', 'message.c', 'outbox.c', 'output.c',
  'properties.c', 'publish.c', 'qos2.c', 'queues.c', 'quota.c', 'repeats.c', 'request.c',
  'retained.c', 'retained_index.c', 'service.c',
  'session.c', 'session_record.c', 'session_steps.c', 'shared.c', 'subscribe.c', 'sys.c', 'topic.c', 'will.c')

unit_tests += {
  'mqtt-filters': files('filters_test.c'),
  'mqtt-flights': files('flights_test.c'),
  'mqtt-retained-index': files('retained_index_test.c'),
}
