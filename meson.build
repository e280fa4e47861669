# SPDX-License-Identifier: Apache-2.0
# The build: one static library of everything below the programs, three programs, unit tests, benches, fuzzers.
#
# Each folder's own meson.build only appends to the lists below, so adding a file touches one folder:
#   sources      += files('cursor.c')                             into the library
#   sim_sources  += files('disk_lossy.c')                         simulated disks; no release links them
#   unit_tests   += {'base-cursor': files('cursor_test.c')}       one cmocka program; suite = "base"
#   benches      += {'route': files('route_bench.c')}             build/release/bench-route
#   fuzzers      += {'table': files('table_fuzz.c')}              build/fuzz/fuzz-table
#   server_sources, perf_sources, ctl_sources        the programs tokkimq, tokki-perf and tokkictl;
#                                    tests "server-x", "perf-x" and "ctl-x" are linked with their files
# A test may #include the .c file it tests: the linker then never pulls that member from the archive,
# because every global it defines is already there. Give all its globals by that one #include.
project('tokkimq', 'c',
  version: '0.12.0',
  license: 'Apache-2.0',
  meson_version: '>=1.0.0',
  default_options: [
    'warning_level=2',
    'optimization=3',
    'debug=true',
    'b_lundef=false',
    # Position-independent for executables only: -fPIC would forbid inlining of global functions.
    'b_pie=true',
    'b_staticpic=false',
  ],
)

cc = meson.get_compiler('c')
fs = import('fs')

minimum_compilers = {'gcc': '16', 'clang': '22'}
if cc.get_id() not in minimum_compilers or cc.version().version_compare('<' + minimum_compilers[cc.get_id()])
  error('The compiler is @0@ @1@, and must be GCC @2@ or clang @3@, or later. Set CC, or use "make build", which finds one'.format(
    cc.get_id(), cc.version(), minimum_compilers['gcc'], minimum_compilers['clang']))
endif

# The option c_std knows gnu23 only from Meson 1.4 on.
add_project_arguments('-std=gnu23', '-D_GNU_SOURCE',
  '-DTOKKIMQ_VERSION="@0@"'.format(meson.project_version()), language: 'c')

# -Wall and -Wextra come from warning_level; -Werror only by -Dwerror=true (lint, tests, CI).
add_project_arguments(cc.get_supported_arguments(
    '-Wshadow',
    '-Wconversion',
    '-Wstrict-prototypes',
    '-Wmissing-prototypes',
    '-Wold-style-definition',
    '-Wvla',
    '-Wundef',
    '-Wwrite-strings',
    '-Wpointer-arith',
    '-Wformat=2',
    '-Wimplicit-fallthrough',
  ), language: 'c')

sanitizers = get_option('b_sanitize')
if sanitizers != 'none'
  add_project_arguments('-fno-omit-frame-pointer', language: 'c')
  # The broker of a test build can run on a disk that loses what is not synced (src/server/node/store.c).
  add_project_arguments('-DTOKKI_FAULTS', language: 'c')
endif
if sanitizers.contains('undefined')
  add_project_arguments('-fno-sanitize-recover=all', language: 'c')
  if cc.get_id() == 'clang'
    # It also refuses NULL + 0, the end of an empty slice, which gcc and C2y (N3322) allow.
    add_project_arguments('-fno-sanitize=pointer-overflow', language: 'c')
  endif
endif
if sanitizers.contains('thread') and cc.get_id() == 'gcc'
  # gcc warns that it does not model atomic_thread_fence; our fences only order a sleep flag.
  add_project_arguments('-Wno-tsan', language: 'c')
endif

if get_option('march') != ''
  add_project_arguments('-march=' + get_option('march'), language: 'c')
endif
if get_option('hardening') and sanitizers == 'none'
  add_project_arguments(cc.get_supported_arguments('-fstack-protector-strong'), language: 'c')
  if get_option('optimization') not in ['0', 'g', 'plain']
    add_project_arguments('-U_FORTIFY_SOURCE', '-D_FORTIFY_SOURCE=2', language: 'c')
  endif
  add_project_link_arguments(cc.get_supported_link_arguments('-Wl,-z,relro', '-Wl,-z,now'),
    language: 'c')
endif

sources = files()
sim_sources = files()
server_sources = files()
perf_sources = files()
ctl_sources = files()
unit_tests = {}
benches = {}
fuzzers = {}

# The oldest versions that are tested, which are Debian 12's, or known to have all that is used. docs/install.md lists them.
minimum_versions = {
  'jansson': '2.14',
  'libcrypto': '3.0',
  'libcurl': '7.87',
  'libmicrohttpd': '0.9.75',
  'libqpid-proton': '0.37',
  'libssl': '3.0',
  'libxxhash': '0.8',
}
too_old = []
foreach name, minimum : minimum_versions
  found = dependency(name).version()
  if found.version_compare('<' + minimum)
    too_old += '@0@ is @1@, and must be @2@ or later'.format(name, found, minimum)
  endif
