/* SPDX-License-Identifier: Apache-2.0 */
/* How etcd is called. */
#ifndef TOKKI_CLUSTER_MEMBER_COMMAND_H
#define TOKKI_CLUSTER_MEMBER_COMMAND_H

#include "base/arena.h"
#include "cluster/etcd/member.h"

#include <limits.h>

/* Below the member's own directory. */
#define MEMBER_DATA "data"
/* Of etcd's database: the most that its authors support, as a full one takes no change at all. */
#define MEMBER_QUOTA_BYTES (8ULL << 30)
#define MEMBER_WORDS_MAX 48U

/* Looks for etcd beside this program, on the PATH, and where Debian has it. */
MUST_CHECK bool member_find_program(char path[PATH_MAX]);

/* The program and its arguments, NULL behind the last; all in `arena`. `directory` is the member's own. */
MUST_CHECK char **member_command(struct arena *arena, const char *program,
                                 const struct member_setup *setup, const char *directory);
/* Fills `out` with `command` and the flags that etcd of this version needs. */
void member_command_for(char *const *command, uint32_t version, char *out[MEMBER_WORDS_MAX]);

#define MEMBER_VERSION(major, minor) ((major)*1000U + (minor))
/* The version in the output of "etcd --version"; 0: it names none. */
uint32_t member_parse_version(const char *output);
/* Runs the program to learn its version; 0: unknown. */
uint32_t member_program_version(char *program, char *const environment[]);

#endif
