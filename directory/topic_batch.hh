// SPDX-License-Identifier: Apache-2.0
// directory/topic_batch.hh -- gathers small messages of one topic for one receiver.
#pragma once

#include <cstddef>
#include <utility>
#include <vector>

#include "base/fields.hh"
#include "directory/topic.hh"

namespace obj::directory {

template <class Variant>
class TopicBatch {
 public:
  // REQUIRES: the message alone takes at most kTopicMessageBytesMax.
  void add(const Variant& message) {
    scratch_.clear();
    write_message(scratch_, message);
    if (parts_.empty() || parts_.back().size() + scratch_.size() > kTopicMessageBytesMax) {
      parts_.emplace_back();
    }
    parts_.back().raw(scratch_.bytes());
  }
  bool empty() const { return parts_.empty(); }
  // Each part fits into one message of the topic.
  std::vector<ByteWriter> take() { return std::exchange(parts_, {}); }

 private:
  ByteWriter scratch_;
  std::vector<ByteWriter> parts_;
};

}  // namespace obj::directory
