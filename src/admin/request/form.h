/* SPDX-License-Identifier: Apache-2.0 */
/* The fields of a body such as "username=a&password=b%20c". */
#ifndef TOKKI_ADMIN_FORM_H
#define TOKKI_ADMIN_FORM_H

#include "base/str.h"

/* The decoded value, with a NUL; NULL: it is not there. Freed by: form_forget. */
char *form_field(struct str form, const char *name);
/* Wipes the value, which may be a password, and frees it. It takes NULL. */
void form_forget(char *value);

#endif
