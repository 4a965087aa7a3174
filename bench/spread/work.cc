// SPDX-License-Identifier: Apache-2.0
// bench/spread/work.cc -- runs the workloads on one system, and checks every byte that it reads.
//
// Usage: spread_work objd PIDS READER_SOCKET HOLDER_SOCKET...
//        spread_work Redis|memcached|replica PIDS PORT...
//        spread_work copy PIDS LOCAL_PORT PORT...
//
// Each line of the input is "WORK KEYS CALLS": one round, with so many keys in each call.
#include <cmath>
#include <functional>
#include <iostream>
#include <random>

#include "bench/spread/with_objd.hh"
#include "bench/spread/with_servers.hh"

namespace spread {
namespace {

constexpr size_t kValueBytes = 4096;
constexpr size_t kPageBytes = 65536;
constexpr size_t kPagesInARun = 8;      // consecutive pages that one node has computed
constexpr size_t kWindows = 256 << 10;  // each value is a window into the same random bytes
constexpr size_t kAbsentKeys = 8192;
constexpr size_t kSetUpBatch = 128;
constexpr double kZipfExponent = 0.99;

using Keys = std::vector<Key>;
using Batch = std::vector<Access>;

// All systems get the same keys in the same order, because the generator has a fixed seed.
class Workloads {
 public:
  Workloads(System& system, size_t holders) : system_(system), holders_(holders) {
    std::ranges::generate(bytes_, [this] { return static_cast<char>(random_()); });
    absent_ = make_keys(kAbsentKeys, kValueBytes, 1);
  }

  void call(std::string_view work, size_t count, Round& round) {
    const auto uniform = [this] { return &any_of(lasting_); };
    const auto zipfian = [this] { return &lasting_.at(zipf_(random_)); };
    const auto unused = [this] { return &fresh_.at(fresh_used_++); };
    const auto of_one_holder = [this] {
      Key* key = &any_of(lasting_);
      while (key->holder != lasting_.front().holder) key = &any_of(lasting_);
      return key;
    };
    if (work == "one-holder") return read(choose(count, 0, of_one_holder), round);
    if (work == "first") return read(choose(count, 0, unused), round);
    if (work == "uniform") return read(choose(count, 0, uniform), round);
    if (work == "zipfian") return read(choose(count, 0, zipfian), round);
    if (work == "some-absent") return read(choose(count, (count + 5) / 10, uniform), round);
    if (work == "miss") return read(choose(count, count, uniform), round);
    if (work == "get") return get(choose(count, 0, unused), round);
    if (work == "prefix") return read_prefix(choose(count, count / 4, unused), round);
    if (work == "lookup") return look_up(choose(count, count / 2, uniform), round);
    if (work == "replace") return replace(choose(1, 0, zipfian), round);
    if (work == "delete") return remove(choose(count, 0, unused), round);
    round.time([&] { set_up(work, count); });
  }

 private:
  void set_up(std::string_view step, size_t count) {
    if (step == "put-lasting") return put_lasting(count);
    if (step == "put-pages") return put_fresh(make_keys(count, kPageBytes, kPagesInARun));
    if (step == "put-fresh") {
      put_fresh(make_keys(count, kValueBytes, 1));
      std::ranges::shuffle(fresh_, random_);
      return;
    }
    if (step == "look-up-fresh") {
      return in_batches(fresh_, [this](Batch& batch) {
        system_.look_up(batch);
        check_presence(batch);
      });
    }
    require(step == "read-lasting", "unknown work");
    in_batches(lasting_, [this](Batch& batch) {
      system_.read(batch);
      check_values(batch);
    });
  }

  void put_lasting(size_t count) {
    lasting_ = make_keys(count, kValueBytes, 1);
    put(lasting_);
    std::ranges::shuffle(lasting_, random_);
    std::vector<double> weights(count);
    for (size_t i = 0; i < count; i++) weights[i] = std::pow(i + 1, -kZipfExponent);
    zipf_ = std::discrete_distribution<size_t>(weights.begin(), weights.end());
  }

  void put_fresh(Keys keys) {
    std::erase_if(fresh_, [](const Key& key) { return !key.exists; });
    in_batches(fresh_, [this](Batch& batch) { system_.remove(batch); });
    fresh_ = std::move(keys);
    fresh_used_ = 0;
    put(fresh_);
  }

  void put(Keys& keys) {
    in_batches(keys, [this](Batch& batch) { system_.put(batch); });
    for (Key& key : keys) key.exists = true;
  }

  void read(Batch batch, Round& round) {
    round.time([&] { system_.read(batch); });
    round.count_ranges(check_values(batch));
  }

  void get(Batch batch, Round& round) {
    round.time([&] { system_.get(batch); });
    check_values(batch);
  }

