/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for users and what they may do. */
#include "base/mem.h"
#include "base/str.h"
#include "tools/ctl/cli/commands.h"
#include "tools/ctl/cli/help.h"
#include "tools/ctl/client/password.h"
#include "tools/rabbitmqadmin/files.h"

#define SIGNING_KEY_USAGE "<name> --json <key> | --pem <key> | --pem-file <file>"

/* ---- bodies ---- */

static json_t *password_body(const struct invocation *invocation)
{
    return json_pack("{s:o}", invocation->is_hashed ? "password_hash" : "password",
                     text_of(invocation, 1));
}

static json_t *no_password_body(const struct invocation *invocation)
{
    (void)invocation;
    return json_pack("{s:s}", "password_hash", "");
}

/* All arguments behind the user's name, as an array of this name. */
static json_t *list_body(const struct invocation *invocation, const char *name)
{
    json_t *texts = json_array();

    for (size_t i = 1; i < invocation->count; i++) {
        json_t *text = text_of(invocation, i);
        if (!text) {
            json_decref(texts);
            return NULL;
        }
        json_array_append_new(texts, text);
    }
    return json_pack("{s:o}", name, texts);
}

static json_t *signing_key_body(const struct invocation *invocation)
{
    const char *json = invocation_option(invocation, "json");
    const char *pem = invocation_option(invocation, "pem");
    const char *path = invocation_option(invocation, "pem-file");
    struct str key = str_from_c(json ? json : pem);
    char *content = NULL;
    json_t *body;

    if (!!json + !!pem + !!path != 1) {
        tell_arguments(invocation, "Bad argument: give one of --json, --pem and --pem-file");
        return NULL;
    }
    if (path && !(key.data = content = files_read(path, &key.len)))
        return NULL;
    body = json_pack("{s:s, s:s%}", "name", invocation->arguments[0], json ? "json" : "pem",
                     key.data, key.len);
    if (!body)
        tell_arguments(invocation, "Bad argument: the name or the key is not valid UTF-8");
    mem_free(content);
    return body;
}

static json_t *tags_body(const struct invocation *invocation)
{
    return list_body(invocation, "tags");
}

static json_t *source_ranges_body(const struct invocation *invocation)
{
    return list_body(invocation, "source_ranges");
}

static json_t *permissions_body(const struct invocation *invocation)
{
    return json_pack("{s:o, s:o, s:o}", "configure", text_of(invocation, 1), "write",
                     text_of(invocation, 2), "read", text_of(invocation, 3));
}

static json_t *topic_permissions_body(const struct invocation *invocation)
{
    return json_pack("{s:o, s:o, s:o}", "exchange", text_of(invocation, 1), "write",
                     text_of(invocation, 2), "read", text_of(invocation, 3));
}

/* ---- the table ---- */

