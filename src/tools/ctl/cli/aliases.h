/* SPDX-License-Identifier: Apache-2.0 */
/* Command aliases. Their file has lines such as "lq = list_queues name messages". */
#ifndef TOKKI_MAIN_CTL_ALIASES_H
#define TOKKI_MAIN_CTL_ALIASES_H

/* Returns a copy of `argv` in which the words of its alias stand for argv[at], and sets `*argc`. The caller frees it with
 * mem_free. Returns NULL if --aliases-file or $RABBITMQ_CLI_ALIASES_FILE names no file that has this alias. */
char **aliases_expand(int *argc, char **argv, int at);

#endif
