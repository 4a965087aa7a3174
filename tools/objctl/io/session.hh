// SPDX-License-Identifier: Apache-2.0
// tools/objctl/io/session.hh -- the connection to objd that one command uses, and the reports that
// it asks for.
#pragma once

#include <obj/obj.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tools/objctl/cli/command_line.hh"
#include "tools/objctl/io/failure.hh"
#include "tools/objctl/io/json_fields.hh"
#include "tools/objctl/io/object_name.hh"

namespace objctl {

// What a put may take unless --timeout is given. It covers the wait for a node that has died.
inline constexpr int32_t kPutTimeoutMs = 30'000;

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

// Runs the request that `begin` starts. A signal cancels it, since room may never come, and other
// nodes may never answer. If objd is silent, the session still borrows the request's arguments.
// A failure then has `may_have_changed`.
Outcome<void> await_request(obj_client* client, const std::string& what, int32_t timeout_ms,
                            const std::function<int(obj_request**)>& begin);

// A line on standard error about a command that goes on.
void warn(const std::string& what, const std::string& text, const GlobalOptions& global);

// The daemon's state. `topic`: OBJ_STATUS_AUDIT or 0. OBJ_ESYSTEM if the answer is no JSON object,
// here and below.
Outcome<Json> status_report(const Session& session, uint32_t topic);

// Of the cluster: `topic` is OBJ_STATUS_NODES or OBJ_STATUS_TRANSFERS, `what` the command.
// OBJ_EUNAVAILABLE, with objd's sentence, if objd is alone or its directory does not answer.
Outcome<Json> cluster_report(const Session& session, uint32_t topic, const std::string& what);

// Where the copies of an object are. Errors as cluster_report().
Outcome<Json> location_report(const Session& session, const ObjectName& object);

// The result of objd's test of its path to this numeric HOST:PORT.
Outcome<Json> peer_report(const Session& session, const std::string& address);

// Calls `act`, which returns an enum obj_error, for each object. A failure is told as "VERB NAME:
// ..." and the rest is still done, unless objd is gone. Returns the worst exit code.
template <class Act>
int for_each_object(const std::vector<ObjectName>& objects, const std::string& verb,
                    const GlobalOptions& global, Act act) {
  int worst = kExitOk;
  for (const ObjectName& object : objects) {
    const int status = act(object.id);
    if (status == OBJ_OK) continue;
    const Failure failure = library_failure(status, verb + " " + object.spelling).error();
    worst = std::max(worst, report(failure, global));
    if (status == OBJ_EDISCONNECTED) break;
  }
  return worst;
}

}  // namespace objctl
