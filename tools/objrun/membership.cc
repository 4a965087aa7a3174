// SPDX-License-Identifier: Apache-2.0
#include "tools/objrun/membership.hh"

#include <algorithm>

#include "base/clock.hh"
#include "tools/objrun/meeting_key.hh"
#include "tools/objrun/network.hh"

namespace objrun {
namespace {

constexpr uint64_t kHelloWaitNs = 10'000'000'000;
// So many connections may be no members yet. Further ones wait, and the others then have less time.
constexpr size_t kStrangersMax = 256;
constexpr uint64_t kCrowdedWaitNs = 1'000'000'000;
constexpr uint64_t kRefreshNs = 3600'000'000'000;
constexpr useconds_t kEntryPauseUs = 50'000;
constexpr const char* kNoAnswer = "no answer";
constexpr useconds_t kMeetingPauseUs = 200'000;
// A host that is not up yet may drop connections instead of refusing them.
constexpr int32_t kMeetingConnectMs = 3000;

}  // namespace

Outcome<bool> Membership::establish(uint64_t ready_deadline_ns,
                                    const std::function<bool()>& is_wanted) {
  const Options& options = launch_.options;
  const uint64_t deadline_ns = obj::monotonic_ns() + options.timeout_ns();
  // A job on one host needs the network and the folder only for guests from other hosts.
  const bool is_one_host = !launch_.is_guest() && launch_.job.local_ranks == launch_.job.ranks;
  if (is_one_host && options.name.empty()) {
    // A daemon cannot begin to listen later.
    if (launch_.may_grow) {
      OBJ_TRY(address_,
              choose_address(host_addresses(options.interface.empty()), options.interface));
      OBJ_TRY(invitation_.secret, random_secret());
    }
    return lead(deadline_ns, ready_deadline_ns);
  }
  if (options.has_coordinator()) return meet(deadline_ns, ready_deadline_ns, is_wanted);
  if (is_one_host && !Rendezvous::is_available(options.rendezvous)) {
    return lead(deadline_ns, ready_deadline_ns);
  }
  OBJ_TRY(rendezvous_, Rendezvous::open(options.rendezvous));
  OBJ_TRY(address_, choose_address(host_addresses(options.interface.empty()), options.interface));
  if (launch_.may_restart() && follow_earlier_launch()) return true;
  if (!launch_.is_guest()) return elect(deadline_ns, ready_deadline_ns);
  const auto invitation = rendezvous_->read(Rendezvous::entry_for_guests(options.name));
  return invitation && follow(*invitation, deadline_ns);
}

bool Membership::follow_earlier_launch() {
  const auto follow_entry = [&](const std::string& entry) {
    const auto invitation = rendezvous_->read(entry);
    return invitation &&
           follow(*invitation, obj::deadline_after_ms(obj::monotonic_ns(), kMeetingConnectMs));
  };
  const std::string& name = launch_.options.name;
  if (!name.empty() && follow_entry(Rendezvous::entry_for_guests(name))) return true;
  failed_attempt_.clear();
  const std::string entry = Rendezvous::entry_for_restart(launch_.job.id);
  if (follow_entry(entry)) return true;
  rendezvous_->remove(entry);  // a coordinator that lives writes it again
  return false;
}

Outcome<bool> Membership::elect(uint64_t deadline_ns, uint64_t ready_deadline_ns) {
  OBJ_TRY(auto listener, listen_on_endpoint({address_, "0"}));
  if (!listener) return std::unexpected("no port is free on " + address_);
  invitation_.host = launch_.job.host;
  invitation_.coordinator = local_endpoint(listener->get());
  OBJ_TRY(invitation_.token, random_secret());
  OBJ_TRY(invitation_.secret, random_secret());
  uint32_t number = 0;
  while (obj::monotonic_ns() < deadline_ns) {
    OBJ_TRY(const bool is_first, rendezvous_->claim(entry_name(number), invitation_));
    if (is_first) {
      entries_ = number + 1;
      listener_ = std::move(*listener);
      rendezvous_->remove_expired();
      return lead(deadline_ns, ready_deadline_ns);
    }
    if (const auto invitation = rendezvous_->read(entry_name(number))) {
      if (follow(*invitation, deadline_ns)) return true;
      number++;
    } else {
      ::usleep(kEntryPauseUs);
    }
  }
  if (!failed_attempt_.empty()) return std::unexpected(failed_attempt_);
  return std::unexpected("cannot read " + rendezvous_->path() + "/" + entry_name(number) +
                         "; remove it, or choose another --rendezvous");
}

Outcome<bool> Membership::meet(uint64_t deadline_ns, uint64_t ready_deadline_ns,
                               const std::function<bool()>& is_wanted) {
  const Options& options = launch_.options;
  const MeetingKey& key = *launch_.key;
  OBJ_TRY(invitation_.token, key.token(options.name.empty() ? launch_.job.id : options.name));
  OBJ_TRY(port_secret_, key.port_secret());
  refuses_guests_ = options.name.empty();
  if (!options.interface.empty()) {
    OBJ_TRY(address_, choose_address(host_addresses(false), options.interface));
  }
  while (true) {
    OBJ_TRY(const bool has_met, try_to_meet(deadline_ns, ready_deadline_ns));
    if (has_met) break;
    ::usleep(kMeetingPauseUs);
    // A guest's wrapper tries again, since it may find a supervisor of the job on its own host.
    if (launch_.is_guest() || !is_wanted()) return false;
    if (obj::monotonic_ns() >= deadline_ns) {
      return std::unexpected("cannot join the coordinator at " + options.job.coordinator_host +
                             " port " + options.job.coordinator_port + " within " +
                             std::to_string(options.timeout_s) + " s: " + failed_attempt_);
    }
  }
  failed_attempt_.clear();
  OBJ_TRY(invitation_.secret, key.secret(salt_));
  return true;
}

Outcome<bool> Membership::try_to_meet(uint64_t deadline_ns, uint64_t ready_deadline_ns) {
  const JobOptions& named = launch_.options.job;
  // A pod's name may resolve only some time after it has started.
  const auto resolved = resolve_host(named.coordinator_host);
  if (!resolved) {
    failed_attempt_ = "its name does not resolve (" + resolved.error() + ")";
    return false;
  }
  const auto place = find_meeting_place(named.coordinator_host, *resolved, host_addresses(false));
  if (!place.listen_address.empty() && !launch_.is_guest()) {
    meeting_place_ = {place.listen_address, named.coordinator_port};
    OBJ_TRY(auto listener, listen_on_endpoint(meeting_place_));
    if (listener) {
      listener_ = std::move(*listener);
      if (address_.empty()) address_ = place.addresses.front();
      OBJ_TRY(salt_, random_secret());
      return lead(deadline_ns, ready_deadline_ns);
    }
  }
  return std::ranges::any_of(place.addresses, [&](const std::string& address) {
    invitation_.coordinator = {address, named.coordinator_port};
    const uint64_t soon_ns = obj::deadline_after_ms(obj::monotonic_ns(), kMeetingConnectMs);
    const auto entered = enter(invitation_, soon_ns, deadline_ns);
    if (entered) return true;
    // The coordinator gives up and closes its port at about the time at which this host does.
    if (entered.error() != kNoAnswer && was_refused_) return false;
    was_refused_ = entered.error() == kNoAnswer;
    failed_attempt_ =
        was_refused_
            ? "it does not admit this host. " + launch_.key->how_to_share() +
                  ". Otherwise another job or program has that port, or the hosts differ in "
                  "--job, --ranks or the release of objrun"
            : entered.error() + ". It must be one of the job's hosts, and have that address itself";
    return false;
  });
}

// The leading host is a member like any other, over a pair of sockets.
Outcome<bool> Membership::lead(uint64_t deadline_ns, uint64_t ready_deadline_ns) {
  int pair[2];
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0) {
    return system_failure("socketpair");
  }
  upstream_.emplace(obj::UniqueFd(pair[0]));
  peers_.emplace(++last_peer_, Peer{Channel(obj::UniqueFd(pair[1])), 0});
  coordinator_.emplace(Coordinator::Terms{launch_.job.ranks, invitation_.token, deadline_ns,
                                          ready_deadline_ns, salt_, !refuses_guests_,
                                          expects_daemons_});
  coordinator_->on_message(last_peer_, hello(invitation_.token));
  return true;
}

