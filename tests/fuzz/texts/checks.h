/* SPDX-License-Identifier: Apache-2.0 */
/* These checks include the files that they test. Each text has a NUL behind it, and none within. */
#ifndef TOKKI_FUZZ_TEXTS_CHECKS_H
#define TOKKI_FUZZ_TEXTS_CHECKS_H

#include "base/str.h"

void check_aws_texts(struct str text);
void check_delivery_header(struct str name);

#endif
