# SPDX-License-Identifier: Apache-2.0
# Files of tools/: what its programs share; the lists are explained in the root meson.build.

ctl_sources += files('cell_width.c', 'http_call.c')

unit_tests += {'ctl-http-call': files('http_call_test.c')}