Outcome<void> Membership::enter(const Invitation& invitation, uint64_t connect_deadline_ns,
                                uint64_t deadline_ns) {
  OBJ_TRY(Channel channel, connect_to_endpoint(invitation.coordinator, connect_deadline_ns));
  if (!channel.prove(port_secret_.empty() ? invitation.secret : port_secret_, deadline_ns)) {
    return std::unexpected(kNoAnswer);
  }
  channel.send(hello(invitation.token));
  const auto answer = channel.receive(deadline_ns);
  if (!answer || answer->verb != "welcome") return std::unexpected(kNoAnswer);
  // The address from which the leader was reached is on a network that both have.
  if (launch_.options.interface.empty()) address_ = local_endpoint(channel.fd()).address;
  upstream_ = std::move(channel);
  salt_ = answer->field(0);
  return {};
}

bool Membership::follow(const Invitation& invitation, uint64_t deadline_ns) {
  if (const auto entered = enter(invitation, deadline_ns, deadline_ns); !entered) {
    failed_attempt_ = "cannot reach host " + invitation.host + " at " +
                      invitation.coordinator.address + " port " + invitation.coordinator.port +
                      " (" + entered.error() +
                      "); choose a network that all hosts share with --interface";
    return false;
  }
  invitation_ = invitation;
  failed_attempt_.clear();
  return true;
}

Message Membership::hello(const std::string& token) const {
  const Job& job = launch_.job;
  return {"hello",
          {token, job.host, std::to_string(job.rank),
           std::to_string(launch_.is_guest() ? 0 : job.local_ranks), std::to_string(node_id_),
           launch_.may_restart() ? job.id : "", std::to_string(job.ranks)}};
}

