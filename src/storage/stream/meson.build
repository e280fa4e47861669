# SPDX-License-Identifier: Apache-2.0
# Files of storage/stream/: chunks and the files of streams; the lists are explained in the root meson.build.

sources += files('archive.c', 'chunk.c', 'index.c', 'mend.c', 'pass.c', 'read.c', 'remove.c')
