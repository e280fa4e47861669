/* SPDX-License-Identifier: Apache-2.0 */
/* What the configuration says of the port for Prometheus, beside its number. */
#ifndef TOKKI_ADMIN_METRICS_RULES_H
#define TOKKI_ADMIN_METRICS_RULES_H

struct metrics_rules {
    const char *path;   /* what stands for /metrics here; NULL: that itself */
    bool lists_objects; /* /metrics is /metrics/per-object */
    bool needs_login;   /* of a user with the tag monitoring */
};

#define METRICS_PATH_MAX 64U
/* Fill `out` with what `path` means: "/metrics/detailed". "": nothing. */
void metrics_rules_read_path(const struct metrics_rules *rules, const char *path,
                             char out[METRICS_PATH_MAX]);

#endif
