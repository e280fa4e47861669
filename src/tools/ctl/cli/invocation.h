/* SPDX-License-Identifier: Apache-2.0 */
/* What stands on the command line of tokkictl. */
#ifndef TOKKI_MAIN_CTL_INVOCATION_H
#define TOKKI_MAIN_CTL_INVOCATION_H

#include "base/attr.h"
#include "base/config/node_place.h"

#include <stddef.h>
#include <stdint.h>

#define ARGUMENTS_MAX 64U

/* Exit codes of RabbitMQ's tools. */
enum exit_code {
    EXIT_USAGE = 64,
    EXIT_DATA = 65,
    EXIT_NO_USER = 67,
    EXIT_UNAVAILABLE = 69,
    EXIT_SOFTWARE = 70,
    EXIT_TIMEOUT = 75,
    EXIT_CONFIGURATION = 78,
};

enum format { FORMAT_TABLE, FORMAT_JSON, FORMAT_CSV, FORMAT_PRETTY, FORMAT_ERLANG };

/* An option that only the command at hand has. */
struct own_option {
    char name[32];
    char letter; /* 0: it has none */
    bool has_value;
    bool is_boolean; /* It is a switch whose value is "true" or "false". That word may follow it. */
    const char *value; /* "" when it has none; NULL: it is not there */
};
#define OWN_OPTIONS_MAX 12U

/* Strings are those of argv, but for secrets. */
struct invocation {
    const char *program;
    char given[1000];     /* all words behind it, for error texts; passwords are hidden */
    unsigned tools;       /* that this program is (tools.h) */
    const char *data_dir; /* NULL: to be found */
    const char *node;     /* NULL: whichever answers */
    const char *cookie;   /* of nodes on other machines; NULL: this user's */
    const char *vhost;
    bool has_vhost;   /* it was named */
    const char *user; /* of --user; NULL: all */
    long timeout_s;   /* 0: none */
    bool has_timeout; /* it was given */
    bool is_quiet;    /* no banners */
    bool is_silent;   /* no banners, no column names */
    bool wants_help;
    bool wants_version;
    bool
        is_dry_run; /* The command is only checked. One with a dry run of its own never sets this. */
    bool is_hashed; /* --pre-hashed-password */
    bool if_empty;
    bool if_unused;
    long long priority;   /* of a policy */
    const char *apply_to; /* likewise */
    bool is_global;       /* all virtual hosts */
    long limit;           /* of connections to close; 0: none */
    long delay_ms;        /* behind each */
    long queue_timeout_ms;
    bool is_offline;
    bool ignores_other_users; /* after client_become_owner */
    const char *only; /* which queues are listed: "online", "offline" or "local"; NULL: all */
    struct own_option own[OWN_OPTIONS_MAX];
    size_t own_count;
    enum format format;
    bool is_json_stream;   /* With FORMAT_JSON, each row is a line of its own, outside any array. */
    bool escapes_formulas; /* in CSV */
    bool pads_to_header;   /* In a table, each cell is at least as wide as its title. */
    const char *command;
    const char *arguments[ARGUMENTS_MAX];
    size_t count;
    const char *reason;            /* for the clients whose connections are closed; or NULL */
    long long counted;             /* by the answer */
    char node_name[NODE_NAME_MAX]; /* of the node that answers, once it was asked */
    bool is_node_starting;         /* when it was asked for its name */
    char *own_cookie;              /* heap: copies of what argv does not show any more */
    char *own_password;
    char **own_words; /* heap: argv with an alias replaced; or NULL */
};

/* Of an own option of the command: its value, "" when it takes none; NULL: it was not given. */
const char *invocation_option(const struct invocation *invocation, const char *name);
/* Returns `usual` if the option was not given. */
const char *invocation_option_or(const struct invocation *invocation, const char *name,
                                 const char *usual);

/* False: something is wrong, and stderr says what. `out` is to be ended also then.
 *
 * All users of a machine see its command lines, so secrets are overwritten in `argv`. */
MUST_CHECK bool invocation_read(int argc, char **argv, struct invocation *out);
/* Nothing in it counts any more. */
void invocation_fini(struct invocation *invocation);

/* Has a --timeout that was given passed since `since_ms`? The default timeout ends no wait. */
bool invocation_has_timed_out(const struct invocation *invocation, uint64_t since_ms);

#endif
