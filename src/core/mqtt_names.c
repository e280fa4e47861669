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