static const struct command commands[] = {
    {.name = "add_user",
     .usage = "<username> [<password>]",
     .least = 1,
     .most = 2,
     .banner = "Adding user \"$1\" ...",
     .method = "PUT",
     .path = "/api/users/$1",
     .body = password_body,
     .must_be_new = true,
     .has_password = true,
     .done = "Done. Don't forget to grant the user permissions to some virtual hosts! See "
             "'rabbitmqctl help set_permissions' to learn more.",
     .help = "create a user; the password is read from standard input if it is not given"},
    {.name = "delete_user",
     .usage = "<username>",
     .least = 1,
     .most = 1,
     .banner = "Deleting user \"$1\" ...",
     .method = "DELETE",
     .path = "/api/users/$1",
     .only_warns_of_unknown = true,
     .help = "delete a user and close its connections"},
    {.name = "change_password",
     .usage = "<username> [<password>]",
     .least = 1,
     .most = 2,
     .banner = "Changing password for user \"$1\" ...",
     .method = "PATCH",
     .path = "/api/users/$1",
     .body = password_body,
     .has_password = true,
     .help = "change a user's password"},
    {.name = "hash_password",
     .usage = "[<password>] [--hashing-algorithm sha256|sha512|md5]",
     .options = "hashing-algorithm=",
     .most = 1,
     .banner = "Will hash the provided password ...",
     .run = print_password_hash,
     .help = "hash a password for 'password_hash' in definitions or for --pre-hashed-password"},
    {.name = "authenticate_user",
     .usage = "<username> [<password>]",
     .least = 1,
     .most = 2,
     .banner = "Authenticating user \"$1\" ...",
     .method = "POST",
     .path = "/api/users/$1/check-password",
     .body = password_body,
     .has_password = true,
     .missing = EXIT_DATA,
     .done = "Success",
     .is_never_quiet = true,
     .help = "check a user's password"},
    {.name = "clear_password",
     .usage = "<username>",
     .least = 1,
     .most = 1,
     .banner = "Clearing password for user \"$1\" ...",
     .method = "PATCH",
     .path = "/api/users/$1",
     .body = no_password_body,
     .help = "remove a user's password, which disables password login"},
    {.name = "set_user_tags",
     .usage = "<username> [<tag> ...]",
     .least = 1,
     .most = ARGUMENTS_MAX,
     .banner = "Setting tags for user \"$1\" to [$*] ...",
     .method = "PATCH",
     .path = "/api/users/$1",
     .body = tags_body,
     .help = "replace a user's tags: administrator, monitoring, policymaker, management"},
    {.name = "list_users",
     .usage = "[<column> ...]",
     .most = ARGUMENTS_MAX,
     .banner = "Listing users ...",
     .method = "GET",
     .path = "/api/users",
     .columns = "user=name tags",
     .more_columns = "user=name tags source_ranges",
     .help = "list users and their tags"},
    {.name = "set_user_source_ranges",
     .usage = "<username> <range> ...",
     .least = 2,
     .most = ARGUMENTS_MAX,
     .banner = "Setting source ranges for user \"$1\" to [$*] ...",
     .method = "PUT",
     .path = "/api/users/$1/source-ranges",
     .body = source_ranges_body,
     .help = "restrict the addresses that a user may connect from: 10.0.0.0/8, 192.168.1.5, "
             "2001:db8::/32"},
    {.name = "clear_user_source_ranges",
     .usage = "<username>",
     .least = 1,
     .most = 1,
     .banner = "Clearing source ranges of user \"$1\" ...",
     .method = "DELETE",
     .path = "/api/users/$1/source-ranges",
     .help = "let a user connect from any address"},

    {.name = "set_permissions",
     .usage = "[-p <vhost>] <username> <configure> <write> <read>",
     .least = 4,
     .most = 4,
     .banner = "Setting permissions for user \"$1\" in vhost \"$p\" ...",
     .method = "PUT",
     .path = "/api/permissions/$p/$1",
     .body = permissions_body,
     .is_grant = true,
     .help = "set a user's configure, write and read permissions, as regular expressions"},
    {.name = "set_permissions_globally",
     .usage = "<username> <configure> <write> <read>",
     .least = 4,
     .most = 4,
     .banner = "Setting permissions for user \"$1\" in all virtual hosts ...",
     .method = "PUT",
     .path = "/api/users/$1/permissions",
     .body = permissions_body,
     .is_grant = true,
     .help = "set a user's permissions in every virtual host"},
    {.name = "clear_permissions",
     .usage = "[-p <vhost>] <username>",
     .least = 1,
     .most = 1,
     .banner = "Clearing permissions for user \"$1\" in vhost \"$p\" ...",
     .is_grant = true,
     .method = "DELETE",
     .path = "/api/permissions/$p/$1",
     .only_warns_of_unknown = true,
     .help = "revoke a user's access to a virtual host"},
    {.name = "list_permissions",
     .usage = "[-p <vhost>]",
     .banner = "Listing permissions for vhost \"$p\" ...",
     .method = "GET",
     .path = "/api/vhosts/$p/permissions",
     .columns = "user configure write read",
     .help = "list the permissions in a virtual host"},
    {.name = "list_user_permissions",
     .usage = "<username>",
     .least = 1,
     .most = 1,
     .banner = "Listing permissions for user \"$1\" ...",
     .method = "GET",
     .path = "/api/users/$1/permissions",
     .columns = "vhost configure write read",
     .help = "list a user's permissions in each virtual host"},
    {.name = "set_topic_permissions",
     .usage = "[-p <vhost>] <username> <exchange> <write> <read>",
     .least = 4,
     .most = 4,
     .banner = "Setting topic permissions on \"$2\" for user \"$1\" in vhost \"$p\" ...",
     .method = "PUT",
     .path = "/api/topic-permissions/$p/$1",
     .body = topic_permissions_body,
     .is_grant = true,
     .help = "restrict a user's routing keys on a topic exchange, by regular expressions"},
    {.name = "clear_topic_permissions",
     .usage = "[-p <vhost>] <username> [<exchange>]",
     .least = 1,
     .most = 2,
     .banner = "Clearing topic permissions $xfor user \"$1\" in vhost \"$p\" ...",
     .is_grant = true,
     .method = "DELETE",
     .path = "/api/topic-permissions/$p/$1/$2",
     .only_warns_of_unknown = true,
     .help = "clear a user's topic permissions for one exchange, or for all"},
    {.name = "list_topic_permissions",
     .usage = "[-p <vhost>]",
     .banner = "Listing topic permissions for vhost \"$p\" ...",
     .method = "GET",
     .path = "/api/vhosts/$p/topic-permissions",
     .columns = "user exchange write read",
     .help = "list the topic permissions in a virtual host"},
    {.name = "list_user_topic_permissions",
     .usage = "<username>",
     .least = 1,
     .most = 1,
     .banner = "Listing topic permissions for user \"$1\" ...",
     .method = "GET",
     .path = "/api/users/$1/topic-permissions",
     .columns = "vhost exchange write read",
     .has_no_header = true,
     .help = "list the topic permissions of a user"},
    {.name = "add_signing_key",
     .usage = SIGNING_KEY_USAGE,
     .options = "json= pem= pem-file=",
     .least = 1,
     .most = 1,
     .banner = "Adding OAuth signing key \"$1\" ...",
     .method = "POST",
     .path = "/api/node/signing-keys",
     .body = signing_key_body,
     .bad_body = EXIT_DATA,
     .has_secrets = true,
     .help = "trust a key for OAuth 2 tokens on this node, until it stops"},
    {.name = "add_uaa_key",
     .usage = SIGNING_KEY_USAGE,
     .options = "json= pem= pem-file=",
     .least = 1,
     .most = 1,
     .banner = "Adding OAuth signing key \"$1\" ...",
     .method = "POST",
     .path = "/api/node/signing-keys",
     .body = signing_key_body,
     .bad_body = EXIT_DATA,
     .has_secrets = true,
     .help = "the former name of add_signing_key"},
};

const struct command_table access_commands = {"Users and permissions", commands,
                                              ARRAY_LEN(commands)};
