/* SPDX-License-Identifier: Apache-2.0 */
/* An address is tried with a socket that is bound and never listens. */
#include "server/node/listener_check.h"

#include "base/err.h"
#include "base/mem.h"
#include "io/listener.h"
#include "io/tls_trust_store.h"

#include <errno.h>
#include <unistd.h>

struct seen_listener {
    const char *what;
    const char *address;
    uint16_t port;
};

/* Does a listener on `a` take the port on `b`, too? */
static bool covers(const char *a, const char *b)
{
    if (!a || strcmp(a, "::") == 0) /* such a socket takes both families */
        return true;
    return b && (strcmp(a, b) == 0 || (strcmp(a, "0.0.0.0") == 0 && !strchr(b, ':')));
}

static void check_address(struct listener_check *check, const struct seen_listener *listener,
                          const struct socket_place *place)
{
    /* Only a privileged port is tried itself, because the process may lack the right to it. */
    uint16_t tried = listener->port < IPPORT_RESERVED ? listener->port : 0;
    uint16_t taken;
    int fd;
    int rc = listener_open_socket(listener->address, tried, place, &fd, &taken);

    if (rc == 0)
        close(fd);
    else if (rc == -EINVAL)
        lines_add(check->errors, "%s: '%s' is not an IP address", listener->what,
                  listener->address);
    else if (rc != -EADDRINUSE)
        lines_add(check->errors, "%s: cannot listen on %s:%u: %s", listener->what,
                  listener->address ? listener->address : "*", listener->port, err_text(rc));
}

void listener_check_add(struct listener_check *check, const char *what, const char *address,
                        uint16_t port, const struct socket_place *place,
                        const struct tls_settings *tls, const struct trust_store *trust_store)
{
    const struct seen_listener listener = {what, address, port};
    struct tls_context *context = NULL;
    char error[TLS_ERROR_MAX];

    check_address(check, &listener, place);
    if (tls && tls_context_new_trusting(tls, trust_store, &context, error) != 0)
        lines_add(check->errors, "%s: %s", what, error);
    tls_context_free(context);
    if (place && (place->device || place->namespace_file))
        return; /* Another device or namespace may have the same port. */
    for (uint32_t i = 0; port != 0 && i < check->seen.count; i++) {
        const struct seen_listener *other = RING_AT(&check->seen, struct seen_listener, i);
        if (other->port == port &&
            (covers(other->address, address) || covers(address, other->address)))
            lines_add(check->errors, "port %u is set both for %s and for %s", port, other->what,
                      what);
    }
    listener_check_reserve(check, what, address, port);
}

void listener_check_reserve(struct listener_check *check, const char *what, const char *address,
                            uint16_t port)
{
    *RING_PUSH(&check->seen, struct seen_listener) = (struct seen_listener){what, address, port};
}

void listener_check_fini(struct listener_check *check)
{
    mem_free(check->seen.items);
}