  void read_prefix(Batch batch, Round& round) {
    round.time([&] {
      system_.look_up(batch);
      system_.read({batch.begin(), std::ranges::find(batch, false, &Access::is_found)});
    });
    round.count_ranges(check_values(batch));
  }

  void look_up(Batch batch, Round& round) {
    round.time([&] { system_.look_up(batch); });
    check_presence(batch);
  }

  // The step "read-lasting" checks the new values.
  void replace(Batch batch, Round& round) {
    batch.front().key->value = new_value(kValueBytes);
    const size_t writer = random_() % holders_;
    round.time([&] { system_.replace(batch.front(), writer); });
  }

  // The step "look-up-fresh" checks that the keys are gone.
  void remove(Batch batch, Round& round) {
    round.time([&] { system_.remove(batch); });
    for (const Access& access : batch) access.key->exists = false;
  }

  static void check_presence(const Batch& batch) {
    for (const Access& access : batch) {
      require(access.is_found == access.key->exists,
              access.is_found ? "an absent key was found" : "a key is missing");
    }
  }

  // Returns the number of values.
  static size_t check_values(const Batch& batch) {
    check_presence(batch);
    size_t count = 0;
    for (const Access& access : batch) {
      if (!access.is_found) continue;
      const std::string_view value = access.key->value;
      require(value == std::string_view(access.buffer, value.size()), "a value has wrong bytes");
      count++;
    }
    return count;
  }

  // Returns `count` keys with their buffers. The last `absent` of them were never put.
  Batch choose(size_t count, size_t absent, const std::function<Key*()>& next) {
    Batch batch(count);
    size_t offset = 0;
    for (size_t i = 0; i < count; i++) {
      batch[i] = {i + absent < count ? next() : &any_of(absent_), buffer_.data() + offset};
      offset += batch[i].key->value.size();
      require(offset <= buffer_.size(), "a call has too many keys");
    }
    return batch;
  }

  void in_batches(Keys& keys, const std::function<void(Batch&)>& action) {
    for (size_t done = 0; done < keys.size();) {
      Batch batch =
          choose(std::min(kSetUpBatch, keys.size() - done), 0, [&] { return &keys[done++]; });
      action(batch);
    }
  }

  // Each `run` consecutive keys have one random holder.
  Keys make_keys(size_t count, size_t value_bytes, size_t run) {
    Keys keys(count);
    for (size_t i = 0; i < count; i++) {
      Key& key = keys[i];
      key.name = "key/" + std::to_string(keys_made_++);
      obj_id_from_name(key.name.c_str(), &key.id);
      key.holder = i % run == 0 ? random_() % holders_ : keys[i - 1].holder;
      key.value = new_value(value_bytes);
    }
    return keys;
  }

  Key& any_of(Keys& keys) {
    require(!keys.empty(), "no keys were put");
    return keys[random_() % keys.size()];
  }

  std::string_view new_value(size_t size) { return {&bytes_[random_() % kWindows], size}; }

  System& system_;
  size_t holders_;
  std::mt19937_64 random_;
  std::discrete_distribution<size_t> zipf_;
  std::vector<char> bytes_ = std::vector<char>(kWindows + kPageBytes);
  std::vector<char> buffer_ = std::vector<char>(kSetUpBatch * kPageBytes);
  Keys lasting_;  // for repeated reads
  Keys fresh_;    // each serves one call
  Keys absent_;
  size_t fresh_used_ = 0;
  size_t keys_made_ = 0;
};

void run_rounds(System&& system, size_t holders, const std::string& pids) {
  Workloads workloads(system, holders);
  std::string work;
  for (size_t keys = 0, calls = 0; std::cin >> work >> keys >> calls;) {
    Round round(pids);
    for (size_t i = 0; i < calls; i++) workloads.call(work, keys, round);
    round.report();
  }
}

}  // namespace
}  // namespace spread

int main(int argc, char** argv) {
  using namespace spread;
  const std::string_view system = argc > 3 ? argv[1] : "";
  require(system == "Redis" || system == "memcached" || system == "replica" ||
              ((system == "objd" || system == "copy") && argc > 4),
          "bench/spread/measure.py starts this program");
  const std::span<char*> holders(argv + (system == "objd" ? 4 : 3), argv + argc);
  if (system == "objd") run_rounds(Objd(argv[3], holders), holders.size(), argv[2]);
  if (system == "Redis") run_rounds(Redis(holders), holders.size(), argv[2]);
  if (system == "copy") run_rounds(RedisWithCopy(holders), holders.size() - 1, argv[2]);
  if (system == "replica") run_rounds(RedisWithReplica(holders), holders.size(), argv[2]);
  if (system == "memcached") run_rounds(Memcached(holders), holders.size(), argv[2]);
}
