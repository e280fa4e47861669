/* SPDX-License-Identifier: Apache-2.0 */
/* Tells errors that pass by themselves from those that say something about a file. */
#ifndef TOKKI_BASE_SHORTAGE_H
#define TOKKI_BASE_SHORTAGE_H

#include <errno.h>

/* Does `rc` mean that the system has no descriptor, memory or thread at the moment? Then the same call may succeed later,
 * and its failure is never a sign of damage. */
static inline bool err_is_shortage(int rc)
{
    return rc == -EMFILE || rc == -ENFILE || rc == -ENOMEM || rc == -ENOBUFS || rc == -EAGAIN;
}

#endif
