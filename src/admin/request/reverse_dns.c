/* SPDX-License-Identifier: Apache-2.0 */
/* A request waits only briefly for all its names together. Those that come later are in the next listing. */
#include "admin/request/reverse_dns.h"

#include "base/mem.h"
#include "broker/state/node.h"

#include <netdb.h>

#define KEEP_MS 300000U
#define WAIT_MS 500U

static void *copy_name(void *name)
{
    return (void *)(uintptr_t)str_dup(str_from_c(name)).data;
}

static void *find_name(struct lookup_task *task)
{
    struct addrinfo *address;
    char name[NI_MAXHOST];
    int rc;

    task->keep_ms = KEEP_MS;
    if (getaddrinfo(task->key, NULL, &(struct addrinfo){.ai_flags = AI_NUMERICHOST}, &address) != 0)
        return NULL;
    rc = getnameinfo(address->ai_addr, address->ai_addrlen, name, sizeof name, NULL, 0, 0);
    freeaddrinfo(address);
    return rc == 0 ? copy_name(name) : NULL;
}

struct lookups *reverse_dns_new(void)
{
    return lookups_new(&(struct lookup_rules){
        .thread_name = "reverse-dns", .fetch = find_name, .copy = copy_name, .free = mem_free});
}

json_t *reverse_dns_name(const struct request *request, const char *address)
{
    const struct lookup_wait wait = {request->began_ms, request->began_ms + WAIT_MS};
    void *name = NULL;
    json_t *json;

    if (request->host_names && request->node->settings.shows_host_names)
        (void)lookups_get(request->host_names, address, wait, &name);
    json = name ? json_string(name) : NULL;
    mem_free(name);
    return json ? json : json_string(address);
}
