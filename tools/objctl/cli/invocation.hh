// SPDX-License-Identifier: Apache-2.0
// tools/objctl/cli/invocation.hh -- what one command line asks for, checked and converted.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "tools/objctl/pages/listing.hh"
#include "tools/objctl/io/object_name.hh"

namespace objctl {

struct GlobalOptions {
  std::string socket;  // empty: where libobj looks
  bool json = false;
  std::optional<int32_t> timeout_ms;  // nothing: the command's own default; negative: for ever
};

struct PutOptions {
  std::string file;                  // "-": standard input
  std::optional<ObjectName> object;  // nothing: a random id
  std::string metadata;              // text, or @FILE
  bool no_progress = false;
  std::string name{};   // to store with the object; empty: none
  std::string scope{};  // empty: $OBJD_SCOPE, if that is set
  bool keep = false;
  bool cache = false;
  bool exclusive = false;
  uint32_t replicas = 1;
  bool durable = false;
  uint64_t ttl_ms = 0;  // 0: none
  bool replace = false;
  bool visible = false;
  std::optional<uint64_t> if_version{};  // 0: there must be no object
};

struct PutManyOptions {
  std::string list;  // "-": standard input
  PutOptions each;   // without file, object and name
};

struct ReadRangesOptions {
  std::string list;  // "-": standard input
  bool if_exists = false;
};

struct ByteRange {
  uint64_t offset = 0;
  std::optional<uint64_t> size_bytes{};  // nothing: up to the end
};

struct GetOptions {
  ObjectName object;
  std::string file;  // "-": standard output; empty: that too, but no binary data to a terminal
  bool metadata_only = false;
  bool sync = false;
  bool no_progress = false;
  bool if_exists = false;
  std::vector<ByteRange> ranges{};  // empty: the whole object
};

struct LsOptions {
  ListingFilter filter;
  ListingOrder order;
  ListingColumns columns;
  std::optional<uint64_t> limit;
  std::optional<std::string> name_prefix{};
  std::string after{};  // only greater names
  bool is_under_replicated = false;
  std::optional<std::string> delimiter{};
};

struct StatOptions {
  std::vector<ObjectName> objects;
};

struct RmOptions {
  std::vector<ObjectName> objects;
  std::optional<std::string> name_prefix{};  // instead of `objects`
};

struct PinOptions {
  std::vector<ObjectName> objects;
  std::string owner;  // 1..OBJ_OWNER_BYTES_MAX bytes
};

struct UnpinOptions {
  std::vector<ObjectName> objects;
  std::string owner;
};

struct ContainsOptions {
  std::vector<ObjectName> objects;
};

struct WaitOptions {
  std::vector<ObjectName> objects;
  std::optional<uint64_t> count;  // nothing: all of them
};

struct StatusOptions {
  bool audit = false;
};

struct TopOptions {
  std::optional<uint64_t> frames_max;  // nothing: until stopped
  double interval_s = 2;
};

struct MetricsOptions {
  std::string output;    // empty: standard output
  std::string listen{};  // HOST:PORT; empty: print once
  bool omits_holders = false;
};

struct NodesOptions {};

struct WhereOptions {
  std::vector<ObjectName> objects;
};

struct LookupOptions {
  std::vector<ObjectName> objects;
};

struct TicketOptions {
  std::vector<ObjectName> objects;
};

struct TransfersOptions {
  bool watch = false;
  std::optional<uint64_t> frames_max;  // of a watch; nothing: until stopped
  double interval_s = 1;
};

struct PrefetchOptions {
  std::vector<ObjectName> objects;
};

struct PushOptions {
  std::vector<ObjectName> objects;
  uint32_t node = 0;
};

struct DrainOptions {
  bool cancel = false;
  bool no_progress = false;
  bool evict = false;
};

struct ForgetOptions {
  uint32_t node = 0;
};

struct RestartOptions {};

struct SpillOptions {
  std::vector<ObjectName> objects;
  bool all = false;  // instead of `objects`
  bool no_progress = false;
};

struct RestoreOptions {
  std::vector<ObjectName> objects;
  bool no_progress = false;
};

struct SpillStatusOptions {
  double interval_s = 1;  // over which rates are measured; 0: none are
};

struct ScopesOptions {};

struct ScopeOptions {
  std::string action;  // "create", "set" or "end"
  std::string name;
  bool is_lasting = false;
  bool is_not_lasting = false;
  std::optional<double> grace_s;
  std::optional<uint64_t> quota_bytes;
};

// What doctor judges for, where no objd runs.
struct DoctorOptions {
  std::optional<uint64_t> memory_bytes;  // of the arena
  std::string listen;                    // HOST:PORT for other nodes
  std::vector<std::string> directories;  // HOST:PORT each
  std::string peer{};                    // not empty: test the path to this node instead
};

struct CompletionOptions {
  std::string shell;  // "bash"
};

using Command =
    std::variant<PutOptions, GetOptions, LsOptions, StatOptions, RmOptions, PinOptions,
                 UnpinOptions, ContainsOptions, WaitOptions, StatusOptions, TopOptions,
                 MetricsOptions, NodesOptions, WhereOptions, TransfersOptions, PrefetchOptions,
                 PushOptions, DrainOptions, SpillOptions, RestoreOptions, SpillStatusOptions,
                 ScopesOptions, ScopeOptions, DoctorOptions, CompletionOptions, LookupOptions,
                 TicketOptions, PutManyOptions, ReadRangesOptions, ForgetOptions, RestartOptions>;

struct Invocation {
  GlobalOptions global;
  Command command;
};

}  // namespace objctl
