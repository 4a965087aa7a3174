// SPDX-License-Identifier: Apache-2.0
// bench/spread/with_servers.hh -- the calls of the benchmark on Redis and on memcached. These
// clients allocate nothing for a value, so that the peers pay for no client library.
#pragma once

#include <string>
#include <vector>

#include "bench/spread/connection.hh"
#include "bench/spread/system.hh"

namespace spread {

// The client knows the server of each key, as it would by a hash.
class Sharded : public System {
 public:
  explicit Sharded(std::span<char*> ports) : shares_(ports.size()) {
    for (const char* port : ports) servers_.emplace_back(static_cast<uint16_t>(std::stoul(port)));
  }

 protected:
  using Share = std::vector<Access*>;  // one server's part of a batch

  // Sends to all servers before it waits for any.
  void exchange(std::span<Access> batch, const auto& send, const auto& receive) {
    for (Access& access : batch) shares_[access.key->holder].push_back(&access);
    for (size_t i = 0; i < servers_.size(); i++) {
      if (shares_[i].empty()) continue;
      send(servers_[i], shares_[i]);
      servers_[i].flush();
    }
    for (size_t i = 0; i < servers_.size(); i++) {
      if (!shares_[i].empty()) receive(servers_[i], shares_[i]);
      shares_[i].clear();
    }
  }

  // The same with one command for each key.
  void pipeline(std::span<Access> batch, const auto& send, const auto& receive) {
    const auto send_all = [&](Connection& server, const Share& share) {
      for (const Access* access : share) send(server, *access->key);
    };
    exchange(batch, send_all, [&](Connection& server, const Share& share) {
      for (Access* access : share) access->is_found = receive(server, *access);
    });
  }

  // Returns a receiver for which `line` means success.
  static auto expect(std::string_view line) {
    return [line](Connection& server, const Access&) { return server.read_line() == line; };
  }

  static bool receive_value(Connection& server, const Access& access, std::string_view miss) {
    if (server.read_line() == miss) return false;
    server.read_value(access.buffer, access.key->value.size());
    return true;
  }

 private:
  std::vector<Connection> servers_;
  std::vector<Share> shares_;
};

class Redis : public Sharded {
 public:
  using Sharded::Sharded;

  void put(std::span<Access> batch) override {
    const auto send = [](Connection& server, const Key& key) {
      begin_command(server, "SET", 2);
      add_word(server, key.name);
      add_word(server, key.value);
    };
    pipeline(batch, send, expect("+OK"));
  }

  void read(std::span<Access> batch) override {
    call_with_keys("MGET", batch, [](Connection& server, const Share& share) {
      require(server.read_line().starts_with('*'), "MGET has failed");
      for (Access* access : share) access->is_found = receive_value(server, *access, "$-1");
    });
  }

  void look_up(std::span<Access> batch) override {
    const auto send = [](Connection& server, const Key& key) {
      begin_command(server, "EXISTS", 1);
      add_word(server, key.name);
    };
    pipeline(batch, send, expect(":1"));
  }

  void remove(std::span<Access> batch) override {
    call_with_keys("DEL", batch, [](Connection& server, const Share&) {
      require(server.read_line().starts_with(':'), "DEL has failed");
    });
  }

 protected:
  static void add_word(Connection& server, std::string_view word) {
    server.write_line("$", std::to_string(word.size()));
    server.write_line(word);
  }

  static void begin_command(Connection& server, std::string_view name, size_t arguments) {
    server.write_line("*", std::to_string(1 + arguments));
    add_word(server, name);
  }

 private:
  void call_with_keys(std::string_view command, std::span<Access> batch,
                      void (*receive)(Connection&, const Share&)) {
    const auto send = [command](Connection& server, const Share& share) {
      begin_command(server, command, share.size());
      for (const Access* access : share) add_word(server, access->key->name);
    };
    exchange(batch, send, receive);
  }
};

// A get leaves a copy in a server on the reader's machine, as that of objd does.
class RedisWithCopy final : public Redis {
 public:
  explicit RedisWithCopy(std::span<char*> ports)
      : Redis(ports.subspan(1)), local_(static_cast<uint16_t>(std::stoul(ports.front()))) {}

  void get(std::span<Access> batch) override {
    read(batch);
    begin_command(local_, "MSET", 2 * batch.size());
    for (const Access& access : batch) {
      add_word(local_, access.key->name);
      add_word(local_, {access.buffer, access.key->value.size()});
    }
    local_.flush();
    require(local_.read_line() == "+OK", "MSET has failed");
  }

 private:
  Connection local_;
};

// Each server has a replica, and a change returns when that has it too.
class RedisWithReplica final : public Redis {
 public:
  using Redis::Redis;

  void put(std::span<Access> batch) override { change(batch, "MSET", 2); }
  void remove(std::span<Access> batch) override { change(batch, "DEL", 1); }

 private:
  void change(std::span<Access> batch, std::string_view command, size_t words_of_key) {
    const auto send = [&](Connection& server, const Share& share) {
      begin_command(server, command, words_of_key * share.size());
      for (const Access* access : share) {
        add_word(server, access->key->name);
        if (words_of_key == 2) add_word(server, access->key->value);
      }
      server.write_line("WAIT 1 0");
    };
    exchange(batch, send, [](Connection& server, const Share&) {
      require(!server.read_line().starts_with('-') && server.read_line() == ":1",
              "a change has failed");
    });
  }
};

// Uses the meta commands.
class Memcached final : public Sharded {
 public:
  using Sharded::Sharded;

  void put(std::span<Access> batch) override {
    const auto send = [](Connection& server, const Key& key) {
      server.write_line("ms ", key.name, " ", std::to_string(key.value.size()));
      server.write_line(key.value);
    };
    pipeline(batch, send, expect("HD"));
  }

  void read(std::span<Access> batch) override {
    const auto send = [](Connection& server, const Key& key) {
      server.write_line("mg ", key.name, " v");
    };
    pipeline(batch, send, [](Connection& server, const Access& access) {
      return receive_value(server, access, "EN");
    });
  }

  void look_up(std::span<Access> batch) override {
    const auto send = [](Connection& server, const Key& key) {
      server.write_line("mg ", key.name, " f");
    };
    pipeline(batch, send, expect("HD f0"));
  }

  void remove(std::span<Access> batch) override {
    const auto send = [](Connection& server, const Key& key) {
      server.write_line("md ", key.name);
    };
    pipeline(batch, send, expect("HD"));
  }
};

}  // namespace spread
