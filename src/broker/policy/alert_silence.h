/* SPDX-License-Identifier: Apache-2.0 */
/* The policy key alert-silence, whose value is "all" or kinds of findings with commas between them. */
#ifndef TOKKI_BROKER_ALERT_SILENCE_H
#define TOKKI_BROKER_ALERT_SILENCE_H

#include "base/str.h"

/* Does the definition of a policy silence this kind of finding? */
bool alert_silence_covers(struct str definition, const char *kind);
/* Writes what is wrong with the key in this definition; otherwise `out` stays as it is. */
void alert_silence_check(struct str definition, char *out, size_t cap);

#endif
