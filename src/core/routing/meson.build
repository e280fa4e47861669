# SPDX-License-Identifier: Apache-2.0
# Files of core/routing/: exchange types and routing; the lists are explained in the root meson.build.

sources += files('choice.c', 'choice_list.c', 'choose.c', 'dest_set.c', 'direct.c', 'exchange.c', 'explain.c', 'fanout.c',
                 'headers.c', 'hops.c', 'jms_selector.c', 'jms_topic.c', 'memory_chain.c', 'route.c', 'topic.c', 'topic_walk.c')

unit_tests += {
  'core-choose': files('choose_test.c'),
  'core-dest_set': files('dest_set_test.c'),
  'core-explain': files('explain_test.c'),
  'core-headers': files('headers_test.c'),
  'core-route': files('route_test.c'),
  'core-topic': files('topic_test.c'),
}
