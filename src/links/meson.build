# SPDX-License-Identifier: Apache-2.0
# Files of links/: shovels and federation; the lists are explained in the root meson.build.

sources += files(
  'address.c',
  'amqp_client.c',
  'amqp_client_login.c',
  'binding_mirror.c',
  'bridge.c',
  'bridges.c',
  'component.c',
  'definition.c',
  'end.c',
  'end_http.c',
  'end_local.c',
  'end_local_requests.c',
  'end_remote.c',
  'exchange_link.c',
  'federation.c',
  'host.c',
  'mover.c',
  'plans.c',
  'queue_link.c',
  'rewrite.c',
  'shovel.c',
  'static_shovels.c',
  'stream_offset.c',
  'webhook.c',
)
