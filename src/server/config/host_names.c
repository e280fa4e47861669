/* SPDX-License-Identifier: Apache-2.0 */
/* Names are resolved once, here, so that all listeners, listings and checks deal with numeric addresses only. */
#include "server/config/host_names.h"

#include "server/settings/settings.h"

#include <fnmatch.h>
#include <netdb.h>

/* A listener has one socket, so of several addresses the first of IPv4 counts. Returns `host` if there is none. */
static struct str resolve(struct arena *arena, struct str host)
{
    static const int families[] = {AF_INET, AF_INET6};
    char text[NI_MAXHOST];
    int rc = EAI_NONAME;

    host = arena_copy(arena, host);
    if (fnmatch("*([0-9.])", host.data, FNM_EXTMATCH) == 0 || strchr(host.data, ':'))
        return host;
    for (size_t i = 0; i < ARRAY_LEN(families) && rc != 0; i++) {
        const struct addrinfo wanted = {.ai_family = families[i], .ai_socktype = SOCK_STREAM};
        struct addrinfo *found;
        if (getaddrinfo(host.data, NULL, &wanted, &found) != 0)
            continue;
        rc = getnameinfo(found->ai_addr, found->ai_addrlen, text, sizeof text, NULL, 0,
                         NI_NUMERICHOST);
        freeaddrinfo(found);
    }
    return rc == 0 ? arena_copy(arena, str_from_c(text)) : host;
}

/* `value` is PORT or HOST:PORT. The host "auto" stands for all addresses. */
static struct str resolve_listener(struct arena *arena, struct str value)
{
    const char *colon = strrchr(value.data, ':');
    struct str host = str_of(value.data, colon ? (size_t)(colon - value.data) : 0);

    if (!colon)
        return value;
    if (str_equals(host, STR("auto")))
        return str_from_c(colon + 1);
    return arena_print(arena, "%s%s", resolve(arena, host).data, colon);
}

void host_names_resolve(struct config_items *items)
{
    for (size_t i = 0; i < items->count; i++) {
        struct config_item *item = &items->all[i];
        const struct setting_key *key = item->is_term ? setting_key_find(item->key) : NULL;
        if (key && key->type == SETTING_LISTENER)
            item->value = resolve_listener(&items->arena, item->value);
        else if (item->file[0] == '$' && str_equals(item->key, STR("tokkimq.address")))
            item->value = resolve(&items->arena, item->value);
    }
}
