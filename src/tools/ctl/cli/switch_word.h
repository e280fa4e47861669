/* SPDX-License-Identifier: Apache-2.0 */
/* RabbitMQ's tools take each switch as --name, --no-name, --name=true and --name=false. */
#ifndef TOKKI_TOOLS_CTL_CLI_SWITCH_WORD_H
#define TOKKI_TOOLS_CTL_CLI_SWITCH_WORD_H

#include "base/str.h"

struct switch_word {
    struct str name; /* It is borrowed, and has neither "no-" nor a value. */
    bool is_valid;   /* The word has one of those four forms. */
    bool is_on;
};

/* Reads a word of the command line. The name is empty unless the word begins with two dashes. */
struct switch_word switch_word_read(const char *word);
/* Reads the same without the dashes. */
struct switch_word switch_name_read(const char *text);
/* Returns false if `text` is NULL, or neither "true" nor "false" in upper or lower case. */
MUST_CHECK bool switch_value_read(const char *text, bool *is_on);

#endif
