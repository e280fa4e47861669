/* SPDX-License-Identifier: Apache-2.0 */
/* The list is short and is read once for each login, so a mutex and a search are enough. */
#include "auth/user/loopback_users.h"

void loopback_users_init(struct loopback_users *users, const struct str *names, size_t count)
{
    *users = (struct loopback_users){0};
    pthread_mutex_init(&users->mutex, NULL);
    loopback_users_replace(users, names, count);
}

void loopback_users_replace(struct loopback_users *users, const struct str *names, size_t count)
{
    pthread_mutex_lock(&users->mutex);
    arena_fini(&users->arena);
    users->arena = (struct arena){0};
    users->names = count > 0 ? arena_take(&users->arena, count * sizeof *names) : NULL;
    users->count = count;
    for (size_t i = 0; i < count; i++)
        users->names[i] = arena_copy(&users->arena, names[i]);
    pthread_mutex_unlock(&users->mutex);
}

void loopback_users_fini(struct loopback_users *users)
{
    arena_fini(&users->arena);
    pthread_mutex_destroy(&users->mutex);
}

bool loopback_users_has(struct loopback_users *users, struct str name)
{
    bool is_found = false;

    pthread_mutex_lock(&users->mutex);
    for (size_t i = 0; i < users->count && !is_found; i++)
        is_found = str_equals(users->names[i], name);
    pthread_mutex_unlock(&users->mutex);
    return is_found;
}

void loopback_users_each(struct loopback_users *users,
                         void (*visit)(void *context, struct str name), void *context)
{
    pthread_mutex_lock(&users->mutex);
    for (size_t i = 0; i < users->count; i++)
        visit(context, users->names[i]);
    pthread_mutex_unlock(&users->mutex);
}
