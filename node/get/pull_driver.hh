// SPDX-License-Identifier: Apache-2.0
// node/get/pull_driver.hh -- carries out what the pull manager decides: on the store, the
// directory and the read transport.
//
// Lifetime: everything passed to the constructor must outlive it.
// Threads:  the reactor thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <unordered_set>
#include <tuple>
#include <utility>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "directory/client/directory_client.hh"
#include "fabric/pull/pull_manager.hh"
#include "fabric/read_transport.hh"
#include "node/base/node_parts.hh"
#include "node/get/claim_sender.hh"
#include "node/get/loss_watch.hh"
#include "node/get/offers.hh"
#include "node/get/peer_table.hh"
#include "node/get/pull_metrics.hh"
#include "node/get/remote_restores.hh"
#include "node/get/unconfirmed_copies.hh"
#include "node/get/use_notices.hh"

namespace obj {

// What a pull must reserve for a copy of this shape. REQUIRES: data_bytes <= kDataBytesMax.
ObjectShape shape_of(const directory::ObjectShape& shape);
// The copies that other nodes serve, without those of absent members. A shape that no arena could
// hold is none. True: there are also records on shared storage.
bool fill_record(const directory::ObjectShape& shape, std::span<const directory::Location> copies,
                 SourceNode self, const directory::DirectoryClient& directory,
                 ObjectRecord& record);

class PullDriver : public directory::LocationListener,
                   private ReadCompletions,
                   private AdmissionListener,
                   private StoreListener {
 public:
  // It calls the GetService from a timer.
  PullDriver(NodeParts& parts, directory::DirectoryClient& directory, RemoteRestores& restores,
             LossWatch& losses, UseNotices& uses, WarmUp warm_up, const PullOptions& options,
             uint64_t seed);
  ~PullDriver() override { store_.listeners().remove(*this); }

  // For a change. The driver acts on it in this iteration or the next.
  PullManager& manager() {
    wake();
    return manager_;
  }
  const PullManager& pulls() const { return manager_; }
  const ClaimSender& claims() const { return claims_; }
  const PullOptions& options() const { return manager_.options(); }
  PeerTable& peers() { return peers_; }
  const PeerTable& peers() const { return peers_; }

  // ---- what is wanted --------------------------------------------------------------------------
  // See PullManager. kDisconnected: the node is shutting down.
  Result<uint64_t> want(Want& want, const ObjectId& id, uint64_t now_ns);
  // The object of a linked want is late, so its holder should keep it. False: its single read is
  // posted, and nothing was done; that read may still fail.
  bool claim_copy(const Want& want, uint64_t now_ns);

  // While set, the pull of the id drops objects for its room instead of waiting for them to move.
  void set_displacing(const ObjectId& id, bool is_displacing);

  // A write has the name's turn, so no copy of the object may be linked, and no further read begin.
  void on_revoked(const ObjectId& id, bool is_replaced);
  // ---- what happened ---------------------------------------------------------------------------
  // Without copies it also ends a read of shared storage, and tells the ClusterLocator.
  void on_locations(const ObjectId& id, const directory::Located& located) override;
  // Gives the pull its sources, which a holder or an order may name too.
  void locate(const ObjectId& id, const directory::Located& located, uint64_t now_ns);
  // A holder has sent all bytes of a copy with its location.
  void offer(const RemoteCopy& copy, std::string bytes, ReadVia via) {
    offers_.add(copy, std::move(bytes), via, store_.clock().now_ns());
    wake();
  }
  Offers& offers() { return offers_; }
  UnconfirmedCopies& unconfirmed() { return unconfirmed_; }
  // Nobody reads this copy of ours any more.
  void on_unheld(ObjectRef ref);

  // Of the pulls that a request was waiting for when they finished: prefetches are left out.
  const PullLatency& latency() const { return latency_; }
  // Posted and not completed: their memory is not ours.
  size_t reads_in_flight() const { return parts_in_flight_; }
  // Nothing is wanted any more, and nobody is told; posted reads complete as soon as they can.
  void stop(uint64_t now_ns);

 private:
  static constexpr uint64_t kStallsEveryNs = 250'000'000;

  // The copy that one pull fills.
  struct Copy {
    PullKey pull = kNoPull;  // none: the entry is free
    CreateSpec spec{.id = {},
                    .data_bytes = 0,
                    .metadata_bytes = 0,
                    .creator = kPullSession,
                    .role = CopyRole::kSecondary};
    std::optional<ObjectRef> ref{};  // nothing while it waits in the admission queue
    bool is_shown = false;
    bool is_confirmed = false;  // a write of the object will reach this node
  };

  struct Completion {
    ReadCookie cookie;
    ReadVia via;
    ReadProof proof;
    bool has_detail;  // a check or a failed read: its result is the next one in details_
  };

  void on_read_done(ReadCookie cookie, const Result<ReadProof>& result) override;
  void on_read_arrived(ReadCookie cookie, ReadProof proof, ReadVia via) override;
  void on_check_done(ReadCookie cookie, const Result<SlotSighting>& result) override;
  void on_admission(const CreateOutcome& outcome, uint64_t now_ns) override;
  void on_sealed(const Placement& placement) override;
  void on_gone(const Placement& /*placement*/, Departure /*why*/) override {}
  Copy* find_copy(PullKey pull);
  bool has_news() const {
    return manager_.has_news() || manager_.has_actions() || !completions_.empty();
  }
  void wake() {
    if (!is_awake_) news_timer_.wake();
    is_awake_ = true;
  }
  [[gnu::noinline]] void work(bool is_due, uint64_t now_ns);
  void count_latency();
  void retry_refused(const ObjectId& id, Version shown);
  void deliver_replaced(const Copy& copy);
  bool is_confirmed(const CreateSpec& spec);
  void deliver_unconfirmed(const Copy& copy);
  void park_stalled(uint64_t now_ns);
  void tell_completions();
  void note_use(PullKey pull, const CompletedPart& part, ReadVia via);
  void end_use_batch();
  CompletedPart tell_detail(ReadTicket ticket, const Result<SlotSighting>& detail);
  void carry_out(const PullAction& action);
  void handle(const pull_action::Subscribe& action);
  void handle(const pull_action::Unsubscribe& action);
  void handle(const pull_action::Reserve& action);
  void handle(const pull_action::Seal& action);
  void handle(const pull_action::Release& action);
  void handle(const pull_action::ShowReady& action);
  void handle(const pull_action::PostRead& action);
  void leave_subscription(const ObjectId& id);
  void locate_shared();
  bool take_offer(const ReadOrder& order);
  void handle(const pull_action::PostCheck& action);
  void handle(const pull_action::CancelPart& action);
  void handle(const pull_action::AskRestore& action);
  void handle(const pull_action::ReportStale& action);
  static void handle(const pull_action::Failed& action);

  bool is_awaited(const ObjectId& id) const;
  void submit(Copy& copy);
  void withdraw(const Copy& copy, const ObjectId& id);
  void give_up(ObjectRef copy);
  void give_back(ObjectRef copy);

  NodeParts& parts_;
  const SourceNode self_;
  ObjectStore& store_;
  Admission& admission_;
  DaemonPins& pins_;
  std::span<std::byte> arena_;
  directory::DirectoryClient& directory_;
  RemoteRestores& restores_;
  LossWatch& losses_;
  UseNotices& uses_;
  GetService& calls_;
  const Lifetimes& scopes_;

  PullManager manager_;
  PeerTable peers_;
  ClaimSender claims_;
  const bool has_storage_;
  Timer news_timer_;
  Timer deadline_timer_;  // the manager's
  Timer stalls_timer_;
  uint64_t now_ns_ = 0;      // of the last work()
  bool is_awake_ = false;    // work() runs, or news_timer_ is set
  bool has_pulled_ = false;  // by the actions that are being carried out
  bool is_stopped_ = false;
  bool has_pulled_cache_ = false;  // at any time so far
  // Pulls that overlap in time count as one batch of uses.
  uint32_t use_batch_ = 1;
  uint32_t batch_uses_ = 0;
  uint64_t batch_begun_ns_ = 0;

  std::vector<Copy> copies_;  // by slot_of_pull()
  // Not pulled again before stalls_timer_ fires, or the directory shows a newer put.
  std::map<ObjectId, Version> refused_;
  std::set<ObjectId> displacing_;
  std::vector<ObjectId> shared_;  // newly wanted, under a subscription of AwaitedPuts
  // Given up, but on their way to other nodes still.
  std::unordered_set<uint64_t> lingering_;  // pin words
  size_t parts_in_flight_ = 0;
  PullLatency latency_;
  // The objects of a multi-get pass their phases together, so equal timelines are counted as one.
  PullTimeline timeline_;
  uint64_t timeline_count_ = 0;
  std::vector<Result<SlotSighting>> details_;
  std::vector<Completion> completions_;  // told to the manager at the next work()
  Offers offers_;
  UnconfirmedCopies unconfirmed_{parts_};
  ObjectRecord record_;              // scratch
  std::vector<PullAction> actions_;  // scratch
};

}  // namespace obj
