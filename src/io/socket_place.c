/* SPDX-License-Identifier: Apache-2.0 */
/* A socket stays in the network namespace in which it was made. */
#include "io/socket_place.h"

#include "base/str.h"
#include "base/thread.h"

#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <sched.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

struct socket_request {
    const char *namespace_file;
    int family;
    int result; /* This is the socket, or -errno. */
};

static bool is_one_address(const char *address)
{
    return address && !str_has_word(STR("any 0.0.0.0 :: 0:0:0:0:0:0:0:0"), str_from_c(address));
}

struct socket_place socket_place_join(struct socket_place place, struct socket_place rest)
{
    return (struct socket_place){
        .address = is_one_address(place.address) ? place.address : rest.address,
        .device = place.device ? place.device : rest.device,
        .namespace_file = place.namespace_file ? place.namespace_file : rest.namespace_file,
    };
}

const char *socket_place_address(const struct socket_place *place, const char *own)
{
    if (!is_one_address(place->address))
        return own;
    if (strcmp(place->address, "loopback") != 0)
        return place->address;
    return own && strchr(own, ':') ? "::1" : "127.0.0.1";
}

static int open_here(int family)
{
    int fd = socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    return fd >= 0 ? fd : -errno;
}

static void *enter_and_open(void *context)
{
    struct socket_request *request = context;
    int file = open(request->namespace_file, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

    if (file >= 0 && setns(file, CLONE_NEWNET) == 0)
        request->result = open_here(request->family);
    else /* Callers take EINVAL for a malformed address. */
        request->result = errno == EINVAL ? -ENXIO : -errno;
    if (file >= 0)
        close(file);
    return NULL;
}

/* A new thread enters the namespace, because the caller's thread might not be allowed to return. */
static int open_in_namespace(const char *file, int family)
{
    struct socket_request request = {.namespace_file = file, .family = family};
    pthread_t thread;
    int rc = thread_start(&thread, "netns", enter_and_open, &request);

    if (rc != 0)
        return rc;
    pthread_join(thread, NULL);
    return request.result;
}

static int bind_to_device(int fd, const char *device)
{
    size_t len = strlen(device);

    if (len >= IFNAMSIZ)
        return -ENODEV; /* The kernel would cut the name short. */
    return setsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, device, (socklen_t)len) == 0 ? 0 : -errno;
}

int socket_place_open(const struct socket_place *place, int family)
{
    int fd = place && place->namespace_file ? open_in_namespace(place->namespace_file, family)
                                            : open_here(family);
    int rc = fd >= 0 && place && place->device ? bind_to_device(fd, place->device) : 0;

    if (rc == 0)
        return fd;
    close(fd);
    return rc;
}
