// SPDX-License-Identifier: Apache-2.0
// client/api/multi_get.hh -- one obj_get_many_async().
#pragma once

#include <obj/obj.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "client/api/batch_results.hh"
#include "client/api/client.hh"
#include "client/api/ticket.hh"
#include "client/rpc/batch.hh"

namespace obj::client {

// Asks objd for the objects as one call, in the short form if there are tags for all of them and
// else in the long one: see "Multi-gets" in docs/internals/session_protocol.md.
class MultiGet final : public Batch {
 public:
  // An object, and the node to ask first, if that is not 0. Nothing: a damaged ticket.
  using Target = std::optional<Ticket>;

  // Takes the views if nothing needs to wait, and else a pin cell for each object.
  MultiGet(Client& client, std::vector<Target> targets, int32_t timeout_ms, bool if_exists,
           std::span<obj_view> views, std::span<int> statuses);

  bool has_more() const override;
  std::optional<size_t> next(const Room& room, Order& order) override;
  void on_end(size_t entry, Operation& operation) override;
  uint32_t open_call() const override { return step_ == Step::kOver ? 0 : call_; }
  Status finish() override;

 private:
  enum class Step : uint8_t { kChoose, kAdd, kWait, kGet, kEnd, kOver };
  struct Member {
    size_t index;  // in the user's arrays
    uint32_t pin_cell;
    std::optional<session::Completion> pinned{};
  };

  void view_hits();
  void reserve_cells();
  void choose_form(const Room& room);
  void go_to(Step step);
  void name(const Member& member, Order& order) const;
  bool try_view(size_t index);
  size_t next_get(Order& order);
  void fill_view(const Member& member);

  Client& client_;
  const std::vector<Target> targets_;
  const std::span<obj_view> views_;
  const bool is_poll_;
  const bool if_exists_;
  BatchResults results_;
  std::vector<Member> members_;
  Step step_ = Step::kChoose;
  uint32_t call_ = 0;  // of the long form
  size_t added_ = 0;
  size_t asked_ = 0;
  bool is_late_ = false;  // the time was up before objd could ask other nodes
};

}  // namespace obj::client
