/* SPDX-License-Identifier: Apache-2.0 */
/* How a caller interrupts slow calls, such as those of an object store. */
#ifndef TOKKI_BACKUP_OBJECTS_PATIENCE_H
#define TOKKI_BACKUP_OBJECTS_PATIENCE_H

#include <stdatomic.h>
#include <stdint.h>

/* Slow calls ask this about once a second, on their own thread, and end with ERR_STOPPED if it returns false. */
struct patience {
    bool (*goes_on)(void *context); /* may be NULL */
    void *context;
};

static inline bool patience_lasts(const struct patience *patience)
{
    return !patience->goes_on || patience->goes_on(patience->context);
}

/* Both borrow their argument. The time is that of clock_mono_ms. */
struct patience patience_until(uint64_t *until_ms);
struct patience patience_unless(_Atomic bool *must_stop);

#endif
