# SPDX-License-Identifier: Apache-2.0
# Histories of a simulated node on a disk that forgets; the program is made in the root meson.build.

simulation_sources = files('body.c', 'lane_sums.c', 'lent.c', 'originals.c', 'seeds.c', 'still_shards.c')
torture_sources = simulation_sources + files('bits.c', 'bound.c', 'bulk.c', 'catalog.c', 'checkpoints.c', 'clock.c', 'conversions.c', 'damage.c', 'delayed.c', 'history.c', 'keys.c', 'last_letters.c', 'life.c', 'mail.c', 'main.c', 'model.c', 'no_room.c', 'operations.c', 'paging.c', 'past.c', 'recover.c', 'rules.c', 'shards.c', 'shortage.c', 'spill.c', 'steering.c', 'transactions.c')
