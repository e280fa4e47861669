/* SPDX-License-Identifier: Apache-2.0 */
/* Recognizes the queue names that proto/mqtt/conn/queues.c makes. */
#include "core/mqtt_names.h"

bool mqtt_names_queue_of_qos(struct str name, unsigned qos)
{
    const char suffix[] = {'q', 'o', 's', (char)('0' + qos)};
    size_t end;

    if (!text_skip(&name, STR(MQTT_QUEUE_PREFIX)) || str_starts_with(name, STR(MQTT_SHARE_PREFIX)))
        return false;
    end = name.len;
    while (end > 0 && name.data[end - 1] >= '0' && name.data[end - 1] <= '9')
        end--;
    end = end > 0 && name.data[end - 1] == '-' ? end - 1 : name.len;
    return end >= sizeof suffix &&
           memcmp(name.data + end - sizeof suffix, suffix, sizeof suffix) == 0;
}

/* This search runs for each delivered dead letter, and memmem alone builds a table in each call. The loop has no branch, so
 * compilers vectorize it. */
bool mqtt_names_may_be_private(struct str encoded)
{
    uint8_t has_letters = 0;

    for (size_t i = 2; i < encoded.len; i++)
        has_letters |= (uint8_t)((encoded.data[i - 2] == 'm') & (encoded.data[i - 1] == 'q') &
                                 (encoded.data[i] == 't'));
    return has_letters &&
           memmem(encoded.data, encoded.len, MQTT_HEADER_PREFIX.data, MQTT_HEADER_PREFIX.len);
}