endforeach
if too_old.length() > 0
  error('These libraries are too old: @0@. The archive of "make dist" on a newer system runs here, too: see docs/install.md'.format(
    '; '.join(too_old)))
endif

threads = dependency('threads')
# Used with XXH_INLINE_ALL: only its header, nothing to link.
xxhash = dependency('libxxhash').partial_dependency(compile_args: true, includes: true)
# CRC32C of the log, with the machine's instructions.
isal = dependency('libisal')
# Digests of passwords; patterns of permissions.
crypto = dependency('libcrypto')
ssl = dependency('libssl')
pcre2 = dependency('libpcre2-8')
# Old log files.
zlib = dependency('zlib')
# A migration unpacks the compressed batches of streams.
lz4 = dependency('liblz4')
zstd = dependency('libzstd')
# The tools' requests: HTTP with JSON.
microhttpd = dependency('libmicrohttpd')
jansson = dependency('jansson')
# Frames of WebSocket. Debian's package has no pkg-config file.
wslay = cc.find_library('wslay', has_headers: ['wslay/wslay.h'])
# The protocol engine of AMQP 1.0. Debian 12 has no development files for its core library alone.
proton = dependency('libqpid-proton')
# The tool's side; the broker loads it when it needs it (io/http_client.c).
curl = dependency('libcurl')
deps = [threads, xxhash, curl.partial_dependency(compile_args: true, includes: true), isal, ssl, crypto, pcre2, zlib, lz4, zstd, microhttpd, jansson, wslay, proton, cc.find_library('m', required: false)]

# In layer order; tools/check-layers holds the rule that each includes only those before it.
foreach folder : [
    'base',
    'base/config',
    'base/logger',
    'io',
    'storage',
    'storage/stream',
    'core',
    'core/amqp10',
    'core/routing',
    'core/queue',
    'core/stream',
    'core/catalog',
    'core/recovery',
    'auth',
    'cluster',
    'cluster/replica',
    'broker',
    'proto',
    'proto/amqp091',
    'proto/amqp10',
    'proto/mqtt',
    'proto/peer',
    'proto/stomp',
    'proto/stream',
    'links',
    'backup',
    'admin',
    'server',
    'tools',
    'tools/perf',
    'tools/ctl',
    'tools/rabbitmqadmin',
  ]
  if fs.is_file('src' / folder / 'meson.build')
    subdir('src' / folder)
  endif
endforeach
subdir('ui')
torture_sources = files()
replication_sources = files()
promise_sources = files()
foreach folder : ['tests/fuzz', 'tests/torture', 'tests/promise', 'tests/simulator', 'tests/replication', 'bench']
  if fs.is_file(folder / 'meson.build')
    subdir(folder)
  endif
endforeach

inc = include_directories('src')
fuzzing = get_option('fuzz')
if fuzzing
  if cc.get_id() != 'clang'
    error('-Dfuzz=true needs clang: CC=clang-22 meson setup ...')
  endif
  add_project_arguments('-fsanitize=fuzzer-no-link', language: 'c')
endif

lib_deps = deps
if sources.length() > 0
  tokki_lib = static_library('tokki', sources, web_files,
    include_directories: inc, dependencies: deps)
  lib_deps = [declare_dependency(link_with: tokki_lib), deps]
endif

sim_lib = static_library('sim', sim_sources, include_directories: inc, dependencies: deps,
  build_by_default: false)
test_deps = [declare_dependency(link_with: sim_lib), lib_deps]
if sanitizers != 'none' or get_option('c_args').contains('-DTOKKI_FAULTS')
  lib_deps = test_deps
endif

# The files of the programs are archives, so that tests and fuzzers can use what they do not include.
program_libs = {}
program_deps = {'tokkictl': [deps, curl]}
foreach program, srcs : {'tokkimq': server_sources, 'tokki-perf': perf_sources,
    'tokkictl': ctl_sources}
  program_libs += {program: static_library(program + '-parts', srcs, include_directories: inc,
    dependencies: program_deps.get(program, deps), build_by_default: false)}
endforeach

# The ASan build has the fuzzers too. Its library gives them no coverage, so they only replay inputs.
if fuzzing or (cc.get_id() == 'clang' and sanitizers.contains('address'))
  fuzz_programs = []
  foreach name, srcs : fuzzers
    fuzz_programs += executable('fuzz-' + name, srcs, include_directories: inc,
      link_with: program_libs[name in ['migrations', 'tool_settings'] ? 'tokkictl' : 'tokkimq'],
      dependencies: [lib_deps, curl], build_by_default: fuzzing,
      c_args: ['-Wno-missing-prototypes'], link_args: ['-fsanitize=fuzzer'])
  endforeach
  alias_target('fuzzers', fuzz_programs)
