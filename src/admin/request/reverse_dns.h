/* SPDX-License-Identifier: Apache-2.0 */
/* With reverse_dns_lookups, listings show host names. No client's connection ever waits for a name server. */
#ifndef TOKKI_ADMIN_REVERSE_DNS_H
#define TOKKI_ADMIN_REVERSE_DNS_H

#include "admin/request/request.h"
#include "io/lookups.h"

/* Makes the cache for request.host_names. */
struct lookups *reverse_dns_new(void);
/* Returns the name of the IP address as a new string, or the address itself if no name is wanted or known. */
json_t *reverse_dns_name(const struct request *request, const char *address);

#endif