std::string Membership::entry_name(uint32_t number) const {
  return first_launch_ + "." + std::to_string(number);
}

size_t Membership::strangers() const {
  return coordinator_ ? peers_.size() - coordinator_->members() : 0;
}

void Membership::add_descriptors(std::vector<pollfd>& watched) const {
  if (strangers() < kStrangersMax) watched.push_back({listener_.get(), POLLIN, 0});
  for (const auto& [id, peer] : peers_) watched.push_back({peer.channel.fd(), POLLIN, 0});
}

void Membership::serve(uint64_t now_ns) {
  if (!coordinator_) return;
  while (strangers() < kStrangersMax) {
    auto channel = accept_channel(listener_.get());
    if (!channel) break;
    channel->demand(port_secret_.empty() ? invitation_.secret : port_secret_);
    peers_.emplace(++last_peer_, Peer{std::move(*channel), now_ns});
  }
  const uint64_t wait_ns = strangers() < kStrangersMax ? kHelloWaitNs : kCrowdedWaitNs;
  for (auto entry = peers_.begin(); entry != peers_.end();) {
    auto& [id, peer] = *entry;
    bool is_wanted = true;
    while (is_wanted) {
      const auto message = peer.channel.receive();
      if (!message) break;
      is_wanted = coordinator_->on_message(id, *message);
    }
    if (!coordinator_->is_member(id) && now_ns - peer.accepted_ns > wait_ns) is_wanted = false;
    if (is_wanted && !peer.channel.is_closed()) {
      ++entry;
    } else {
      coordinator_->on_closed(id);
      entry = peers_.erase(entry);
    }
  }
  coordinator_->on_time(now_ns);
  if (refuses_guests_ && coordinator_->phase() != Coordinator::Phase::kForming &&
      coordinator_->called_launch().empty()) {
    listener_ = obj::UniqueFd(-1);
  }
  if (launch_.may_restart()) invite_new_hosts();
  // Before any rank hears of it: a script's next objrun must not find this one's entries.
  update_entries(now_ns);
  for (const Delivery& delivery : coordinator_->take_deliveries()) {
    const auto peer = peers_.find(delivery.to);
    if (peer != peers_.end()) peer->second.channel.send(delivery.message);
  }
}

// A step that fails is repeated in the next turn.
void Membership::invite_new_hosts() {
  const std::string& called = coordinator_->called_launch();
  if (!called.empty() && refuses_guests_) {
    coordinator_->set_token(launch_.key->token(called).value_or(invitation_.token));
    if (listener_.get() >= 0) return;
    auto listener = listen_on_endpoint(meeting_place_).value_or(std::nullopt);
    if (listener) listener_ = std::move(*listener);
  }
  if (!rendezvous_) return;
  const bool is_forming = coordinator_->phase() == Coordinator::Phase::kForming;
  const std::string entry = Rendezvous::entry_for_restart(is_forming ? first_launch_ : called);
  if (!store_entry_.empty() && store_entry_ != entry)
    rendezvous_->remove(std::exchange(store_entry_, ""));
  if (!is_forming && called.empty()) return;
  if (const auto found = rendezvous_->read(entry)) {
    is_superseded_ = found->token != invitation_.token;
  } else if (!is_forming && rendezvous_->claim(entry, invitation_).value_or(false)) {
    store_entry_ = entry;
  }
}

void Membership::update_entries(uint64_t now_ns) {
  const Coordinator::Phase phase = coordinator_->phase();
  if (phase == Coordinator::Phase::kForming || !rendezvous_) return;
  if (phase == Coordinator::Phase::kOver || launch_.options.name.empty()) return withdraw();
  const std::string for_guests = Rendezvous::entry_for_guests(launch_.options.name);
  if (!invites_guests_) {
    rendezvous_->rename(entry_name(entries_ - 1), for_guests);
    withdraw();
    invites_guests_ = true;
    refreshed_ns_ = now_ns;
  } else if (now_ns - refreshed_ns_ > kRefreshNs) {
    rendezvous_->refresh(for_guests);
    refreshed_ns_ = now_ns;
  }
}

void Membership::withdraw() {
  while (entries_ > 0) rendezvous_->remove(entry_name(--entries_));
  if (!std::exchange(invites_guests_, false)) return;
  // A later job on other hosts may have taken the name.
  const std::string for_guests = Rendezvous::entry_for_guests(launch_.options.name);
  const auto current = rendezvous_->read(for_guests);
  if (current && current->token == invitation_.token) rendezvous_->remove(for_guests);
}

void Membership::leave(uint64_t deadline_ns) {
  upstream_->finish();
  if (!coordinator_) return upstream_->await_close(deadline_ns);
  serve(obj::monotonic_ns());
  withdraw();
  for (auto& [id, peer] : peers_) {
    if (coordinator_->is_member(id)) peer.channel.await_close(deadline_ns);
  }
  peers_.clear();
}

}  // namespace objrun
