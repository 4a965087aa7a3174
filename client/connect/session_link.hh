// SPDX-License-Identifier: Apache-2.0
// client/connect/session_link.hh -- one session's descriptors and mappings.
#pragma once

#include <cstdint>
#include <string>

#include "base/os/mapping.hh"
#include "base/os/unique_fd.hh"
#include "client/connect/handshake.hh"
#include "client/last_error.hh"
#include "client/session/layout.hh"
#include "store/shared/table_view.hh"

namespace obj::client {

struct SessionLink {
  UniqueFd socket;
  UniqueFd bell_to_daemon;
  UniqueFd bell_to_client;
  Mapping control;  // read-only
  // The arena is mapped twice, so that a program which writes to a view by mistake ends with
  // SIGSEGV, and others never see other bytes.
  Mapping arena;           // read-only: what views point into
  Mapping writable_arena;  // for puts and buffers; nothing in a read-only session
  Mapping segment;         // not there in forked children
  TableView table;         // into `control`
  session::Layout layout;
  uint64_t page_bytes;  // of the arena
  UniqueFd fallback;    // the fallback file, or none
  uint64_t fallback_bytes;
  uint32_t node;  // objd's number in its cluster, or 0
  UniqueFd arena_file;
  bool is_arena_on_hugetlbfs = false;
  session::ClientName name{};
  std::string socket_path{};

  // Maps what the greeting brought, after checking that it is what the welcome says.
  // OBJ_EREFUSED: it is not; OBJ_ENOMEM, OBJ_ESYSTEM.
  static OrStatus<SessionLink> establish(Greeting greeting, bool read_only);

  // Maps that control segment over the present one, if `table` describes it too. Other threads may
  // read meanwhile.
  void replace_table(const UniqueFd& file) const;
};

}  // namespace obj::client
