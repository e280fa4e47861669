/* SPDX-License-Identifier: Apache-2.0 */
/* The prompt goes to stderr: the output may be read by a program. */
#include "tools/ctl/client/password.h"

#include "auth/user/password.h"
#include "base/config/secret.h"
#include "tools/ctl/cli/help.h"
#include "tools/ctl/client/ask.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

char *password_read(void)
{
    char *line = secret_ask("Password: ");

    if (!line)
        fprintf(stderr,
                "Error:\nthe password is missing: neither an argument nor a line of input\n");
    return line;
}

/* Users type "sha256", "SHA-256". */
static bool find_hashing(const char *name, enum password_hashing *out)
{
    static const struct {
        const char *name;
        enum password_hashing hashing;
    } names[] = {{"sha256", PASSWORD_SHA256},
                 {"sha-256", PASSWORD_SHA256},
                 {"sha512", PASSWORD_SHA512},
                 {"sha-512", PASSWORD_SHA512},
                 {"md5", PASSWORD_MD5}};

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (strcasecmp(names[i].name, name) == 0) {
            *out = names[i].hashing;
            return true;
        }
    return false;
}

static int refuse(const struct invocation *invocation, const char *why)
{
    tell_arguments(invocation, why);
    return EXIT_DATA;
}

int print_password_hash(struct invocation *invocation, const struct command *command)
{
    const char *name = invocation_option(invocation, "hashing-algorithm");
    enum password_hashing hashing = PASSWORD_SHA256;
    char hash[PASSWORD_HASH_MAX];
    char *password;

    if (name && !find_hashing(name, &hashing))
        return refuse(invocation, "Bad argument: unsupported hashing algorithm");
    if (invocation->count > 0 && invocation->arguments[0][0] == '\0')
        return refuse(invocation, "Bad argument: password cannot be an empty string");
    print_remark(invocation, command->banner);
    password = invocation->count > 0 ? strdup(invocation->arguments[0]) : password_read();
    if (!password)
        return EXIT_DATA;
    printf("%.*s\n", STR_ARG(password_hash(hashing, str_from_c(password), hash)));
    free(password);
    return EXIT_SUCCESS;
}
