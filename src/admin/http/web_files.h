/* SPDX-License-Identifier: Apache-2.0 */
/* The files of the management page, which ui/build.py puts into the program. */
#ifndef TOKKI_ADMIN_WEB_FILES_H
#define TOKKI_ADMIN_WEB_FILES_H

#include <stddef.h>
#include <stdint.h>

struct web_file {
    const char *name; /* "index.html"; all others have a hash of their content in it */
    const char *type;
    const uint8_t *gzip;
    uint32_t gzip_len;
    uint32_t len; /* unpacked */
};

/* None in a program built with UI=no. */
extern const struct web_file web_files[];
extern const size_t web_file_count;
/* False if the build could not fetch the library for single sign-on. */
extern const bool web_files_have_sign_on;

#endif
