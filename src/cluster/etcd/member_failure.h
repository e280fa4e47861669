/* SPDX-License-Identifier: Apache-2.0 */
/* For member.c only: why etcd exited, read from its output. */
#ifndef TOKKI_CLUSTER_MEMBER_FAILURE_H
#define TOKKI_CLUSTER_MEMBER_FAILURE_H

#include "base/str.h"
#include "cluster/etcd/member.h"

/* Copies the first fatal error in `lines` to `cause`, unless `cause` holds one already. */
void member_find_cause(struct str lines, char cause[MEMBER_CAUSE_MAX]);
bool member_lacked_room(const char *cause);
/* Would new data files help? They do not when the machine is at fault, as with a full disk.
 * `status` is the result of waitpid, or -errno. */
bool member_blames_files(int status, const char *cause);

#endif
