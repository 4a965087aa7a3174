// SPDX-License-Identifier: Apache-2.0
#include "client/calls/batch_results.hh"

#include <algorithm>
#include <array>
#include <cstring>
#include <functional>
#include <utility>

#include "client/calls/answers.hh"

namespace obj::client {
namespace {

bool is_failed_entry(int status) { return status != OBJ_OK; }

}  // namespace

const char* text_of_stop(Status status) {
  switch (status) {
    case OBJ_ECANCELLED: return "the request was cancelled";
    case OBJ_EDISCONNECTED: return "objd is gone: the next call reconnects, once it is back";
    case OBJ_ENOMEM: return "this process has no memory for another operation";
    case OBJ_ETIMEOUT:
      return "objd does not answer (stopped or overloaded?); what was asked may still happen";
    case OBJ_ELIMIT:
      return "other operations of this client stayed in flight: collect some, or raise "
             "requests_max in obj_open_options";
    case OBJ_EEXISTS: return "an earlier entry of the batch has the same id";
    default: return obj_status_name(status);
  }
}

BatchResults::BatchResults(std::span<int> statuses)
    : statuses_(statuses), unknown_(std::make_unique<bool[]>(statuses.size())) {
  std::ranges::fill(statuses_, kOpen);
}

void BatchResults::refuse(size_t entry, Status status) {
  statuses_[entry] = status;
  if (entry > refused_entry_) return;
  std::strncpy(refusal_.data(), last_error(), refusal_.size() - 1);
  refused_entry_ = entry;
}

void BatchResults::record(size_t entry, Operation& operation) {
  statuses_[entry] = status_of(operation);
  unknown_[entry] = operation.is_outcome_unknown();
  if (statuses_[entry] == OBJ_OK || entry > failed_entry_) return;
  failed_entry_ = entry;
  failed_ = std::move(operation);
}

void BatchResults::copy(size_t entry, size_t other) {
  statuses_[entry] = statuses_[other];
  unknown_[entry] = unknown_[other];
}

void BatchResults::close(Status cause) { std::ranges::replace(statuses_, kOpen, int{cause}); }

void BatchResults::explain(size_t entry, const char* done) const {
  if (entry == failed_entry_) {
    (void)client::report(failed_);
  } else {
    (void)fail(status(entry), "%s",
               entry == refused_entry_ ? refusal_.data() : text_of_stop(status(entry)));
  }
  if (statuses_.size() == 1) return;
  std::array<char, kSentenceBytes> cause{};
  std::strncpy(cause.data(), last_error(), cause.size() - 1);
  (void)fail(status(entry), "%zu of %zu objects could not be %s; the first is entry %zu: %s",
             static_cast<size_t>(std::ranges::count_if(statuses_, is_failed_entry)),
             statuses_.size(), done, entry, cause.data());
}

Status BatchResults::report(const char* done) {
  const auto first =
      static_cast<size_t>(std::ranges::find_if(statuses_, is_failed_entry) - statuses_.begin());
  if (first == statuses_.size()) return OBJ_OK;
  explain(first, done);
  const bool is_unknown =
      std::ranges::any_of(std::span(unknown_.get(), statuses_.size()), std::identity{});
  set_outcome_unknown(is_unknown, std::move(unknown_), statuses_.size());
  return status(first);
}

}  // namespace obj::client
