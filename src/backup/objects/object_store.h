/* SPDX-License-Identifier: Apache-2.0 */
/* An object store holds named byte strings, each written atomically. It is a prefix in an S3 bucket, or a directory. */
#ifndef TOKKI_BACKUP_OBJECTS_OBJECT_STORE_H
#define TOKKI_BACKUP_OBJECTS_OBJECT_STORE_H

#include "backup/failure.h"
#include "backup/objects/patience.h"
#include "backup/settings.h"
#include "base/escape.h"
#include "io/http_signed.h"

#define OBJECT_BYTES_MAX (256U << 20)
#define PLACE_BYTES_MAX 1000U

/* It changes whenever the object's bytes do. An empty one stands for a missing object. */
struct object_version {
    char text[HTTP_ETAG_MAX];
};

#define OBJECT_BYTES_UNKNOWN UINT64_MAX

/* What a listing says about an object. */
struct object_facts {
    uint64_t modified_s; /* by the store's clock */
    uint64_t bytes;      /* or OBJECT_BYTES_UNKNOWN */
    bool is_archived;    /* The object's storage class cannot be read at once. */
};

typedef void object_listed_fn(void *context, struct str name, struct object_facts facts);

/* Implementations embed it first. All calls block, and any number of threads may make them. -ENOENT means a missing object,
 * and nothing else. -EACCES means that the store does not allow the call. -ENOMEDIUM means that the object is archived. */
struct object_store {
    /* `*out` is the caller's (str_free). `version` may be NULL. */
    int (*get)(struct object_store *store, const char *name, struct str *out,
               struct object_version *version, struct backup_failure *failure);
    /* The object is durable when this returns 0. After an error it may or may not have been written.
     * ERR_EXISTS: `expected` is not NULL, and the object has another version, perhaps from a retry within this call. */
    int (*put)(struct object_store *store, const char *name, struct str bytes,
               const struct object_version *expected, struct backup_failure *failure);
    /* Removing a missing object is no error. */
    int (*remove)(struct object_store *store, const char *name, struct backup_failure *failure);
    int (*list)(struct object_store *store, object_listed_fn *each, void *context,
                struct backup_failure *failure);
    void (*free)(struct object_store *store);

    /* S3 sets this when a call succeeds. Later calls then outlast a fault of about a minute, since giving up would waste the
     * job's work. Removals and writes of empty objects never wait that long. A caller clears it when a new job begins. */
    _Atomic bool has_progress;
    _Atomic bool is_hurried; /* While the caller has set this, no call waits that long. */
};

/* Large objects are refused if they would leave less than `reserve_bytes` free. */
struct object_store *directory_store_new(const char *path, uint64_t reserve_bytes,
                                         struct patience patience);

static inline bool place_is_s3(const char *place)
{
    return str_starts_with(str_from_c(place), STR("s3://"));
}

/* An @ in an address of S3 would be that of credentials, which must not get into the log. */
static inline bool place_is_valid(struct str place)
{
    bool is_s3 = str_starts_with(place, STR("s3://")) && !memchr(place.data, '@', place.len);

    return (is_s3 || str_starts_with(place, STR("/"))) && place.len <= PLACE_BYTES_MAX &&
           !escape_is_needed(place);
}

/* It sends no request yet, and borrows the settings' texts. ERR_USAGE: the place or the settings are wrong. */
MUST_CHECK int s3_store_new(const char *place, const struct s3_settings *settings,
                            struct patience patience, struct object_store **out,
                            struct backup_failure *failure);

#endif
