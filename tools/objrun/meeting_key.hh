// SPDX-License-Identifier: Apache-2.0
// tools/objrun/meeting_key.hh -- what admits a host to a job whose hosts share no folder.
#pragma once

#include <string>
#include <utility>

#include "tools/outcome.hh"

namespace objrun {

// The user's secret, from which each host derives what a rendezvous entry would tell it. A daemon
// with the same secret thus admits none of the job's daemons.
class MeetingKey {
 public:
  // Takes OBJRUN_SECRET, or else the default secret file, which it makes if it is missing. Fails
  // if the secret is so short that it could be guessed from a token.
  static Outcome<MeetingKey> of_user();

  // Tells a user whose host was not admitted how it gets the coordinator's key.
  std::string how_to_share() const;

  // What both ends of a connection to the coordinator prove. It never crosses the network.
  Outcome<std::string> port_secret() const { return derive("port"); }

  // Tells the coordinator which job a supervisor means. It crosses the network.
  Outcome<std::string> token(const std::string& job) const { return derive("token " + job); }

  // The daemons' secret. Only `salt`, which the coordinator draws, crosses the network.
  Outcome<std::string> secret(const std::string& salt) const { return derive("secret " + salt); }

 private:
  MeetingKey(std::string key, std::string file) : key_(std::move(key)), file_(std::move(file)) {}
  Outcome<std::string> derive(const std::string& text) const;

  std::string key_;
  std::string file_;  // empty: the key is from the variable
};

// 64 random hex digits.
Outcome<std::string> random_secret();

}  // namespace objrun
