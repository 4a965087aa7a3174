// SPDX-License-Identifier: Apache-2.0
// tools/objrun/meeting_key.hh -- what admits a host to a job whose hosts share no folder.
#pragma once

#include <string>
#include <utility>

#include "tools/outcome.hh"

namespace objrun {

// The user's OBJRUN_SECRET, from which each host derives what a rendezvous entry would tell it.
// Without that variable the key is empty, and anyone can derive the same.
class MeetingKey {
 public:
  // Fails if the variable is so short that it could be guessed from a token.
  static Outcome<MeetingKey> from_environment();

  bool is_secret() const { return !key_.empty(); }

  // What both ends of a connection to the coordinator prove. It never crosses the network.
  Outcome<std::string> port_secret() const { return derive("port"); }

  // Tells the coordinator which job a supervisor means. It crosses the network.
  Outcome<std::string> token(const std::string& job) const { return derive("token " + job); }

  // The daemons' secret. Only `salt`, which the coordinator draws, crosses the network.
  Outcome<std::string> secret(const std::string& salt) const { return derive("secret " + salt); }

 private:
  explicit MeetingKey(std::string key) : key_(std::move(key)) {}
  Outcome<std::string> derive(const std::string& text) const;

  std::string key_;
};

// 64 random hex digits.
Outcome<std::string> random_secret();

}  // namespace objrun
