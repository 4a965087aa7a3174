// SPDX-License-Identifier: Apache-2.0
// client/stream/access.hh -- the calls of obj.h in the shapes that both sides of a stream need.
#pragma once

#include <obj/obj.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/clock.hh"
#include "base/object_id.hh"
#include "client/last_error.hh"

namespace obj::client::stream {

obj_id id_named(const std::string& name);
uint64_t random_token();
std::string token_text(uint64_t token);

// The time of one call, which waits in slices so that it notices a death and a cancel.
class Deadline {
 public:
  static constexpr int32_t kSliceMs = 100;
  // For a question to the directory, whose answer a shorter slice could always cut off.
  static constexpr int32_t kQueryMs = 1000;

  // No single answer is awaited for longer. A silent node is usually lost by then.
  static constexpr int32_t kAnswerMs = 60'000;

  Deadline(int32_t timeout_ms, const obj_stream_options& options)
      : end_ns_(deadline_after_ms(monotonic_ns(), timeout_ms)), options_(options) {}

  // At least 1, because a timeout of 0 asks no other node.
  [[nodiscard]] int32_t left_ms(int32_t most_ms = kAnswerMs) const;
  // OBJ_ECANCELLED; or OBJ_ETIMEOUT, for which it records no message.
  [[nodiscard]] int check() const;

 private:
  const uint64_t end_ns_;
  const obj_stream_options& options_;
};

// A batch that runs beside the stream's calls, so that a change of the leader holds none of them
// up. Declare it after all that the batch borrows.
class Background {
 public:
  explicit Background(obj_client* client) : client_(client) {}
  Background(const Background&) = delete;
  Background& operator=(const Background&) = delete;
  ~Background();

  obj_request** request() { return &request_; }
  [[nodiscard]] bool is_running() const { return request_ != nullptr; }
  // Returns the status of a batch that has ended in this call.
  std::optional<int> collect(int32_t timeout_ms);

 private:
  obj_client* const client_;
  obj_request* request_ = nullptr;
};

// Deletes beside the stream's calls. The ids of a batch that has failed join the next one.
class Deletions {
 public:
  explicit Deletions(obj_client* client) : client_(client), batch_(client) {}

  // False: a batch is still running after that time.
  [[nodiscard]] bool is_idle(int32_t timeout_ms);
  // REQUIRES of both: it is idle.
  void add(const obj_id& id) { ids_.push_back(id); }
  [[nodiscard]] int start();

 private:
  obj_client* const client_;
  std::vector<obj_id> ids_;
  std::vector<int> statuses_;
  Background batch_;
};

// Reads and writes the small objects of a stream, its *records*, and is a member of their scopes.
// Each call returns a status of obj.h.
class Access {
 public:
  explicit Access(obj_client* client) : client_(client) {}
  Access(const Access&) = delete;
  Access& operator=(const Access&) = delete;
  ~Access();

  [[nodiscard]] obj_client* client() const { return client_; }
  [[nodiscard]] uint32_t node() const;
  // The memory of this node that is free or cache.
  [[nodiscard]] uint64_t spare_bytes() const;
  // The scope ends as soon as its last member has left.
  [[nodiscard]] int join(const std::string& scope);

  // Options for a put, which borrow both texts.
  static obj_put_options options(const std::string& name, const std::string& scope,
                                 uint32_t flags = 0);
  template <class Record>
  [[nodiscard]] int put(const obj_put_options& options, const Record& record,
                        int32_t timeout_ms) const {
    return obj_put_with(client_, nullptr, &record, sizeof record, nullptr, 0, timeout_ms, &options);
  }

  // The bytes of an object in this node's memory. It sends no message, and counts as a read.
  [[nodiscard]] std::optional<uint64_t> size_here(const obj_id& id) const;
  [[nodiscard]] bool is_here(const obj_id& id) const { return size_here(id).has_value(); }
  // With a `node`, the asks wait there. A failure only costs time.
  void prefetch(std::span<const obj_id> ids, GetHints hints, int32_t timeout_ms) const;
  // The position of the last one that exists, from 1, or 0. It waits for one slice at most.
  [[nodiscard]] size_t count_to_last(std::span<const obj_id> ids) const;

  // OBJ_ENOTFOUND if it is absent or lost. It leaves a copy on this node, which a delete or the end
  // of its scope removes. So a repeated call sends no message.
  [[nodiscard]] int find(const std::string& name, int32_t timeout_ms) const;
  // OBJ_ENOTFOUND if the leader says that the scope has no member.
  [[nodiscard]] int find_member(const std::string& scope, int32_t timeout_ms) const;
  template <class Record>
  [[nodiscard]] int read(const std::string& name, int32_t timeout_ms, Record& record,
                         uint64_t& version) const {
    return get(name, false, timeout_ms, bytes_of(record), least_bytes<Record>(), version);
  }
  // Waits for a version above `version`.
  template <class Record>
  [[nodiscard]] int read_newer(const std::string& name, int32_t timeout_ms, Record& record,
                               uint64_t& version) const {
    return get(name, true, timeout_ms, bytes_of(record), least_bytes<Record>(), version);
  }

 private:
  static std::span<std::byte> bytes_of(auto& record) {
    return std::as_writable_bytes(std::span(&record, 1));
  }
  // Records can outlast a stop of the cluster in storage, so one that has grown says how long it
  // was at first. The fields that a shorter one lacks keep their values.
  template <class Record>
  static constexpr size_t least_bytes() {
    if constexpr (requires { Record::kBytesFirst; }) return Record::kBytesFirst;
    return sizeof(Record);
  }
  int get(const std::string& name, bool is_newer, int32_t timeout_ms, std::span<std::byte> record,
          size_t bytes_min, uint64_t& version) const;

  obj_client* const client_;
  std::vector<std::string> scopes_;
};

}  // namespace obj::client::stream
