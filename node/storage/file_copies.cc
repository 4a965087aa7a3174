// SPDX-License-Identifier: Apache-2.0
#include "node/storage/file_copies.hh"

#include <utility>

namespace obj {

void FileCopies::begin(SpillCookie cookie, uint64_t offset, uint64_t size_bytes) {
  wishes_.push_back({cookie, offset, size_bytes});
}

bool FileCopies::may_begin() const {
  return !wishes_.empty() &&
         (held_bytes_ == 0 || held_bytes_ + wishes_.front().size_bytes <= kHeldBytes);
}

std::vector<FileCopies::Outcome> FileCopies::step() {
  for (; may_begin(); wishes_.pop_front()) {
    const Wish& wish = wishes_.front();
    held_bytes_ += wish.size_bytes;
    const auto copy = copies_.try_emplace(wish.cookie, wish.size_bytes).first->second.bytes();
    const auto outcome = std::make_shared<Outcome>(Outcome{wish.cookie, copy});
    reads_->post(
        [file = file_, offset = wish.offset, copy, outcome] {
          const auto read = file->read(offset, copy);
          if (!read) outcome->payload = std::unexpected(read.error());
        },
        [this, outcome] { outcomes_.push_back(*outcome); });
  }
  return std::exchange(outcomes_, {});
}

void FileCopies::on_delayed(SpillCookie cookie) {
  auto copy = copies_.extract(cookie);
  if (copy.empty()) return;
  held_bytes_ -= copy.mapped().bytes().size();
  delayed_.insert(std::move(copy));
}

void FileCopies::end(SpillCookie cookie) {
  delayed_.erase(cookie);
  const auto copy = copies_.find(cookie);
  if (copy == copies_.end()) return;
  held_bytes_ -= copy->second.bytes().size();
  copies_.erase(copy);
}

}  // namespace obj