endif

if not fuzzing
  programs = {}
  foreach program, parts : program_libs
    programs += {program: executable(program, objects: parts.extract_all_objects(recursive: false),
      dependencies: [lib_deps, program_deps.get(program, deps)], install: true)}
  endforeach
  # Manual pages and completions come from the programs; in a cross build, from those of this machine (packaging/cross-build).
  runnable = programs
  if meson.is_cross_build()
    foreach program : programs.keys()
      runnable += {program: find_program(program)}
    endforeach
  endif
  # RabbitMQ's names for the same programs, beside them and where they are installed.
  names = {'rabbitmq-server': 'tokkimq', 'rabbitmqadmin': 'tokkictl'}
  man_dir = get_option('mandir') / 'man8'
  foreach tool : ['rabbitmqctl', 'rabbitmq-diagnostics', 'rabbitmq-plugins', 'rabbitmq-queues',
      'rabbitmq-streams', 'rabbitmq-upgrade']
    names += {tool: 'tokkictl'}
    custom_target(tool + '.8', output: tool + '.8', capture: true, install: true,
      install_dir: man_dir, command: [runnable['tokkictl'], 'manual', tool])
  endforeach
  share = get_option('datadir')
  foreach shell, dir : {'bash': 'bash-completion/completions', 'zsh': 'zsh/site-functions',
      'fish': 'fish/vendor_completions.d'}
    custom_target('completion-' + shell, output: 'rabbitmqctl.' + shell, capture: true,
      install: true, install_dir: share / dir, command: [runnable['tokkictl'], 'completion', shell])
  endforeach
  # Shells look for a file with the command's name.
  foreach tool : ['rabbitmq-diagnostics', 'rabbitmq-plugins', 'rabbitmq-queues', 'rabbitmq-streams',
      'rabbitmq-upgrade']
    install_symlink(tool + '.bash', pointing_to: 'rabbitmqctl.bash',
      install_dir: share / 'bash-completion/completions')
    install_symlink(tool + '.fish', pointing_to: 'rabbitmqctl.fish',
      install_dir: share / 'fish/vendor_completions.d')
  endforeach
  foreach name, program : names
    custom_target(name, output: name, command: ['ln', '-sf', program, '@OUTPUT@'],
      build_by_default: true)
    install_symlink(name, pointing_to: program, install_dir: get_option('bindir'))
  endforeach
  subdir('packaging')
  bench_programs = []
  foreach name, srcs : benches
    bench_programs += executable('bench-' + name, srcs, include_directories: inc, dependencies: lib_deps,
      build_by_default: false)
  endforeach
  alias_target('benches', bench_programs)

  executable('cluster-simulator', simulator_sources, include_directories: inc, dependencies: test_deps,
    link_args: simulator_link_args, build_by_default: false)
  executable('torture', torture_sources, include_directories: inc, dependencies: test_deps,
    build_by_default: false)
  executable('promise', promise_sources, include_directories: inc, dependencies: test_deps,
    link_args: ['-Wl,--wrap=clock_gettime', '-Wl,--wrap=getrandom'], build_by_default: false)
  executable('replication', replication_sources, include_directories: inc, dependencies: test_deps,
    build_by_default: false)

  shared_module('lag', 'tests/lag/lag.c', build_by_default: false)

  cmocka = dependency('cmocka', required: get_option('tests'))
  if cmocka.found()
    # cmocka's asserts end a test by longjmp, which gcc's flow analysis cannot know.
    test_args = cc.get_supported_arguments('-Wno-unused-parameter', '-Wno-maybe-uninitialized')
    # The tests of a release build would take longer to build than the broker does.
    is_release = get_option('optimization') == '3'
    test_options = is_release ? ['optimization=1'] : []
    test_link_args = is_release ? cc.get_supported_link_arguments('-fuse-ld=mold') : []
    foreach name, srcs : unit_tests
      own = []
      if name.startswith('perf-')
        own = program_libs.get('tokki-perf', [])
      elif name.startswith('server-')
        own = program_libs.get('tokkimq', [])
      elif name.startswith('ctl-')
        own = program_libs.get('tokkictl', [])
      endif
      exe = executable('test-' + name, srcs, include_directories: inc,
        link_with: own,
        dependencies: [test_deps, cmocka],
        c_args: test_args,
        link_args: test_link_args,
        override_options: test_options,
        build_by_default: false)
      test(name, exe, suite: name.split('-')[0], timeout: 600)
    endforeach
  endif
endif

summary({
    'library sources': sources.length(),
    'unit test programs': unit_tests.keys().length(),
    'fuzzers': fuzzers.keys().length(),
    'sanitizers': sanitizers,
  })
