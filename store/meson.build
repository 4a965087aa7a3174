# SPDX-License-Identifier: Apache-2.0
# What every process needs to look into the control segment; linked into libobj too.
table_view_lib = static_library('table_view',
  'shared/table_view.cc',
  dependencies: base_dep,
  pic: true,
  gnu_symbol_visibility: 'hidden')
table_view_dep = declare_dependency(link_with: table_view_lib, dependencies: base_dep)

# The daemon's side: the node's memory. Header-only: intrusive, object_entry, recency, unsealed, ledger.
store_lib = static_library('store',
  'admission.cc',
  'arena.cc',
  'arena_mover.cc',
  'blockers.cc',
  'clearing.cc',
  'compaction.cc',
  'eviction.cc',
  'extent_allocator.cc',
  'fallback_file.cc',
  'file_residents.cc',
  'file_room.cc',
  'gaps.cc',
  'huge_page_pool.cc',
  'inventory.cc',
  'known_pins.cc',
  'memory_budget.cc',
  'object_entry.cc',
  'object_store.cc',
  'object_table.cc',
  'owner_pins.cc',
  'pin_scan.cc',
  'populate.cc',
  'reserve_residents.cc',
  'room_maker.cc',
  'shared_memory.cc',
  'control_groups.cc',
  'system_files.cc',
  'system_memory.cc',
  cpp_args: hot_args,
  dependencies: [base_dep, boost, numa])
store_dep = declare_dependency(link_with: store_lib, dependencies: [base_dep, table_view_dep, numa])
