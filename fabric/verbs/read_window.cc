// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/read_window.hh"

#include <algorithm>

namespace obj::verbs {

void ReadWindow::take_batch(std::vector<ReadWork>& batch, size_t checks_max) {
  const size_t before = batch.size();
  for (; can_take_waiting(); waiting_.pop_front()) {
    const Work& work = waiting_.front();
    if (work.role == Role::kCheck) {
      checks_.push_back({work, is_front_begun_ ? next_sequence() : 0});
    } else {
      post(work, false, batch);
    }
    is_front_begun_ = work.role == Role::kData;
  }
  for (; checks_max > 0 && can_post_check(); checks_max--, checks_.pop_front()) {
    const Check& check = checks_.front();
    post(check.work, check.after > std::max(first_sequence_, fence_sequence_), batch);
  }
  if (batch.size() > before) batch.back().is_signalled = true;
  silent_works_ = 0;
  silent_bytes_ = 0;
}

void ReadWindow::post(const Work& work, bool is_fenced, std::vector<ReadWork>& batch) {
  const bool is_last = work.role != Role::kData;
  silent_works_++;
  silent_bytes_ += work.size_bytes;
  const bool is_signalled =
      is_last && (silent_works_ >= limits_.signal_works || silent_bytes_ >= limits_.signal_bytes);
  if (is_signalled) {
    silent_works_ = 0;
    silent_bytes_ = 0;
  }
  if (is_fenced) {
    fence_sequence_ = next_sequence();
    fences_++;
  }
  batch.push_back({.tag = tag_base_ | static_cast<uint32_t>(next_sequence()),
                   .remote_address = work.remote_address,
                   .key = work.key,
                   .size_bytes = work.size_bytes,
                   .local = work.local,
                   .region = work.region,
                   .is_signalled = is_signalled,
                   .is_fenced = is_fenced});
  posted_.push_back({work.size_bytes, work.operation, is_last, is_fenced});
  posted_bytes_ += work.size_bytes;
}

void ReadWindow::on_done(uint64_t tag, std::vector<OperationIndex>& ended) {
  const size_t position = position_of(tag);
  if (position >= posted_.size()) return;
  uint64_t done_bytes = 0;
  for (size_t i = 0; i <= position; i++) {
    const Posted& done = posted_.front();
    if (done.is_last) ended.push_back(done.operation);
    fences_ -= done.is_fenced;
    done_bytes += done.size_bytes;
    posted_.pop_front();
  }
  first_sequence_ += position + 1;
  bytes_ -= done_bytes;
  posted_bytes_ -= done_bytes;
}

void ReadWindow::take_all(std::vector<OperationIndex>& ended) {
  for (size_t i = 0; i < posted_.size(); i++) {
    if (posted_[i].is_last) ended.push_back(posted_[i].operation);
  }
  for (size_t i = 0; i < checks_.size(); i++) ended.push_back(checks_[i].work.operation);
  for (size_t i = 0; i < waiting_.size(); i++) {
    if (waiting_[i].role != Role::kData) ended.push_back(waiting_[i].operation);
  }
  first_sequence_ = next_sequence();
  posted_.clear();
  checks_.clear();
  waiting_.clear();
  is_front_begun_ = false;
  fences_ = 0;
  bytes_ = posted_bytes_ = 0;
}

bool ReadWindow::withdraw(OperationIndex operation) {
  size_t begin = 0;
  while (begin < waiting_.size() && waiting_[begin].operation != operation) begin++;
  if (begin == waiting_.size() || (begin == 0 && is_front_begun_)) return false;
  size_t end = begin;
  for (; end < waiting_.size() && waiting_[end].operation == operation; end++) {
    bytes_ -= waiting_[end].size_bytes;
  }
  waiting_.erase(begin, end);
  return true;
}

}  // namespace obj::verbs
