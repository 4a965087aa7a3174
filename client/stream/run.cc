// SPDX-License-Identifier: Apache-2.0
#include "client/stream/run.hh"

#include <cstdlib>

namespace obj::client::stream {

int Plan::check() const {
  if (ranks == 0 || ranks > kRanksMax) {
    return fail(OBJ_EINVAL, "ranks is %u: pass 1 to %u", ranks, kRanksMax);
  }
  if (readers == 0 || readers > kReadersMax) {
    return fail(OBJ_EINVAL, "readers is %u: pass 1 to %u", readers, kReadersMax);
  }
  if (depth > 0 && depth <= INT32_MAX) return OBJ_OK;
  return fail(OBJ_EINVAL, "depth is %d, so no step could be put: pass 1 or more",
              static_cast<int32_t>(depth));
}

// ---- the head -----------------------------------------------------------------------------------

int Run::read_head(int32_t timeout_ms, Head& head) {
  version_ = 0;
  const int status = access_.read(root_ + "head", timeout_ms, head, version_);
  if (status != OBJ_OK || head.magic == kMagic) return status;
  return fail(OBJ_EINVAL, "%shead is no record of a stream: use another name", root_.c_str());
}

// A proposal has no scope, so that the losers of a race start none. Its TTL frees it instead.
// OBJ_EEXISTS: the head is not as it was last read. Only a put without a comparison can take the
// place of a lost one.
int Run::put_head(const Head& head, int32_t timeout_ms) {
  constexpr uint64_t kProposalMs = 10'000;
  const bool is_proposal = head.stage == Stage::kProposed;
  const std::string name = root_ + "head";
  const std::string owner = is_proposal ? "" : scope();
  obj_put_options options = Access::options(name, owner, version_ != 0 ? OBJ_PUT_IF_VERSION : 0);
  options.if_version = version_;
  options.ttl_ms = is_proposal ? kProposalMs : 0;
  const int status = access_.put(options, head, timeout_ms);
  return status == OBJ_ELOST ? OBJ_EEXISTS : status;
}

int Run::find(int32_t timeout_ms) {
  const int status = read_head(timeout_ms, head_);
  prefix_ = root_ + token_text(head_.run) + "/";
  return status == OBJ_ENOTFOUND ? supersede(timeout_ms) : status;
}

int Run::supersede(int32_t timeout_ms) {
  const int status = put_head({.run = random_token()}, timeout_ms);
  return status == OBJ_OK || status == OBJ_EEXISTS ? kOpenAgain : status;
}

int Run::reach(Stage stage, int32_t timeout_ms) {
  const uint64_t end_ns = deadline_after_ms(monotonic_ns(), timeout_ms);
  do {
    Head head;
    int status = read_head(timeout_ms, head);
    if (status == OBJ_ENOTFOUND || (status == OBJ_OK && head.run != head_.run)) return kOpenAgain;
    if (status != OBJ_OK || head.stage >= stage) return status;
    head.stage = stage;
    status = put_head(head, timeout_ms);
    if (status != OBJ_EEXISTS) return status;
  } while (monotonic_ns() < end_ns);
  return fail(OBJ_ETIMEOUT, "other processes are opening it: allow more time");
}

// A wait for a newer version outlasts a delete, so it looks first.
int Run::await_other_head(int32_t timeout_ms) const {
  Head head;
  uint64_t version = 0;
  int status = access_.read(root_ + "head", Deadline::kQueryMs, head, version);
  if (status == OBJ_OK && head.run == head_.run)
    status = access_.read_newer(root_ + "head", timeout_ms, head, version);
  return status == OBJ_ENOTFOUND || status == OBJ_ELOST ? OBJ_OK : status;
}

// ---- the writers --------------------------------------------------------------------------------

int Run::read_plan(int32_t timeout_ms, Plan& plan) const {
  uint64_t version = 0;
  const int status = access_.read(this->plan(), timeout_ms, plan, version);
  return status == OBJ_OK ? plan.check() : status;
}

int Run::read_present(std::span<obj_range> ranges, int32_t timeout_ms) const {
  obj_range_options options = OBJ_RANGE_OPTIONS_INIT;
  options.flags = OBJ_RANGE_NO_WAIT;
  (void)obj_read_ranges(access_.client(), ranges.data(), ranges.size(), timeout_ms, &options);
  for (const obj_range& range : ranges) {
    if (range.status == OBJ_OK || range.status == OBJ_ENOTFOUND || range.status == OBJ_ELOST ||
        range.status == OBJ_ERANGE) {
      continue;
    }
    return fail(static_cast<Status>(range.status),
                "a node of its last writers does not answer (%s): allow more time",
                obj_status_name(range.status));
  }
  return OBJ_OK;
}

int Run::has(const std::string& name, int32_t timeout_ms) const {
  obj_range range{id_named(name), 0, 0, nullptr, 0, OBJ_OK, 0};
  const int status = read_present({&range, 1}, timeout_ms);
  return status == OBJ_OK && range.status == OBJ_ENOTFOUND ? OBJ_ENOTFOUND : status;
}

int Run::read_ranks(const Plan& plan, int32_t timeout_ms, RankNodes& nodes) const {
  std::vector<Joined> records(plan.ranks);
  std::vector<obj_range> ranges;
  for (uint32_t rank = 0; rank < plan.ranks; rank++)
    ranges.push_back({id_named(joined(rank)), 0, sizeof(Joined), &records[rank], 0, OBJ_OK, 0});
  if (const int status = read_present(ranges, timeout_ms)) return status;
  nodes.clear();
  for (const Joined& record : records) nodes.push_back(static_cast<uint32_t>(record.node));
  return OBJ_OK;
}

int Run::find_last_report(uint64_t reader, uint64_t& passed) const {
  constexpr size_t kPage = 64;
  const std::string prefix = reports(reader);
  std::vector<obj_entry> entries(kPage);
  obj_cursor cursor{};
  while (cursor.done == 0) {
    size_t count = 0;
    if (const int status = obj_list_entries(access_.client(), prefix.c_str(),
                                            OBJ_CLUSTER | OBJ_LIST_WITH_MISSING | OBJ_LIST_PARTIAL,
                                            &cursor, entries.data(), kPage, &count)) {
      return status;
    }
    for (const obj_entry& each : std::span(entries).first(count))
      passed = std::max<uint64_t>(passed, std::strtoull(each.name + prefix.size(), nullptr, 10));
  }
  // The other gaps stand for losses that no repeat could clear up.
  const uint32_t gaps = obj_list_gaps(&cursor) & (OBJ_GAP_UNKNOWN | OBJ_GAP_UNFLUSHED);
  if (gaps == 0) return OBJ_OK;
  return fail(OBJ_EUNAVAILABLE, "the last reader's step is unknown: %s", obj_gap_text(gaps));
}

int Run::count(uint32_t ranks, int32_t timeout_ms, Census& census) const {
  std::vector<uint8_t> ends(ranks);
  std::vector<obj_range> ranges;
  for (uint32_t rank = 0; rank < ranks; rank++) {
    ranges.push_back({id_named(joined(rank)), 0, 0, nullptr, 0, OBJ_OK, 0});
    ranges.push_back({id_named(left(rank)), 0, 1, &ends[rank], 0, OBJ_OK, 0});
  }
  if (const int status = read_present(ranges, timeout_ms)) return status;
  for (size_t rank = 0; rank < ranks; rank++) {
    const int left_status = ranges[2 * rank + 1].status;
    if (ranges[2 * rank].status != OBJ_ENOTFOUND) census.joined++;
    if (left_status != OBJ_ENOTFOUND) census.left++;
    if (left_status == OBJ_OK && ends[rank] != 0) census.ended++;
  }
  return OBJ_OK;
}

// A rank is a member of the writers' scope from before it has joined until after it has left. So it
// has died if that scope has ended between two counts that both show it as present.
int Run::judge(const Plan& plan, int32_t timeout_ms, Writers& writers) const {
  Census before;
  Census after;
  if (const int status = count(plan.ranks, timeout_ms, before)) return status;
  const int scope_status = access_.find_member(this->writers(), timeout_ms);
  if (scope_status != OBJ_OK && scope_status != OBJ_ENOTFOUND) return scope_status;
  writers = Writers::kLiving;
  if (scope_status == OBJ_OK && (before.joined == 0 || before.joined > before.left)) return OBJ_OK;
  if (const int status = count(plan.ranks, timeout_ms, after)) return status;
  if (after != before) return OBJ_OK;
  const bool is_late = after.ended > 0 && after.ended == after.joined && after.joined < plan.ranks;
  writers = is_late ? Writers::kLate : Writers::kGone;
  return OBJ_OK;
}

}  // namespace obj::client::stream
