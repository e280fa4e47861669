/* SPDX-License-Identifier: Apache-2.0 */
/* A table that any thread reads and an administrator changes. */
#include "base/logger/levels.h"

#include "base/err.h"

#include <pthread.h>
#include <stdatomic.h>

typedef _Atomic unsigned char threshold;

/* Above all levels: an output that the configuration keeps from a category, whatever an administrator sets. */
#define NEVER (LOG_NONE + 1)

/* Without a logger there is one output, stderr. Read without the mutex: a line more or less while levels change is no
 * harm. */
static struct {
    pthread_mutex_t mutex; /* for who changes */
    _Atomic uint32_t setup;
    _Atomic uint32_t count;
    threshold of[LOG_OUTPUTS_MAX][LOG_CATEGORIES];
    threshold least[LOG_CATEGORIES]; /* of all outputs */
} levels = {
    .mutex = PTHREAD_MUTEX_INITIALIZER,
    .count = 1,
    .of = {{[0 ... LOG_CATEGORIES - 1] = LOG_INFO}},
    .least = {[0 ... LOG_CATEGORIES - 1] = LOG_INFO},
};

static const char *const level_names[] = {"debug",    "info",  "notice",    "warning", "error",
                                          "critical", "alert", "emergency", "none"};

const char *log_level_name(enum log_level level)
{
    return level_names[level];
}

int log_level_parse(struct str name, enum log_level *level)
{
    for (size_t i = 0; i < ARRAY_LEN(level_names); i++) {
        if (str_equals(name, str_from_c(level_names[i]))) {
            *level = (enum log_level)i;
            return 0;
        }
    }
    return ERR_USAGE;
}

static unsigned char read_level(const threshold *from)
{
    return atomic_load_explicit(from, memory_order_relaxed);
}

static void write_level(threshold *to, unsigned char level)
{
    atomic_store_explicit(to, level, memory_order_relaxed);
}

static void find_least(void)
{
    for (size_t category = 0; category < LOG_CATEGORIES; category++) {
        unsigned char least = LOG_NONE;
        for (size_t i = 0; i < levels.count; i++) {
            unsigned char level = read_level(&levels.of[i][category]);
            least = level < least ? level : least;
        }
        write_level(&levels.least[category], least);
    }
}

void log_levels_set(const struct log_levels *outputs, size_t count, uint32_t setup)
{
    pthread_mutex_lock(&levels.mutex);
    atomic_store(&levels.count, (uint32_t)count);
    atomic_store(&levels.setup, setup);
    for (size_t i = 0; i < count; i++) {
        for (size_t category = 0; category < LOG_CATEGORIES; category++) {
            enum log_level level = outputs[i].of[category];
            write_level(&levels.of[i][category], level == LOG_NONE ? NEVER : (unsigned char)level);
        }
    }
    find_least();
    pthread_mutex_unlock(&levels.mutex);
}

void log_set_level(enum log_level level)
{
    pthread_mutex_lock(&levels.mutex);
    for (size_t i = 0; i < levels.count; i++)
        for (size_t category = 0; category < LOG_CATEGORIES; category++)
            if (category != LOG_AUDIT && read_level(&levels.of[i][category]) != NEVER)
                write_level(&levels.of[i][category], (unsigned char)level);
    find_least();
    pthread_mutex_unlock(&levels.mutex);
}

bool log_is_on(enum log_category category, enum log_level level)
{
    return level >= read_level(&levels.least[category]);
}

uint32_t log_levels_outputs(enum log_category category, enum log_level level, uint32_t *setup)
{
    uint32_t outputs = 0;

    *setup = atomic_load(&levels.setup);
    for (uint32_t i = 0; i < atomic_load(&levels.count); i++)
        if (level >= read_level(&levels.of[i][category]))
            outputs |= 1U << i;
    return outputs;
}
