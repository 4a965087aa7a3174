// SPDX-License-Identifier: Apache-2.0
// client/calls/multi_get.hh -- obj_get_many() in all its forms.
#pragma once

#include <obj/obj.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "client/api/client.hh"
#include "client/api/ticket.hh"
#include "client/rpc/batch.hh"
#include "client/rpc/operation.hh"

namespace obj::client {

// The arguments of a multi-get. It has ids or tickets, and a view and a status for each.
struct GetMany {
  std::span<const obj_id> ids{};
  std::span<const obj_ticket> tickets{};
  int32_t timeout_ms = 0;
  uint32_t flags = 0;
  std::span<obj_view> views;
  std::span<int> statuses;
};

// Writes all views and statuses, also if the client is unusable. If all objects are local hits, it
// takes no lock and allocates nothing.
[[nodiscard]] Status get_many(Client& client, const GetMany& call);
OrStatus<obj_request*> start_get_many(Client& client, const GetMany& call);

// Asks objd for the objects as one call, in the short form if there are tags for all of them and
// else in the long one: see "Multi-gets" in docs/internals/session_protocol.md.
class MultiGet final : public Batch {
 public:
  enum class Caller : uint8_t { kBlocks, kGoesOn };

  // Takes the views if nothing needs to wait, and else a pin cell for each object.
  MultiGet(Client& client, const GetMany& call, Caller caller);

  bool has_more() const override { return step_ != Step::kOver && !is_stopped(); }
  uint32_t tags_together() const override;
  bool may_wait_for_objects() const override { return step_ < Step::kGet; }
  std::optional<size_t> next(const Room& room, Order& order) override;
  void on_end(size_t entry, Operation& operation) override;
  uint32_t open_call() const override { return call_; }
  Status finish() override;

 private:
  enum class Step : uint8_t { kChoose, kAdd, kWait, kGet, kOver };
  struct Member {
    size_t index;  // in the user's arrays
    uint32_t pin_cell;
    std::optional<session::Completion> pinned{};
  };

  bool is_poll() const { return timeout_ms_ == 0; }
  bool view_hits();
  void add_member(size_t index);
  bool try_view(size_t index);
  void choose_form(const Room& room);
  void name(const Member& member, Order& order) const;
  size_t next_get(Order& order);
  Status report() const;
  bool report_cause() const;

  Client& client_;
  // Each object, and the node to ask first unless that is 0. A damaged ticket leaves its element
  // empty.
  std::vector<std::optional<Ticket>> targets_;
  const std::span<obj_view> views_;
  const std::span<int> statuses_;
  const int32_t timeout_ms_;
  const uint32_t flags_;
  const Caller caller_;
  std::vector<Member> members_;  // the entries that objd is asked for
  Step step_ = Step::kChoose;
  uint32_t call_ = 0;  // of the long form
  size_t added_ = 0;
  size_t asked_ = 0;
  bool lacks_pins_ = false;
  bool has_failed_read_ = false;    // of the fallback file; the thread has its message
  std::optional<Operation> cause_;  // the failed get that tells the user most
};

}  // namespace obj::client
