// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/harness/client.hh"

#include <fmt/format.h>

namespace objbench {
namespace {

// Long enough for a create that has to wait, short enough that nothing hangs for ever.
constexpr int32_t kClientTimeoutMs = 10'000;

// What `call` reports. Its report may be that there is none, and why.
template <class Read>
Outcome<nlohmann::json> read_json(const char* call, Read read) {
  std::string text(64 << 10, '\0');
  size_t needed_bytes = 0;
  OBJ_DO(succeeded(read(text.data(), text.size(), &needed_bytes), call));
  if (needed_bytes > text.size()) {
    text.resize(needed_bytes + 4096);  // room for what may be new in the second answer
    OBJ_DO(succeeded(read(text.data(), text.size(), &needed_bytes), call));
  }
  auto json = nlohmann::json::parse(text.c_str(), nullptr, false);
  if (!json.is_object()) return std::unexpected(std::string(call) + ": the report is not JSON");
  if (json.contains("error")) {
    return std::unexpected(std::string(call) + ": " + json["error"].dump());
  }
  return json;
}

constexpr int32_t kWindowTimeoutMs = 10'000;
constexpr size_t kFillInFlight = 64;

}  // namespace

Outcome<void> succeeded(int status, const char* call) {
  if (status == OBJ_OK) return {};
  return std::unexpected(
      fmt::format("{}: {}: {}", call, obj_status_name(status), obj_last_error()));
}

Outcome<Client> Client::open(const std::string& socket, uint32_t requests_max, uint32_t pins_max) {
  obj_open_options options = OBJ_OPEN_OPTIONS_INIT;
  options.requests_max = requests_max;
  options.pins_max = pins_max;
  options.name = "objbench";
  obj_client* client = nullptr;
  const char* const path = socket.empty() ? nullptr : socket.c_str();
  OBJ_DO(succeeded(obj_open(path, &options, &client), "obj_open"));
  return Client(client);
}

Outcome<nlohmann::json> Client::status(uint32_t topic) const {
  return read_json("obj_status", [&](char* text, size_t capacity, size_t* needed_bytes) {
    return obj_status(client_, topic, text, capacity, needed_bytes);
  });
}

Outcome<nlohmann::json> Client::locate(const obj_id& id) const {
  return read_json("obj_locate", [&](char* text, size_t capacity, size_t* needed_bytes) {
    return obj_locate(client_, &id, text, capacity, needed_bytes);
  });
}

Outcome<nlohmann::json> Client::test_peer(const std::string& address) const {
  return read_json("obj_test_peer", [&](char* text, size_t capacity, size_t* needed_bytes) {
    return obj_test_peer(client_, address.c_str(), text, capacity, needed_bytes);
  });
}

Outcome<std::string> Client::pages() const {
  OBJ_TRY(const nlohmann::json report, status());
  return report.value("/arena/pages"_json_pointer, std::string("unknown"));
}

std::vector<obj_id> random_ids(size_t count) {
  std::vector<obj_id> ids(count);
  for (obj_id& id : ids) obj_id_random(&id);
  return ids;
}

Outcome<void> put(const Client& client, const obj_id& id, std::span<const std::byte> data) {
  return succeeded(
      obj_put(client.get(), &id, data.data(), data.size(), nullptr, 0, kClientTimeoutMs),
      "obj_put");
}

Outcome<void> put_with(const Client& client, const obj_id& id, std::span<const std::byte> data,
                       const obj_put_options& options, int32_t timeout_ms) {
  return succeeded(
      obj_put_with(client.get(), &id, data.data(), data.size(), nullptr, 0, timeout_ms, &options),
      "obj_put_with");
}

Outcome<void> remove(const Client& client, const obj_id& id) {
  return succeeded(obj_delete(client.get(), &id), "obj_delete");
}

Outcome<void> put_many(const Client& client, std::span<const obj_put_entry> entries) {
  std::vector<int> statuses(entries.size());
  return succeeded(
      obj_put_many(client.get(), entries.data(), entries.size(), kClientTimeoutMs, statuses.data()),
      "obj_put_many");
}

Outcome<double> measure_in_arena(const Client& client, size_t size_bytes,
                                 double (*measure)(std::span<std::byte> memory)) {
  const obj_id id = random_ids(1).front();
  obj_buffer buffer;
  OBJ_DO(succeeded(obj_create(client.get(), &id, size_bytes, 0, kClientTimeoutMs, &buffer),
                   "obj_create"));
  const double result = measure({static_cast<std::byte*>(buffer.data), size_bytes});
  OBJ_DO(succeeded(obj_abort(client.get(), &buffer), "obj_abort"));
  return result;
}

Outcome<void> PutWindow::collect(obj_request*& request) {
  if (request == nullptr) return {};
  return succeeded(obj_wait_all(client_.get(), &request, 1, kWindowTimeoutMs, nullptr),
                   "obj_put_async");
}

Outcome<void> PutWindow::put(const obj_id& id, std::span<const std::byte> data,
                             std::span<const std::byte> metadata) {
  obj_request*& request = requests_[next_];
  next_ = next_ + 1 == requests_.size() ? 0 : next_ + 1;
  OBJ_DO(collect(request));
  return succeeded(obj_put_async(client_.get(), &id, data.data(), data.size(), metadata.data(),
                                 metadata.size(), kWindowTimeoutMs, &request),
                   "obj_put_async");
}

Outcome<void> PutWindow::drain() {
  for (obj_request*& request : requests_) OBJ_DO(collect(request));
  return {};
}

Outcome<void> fill(const Client& client, std::span<const obj_id> ids,
                   std::span<const std::byte> data, std::span<const std::byte> metadata) {
  PutWindow window(client, kFillInFlight);
  for (const obj_id& id : ids) OBJ_DO(window.put(id, data, metadata));
  return window.drain();
}

Outcome<void> fill(const Client& client, std::span<const obj_id> ids, size_t size_bytes) {
  return fill(client, ids, std::vector<std::byte>(size_bytes, std::byte{0x5a}));
}

}  // namespace objbench
