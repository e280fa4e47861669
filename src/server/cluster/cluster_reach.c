/* SPDX-License-Identifier: Apache-2.0 */
/* Checks that two nodes can work together, which a join makes before it erases anything. */
#include "server/cluster/cluster_life_internal.h"

#include "base/err.h"

#include <stdio.h>
#include <string.h>

/* On a busy machine the first handshake may time out, because both sides derive their keys in it. */
#define DOOR_TRIES 2U

int life_compare_cookies(const struct cluster_life *life, const char *name,
                         char error[NEIGHBOUR_ERROR_MAX])
{
    const struct neighbour neighbour = {.name = name};
    const struct neighbour_request request = {"GET", "/api/node/cookie-hash", NULL, ASK_MS};
    struct neighbour_reply reply;
    char ours[COOKIE_HASH_MAX];
    const char *theirs;
    bool do_differ;

    neighbour_ask(life->neighbours, &neighbour, &request, &reply);
    theirs = json_string_value(json_object_get(reply.body, "value"));
    cookie_hash(life->cookie, ours);
    do_differ = theirs && ours[0] != '\0' && strcmp(theirs, ours) != 0;
    json_decref(reply.body);
    if (!do_differ)
        return 0;
    (void)snprintf(error, NEIGHBOUR_ERROR_MAX, NEIGHBOUR_OTHER_COOKIE);
    return ERR_REFUSED;
}

int life_try_door(const struct cluster_life *life, const struct neighbour *other,
                  char error[NEIGHBOUR_ERROR_MAX])
{
    const struct neighbour_request request = {"GET", "/api/cluster/roll", NULL, ASK_MS};
    struct neighbour_reply reply = {0};
    enum sighting seen;

    for (uint32_t i = 0; i < DOOR_TRIES && reply.status == 0; i++)
        neighbour_ask_at_door(life->neighbours, other, &request, &reply);
    seen = sighting_of(other->name, reply.body);
    json_decref(reply.body);
    if (seen != SIGHTING_SILENT)
        return 0;
    (void)snprintf(error, NEIGHBOUR_ERROR_MAX, "%s",
                   neighbour_has_done(&reply) ? "another node answers there" : reply.error);
    return ERR_REFUSED;
}
