/* SPDX-License-Identifier: Apache-2.0 */
/* Where this program and other programs are. */
#ifndef TOKKI_BASE_PROGRAMS_H
#define TOKKI_BASE_PROGRAMS_H

#include "base/attr.h"

#include <limits.h>

/* In the archive, a launcher has the dynamic loader run the program (packaging/launcher.c). The kernel then takes the loader
 * for the program, so the launcher leaves its own path in this variable. */
#define PROGRAM_LAUNCHER_VARIABLE "TOKKI_LAUNCHER"

/* The file that starts this program once more. */
const char *program_self(void);

/* Gives the process the launcher's name, if it has the loader's. Call it before any thread starts. */
void program_take_name(void);

/* The directory of program_self, without symbolic links. False: it is unknown. */
MUST_CHECK bool program_directory(char directory[PATH_MAX]);

/* A program in that directory, and one on the PATH. Relative directories of the PATH do not count: a server must not run what
 * happens to be in its working directory. False: there is none. */
MUST_CHECK bool program_find_beside(const char *name, char path[PATH_MAX]);
MUST_CHECK bool program_find_on_path(const char *name, char path[PATH_MAX]);

#endif
