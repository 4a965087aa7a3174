// SPDX-License-Identifier: Apache-2.0
#include "directory/client/directory_link.hh"

#include <algorithm>
#include <utility>

#include "base/clock.hh"
#include "base/check.hh"
#include "base/log.hh"
#include "directory/wire/bundle.hh"

namespace obj::directory {

DirectoryLink::DirectoryLink(MessageTransport& transport, const std::string& address,
                             const LinkOptions& options, const NodeInfo& node, uint64_t seed,
                             uint64_t now_ns)
    : transport_(transport),
      address_(address),
      options_(options),
      node_(node),
      began_ns_(now_ns),
      now_ns_(now_ns),
      redial_at_ns_(now_ns),
      jitter_(seed),
      redial_(uint64_t{options.redial_least_ms} * 1'000'000,
              uint64_t{options.redial_most_ms} * 1'000'000) {}

void DirectoryLink::step(uint64_t now_ns, const NodeLoad& load, bool answer_due) {
  now_ns_ = now_ns;
  if (!answer_due)
    due_since_ns_.reset();
  else if (!due_since_ns_)
    due_since_ns_ = now_ns;
  switch (state_) {
    case State::kDown:
      if (now_ns >= redial_at_ns_) dial(now_ns);
      return;
    case State::kDialling:
    case State::kRegistering:
      if (now_ns >= connect_until_ns_) fail({ErrorCode::kTimeout, 0, "directory: connect"});
      return;
    case State::kReady: break;
  }
  // A little early if somebody is awake anyway: an idle node then wakes for nothing else, and so
  // does the directory, for which all nodes' heartbeats add up.
  if (now_ns + beat_every_ns_ / 4 >= next_beat_ns_) {
    next_beat_ns_ = now_ns + beat_every_ns_;
    send(wire::encode_heartbeat(writer_, load));
  }
  const uint64_t quiet_since_ns = std::max(heard_ns_, due_since_ns_.value_or(now_ns));
  if (ready() && now_ns - quiet_since_ns >= to_ns(options_.reply_timeout_ms)) {
    fail({ErrorCode::kTimeout, 0, "directory: no answer"});
  }
}

uint64_t DirectoryLink::next_step_ns() const {
  switch (state_) {
    case State::kDown: return redial_at_ns_;
    case State::kDialling:
    case State::kRegistering: return connect_until_ns_;
    case State::kReady: break;
  }
  if (!due_since_ns_) return next_beat_ns_;
  return std::min(next_beat_ns_,
                  std::max(heard_ns_, *due_since_ns_) + to_ns(options_.reply_timeout_ms));
}

void DirectoryLink::dial(uint64_t now_ns) {
  end_bundle();  // what the last connection has left is lost with it
  const auto peer = transport_.dial(address_);
  if (!peer) return go_down(peer.error());
  peer_ = *peer;
  state_ = State::kDialling;
  dialled_ns_ = now_ns;
  connect_until_ns_ = now_ns + to_ns(options_.connect_timeout_ms);
}

void DirectoryLink::on_up(uint64_t now_ns) {
  OBJ_CHECK(state_ == State::kDialling);
  now_ns_ = now_ns;
  state_ = State::kRegistering;
  send(wire::encode_register(writer_, node_, options_.is_first,
                             options_.seen != nullptr ? *options_.seen : SeenStoreState(),
                             OBJD_VERSION, accepted_));
}

bool DirectoryLink::on_registered(const wire::Registered& answer, uint64_t now_ns) {
  now_ns_ = now_ns;
  if (state_ != State::kRegistering) {
    fail({ErrorCode::kInvalid, 0, "directory: registered out of turn"});
    return false;
  }
  switch (answer.status) {
    case wire::RegisterStatus::kAccepted: break;
    case wire::RegisterStatus::kOldIncarnation: refuse_as_outdated(); return false;
    case wire::RegisterStatus::kLimit:
      fail({ErrorCode::kLimit, 0, "directory: too many nodes"});
      return false;
    case wire::RegisterStatus::kTaken:
      fail({ErrorCode::kExists, 0,
            "directory: another node that lives has this node_id; give each its own"});
      return false;
    case wire::RegisterStatus::kInvalid:
      fail({ErrorCode::kInvalid, 0, "directory: refused to register us"});
      return false;
  }
  state_ = State::kReady;
  accepted_ = answer.accepted;
  store_trouble_.clear();
  said_outdated_ = false;
  heard_ns_ = now_ns;
  beat_every_ns_ = std::max<uint64_t>(to_ns(answer.lease_ms) / 4, 1'000'000);
  next_beat_ns_ = now_ns + beat_every_ns_;
  redial_.reset();
  trouble_.reset();
  told_.clear();
  log::info("directory_ready",
            {{"address", address_}, {"epoch", answer.started}, {"leads", answer.epoch.store != 0}});
  return true;
}

void DirectoryLink::on_down(const Error& why, uint64_t now_ns) {
  now_ns_ = now_ns;
  if (why.code == ErrorCode::kStale) redial_.reset();  // its name has another address now
  go_down(why);
}

void DirectoryLink::send(std::span<const std::byte> message) {
  OBJ_CHECK(state_ != State::kDown);
  if (is_bundling_) {
    if (wire::add_to_bundle(bundle_, message)) return;
    end_bundle();
    if (!ready()) return;
  }
  const auto sent = transport_.send(peer_, message);
  if (!sent) fail(sent.error());
}

void DirectoryLink::end_bundle() {
  is_bundling_ = false;
  if (ready() && bundle_.type() == wire::Type::kBundle) send(bundle_.finish());
  bundle_.clear();
}

void DirectoryLink::fail(const Error& why) {
  if (state_ == State::kDown) return;
  transport_.hang_up(peer_);
  go_down(why);
}

void DirectoryLink::give_way_to(const std::string& other) {
  constexpr const char* kWhy = "directory: two entries of the list lead to the same one";
  if (told_ != kWhy) {
    log::error("directory_listed_twice",
               {{"address", address_},
                {"other", other},
                {"why", "both lead to the same directory"},
                {"mend",
                 "have each entry of `directory` lead to another one, or leave one out on all "
                 "nodes"}});
  }
  told_ = kWhy;
  fail({ErrorCode::kExists, 0, kWhy});
  redial_at_ns_ += kGivenWayNs;
}

void DirectoryLink::begin_anew() {
  if (state_ == State::kDown) return;
  transport_.hang_up(peer_);
  lost_ = state_ == State::kReady;
  state_ = State::kDown;
  redial_at_ns_ = now_ns_;
}

void DirectoryLink::refuse_as_outdated() {
  const char* const why =
      "directory: a later process with this node_id has taken the place of this one; stop "
      "this one, or give it a node_id of its own";
  if (!std::exchange(said_outdated_, true)) {
    log::error("directory_refuses_node",
               {{"node", node_.node.node}, {"incarnation", node_.node.incarnation}, {"why", why}});
  }
  fail({ErrorCode::kStale, 0, why});
}

void DirectoryLink::go_down(const Error& why) {
  // Once for each time that it was there; not for each attempt to find it again.
  if (state_ == State::kReady) {
    lost_ = is_missed_ = true;
    lost_ns_ = now_ns_;
    log::warn("directory_lost", {{"address", address_}, {"why", why}});
  } else {
    tell(why);
  }
  trouble_ = why;
  state_ = State::kDown;
  redial_at_ns_ = now_ns_ + redial_.next(jitter_);
}

// A directory that is away comes back by itself. One that refuses us wants somebody to mend it, who
// is told of each reason once, not at each attempt; refuse_as_outdated() has its own words.
void DirectoryLink::tell(const Error& why) {
  const bool is_refusal = why.code == ErrorCode::kInvalid || why.code == ErrorCode::kVersion ||
                          why.code == ErrorCode::kLimit || why.code == ErrorCode::kExists;
  if (is_refusal) {
    const bool is_news = told_ != why.where;
    told_ = why.where;
    log::write(is_news ? log::Level::kWarn : log::Level::kDebug, "directory_refuses",
               {{"address", address_}, {"why", why}});
  } else {
    const bool is_news = !is_missed_ && now_ns_ - began_ns_ >= kMissedAfterNs;
    is_missed_ = is_missed_ || is_news;
    log::write(is_news ? log::Level::kWarn : log::Level::kDebug, "directory_unreachable",
               {{"address", address_},
                {"why", why},
                {"mend",
                 "start the directory there, or name its port: not `listen` of a "
                 "node, but mostly the one after it"}});
  }
}

}  // namespace obj::directory
