/* SPDX-License-Identifier: Apache-2.0 */
/* Prometheus's text format 0.0.4, written line by line into memory of a fixed size. */
#ifndef TOKKI_ADMIN_METRICS_PAGE_H
#define TOKKI_ADMIN_METRICS_PAGE_H

#include "base/histogram.h"
#include "base/str.h"

#define METRICS_TYPE "text/plain; version=0.0.4"

/* Names have 255 bytes at most, and four of them with a '\' before each byte fit beside a channel. */
#define LABELS_MAX 2600U
/* The longest head or line, and the lines of a histogram. */
#define PAGE_ROOM 8192U

/* Owner: who writes. */
struct metrics_page {
    char *text;
    size_t len;
    size_t capacity;
};

/* Is there room for a head and a line? */
static inline bool page_has_room(const struct metrics_page *page)
{
    return page->capacity - page->len >= PAGE_ROOM;
}

/* What a metric is called, and in which unit it is shown: a value of `per_unit` is written as 1. */
struct metric_name {
    const char *prefix; /* rabbitmq_ */
    const char *name;
    uint64_t per_unit; /* a power of ten */
};

/* "# HELP" and "# TYPE". */
void page_add_head(struct metrics_page *page, const struct metric_name *name, const char *type,
                   const char *help);
void page_add_value(struct metrics_page *page, const struct metric_name *name, struct str labels,
                    uint64_t value);
void page_add_histogram(struct metrics_page *page, const struct metric_name *name,
                        struct str labels, const struct histogram_ranges *ranges,
                        const struct histogram_counts *counts);

/* What stands between { and }: vhost="/",queue="q" */
struct labels {
    size_t len;
    char text[LABELS_MAX];
};
/* A name from a stranger: it is escaped, and what is no UTF-8 is written as numbers, since Prometheus would refuse the
 * whole page. */
void labels_add(struct labels *labels, const char *name, struct str value);

#endif
