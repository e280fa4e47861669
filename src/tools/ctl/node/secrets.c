/* SPDX-License-Identifier: Apache-2.0 */
/* The commands that encrypt and decrypt values for advanced.config and for rabbitmq.conf. */
#include "tools/ctl/node/secrets.h"

#include "base/config/secret.h"
#include "base/escape.h"
#include "base/text.h"
#include "tools/ctl/cli/help.h"
#include "tools/ctl/client/ask.h"

#include <stdio.h>
#include <stdlib.h>

/* What one command works on. */
struct work {
    struct arena arena;
    struct secret_method method;
    struct str value;
    struct str passphrase;
};

static int bad_argument(const char *detail)
{
    escape_print_line(stderr, "Error (argument validation): Bad argument: %s", detail);
    return EXIT_DATA;
}

/* An argument that is missing is a line of the input, which keeps it out of the list of processes. */
static struct str take_argument(const struct invocation *invocation, size_t i, const char *prompt,
                                struct arena *arena)
{
    char *line;
    struct str copy;

    if (i < invocation->count)
        return str_from_c(invocation->arguments[i]);
    line = secret_ask(prompt);
    copy = line ? arena_copy(arena, str_from_c(line)) : str_of(NULL, 0);
    free(line);
    return copy;
}

static int begin(const struct invocation *invocation, struct work *work)
{
    const char *wrong = secret_method_find(
        invocation_option(invocation, "cipher"), invocation_option(invocation, "hash"),
        invocation_option(invocation, "iterations"), &work->method);

    if (wrong)
        return bad_argument(wrong);
    work->value = take_argument(invocation, 0, "Value to encode: ", &work->arena);
    if (work->value.data)
        work->passphrase = take_argument(invocation, 1, "Passphrase: ", &work->arena);
    if (work->passphrase.data)
        return EXIT_SUCCESS;
    fputs("Error:\nthe value or the passphrase is missing: give it as an argument or as a line of "
          "input\n",
          stderr);
    return EXIT_USAGE;
}

/* ---- encrypting ---- */

/* RabbitMQ takes an Erlang term. A text that is none, such as a password without quotes, becomes a binary here.
 * So does one in brackets that is meant for rabbitmq.conf, where no value has members. */
static struct term_value read_value(struct str text, bool may_have_members, struct arena *arena)
{
    struct term_error error;
    struct term *term;

    if (term_parse(arena, arena_print(arena, "%.*s.", STR_ARG(text)), &term, &error) != 0)
        return (struct term_value){TERM_BINARY, text};
    if (may_have_members && term_kind_has_members(term->kind))
        return (struct term_value){term->kind, text};
    if (term->kind == TERM_STRING || term->kind == TERM_BINARY ||
        (term->kind == TERM_ATOM && (text.data[0] == '\'' || term->text.len == text.len)))
        return (struct term_value){term->kind, term->text};
    /* Only a number that reads the same afterwards is one: the password 007 is not 7. */
    if (term->kind == TERM_INTEGER &&
        str_equals(text, arena_print(arena, "%d", (int32_t)term->integer)))
        return (struct term_value){TERM_INTEGER, text};
    return (struct term_value){TERM_BINARY, text};
}

static int run_encryption(const struct invocation *invocation, const struct command *command,
                          bool is_for_terms)
{
    struct work work = {0};
    int code = begin(invocation, &work);

    if (code == EXIT_SUCCESS) {
        struct term_value value = read_value(work.value, is_for_terms, &work.arena);
        struct str text = secret_encrypt(&work.method, work.passphrase, value, &work.arena);
        if (text.data) {
            print_remark(invocation, command->banner);
            printf(is_for_terms ? "{encrypted,<<\"%.*s\">>}\n" : SECRET_PREFIX "%.*s\n",
                   STR_ARG(text));
        } else {
            code = bad_argument("the value is too long, or OpenSSL cannot encrypt it");
        }
    }
    arena_fini(&work.arena);
    return code;
}

int encode_secret(struct invocation *invocation, const struct command *command)
{
    return run_encryption(invocation, command, true);
}

int encrypt_conf_value(struct invocation *invocation, const struct command *command)
{
    return run_encryption(invocation, command, false);
}

/* ---- decrypting ---- */

/* The base64 of {encrypted,<<"...">>} or of "encrypted:...", with or without the quotes and the prefix. */
static struct str find_base64(struct str text)
{
    if (memchr(text.data, '"', text.len)) {
        (void)text_cut(&text, '"');
        text = text_cut(&text, '"');
    }
    (void)text_skip(&text, STR(SECRET_PREFIX));
    return text;
}

static void print_text(struct term_value value)
{
    printf("%.*s\n", STR_ARG(value.text));
}

static void print_term(struct term_value value)
{
    bool is_binary = value.kind == TERM_BINARY;

    if (!is_binary && value.kind != TERM_STRING) {
        print_text(value);
        return;
    }
    fputs(is_binary ? "<<\"" : "\"", stdout);
    for (size_t i = 0; i < value.text.len; i++) {
        char byte = value.text.data[i];
        printf(byte == '"' || byte == '\\' ? "\\%c" : "%c", byte);
    }
    puts(is_binary ? "\">>" : "\"");
}

static int run_decryption(const struct invocation *invocation, const struct command *command,
                          void (*print)(struct term_value value))
{
    struct term_value value;
    struct work work = {0};
    int code = begin(invocation, &work);

    if (code == EXIT_SUCCESS) {
        print_remark(invocation, command->banner);
        if (secret_decrypt(&work.method, work.passphrase, find_base64(work.value), &work.arena,
                           &value)) {
            print(value);
        } else {
            fprintf(stderr,
                    "Error:\nFailed to decrypt the value. Things to check: is the passphrase "
                    "correct? Are the cipher and hash algorithms the same as those used for "
                    "encryption?\n");
            code = EXIT_UNAVAILABLE;
        }
    }
    arena_fini(&work.arena);
    return code;
}

int decode_secret(struct invocation *invocation, const struct command *command)
{
    return run_decryption(invocation, command, print_text);
}

int decrypt_conf_value(struct invocation *invocation, const struct command *command)
{
    return run_decryption(invocation, command, print_term);
}

/* ---- what there is ---- */

static int print_names(const struct invocation *invocation, const struct command *command,
                       const char *const *names)
{
    print_remark(invocation, command->banner);
    for (size_t i = 0; names[i]; i++)
        printf("%s%s%s", i == 0 ? "[" : ",", names[i], names[i + 1] ? "" : "]\n");
    return EXIT_SUCCESS;
}

int list_ciphers(struct invocation *invocation, const struct command *command)
{
    return print_names(invocation, command, secret_ciphers);
}

int list_hashes(struct invocation *invocation, const struct command *command)
{
    return print_names(invocation, command, secret_hashes);
}
