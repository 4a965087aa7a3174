// SPDX-License-Identifier: Apache-2.0
// tools/objrun/message.hh -- what wrappers, supervisors and the coordinator say to each other.
//
// Each rank's objrun process is a wrapper. Each host has one supervisor, which owns the daemon.
// The supervisor that arrives first, or that --coordinator names, also runs the job's coordinator.
//
//   wrapper to supervisor
//     rank JOB RANK ...          a rank of the launch JOB wants the store; see RankField
//     guest                      so does a program that joins
//     end | linger               the program has ended; linger: hold me until the job is over
//   supervisor to wrapper
//     run SOCKET NUMBER          start the program; NUMBER is that of the last begin, or 0
//     later                      this rank has run before: ask again when the connection closes
//     note TEXT                  print this error
//     warn TEXT                  print this; the store goes on
//     bye                        you may exit
//     fail [TEXT], missing ...   the job cannot start; without TEXT another wrapper has said why
//   wrapper to the holder of its scope, under --attach
//     hold SCOPE                 the answer is "held SCOPE_TO_USE" or "fail TEXT"
//   supervisor to coordinator
//     hello TOKEN HOST RANK LOCAL_RANKS NODE_ID JOB RANKS
//                                RANK is any of the host's; a guest host has 0 ranks; NODE_ID is
//                                that of a daemon from an earlier launch, or 0
//     launch JOB LOCAL_RANKS RANKS          ranks of a later launch wait here
//     here JOB LOCAL_RANKS       the answer to call, of a host whose agent runs that launch
//     done                       the named job has ended here, though guests may run
//     more                       one more rank has come than this host has reported
//     ready DIRECTORY            the daemon serves, and uses this directory; repeated after call
//     down                       the daemon has died; the next call starts it again
//     idle [HELD] | busy         no rank runs or is expected here; one has come after all
//                                HELD: the agent lives, and may start its ranks again
//     warn TEXT                  the daemon reads without RDMA
//     fail TEXT
//   coordinator to supervisor
//     welcome [SALT]             with --coordinator the daemons' secret is derived from SALT
//     start NODE_ID DIRECTORY [OLD]         start the daemon, or move it to this directory; without
//                                DIRECTORY it runs one; OLD: some host brings a daemon along
//     call JOB                   the hosts of a later launch gather; also the answer to launch
//     begin JOB NUMBER           all of them are ready; NUMBER grows if all have launched anew
//     forget NODE_ID             to the leading host: that node is no part of the launch
//     complete                   to the leading host: all daemons have joined its new directory
//     vacant | taken             all hosts are done; the answer to launch if another came first
//     rest                       all hosts are idle, but some are held
//     go                         all hosts are ready; also the answer to busy
//     wait                       the answer to idle while another host is busy
//     stop                       all hosts are idle
//     warn TEXT                  the job's first warning, for one wrapper to print
//     fail TEXT
//     missing COUNT HOSTS RANKS  COUNT ranks did not arrive; those that did, one rank of each host
//
// See docs/internals/objrun.md for later launches.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/parse.hh"

namespace objrun {

struct Message {
  std::string verb;
  std::vector<std::string> fields = {};

  // A field that is missing is empty, and a number that is missing is 0.
  std::string field(size_t index) const { return index < fields.size() ? fields[index] : ""; }
  uint32_t number(size_t index) const {
    return static_cast<uint32_t>(obj::parse_count(field(index)).value_or(0));
  }
  bool operator==(const Message&) const = default;
};

// The fields of "rank".
struct RankField {
  enum : uint8_t { kJob, kRank, kRanks, kLocalRanks, kSlot, kAgent, kLauncher, kOptions };
};

using PeerId = uint64_t;

struct Delivery {
  PeerId to;
  Message message;

  bool operator==(const Delivery&) const = default;
};

}  // namespace objrun
