/* SPDX-License-Identifier: Apache-2.0 */
/* RabbitMQ's tools: one program here, which knows the commands of the name that it is called by. */
#ifndef TOKKI_MAIN_CTL_TOOLS_H
#define TOKKI_MAIN_CTL_TOOLS_H

/* As bits: a command may belong to several. */
enum tool {
    TOOL_CTL = 1 << 0,
    TOOL_DIAGNOSTICS = 1 << 1,
    TOOL_PLUGINS = 1 << 2,
    TOOL_QUEUES = 1 << 3,
    TOOL_STREAMS = 1 << 4,
    TOOL_UPGRADE = 1 << 5,
    TOOL_TOKKI = 1 << 6, /* commands that only tokkictl has */
};
#define TOOL_ALL 127U

/* The tools that a program of this name is: one, or for tokkictl all. */
unsigned tools_of(const char *program);

#endif
