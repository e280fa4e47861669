# SPDX-License-Identifier: Apache-2.0
# Micro benches: `ninja bench-NAME`, then run it; the lists are explained in the root meson.build.

benches += {
  'relay': files('relay.c'),
  'route': files('micro/route_bench.c', '../src/tools/perf/keys.c'),
  'stream-floor': files('micro/stream_floor.c'),
  'sync-floor': files('micro/sync_floor.c'),
}

# Preloaded by bench/run and bench/growth; sanitizers have a malloc of their own.
if sanitizers == 'none'
  shared_module('alloc-count', 'alloc_count.c', name_prefix: '')
  shared_module('turn-clock', 'turn_clock.c', name_prefix: '')
endif
