// SPDX-License-Identifier: Apache-2.0
#include "directory/scope_record.hh"

#include <algorithm>
#include <tuple>

#include "base/scope_name.hh"

namespace obj::directory {
namespace {

// A directory that has heard only from nodes with old records may end a scope that was made lasting
// while those nodes were down. That end does not count.
bool overrules_end(const ScopeRecord& kept, const ScopeRecord& ending) {
  return kept.is_lasting() && !ending.end.is_by_hand &&
         ending.lasting.version < kept.lasting.version &&
         ending.end.version >= kept.lasting.version;
}

ScopeEnd merged_end(const ScopeRecord& a, const ScopeRecord& b) {
  if (overrules_end(a, b)) return a.end;
  if (overrules_end(b, a)) return b.end;
  return std::max(a.end, b.end);
}

Version read_scope_version(ByteReader& in) {
  const Version version = in.u64();
  if (version > VersionClock::kObservedMax) in.fail();
  return version;
}

ScopeSetting read_scope_setting(ByteReader& in, uint64_t value_max) {
  const ScopeSetting setting{read_scope_version(in), in.u64()};
  if (setting.value > value_max) in.fail();
  return setting;
}

}  // namespace

void ScopeRecord::end_at(const ScopeEnd& new_end) {
  kept_until = std::max(kept_until, new_end.version + (is_lasting() ? kLastingKeptNs : kKeptNs));
  end = std::max(end, new_end);
}

bool ScopeRecord::merge(const ScopeRecord& other) {
  const ScopeRecord before = *this;
  end = merged_end(before, other);
  name = std::max(name, other.name);
  if (std::tie(other.opened, other.default_grace_ms) > std::tie(opened, default_grace_ms)) {
    opened = other.opened;
    default_grace_ms = other.default_grace_ms;
  }
  grace_ms = std::max(grace_ms, other.grace_ms);
  lasting = std::max(lasting, other.lasting);
  quota_bytes = std::max(quota_bytes, other.quota_bytes);
  kept_until = std::max(kept_until, other.kept_until);
  return *this != before;
}

void write_scope_record(const ScopeRecord& record, ByteWriter& out) {
  out.u64(record.id).text(record.name).u64(record.opened).u64(record.default_grace_ms);
  for (const ScopeSetting& setting : {record.grace_ms, record.lasting, record.quota_bytes}) {
    out.u64(setting.version).u64(setting.value);
  }
  out.u64(record.end.version).flag(record.end.is_by_hand).u64(record.kept_until);
}

ScopeRecord read_scope_record(ByteReader& in) {
  ScopeRecord record;
  record.id = in.u64();
  record.name = in.text(kScopeNameBytesMax);
  record.opened = read_scope_version(in);
  record.default_grace_ms = in.u64();
  record.grace_ms = read_scope_setting(in, kScopeGraceMsMax);
  record.lasting = read_scope_setting(in, 1);
  record.quota_bytes = read_scope_setting(in, UINT64_MAX);
  record.end = {read_scope_version(in), in.flag()};
  record.kept_until = in.u64();
  if (record.id == kNoScope || record.default_grace_ms > kScopeGraceMsMax) in.fail();
  return record;
}

}  // namespace obj::directory
