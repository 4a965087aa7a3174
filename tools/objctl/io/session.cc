// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/io/session.hh"

#include <algorithm>
#include <bit>

#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/interruption.hh"

namespace objctl {
namespace {

// A command holds one view and has few operations in flight: a small session is quick to set up.
constexpr uint32_t kPinsMax = 16;
constexpr size_t kOperationsMin = 16;
constexpr size_t kOperationsMax = 65536;
constexpr int32_t kHelloTimeoutMs = 5000;

int32_t hello_timeout_ms(const GlobalOptions& options) {
  const int32_t given = options.timeout_ms.value_or(0);
  return given > 0 ? std::min(given, kHelloTimeoutMs) : kHelloTimeoutMs;
}

// What `read` has to say, asked again until all of it fits.
template <class Read>
Outcome<std::string> whole_text(const std::string& what, Read read) {
  std::string text(size_t{64} << 10, '\0');
  while (true) {
    size_t needed_bytes = 0;
    const int status = read(text.data(), text.size(), &needed_bytes);
    if (status != OBJ_OK) return library_failure(status, what);
    const bool is_whole = needed_bytes <= text.size();
    // The next one may be longer again, so leave room.
    text.resize(is_whole ? needed_bytes - 1 : needed_bytes + needed_bytes / 4);
    if (is_whole) return text;
  }
}

Outcome<Json> parsed(const std::string& text, const std::string& what) {
  Json report = Json::parse(text, nullptr, false);
  if (!report.is_object()) {
    return std::unexpected(Failure{OBJ_ESYSTEM, what, "objd's answer is not JSON"});
  }
  return report;
}

// A report that consists of the reason why there is none is a failure.
Outcome<Json> parsed_answer(const std::string& text, const std::string& what) {
  OBJ_TRY(Json report, parsed(text, what));
  const Json& error = field(report, "error");
  if (!error.is_null()) {
    return std::unexpected(Failure{OBJ_EUNAVAILABLE, what, as_text(error)});
  }
  return report;
}

}  // namespace

std::optional<std::chrono::milliseconds> patience_for(int32_t timeout_ms) {
  if (timeout_ms < 0) return std::nullopt;
  return std::chrono::seconds(10) + std::chrono::milliseconds(timeout_ms);
}

Outcome<Session> Session::open(const GlobalOptions& options, Access access, size_t operations_max) {
  obj_open_options how = OBJ_OPEN_OPTIONS_INIT;
  how.flags = OBJ_COPY_THREADS | (access == Access::kRead ? OBJ_READ_ONLY : 0);
  how.pins_max = kPinsMax;
  const size_t operations = std::clamp(operations_max, kOperationsMin, kOperationsMax);
  if (operations_max != kDaemonDefault) {
    how.requests_max = static_cast<uint32_t>(std::bit_ceil(operations));
  }
  how.timeout_ms = hello_timeout_ms(options);
  how.name = "objctl";
  obj_client* client = nullptr;
  const char* const path = options.socket.empty() ? nullptr : options.socket.c_str();
  const int status = obj_open(path, &how, &client);
  if (status != OBJ_OK) return library_failure(status, "connect");
  return Session(client);
}

Outcome<std::string> Session::status(uint32_t topic, const std::string& what) const {
  return whole_text(what, [&](char* text, size_t capacity, size_t* needed_bytes) {
    return obj_status(get(), topic, text, capacity, needed_bytes);
  });
}

Outcome<std::string> Session::locate(const obj_id& id, const std::string& what) const {
  return whole_text(what, [&](char* text, size_t capacity, size_t* needed_bytes) {
    return obj_locate(get(), &id, text, capacity, needed_bytes);
  });
}

Outcome<std::string> Session::record_url(const obj_id& id, const std::string& what) const {
  return whole_text(what, [&](char* text, size_t capacity, size_t* needed_bytes) {
    return obj_record_url(get(), &id, text, capacity, needed_bytes);
  });
}

Outcome<std::string> Session::test_peer(const std::string& address, const std::string& what) const {
  return whole_text(what, [&](char* text, size_t capacity, size_t* needed_bytes) {
    return obj_test_peer(get(), address.c_str(), text, capacity, needed_bytes);
  });
}

Outcome<void> await_request(obj_client* client, const std::string& what, int32_t timeout_ms,
                            const std::function<int(obj_request**)>& begin) {
  using std::chrono::steady_clock;
  constexpr int32_t kTickMs = 100;  // how often signals are looked for
  constexpr auto kCancelTime = std::chrono::seconds(1);
  const auto patience = patience_for(timeout_ms);
  auto give_up_at = patience ? steady_clock::now() + *patience : steady_clock::time_point::max();
  Outcome<void> goes_on;
  obj_request* request = nullptr;
  int status = begin(&request);
  while (request != nullptr && steady_clock::now() <= give_up_at) {
    status = obj_wait_all(client, &request, 1, kTickMs, nullptr);
    if (request == nullptr || !goes_on) continue;
    if (Interruption::noted()) goes_on = interrupted(what);
    if (goes_on) continue;
    obj_cancel(client, request);
    give_up_at = steady_clock::now() + kCancelTime;
  }
  if (request == nullptr && status == OBJ_OK) return {};
  if (goes_on) goes_on = request != nullptr ? unanswered(what) : library_failure(status, what);
  goes_on.error().may_have_changed = request != nullptr || obj_outcome_unknown() != 0;
  return goes_on;
}

void warn(const std::string& what, const std::string& text, const GlobalOptions& global) {
  complain(global.json ? json_line({{"warning", what + ": " + text}})
                       : failure_line({OBJ_OK, what, text}, false));
}

Outcome<Json> status_report(const Session& session, uint32_t topic) {
  OBJ_TRY(const std::string text, session.status(topic));
  return parsed(text, "status");
}

Outcome<Json> cluster_report(const Session& session, uint32_t topic, const std::string& what) {
  OBJ_TRY(const std::string text, session.status(topic, what));
  return parsed_answer(text, what);
}

Outcome<Json> location_report(const Session& session, const ObjectName& object) {
  const std::string what = "where " + object.spelling;
  OBJ_TRY(const std::string text, session.locate(object.id, what));
  return parsed_answer(text, what);
}

Outcome<Json> peer_report(const Session& session, const std::string& address) {
  const std::string what = "doctor --peer " + address;
  OBJ_TRY(const std::string text, session.test_peer(address, what));
  return parsed_answer(text, what);
}

}  // namespace objctl
