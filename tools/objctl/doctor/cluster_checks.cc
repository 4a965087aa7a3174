// SPDX-License-Identifier: Apache-2.0
// tools/objctl/doctor/cluster_checks.cc -- whether the cluster has a leader, and all its nodes and
// objects.
#include <fmt/format.h>

#include "base/shell_word.hh"
#include "tools/objctl/term/printable.hh"
#include "tools/objctl/doctor/examination.hh"
#include "tools/objctl/term/number_text.hh"

namespace objctl {
namespace {

Finding leader_finding(const ClusterFact& cluster) {
  const char* const effect = cluster.refuses_reads ? "gets, puts, deletes and scopes fail"
                                                   : "puts, deletes and scopes fail";
  if (cluster.leader.empty()) {
    return {"leader", Verdict::kProblem,
            fmt::format("objd reaches no leader, so {}: {}", effect, cluster.leader_error),
            "journalctl -u objdir -u objd -p warning   # on the directories' nodes"};
  }
  if (!cluster.store_error.empty()) {
    return {"leader", Verdict::kProblem,
            fmt::format("the leader at {} cannot store its decisions: {}", cluster.leader,
                        cluster.store_error),
            "journalctl -u objdir -u objd -p warning   # on the leader's node"};
  }
  return {"leader", Verdict::kOk, "the directory at " + cluster.leader + " leads", ""};
}

Finding absence_finding(const ClusterFact& cluster) {
  std::string says = fmt::format(
      fmt::runtime(cluster.nodes_absent == 1 ? "node {} is absent" : "nodes {} are absent"),
      cluster.absent_nodes);
  if (cluster.missing_objects > 0) {
    says += ", with the last copy of " +
            counted(cluster.missing_objects, "kept object", "kept objects");
  }
  return {"nodes", Verdict::kWarning, says,
          "objctl forget NODE   # if it is gone for good; else start its objd"};
}

Finding gap_finding(const GapFact& gap, bool is_alone) {
  const std::string says =
      (gap.folder.empty() ? "any folder" : quoted_name(gap.folder)) + " may lack files, since ";
  if (gap.away != 0) {
    return {"gaps", Verdict::kWarning,
            says + (is_alone ? "a spill directory" : fmt::format("node {}", gap.away)) + " is away",
            "objctl forget --gaps   # if it is gone for good; else bring it back"};
  }
  const char* const cause = "a node has lost objects while no directory watched";
  if (gap.folder.empty())
    return {"gaps", Verdict::kWarning, says + cause,
            "objctl forget --gaps   # after you have mended the folders"};
  return {"gaps", Verdict::kWarning, says + cause,
          "objctl rm --prefix " + obj::shell_word(gap.folder) +
              "   # or put it again with --delete, or run objctl forget --gaps"};
}

std::vector<Finding> check_folders(const MachineFacts& facts) {
  std::vector<Finding> findings;
  for (const GapFact& gap : facts.folders.gaps)
    findings.push_back(gap_finding(gap, facts.is_alone));
  for (const std::string& scope : facts.folders.nameless_scopes) {
    findings.push_back({"files", Verdict::kWarning,
                        "a killed writer has left parts that belong to no file",
                        "objctl scope end " + obj::shell_word(scope)});
  }
  if (facts.folders.has_intents) {
    findings.push_back({"files", Verdict::kWarning,
                        "release 0.5 has left notes that nothing needs any more",
                        "objctl rm --prefix .objd-intents/"});
  }
  return findings;
}

Finding withheld_finding(const ClusterFact& cluster) {
  std::string says = fmt::format("node {} withholds {}", cluster.node,
                                 counted(cluster.withheld_objects, "object", "objects"));
  if (!cluster.withheld_examples.empty()) says += ", such as " + cluster.withheld_examples;
  return {"withheld", Verdict::kWarning,
          says +
              ": another put has taken the name, or the object may have been deleted while this "
              "node was away",
          "objctl lookup name:NAME   # if present, start this node alone to read its own value, or "
          "delete both with objctl rm; else set unconfirmed_objects = serve or drop, and reload"};
}

void add_etcd_findings(const EtcdFact& etcd, std::vector<Finding>& findings) {
  constexpr uint64_t kWarnAtPercent = 80;
  std::string size = "etcd's database has " + human_size(etcd.size_bytes);
  if (etcd.quota_bytes > 0) size += " of its quota of " + human_size(etcd.quota_bytes);
  if (etcd.alarms > 0) {
    findings.push_back(
        {"etcd", Verdict::kProblem,
         "etcd has an alarm and grants no lease, so no directory can lead after this one; " + size,
         "etcdctl alarm list   # for NOSPACE: etcdctl compact, defrag, and alarm disarm"});
  } else if (etcd.quota_bytes > 0 && etcd.size_bytes > etcd.quota_bytes / 100 * kWarnAtPercent) {
    findings.push_back({"etcd", Verdict::kWarning, size + ", at which it grants no lease",
                        "etcdctl compact REVISION && etcdctl defrag --cluster   # and set "
                        "ETCD_AUTO_COMPACTION_RETENTION"});
  } else if (etcd.down_urls.empty()) {
    findings.push_back({"etcd", Verdict::kOk, size + ", and all members answer", ""});
  }
  if (etcd.down_urls.empty()) return;
  findings.push_back({"etcd", Verdict::kWarning,
                      fmt::format("etcd is down at {}; it needs more than half of its {} members",
                                  etcd.down_urls, etcd.members),
                      "systemctl start etcd   # there; or remove it from the setting `etcd`"});
}

void add_direct_finding(const DirectFact& direct, std::vector<Finding>& findings) {
  if (!direct.trouble.empty() && direct.refused == 0) {
    findings.push_back({"direct", Verdict::kOk, "no read is direct: " + direct.trouble, ""});
  } else if (!direct.trouble.empty()) {
    findings.push_back({"direct", Verdict::kWarning, "objd reads for a client: " + direct.trouble,
                        "objctl doctor --peer HOST:PORT   # with the address of that node"});
  } else if (direct.are_set_ups_failing) {
    findings.push_back(
        {"direct", Verdict::kWarning,
         "a client opens the RDMA device, but cannot connect its queue pairs, so objd "
         "reads for it; on RoCE it needs an address on that port in its own network "
         "namespace",
         "ip -brief address   # in the client's pod; attach the RoCE network, or "
         "use the host's"});
  } else if (direct.has_unused_queue_pairs) {
    findings.push_back({"direct", Verdict::kWarning,
                        "no client has read directly by RDMA, although objd has let some; each "
                        "needs libobj-verbs.so, the device and locked memory",
                        "ulimit -l; ls -l /dev/infiniband   # as the client's user"});
  } else if (direct.reads > 0) {
    findings.push_back({"direct", Verdict::kOk,
                        "clients have made " + counted(direct.reads, "direct read", "direct reads"),
                        ""});
  }
}

Finding messages_finding(const MessageFact& messages) {
  if (!messages.why_off.empty()) {
    return {"messages", Verdict::kOk, "messages use TCP: " + messages.why_off, ""};
  }
  const std::string sent =
      fmt::format("{} messages went by RDMA and {} over TCP", grouped(messages.sent_by_rdma),
                  grouped(messages.sent_by_ucx));
  if (messages.fallen_back == 0) {
    return {"messages", Verdict::kOk,
            sent + "; a connection gets a lane while it is busy, if both ends have RDMA", ""};
  }
  return {"messages", Verdict::kWarning,
          fmt::format("{}; {} fallen back to TCP, last because: {}", sent,
                      counted(messages.fallen_back, "connection has", "connections have"),
                      messages.trouble),
          "objctl doctor --peer HOST:PORT   # or rdma_messages = off, if TCP is meant"};
}

}  // namespace

std::vector<Finding> check_cluster(const MachineFacts& facts) {
  if (!facts.cluster) return check_folders(facts);
  const ClusterFact& cluster = *facts.cluster;
  std::vector<Finding> findings{leader_finding(cluster)};
  // Without a leader, what it has last seen of etcd is out of date.
  if (!cluster.leader.empty() && cluster.etcd.members > 0) {
    add_etcd_findings(cluster.etcd, findings);
  }
  if (!cluster.leader.empty()) add_direct_finding(cluster.direct, findings);
  // Without a card there is nothing to say.
  if (cluster.messages.is_known && !facts.rdma_ports.empty())
    findings.push_back(messages_finding(cluster.messages));
  if (cluster.nodes_absent > 0) findings.push_back(absence_finding(cluster));
  if (cluster.lost_objects > 0) {
    findings.push_back(
        {"losses", Verdict::kProblem,
         "the cluster has lost " + counted(cluster.lost_objects, "kept object", "kept objects"),
         "objctl ls --lost   # then put them again, or delete them"});
  }
  std::ranges::move(check_folders(facts), std::back_inserter(findings));
  if (cluster.under_replicated_objects > 0) {
    findings.push_back({"replicas", Verdict::kWarning,
                        fmt::format("replicas of {} are missing, and objd is repairing {}",
                                    counted(cluster.under_replicated_objects, "object", "objects"),
                                    grouped(cluster.repairs)),
                        "objctl ls --under-replicated   # if they stay: add a node, or make room"});
  }
  if (cluster.withheld_objects > 0) findings.push_back(withheld_finding(cluster));
  return findings;
}

}  // namespace objctl
