// SPDX-License-Identifier: Apache-2.0
#include "client/calls/delete_batch.hh"

#include <bit>

namespace obj::client {

std::optional<size_t> DeleteBatch::next(const Room&, Order& order) {
  order.kind = Order::Kind::kDelete;
  order.id = std::bit_cast<ObjectId>(ids_[started_]);
  results_.note_sent(started_);
  return started_++;
}

Status DeleteBatch::finish() {
  results_.close(stop_cause());
  return results_.report("deleted");
}

}  // namespace obj::client
