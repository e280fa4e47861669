/* SPDX-License-Identifier: Apache-2.0 */
/* The caller's thread compresses and encrypts, so that a backup takes about one core at most. */
#include "backup/repository/sender.h"

#include "backup/owner.h"
#include "base/thread.h"

static void *send_object(void *context)
{
    struct sending *slot = context;

    slot->rc = slot->store->put(slot->store, slot->name, slot->sealed, NULL, &slot->failure);
    return NULL;
}

static int await_slot(struct object_sender *sender, struct sending *slot, int rc,
                      struct backup_failure *failure)
{
    if (slot->has_thread)
        pthread_join(slot->thread, NULL);
    if (slot->rc == 0)
        sender->progress->written_bytes += slot->sealed.len;
    else if (rc == 0)
        rc = backup_fail(failure, slot->rc, "%s", slot->failure.text);
    str_free(slot->sealed);
    *slot = (struct sending){0};
    return rc;
}

int sender_add(struct object_sender *sender, struct str plain, struct backup_range *range,
               struct backup_failure *failure)
{
    struct sending *slot = &sender->slots[sender->next++ % SENDER_SLOTS];
    int rc = await_slot(sender, slot, 0, failure);

    range->object = (struct object_id){sender->number, backup_random_id()};
    if (rc == 0)
        rc = envelope_seal(&sender->repository->key,
                           object_name(OBJECT_DATA, range->object, slot->name), plain,
                           &slot->sealed, failure);
    if (rc != 0)
        return rc;
    range->stored_bytes = slot->sealed.len;
    slot->store = sender->repository->store;
    slot->has_thread = thread_start(&slot->thread, "backup-send", send_object, slot) == 0;
    if (!slot->has_thread)
        (void)send_object(slot);
    return 0;
}

int sender_finish(struct object_sender *sender, int rc, struct backup_failure *failure)
{
    for (size_t i = 0; i < SENDER_SLOTS; i++)
        rc = await_slot(sender, &sender->slots[i], rc, failure);
    return rc;
}
