// SPDX-License-Identifier: Apache-2.0
// bench/spread/system.hh -- the calls that the benchmark makes on each system.
#pragma once

#include <obj/obj.h>

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

namespace spread {

struct Key {
  std::string name;
  obj_id id{};
  size_t holder = 0;       // the server, or the node of the first put
  std::string_view value;  // the latest
  bool exists = false;
};

// One key of a call.
struct Access {
  Key* key = nullptr;
  char* buffer = nullptr;  // has room for the value
  bool is_found = false;
};

// A call that fails ends the process.
class System {
 public:
  virtual ~System() = default;

  // When it returns, every reader can find the values.
  virtual void put(std::span<Access> batch) = 0;
  // The caller runs on the machine of the holder `writer`.
  virtual void replace(Access& access, size_t /*writer*/) { put({&access, 1}); }
  virtual void read(std::span<Access> batch) = 0;
  // Like read(), but leaves shared copies on the reader's node if the system has such copies.
  virtual void get(std::span<Access> batch) { read(batch); }
  virtual void look_up(std::span<Access> batch) = 0;
  virtual void remove(std::span<Access> batch) = 0;
};

}  // namespace spread
