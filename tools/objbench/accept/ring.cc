// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/accept/ring.hh"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <utility>

namespace objbench {
namespace {

// Any rank may write this note, so it has the id of rank 0's.
constexpr const char* kStopTopic = "stop";

Outcome<void> put_note(const Client& client, const obj_id& id, const nlohmann::json& note,
                       int32_t timeout_ms) {
  const std::string text = json_text(note);
  const int status = obj_put(client.get(), &id, text.data(), text.size(), nullptr, 0, timeout_ms);
  if (status == OBJ_EEXISTS) {
    return std::unexpected("accept has run in this job before; give each run an objrun of its own");
  }
  return succeeded(status, "obj_put");
}

std::unexpected<std::string> no_note(uint32_t rank, int32_t timeout_ms, const std::string& cause) {
  return std::unexpected(fmt::format(
      "rank {} did not answer within {} s: it has died, or its host cannot be read ({})", rank,
      timeout_ms / 1000, cause));
}

}  // namespace

std::string json_text(const nlohmann::json& json, int indent) {
  return json.dump(indent, ' ', false, nlohmann::json::error_handler_t::replace);
}

obj_id Ring::id_of(const std::string& topic, uint32_t rank) {
  const char* const scope = std::getenv("OBJD_SCOPE");
  obj_id id;
  obj_id_from_name(
      fmt::format("accept/{}/{}/{}", scope != nullptr ? scope : "", topic, rank).c_str(), &id);
  return id;
}

Outcome<void> Ring::post(const std::string& topic, const nlohmann::json& note) const {
  return put_note(client_, id_of(topic, rank_), note, timeout_ms_);
}

void Ring::stop(const std::string& reason) const {
  // The first reason stays. If none can be put, the others time out.
  static_cast<void>(put_note(client_, id_of(kStopTopic, 0), reason, timeout_ms_));
}

Outcome<nlohmann::json> Ring::await(const std::string& topic, uint32_t rank,
                                    int32_t timeout_ms) const {
  const obj_id id = id_of(topic, rank);
  obj_view view;
  const auto got = succeeded(obj_get(client_.get(), &id, timeout_ms, &view), "obj_get");
  if (!got) return no_note(rank, std::max(timeout_ms, timeout_ms_), got.error());
  const auto* const text = static_cast<const char*>(view.data);
  auto note = nlohmann::json::parse(text, text + view.data_bytes, nullptr, false);
  obj_release(client_.get(), &view);
  if (note.is_discarded()) {
    return std::unexpected(fmt::format("a note of rank {} came with wrong bytes", rank));
  }
  return note;
}

Outcome<nlohmann::json> Ring::await_or_stop(const std::string& topic, uint32_t rank,
                                            int32_t extra_ms) const {
  const int32_t wait_ms = timeout_ms_ + extra_ms;
  const std::array ids{id_of(topic, rank), id_of(kStopTopic, 0)};
  std::array<uint8_t, 2> is_here{};
  size_t count = 0;
  const auto waited =
      succeeded(obj_wait(client_.get(), ids.data(), ids.size(), 1, wait_ms, is_here.data(), &count),
                "obj_wait");
  if (!waited) return no_note(rank, wait_ms, waited.error());
  if (is_here[0] != 0) return await(topic, rank, timeout_ms_);
  OBJ_TRY(const nlohmann::json reason, await(kStopTopic, 0, timeout_ms_));
  return std::unexpected(reason.is_string() ? reason.get<std::string>() : json_text(reason));
}

Outcome<void> Ring::meet(const nlohmann::json& status) {
  OBJ_DO(post("hello", {{"address", status.value("/cluster/address"_json_pointer, "")},
                        {"arena", status.at("arena").at("capacity_bytes")}}));
  std::vector<RingMember> members;
  for (uint32_t rank = 0; rank < ranks_; rank++) {
    OBJ_TRY(const nlohmann::json hello, await_or_stop("hello", rank));
    RingMember member{rank, hello.value("address", ""), hello.value("arena", uint64_t{0})};
    if (std::ranges::count(members, member.address, &RingMember::address) == 0) {
      members.push_back(std::move(member));
    }
  }
  members_ = std::move(members);
  return {};
}

Outcome<Ring::Neighbours> Ring::exchange(const nlohmann::json& note) {
  const std::string topic = fmt::format("exchange {}", exchanges_++);
  OBJ_DO(post(topic, note));
  OBJ_TRY(nlohmann::json of_source, await_or_stop(topic, source().rank));
  OBJ_TRY(nlohmann::json of_reader, await_or_stop(topic, after(1).rank));
  return Neighbours{std::move(of_source), std::move(of_reader)};
}

Outcome<nlohmann::json> Ring::gather(const nlohmann::json& note) {
  constexpr int32_t kHungDaemonMs = 90'000;  // PrivateDaemon waits less for a stop and a start
  const std::string topic = fmt::format("exchange {}", exchanges_++);
  OBJ_DO(post(topic, note));
  auto notes = nlohmann::json::array();
  for (const RingMember& member : members_) {
    OBJ_TRY(notes.emplace_back(), await_or_stop(topic, member.rank, kHungDaemonMs));
  }
  return notes;
}

uint64_t Ring::object_bytes(uint64_t wanted_bytes) const {
  // A node has its own object and its source's. The rest is for notes, and for fragmentation.
  constexpr uint64_t kObjectsInArena = 8;
  const RingMember& smallest = *std::ranges::min_element(members_, {}, &RingMember::arena_bytes);
  return std::min(wanted_bytes, smallest.arena_bytes / kObjectsInArena);
}

size_t Ring::place() const {
  return static_cast<size_t>(std::ranges::find(members_, rank_, &RingMember::rank) -
                             members_.begin());
}

const RingMember& Ring::after(size_t steps) const {
  return members_[(place() + steps) % members_.size()];
}

}  // namespace objbench
