// SPDX-License-Identifier: Apache-2.0
// client/stream/run.hh -- one run of a stream: the names of its objects, and whether it is over.
// docs/internals/streams.md has the protocol.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/attributes.hh"
#include "client/stream/access.hh"

namespace obj::client::stream {

inline constexpr uint64_t kMagic = 0x317473646a626f93;  // "\x93objdst1"
inline constexpr uint32_t kRanksMax = 1U << 20;
inline constexpr uint32_t kReadersMax = 1024;
// An attempt to open a stream has lost a race, and the next one may follow at once.
inline constexpr int kOpenAgain = 1;

// What all ranks of a run agree on.
struct Plan {
  static constexpr size_t kBytesFirst = 12;

  [[nodiscard]] bool has_shape_of(const Plan& other) const {
    return ranks == other.ranks && depth == other.depth && readers == other.readers;
  }
  [[nodiscard]] int check() const;
  // In a larger run, a node would get a message from each other one for each step.
  [[nodiscard]] bool is_small() const { return ranks <= 16 && readers <= 16; }

  uint32_t ranks = 0;
  uint32_t depth = 0;
  uint32_t readers = 0;
  uint32_t launch = 0;  // Launch::digest of the rank that has begun the run
};

// The record of a rank that has joined.
struct Joined {
  uint64_t magic = kMagic;
  uint64_t node = 0;
};

// The record of a reader in its place.
struct Seat {
  static constexpr size_t kBytesFirst = 8;

  uint64_t token = 0;  // 0: the place is dropped
  uint64_t first = 0;  // the step with which it begins
  uint32_t node = 0;
  uint32_t reserved = 0;
};

// The node of each rank. 0: it is not known.
using RankNodes = std::vector<uint32_t>;

// The metadata of the empty object that follows a rank's last piece.
struct Mark {
  uint64_t magic;
  uint64_t run;
  uint64_t is_end;  // 0: the rank has closed without an end
};

class Run {
 public:
  enum class Stage : uint64_t {
    kProposed,  // its scope may not exist yet
    kAwaited,   // by a reader
    kBegun,     // it has its plan, and has had a writer
  };
  enum class Writers : uint8_t {
    kLiving,
    kLate,  // all that have come have ended, and the other ranks may still come
    kGone,
  };

  Run(Access& access, const std::string& stream)
      : access_(access), root_("stream/" + stream + "/") {}

  // Becomes the stream's present run. kOpenAgain: there was none.
  [[nodiscard]] int find(int32_t timeout_ms);
  // Proposes a run in place of this one. Returns kOpenAgain, or an error.
  [[nodiscard]] int supersede(int32_t timeout_ms);
  // kOpenAgain: it is no longer the stream's run. REQUIRES: `access` is a member of scope().
  [[nodiscard]] int reach(Stage stage, int32_t timeout_ms);

  [[nodiscard]] bool has_begun() const { return head_.stage >= Stage::kBegun; }
  [[nodiscard]] int read_plan(int32_t timeout_ms, Plan& plan) const;
  // OBJ_ENOTFOUND: that record was never put. One that is lost counts.
  [[nodiscard]] int has(const std::string& name, int32_t timeout_ms) const;
  [[nodiscard]] int read_ranks(const Plan& plan, int32_t timeout_ms, RankNodes& nodes) const;
  // Raises `passed` to the last report of that reader, also to a lost one.
  [[nodiscard]] int find_last_report(uint64_t reader, uint64_t& passed) const;
  // OBJ_OK: the stream has another head by now.
  [[nodiscard]] int await_other_head(int32_t timeout_ms) const;
  // It reads two records of each rank.
  [[nodiscard]] int judge(const Plan& plan, int32_t timeout_ms, Writers& writers) const;

  [[nodiscard]] uint64_t token() const { return head_.run; }
  [[nodiscard]] std::string scope() const { return prefix_ + "pieces"; }
  // For a piece or a report that this node will put, if it is not 0.
  [[nodiscard]] GetHints expected_at(uint32_t node) const {
    return {.holder = node, .scope = node != 0 ? scope_id_of(scope()) : kNoScope};
  }
  [[nodiscard]] std::string plan() const { return prefix_ + "plan"; }
  // Each of these two names a scope, and also the one object in it.
  [[nodiscard]] std::string writers() const { return prefix_ + "writers"; }
  [[nodiscard]] std::string cursor(uint64_t reader) const {
    return prefix_ + "cursor/" + token_text(reader);
  }
  [[nodiscard]] std::string after(uint64_t reader) const {
    return prefix_ + "after/" + token_text(reader);
  }
  [[nodiscard]] std::string closed(uint64_t reader) const {
    return prefix_ + "closed/" + token_text(reader);
  }
  [[nodiscard]] std::string report(uint64_t reader, uint64_t passed) const {
    return reports(reader) + std::to_string(passed);
  }
  [[nodiscard]] std::string reader(uint32_t index) const { return numbered("reader/", index); }
  [[nodiscard]] std::string joined(uint32_t rank) const { return numbered("joined/", rank); }
  [[nodiscard]] std::string left(uint32_t rank) const { return numbered("left/", rank); }
  [[nodiscard]] std::string step(uint64_t number) const { return numbered("step/", number) + "/"; }
  [[nodiscard]] std::string piece(uint64_t number, uint32_t rank) const {
    return step(number) + std::to_string(rank);
  }

 private:
  struct Head {
    uint64_t magic = kMagic;
    uint64_t run = 0;
    Stage stage = Stage::kProposed;
  };
  struct Census {
    bool operator==(const Census&) const = default;

    uint32_t joined = 0;
    uint32_t left = 0;
    uint32_t ended = 0;
  };

  [[nodiscard]] std::string numbered(const char* kind, uint64_t number) const {
    return prefix_ + kind + std::to_string(number);
  }
  [[nodiscard]] std::string reports(uint64_t reader) const {
    return prefix_ + "report/" + token_text(reader) + "/";
  }
  int read_head(int32_t timeout_ms, Head& head);
  int put_head(const Head& head, int32_t timeout_ms);
  int read_present(std::span<obj_range> ranges, int32_t timeout_ms) const;
  int count(uint32_t ranks, int32_t timeout_ms, Census& census) const;

  Access& access_;
  const std::string root_;
  std::string prefix_;
  Head head_;
  uint64_t version_ = 0;  // of the head, as it was last read
};

}  // namespace obj::client::stream
