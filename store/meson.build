# SPDX-License-Identifier: Apache-2.0
# What every process needs to look into the control segment; linked into libobj too.
table_view_lib = static_library('table_view',
  'shared/table_view.cc',
  dependencies: base_dep,
  pic: true,
  gnu_symbol_visibility: 'hidden')
table_view_dep = declare_dependency(link_with: table_view_lib, dependencies: base_dep)

# libobj needs the CPU quota too, and nothing else of the daemon's side.
control_groups_lib = static_library('control_groups',
  'host/control_groups.cc',
  'host/system_files.cc',
  dependencies: base_dep,
  pic: true,
  gnu_symbol_visibility: 'hidden')
control_groups_dep = declare_dependency(link_with: control_groups_lib, dependencies: base_dep)

# The daemon's side: the node's memory.
store_lib = static_library('store',
  'extent_allocator.cc',
  'file/fallback_file.cc',
  'file/file_residents.cc',
  'file/file_room.cc',
  'host/arena.cc',
  'host/huge_page_pool.cc',
  'host/populate.cc',
  'host/shared_memory.cc',
  'host/system_memory.cc',
  'inventory.cc',
  'object_entry.cc',
  'object_store.cc',
  'object_table.cc',
  'owner_pins.cc',
  'pin_scan.cc',
  'reaper.cc',
  'room/admission.cc',
  'room/arena_mover.cc',
  'room/arena_room.cc',
  'room/clearing.cc',
  'room/compaction.cc',
  'room/eviction.cc',
  'room/gap_choice.cc',
  'room/gaps.cc',
  'room/recency.cc',
  'room/reserve_residents.cc',
  'room/room_maker.cc',
  'room/spill_choice.cc',
  'succession.cc',
  cpp_args: hot_args,
  dependencies: [base_dep, control_groups_dep, boost, numa])
store_dep = declare_dependency(link_with: store_lib,
  dependencies: [base_dep, table_view_dep, control_groups_dep, numa])
