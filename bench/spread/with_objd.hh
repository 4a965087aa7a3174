// SPDX-License-Identifier: Apache-2.0
// bench/spread/with_objd.hh -- the calls of the benchmark on objd.
#pragma once

#include <obj/obj.h>

#include <cstring>
#include <memory>
#include <vector>

#include "bench/spread/round.hh"
#include "bench/spread/system.hh"

namespace spread {

inline constexpr int32_t kTimeoutMs = 30'000;

inline void require_ok(int status) { require(status == OBJ_OK, obj_last_error()); }

using Client = std::unique_ptr<obj_client, decltype(&obj_close)>;

inline Client open_client(const char* socket) {
  obj_open_options options = OBJ_OPEN_OPTIONS_INIT;
  options.flags = OBJ_PREFAULT;
  obj_client* client = nullptr;
  require_ok(obj_open(socket, &options, &client));
  return {client, obj_close};
}

class Objd final : public System {
 public:
  Objd(const char* reader, std::span<char*> holders) : reader_(open_client(reader)) {
    for (const char* holder : holders) writers_.push_back(open_client(holder));
  }

  void put(std::span<Access> batch) override {
    for (const Access& access : batch) put_on(access.key->holder, *access.key, 0);
  }

  void replace(Access& access, size_t writer) override {
    put_on(writer, *access.key, OBJ_PUT_REPLACE);
  }

  void read(std::span<Access> batch) override {
    std::vector<obj_range> ranges(batch.size());
    for (size_t i = 0; i < batch.size(); i++) {
      ranges[i].id = batch[i].key->id;
      ranges[i].size_bytes = batch[i].key->value.size();
      ranges[i].buffer = batch[i].buffer;
    }
    obj_range_options options = OBJ_RANGE_OPTIONS_INIT;
    options.flags = OBJ_RANGE_NO_WAIT;
    require_answer(
        obj_read_ranges(reader_.get(), ranges.data(), ranges.size(), kTimeoutMs, &options));
    for (size_t i = 0; i < batch.size(); i++) batch[i].is_found = ranges[i].status == OBJ_OK;
  }

  void get(std::span<Access> batch) override {
    std::vector<obj_view> views(batch.size());
    std::vector<int> statuses(batch.size());
    require_ok(batch.size() == 1
                   ? obj_get(reader_.get(), &batch[0].key->id, kTimeoutMs, views.data())
                   : obj_get_many(reader_.get(), ids_of(batch).data(), batch.size(), kTimeoutMs,
                                  views.data(), statuses.data()));
    for (size_t i = 0; i < batch.size(); i++) {
      require(views[i].data_bytes == batch[i].key->value.size(), "a value has the wrong size");
      std::memcpy(batch[i].buffer, views[i].data, views[i].data_bytes);
      batch[i].is_found = true;
    }
    require_ok(obj_release_many(reader_.get(), views.data(), views.size()));
  }

  void look_up(std::span<Access> batch) override {
    std::vector<obj_presence> answers(batch.size());
    require_ok(
        obj_lookup(reader_.get(), ids_of(batch).data(), batch.size(), kTimeoutMs, answers.data()));
    for (size_t i = 0; i < batch.size(); i++) batch[i].is_found = answers[i].status == OBJ_OK;
  }

  void remove(std::span<Access> batch) override {
    std::vector<int> statuses(batch.size());
    require_ok(obj_delete_many(reader_.get(), ids_of(batch).data(), batch.size(), statuses.data()));
  }

 private:
  static void require_answer(int status) {
    if (status != OBJ_ENOTFOUND) require_ok(status);
  }

  static std::vector<obj_id> ids_of(std::span<const Access> batch) {
    std::vector<obj_id> ids(batch.size());
    for (size_t i = 0; i < batch.size(); i++) ids[i] = batch[i].key->id;
    return ids;
  }

  void put_on(size_t holder, const Key& key, uint32_t flags) {
    obj_put_options options = OBJ_PUT_OPTIONS_INIT;
    options.flags = flags;
    options.name = key.name.c_str();
    require_ok(obj_put_with(writers_[holder].get(), &key.id, key.value.data(), key.value.size(),
                            nullptr, 0, kTimeoutMs, &options));
  }

  Client reader_;
  std::vector<Client> writers_;
};

}  // namespace spread
