/* SPDX-License-Identifier: Apache-2.0 */
/* Encrypted values of configuration files, in RabbitMQ's format. The broker and the tools share this code. */
#ifndef TOKKI_BASE_CONFIG_SECRET_H
#define TOKKI_BASE_CONFIG_SECRET_H

#include "base/config/external_term.h"

/* This stands in front of an encrypted value in rabbitmq.conf. */
#define SECRET_PREFIX "encrypted:"

/* The names are Erlang's. Both lists end with NULL. */
extern const char *const secret_ciphers[];
extern const char *const secret_hashes[];

struct secret_method {
    char cipher[24]; /* These two are OpenSSL's names. */
    char hash[24];
    size_t iv_bytes;
    size_t block_bytes;
    int iterations;
};

/* An argument that is NULL stands for RabbitMQ's default. Returns NULL, or a sentence that says which one is wrong. */
MUST_CHECK const char *secret_method_find(const char *cipher, const char *hash,
                                          const char *iterations, struct secret_method *out);

/* Returns base64 without the prefix, in `arena`. It has no data if the value is too long or OpenSSL fails. */
MUST_CHECK struct str secret_encrypt(const struct secret_method *method, struct str passphrase,
                                     struct term_value value, struct arena *arena);

/* The text is in `arena` and ends with a NUL. False means that the method, the passphrase or the value is wrong. */
MUST_CHECK bool secret_decrypt(const struct secret_method *method, struct str passphrase,
                               struct str base64, struct arena *arena, struct term_value *out);

/* Reads a line of standard input. A terminal gets the prompt and does not show what is typed. The caller frees the
 * result, which is NULL if the line is missing or empty. */
MUST_CHECK char *secret_ask(const char *prompt);

#endif
