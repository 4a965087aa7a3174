// SPDX-License-Identifier: Apache-2.0
#include "spill/s3/s3_remover.hh"

#include <algorithm>
#include <utility>

#include "base/clock.hh"
#include "base/log.hh"
#include "base/object_id.hh"

namespace obj::s3 {
namespace {

constexpr uint64_t kGatherNs = 200'000'000;  // for more records of the same pack to go
constexpr uint64_t kAgainNs = 10'000'000'000;
constexpr uint64_t kLateNs = kLateRequestSeconds * 1'000'000'000;
constexpr uint64_t kReadLookNs = 20'000'000;
constexpr uint32_t kInFlightMax = 8;

}  // namespace

void S3Remover::schedule(SegmentNumber number, Chore& chore, uint64_t due_ns) {
  if (chore.under_way != Step::kDone) return;  // its end goes on from there
  schedule_.erase({chore.due_ns, number});
  chore.due_ns = due_ns;
  schedule_.emplace(due_ns, number);
}

void S3Remover::remove_key(const KeyName& name, std::string upload_id) {
  Chore& chore = chores_[name.number];
  chore.name = name;
  chore.upload_id = std::move(upload_id);
  chore.goes = true;
  chore.wants_mark = false;
  chore.wants_whole_mark = may_come_late_.contains(name.number);
  if (name.kind == KeyKind::kPack) {
    for (const uint32_t each : generations_[name.number].all) chore.old_marks.push_back(each);
    generations_.erase(name.number);
  }
  schedule(name.number, chore, 0);
}

void S3Remover::remove_marks(const KeyName& name) {
  Chore& chore = chores_[name.number];
  if (chore.name.number != name.number) chore.name = name;
  chore.old_marks.push_back(name.generation);
  schedule(name.number, chore, 0);
}

// Drawn at random, because a late request may name a generation that no listing has shown.
uint32_t S3Remover::generation_for_marks(SegmentNumber pack) {
  Generations& generations = generations_[pack];
  if (std::exchange(generations.is_spent, false)) {
    const uint64_t drawn = hash(random_object_id(), 0);
    generations.all.push_back(static_cast<uint32_t>(1 + drawn % (kWholeKey - 1)));
  }
  return generations.all.back();
}

void S3Remover::on_s3_doubt(uint64_t tag) {
  const Chore& chore = chores_.at(tag);
  if (chore.under_way == Step::kMark && !chore.goes) generations_[tag].is_spent = true;
}

void S3Remover::mark_gone(SegmentNumber pack, std::string marks) {
  Chore& chore = chores_[pack];
  chore.name = {KeyKind::kPack, pack, {}};
  chore.marks = std::move(marks);
  if (!std::exchange(chore.wants_mark, true)) schedule(pack, chore, now_ns_ + kGatherNs);
}

void S3Remover::sync() {
  for (auto& [number, chore] : chores_) {
    const bool has_unsent = chore.goes || chore.wants_mark || chore.wants_whole_mark;
    if (has_unsent || chore.under_way == Step::kMark) awaited_[number] = !has_unsent;
    if (chore.wants_mark) schedule(number, chore, 0);
  }
}

void S3Remover::confirm(SegmentNumber number, const Chore& chore, Step step) {
  const auto at = awaited_.find(number);
  if (at == awaited_.end()) return;
  const bool is_gone = step == Step::kMarkWhole || (step == Step::kKey && !chore.wants_whole_mark);
  if (is_gone || (step == Step::kMark && at->second)) awaited_.erase(at);
}

// The key before its marks: without them, what is gone would be found again.
S3Remover::Step S3Remover::next(const Chore& chore) {
  if (!chore.upload_id.empty()) return Step::kAbort;
  if (chore.goes) return Step::kKey;
  if (chore.wants_mark) return Step::kMark;
  if (chore.wants_whole_mark) return Step::kMarkWhole;
  return chore.old_marks.empty() ? Step::kDone : Step::kMarks;
}

void S3Remover::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  for (; !again_.empty() && again_.front().due_ns <= now_ns; again_.pop_front()) {
    remove_key(again_.front().name);
    remove_marks({KeyKind::kGone, again_.front().name.number, {}, kWholeKey});
  }
  if (paused_until_ns_ == kForeverNs) paused_until_ns_ = now_ns + kAgainNs;
  if (now_ns < paused_until_ns_ && !is_hurried_) return;
  while (in_flight_ < kInFlightMax && !schedule_.empty() &&
         (schedule_.begin()->first <= now_ns || is_hurried_)) {
    const SegmentNumber number = schedule_.begin()->second;
    Chore& chore = chores_.at(number);
    if (chore.goes && is_read_(number)) return schedule(number, chore, now_ns + kReadLookNs);
    schedule_.erase(schedule_.begin());
    post(number, chore, next(chore));
  }
}

