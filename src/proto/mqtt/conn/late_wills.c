/* SPDX-License-Identifier: Apache-2.0 */
/* Limits the memory of late wills, and the rate of their attempts. */
#include "proto/mqtt/conn/late_wills.h"

#include "base/mem.h"
#include "broker/metadata/agreed.h"
#include "broker/state/drops.h"
#include "proto/mqtt/store/quota.h"

#define RETRY_MS 250U
/* The late wills of a shard take turns, so that it makes one attempt in this time at most. */
#define ATTEMPT_MS 2U
/* The vhosts of a node share this limit (quota.h). */
#define LATE_BYTES_MAX (UINT64_C(16) * 1024 * 1024)
#define OVERHEAD_BYTES 512U

void mqtt_late_will_release(struct mqtt_session *session)
{
    struct mqtt_service *service = session->shard->service;

    if (session->late_will_bytes == 0)
        return;
    service->late_will_bytes -= session->late_will_bytes;
    mqtt_usage_of(service, session->vhost)->late_will_bytes -= session->late_will_bytes;
    session->shard->late_wills--;
    session->late_will_bytes = 0;
}

static bool take_room(struct mqtt_session *session, size_t rest_bytes)
{
    struct mqtt_service *service = session->shard->service;
    struct mqtt_usage *usage = mqtt_usage_of(service, session->vhost);
    size_t bytes = OVERHEAD_BYTES + session->item.key.len + session->record.will_id.len +
                   session->record.will.len + rest_bytes;

    if (session->late_will_bytes > 0)
        return true;
    /* The limit does not apply while the node stops, because all wills come at once and must be stored. */
    if (!session->shard->broker->shard->stopping &&
        !mqtt_quota_allows(service->node, usage->late_will_bytes + bytes,
                           service->late_will_bytes + bytes, LATE_BYTES_MAX))
        return false;
    service->late_will_bytes += bytes;
    usage->late_will_bytes += bytes;
    session->shard->late_wills++;
    session->late_will_bytes = bytes;
    return true;
}

static void give_up(struct mqtt_session *session, const char *why)
{
    drops_note(session->shard->broker->node, DROP_MQTT_WILL, session->vhost->name, str_from_c(why));
    mqtt_session_drop_will(session);
}

static void keep(struct mqtt_session *session, const struct will_rest *rest)
{
    struct str packed = will_rest_pack(rest);

    session->is_dirty |= !str_equals(packed, session->record.will_rest);
    str_free(session->record.will_rest);
    session->record.will_rest = packed;
    if (take_room(session, packed.len))
        session->will_retry_ms = session->shard->broker->shard->now_ms +
                                 MAX(RETRY_MS, (uint64_t)session->shard->late_wills * ATTEMPT_MS);
    else
        give_up(session, "too many wills wait for nodes that are down");
}

/* Once the client has reconnected, its will would be false, and could arrive after the client's newer messages. */
void mqtt_late_will_keep(struct mqtt_session *session, struct will_rest rest)
{
    if (will_rest_is_empty(&rest))
        mqtt_session_drop_will(session);
    else if (session->next)
        give_up(session, "its client came back while a node was down");
    else
        keep(session, &rest);
    mem_free(rest.queues);
}

/* A node that was cut off must first learn whether the client has connected to another one. */
bool mqtt_late_will_waits(const struct mqtt_session *session)
{
    const struct broker_shard *here = session->shard->broker;

    return here->shard->now_ms < session->will_retry_ms || here->shard->stopping ||
           agreed_may_be_outdated(here);
}

void mqtt_late_will_plan(struct mqtt_session *session)
{
    uint64_t now_ms = session->shard->broker->shard->now_ms;

    mqtt_session_wake_in(session, session->will_retry_ms > now_ms ? session->will_retry_ms - now_ms
                                                                  : RETRY_MS);
}
