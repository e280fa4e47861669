/* SPDX-License-Identifier: Apache-2.0 */
/* Translates topics and keys of any length, as topic.h does for short ones. The results are on the heap. */
#ifndef TOKKI_MQTT_LONG_TOPIC_H
#define TOKKI_MQTT_LONG_TOPIC_H

#include "base/str.h"

MUST_CHECK struct str mqtt_new_key(struct str topic, bool sparkplug);
/* The result is not checked, so it may not be a valid topic. */
MUST_CHECK struct str mqtt_new_topic(struct str key, bool sparkplug);
/* Returns the topic with a slash for each dot that separates levels. */
MUST_CHECK struct str mqtt_new_topic_with_slashes(struct str topic, bool sparkplug);

#endif
