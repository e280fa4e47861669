/* SPDX-License-Identifier: Apache-2.0 */
/* The tool runs on the node's machine, so it asks the system itself for the interfaces. */
#include "tools/ctl/node/machine.h"

#include "tools/ctl/client/ask.h"
#include "tools/ctl/node/status.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netpacket/packet.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- interfaces ---- */

/* "running,loopback,up", as Erlang calls them. */
static json_t *flags_text(unsigned flags)
{
    static const struct {
        unsigned flag;
        const char *name;
    } names[] = {{IFF_UP, "up"},
                 {IFF_BROADCAST, "broadcast"},
                 {IFF_LOOPBACK, "loopback"},
                 {IFF_POINTOPOINT, "pointtopoint"},
                 {IFF_RUNNING, "running"},
                 {IFF_MULTICAST, "multicast"}};
    char text[100] = "";
    size_t len = 0;

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (flags & names[i].flag)
            len += (size_t)snprintf(text + len, sizeof text - len, "%s%s", len ? ", " : "",
                                    names[i].name);
    return json_string(text);
}

static bool address_text(const struct sockaddr *address, char *text, size_t cap)
{
    const void *bytes = NULL;

    if (address && address->sa_family == AF_INET)
        bytes = &((const struct sockaddr_in *)(const void *)address)->sin_addr;
    else if (address && address->sa_family == AF_INET6)
        bytes = &((const struct sockaddr_in6 *)(const void *)address)->sin6_addr;
    return bytes && inet_ntop(address->sa_family, bytes, text, (socklen_t)cap);
}

/* One name may have several values. */
static void add(json_t *interface, const char *name, const char *value)
{
    json_t *values = json_object_get(interface, name);

    if (!values) {
        values = json_array();
        json_object_set_new(interface, name, values);
    }
    json_array_append_new(values, json_string(value));
}

static void add_hardware(json_t *interface, const struct sockaddr_ll *address)
{
    char text[3 * sizeof address->sll_addr + 1] = "";
    size_t len = 0;

    for (size_t i = 0; i < address->sll_halen && i < sizeof address->sll_addr; i++)
        len += (size_t)snprintf(text + len, sizeof text - len, "%s%X", i > 0 ? ":" : "",
                                address->sll_addr[i]);
    if (text[0])
        add(interface, "hwaddr", text);
}

static json_t *describe_interfaces(const struct ifaddrs *each)
{
    json_t *interfaces = json_object();
    char text[INET6_ADDRSTRLEN];

    for (; each; each = each->ifa_next) {
        json_t *interface = json_object_get(interfaces, each->ifa_name);
        if (!interface) {
            interface = json_pack("{s:o}", "flags", flags_text(each->ifa_flags));
            json_object_set_new(interfaces, each->ifa_name, interface);
        }
        if (address_text(each->ifa_addr, text, sizeof text))
            add(interface, "addr", text);
        else if (each->ifa_addr && each->ifa_addr->sa_family == AF_PACKET)
            add_hardware(interface, (const struct sockaddr_ll *)(const void *)each->ifa_addr);
        if (address_text(each->ifa_netmask, text, sizeof text))
            add(interface, "netmask", text);
        if ((each->ifa_flags & IFF_BROADCAST) &&
            address_text(each->ifa_broadaddr, text, sizeof text))
            add(interface, "broadaddr", text);
    }
    return interfaces;
}

static void print_interface(const char *name, const json_t *interface)
{
    const char *key;
    const json_t *value;
    const json_t *each;
    size_t i;

    printf(isatty(STDOUT_FILENO) ? "\033[1mInterface %s\033[0m\n\n" : "Interface %s\n\n", name);
    json_object_foreach((json_t *)(uintptr_t)interface, key, value)
    {
        if (json_is_string(value))
            printf("%s: %s\n", key, json_string_value(value));
        json_array_foreach(value, i, each) printf("%s: %s\n", key, json_string_value(each));
    }
    putchar('\n');
}

int list_interfaces(struct invocation *invocation, const struct command *command)
{
    struct ifaddrs *found;
    json_t *answer;
    const char *name;
    const json_t *interface;
    int code = invocation_option(invocation, "offline") ? EXIT_SUCCESS
                                                        : begin_command(invocation, command);

    if (code != EXIT_SUCCESS)
        return code;
    if (getifaddrs(&found) != 0) {
        perror("Error");
        return EXIT_UNAVAILABLE;
    }
    answer = json_pack("{s:s, s:o}", "result", "ok", "interfaces", describe_interfaces(found));
    freeifaddrs(found);
    if (!print_as_data(invocation, answer))
        json_object_foreach(json_object_get(answer, "interfaces"), name, interface)
            print_interface(name, interface);
    json_decref(answer);
    return EXIT_SUCCESS;
}

/* ---- the command line ---- */

/* "--port 5673" and "--port=5673" are {port,["5673"]}, as Erlang tells of its own. */
static void print_arguments(const json_t *arguments)
{
    const json_t *each;
    size_t i;
    bool is_open = false;

    putchar('[');
    json_array_foreach(arguments, i, each)
    {
        const char *text = json_string_value(each);
        bool is_option = text[0] == '-';
        int len = (int)strcspn(text, "=");
        if (is_option || !is_open)
            printf("%s{'%.*s',[", is_open ? "]},\n " : "",
                   is_option ? len - (text[1] == '-') - 1 : 5,
                   is_option ? text + 1 + (text[1] == '-') : "extra");
        if (!is_option || text[len] == '=')
            printf("\"%s\"", is_option ? text + len + 1 : text);
        is_open = true;
    }
    puts(is_open ? "]}]" : "]");
}

int show_command_line(struct invocation *invocation, const struct command *command)
{
    json_t *arguments;
    int code = ask_node(invocation, command, &arguments);

    if (code != EXIT_SUCCESS)
        return code;
    if (invocation->format == FORMAT_ERLANG || !print_as_data(invocation, arguments))
        print_arguments(arguments);
    json_decref(arguments);
    return EXIT_SUCCESS;
}
