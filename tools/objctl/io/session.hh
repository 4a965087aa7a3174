// SPDX-License-Identifier: Apache-2.0
// tools/objctl/io/session.hh -- the connection to objd that one command uses.
#pragma once

#include <obj/obj.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "tools/objctl/io/failure.hh"
#include "tools/objctl/cli/invocation.hh"

namespace objctl {

// How long a request that was given `timeout_ms` may go unanswered: 10 s more, as in libobj's own
// calls. Then objd must be stopped. Nothing: for ever.
std::optional<std::chrono::milliseconds> patience_for(int32_t timeout_ms);

// Its end releases views and aborts objects that are not sealed, so commands need not on their ways
// out.
class Session {
 public:
  enum class Access { kRead, kWrite };

  // For calls that take a list of any length: objd refuses a session above client_requests_max.
  static constexpr size_t kDaemonDefault = 0;

  // `operations_max`: how many operations the command has in flight at once.
  // OBJ_EDISCONNECTED if no objd listens.
  static Outcome<Session> open(const GlobalOptions& options, Access access,
                               size_t operations_max = 1);

  obj_client* get() const { return client_.get(); }

  // The JSON text of obj_status(), and of obj_locate(); `what` begins the failure's line, here and
  // below.
  Outcome<std::string> status(uint32_t topic, const std::string& what = "status") const;
  Outcome<std::string> locate(const obj_id& id, const std::string& what) const;
  // Of its record in this node's storage; empty: there is none.
  Outcome<std::string> record_url(const obj_id& id, const std::string& what) const;
  // The JSON text of obj_test_peer().
  Outcome<std::string> test_peer(const std::string& address, const std::string& what) const;

 private:
  struct Close {
    void operator()(obj_client* client) const { obj_close(client); }
  };
  explicit Session(obj_client* client) : client_(client) {}

  std::unique_ptr<obj_client, Close> client_;
};

}  // namespace objctl