void S3Remover::cancel_waiting() {
  for (const auto& [due_ns, number] : schedule_) chores_.erase(number);
  schedule_.clear();
}

void S3Remover::post(SegmentNumber number, Chore& chore, Step step) {
  chore.under_way = step;
  S3Request request{.method = "DELETE", .key = to_text(chore.name)};
  if (step == Step::kAbort) request.query["uploadId"] = chore.upload_id;
  const auto marks = [&](uint32_t generation) {
    return to_text({KeyKind::kGone, number, {}, generation});
  };
  if (step == Step::kMarks) request.key = marks(chore.old_marks.front());
  if (step == Step::kMarkWhole) request = {.method = "PUT", .key = marks(kWholeKey), .text = "\n"};
  if (step == Step::kMark) {
    request = {.method = "PUT", .key = marks(generation_for_marks(number)), .text = chore.marks};
    if (awaited_.contains(number)) awaited_[number] = true;
    chore.wants_mark = false;
  }
  in_flight_++;
  client_.post(std::move(request), *this, number);
}

void S3Remover::on_s3_done(uint64_t tag, const Result<HttpAnswer>& answer) {
  in_flight_--;
  const auto at = chores_.find(tag);
  Chore& chore = at->second;
  const Step step = std::exchange(chore.under_way, Step::kDone);
  if (!answer && answer.error().code != ErrorCode::kNotFound) {
    errors_++;
    if (!std::exchange(is_failing_, true)) {
      log::warn("s3_removal_failed", {{"key", to_text(chore.name)}, {"cause", answer.error()}});
    }
    if (answer.error().code == ErrorCode::kCancelled || is_hurried_) {
      return void(chores_.erase(at));
    }
    if (step == Step::kMark) chore.wants_mark = !chore.goes;
    paused_until_ns_ = kForeverNs;
    return schedule(tag, chore, now_ns_ + kAgainNs);  // behind the others
  }
  is_failing_ = false;
  confirm(tag, chore, step);
  if (step == Step::kAbort) chore.upload_id.clear();
  if (step == Step::kKey) {
    chore.goes = false;
    if (may_come_late_.erase(tag) > 0) again_.push_back({now_ns_ + kLateNs, chore.name});
  }
  if (step == Step::kMarkWhole) chore.wants_whole_mark = false;
  if (step == Step::kMarks) chore.old_marks.erase(chore.old_marks.begin());
  if (next(chore) == Step::kDone) return void(chores_.erase(at));
  const bool may_gather = next(chore) == Step::kMark && !awaited_.contains(tag);
  schedule(tag, chore, may_gather ? now_ns_ + kGatherNs : 0);
}

uint64_t S3Remover::due_ns() const {
  const bool must_wait = schedule_.empty() || in_flight_ == kInFlightMax;
  const uint64_t next_ns =
      must_wait ? kForeverNs : std::max(schedule_.begin()->first, paused_until_ns_);
  return again_.empty() ? next_ns : std::min(next_ns, again_.front().due_ns);
}

}  // namespace obj::s3
