// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/pages/cluster_pages.hh"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "tools/objctl/pages/status_page.hh"
#include "tools/objctl/term/columns.hh"
#include "tools/objctl/term/number_text.hh"

namespace objctl {
namespace {

using Side = Columns::Side;

// The elements of a list; of what is no list, none.
std::vector<const Json*> elements(const Json& list) {
  std::vector<const Json*> all;
  if (!list.is_array()) return all;
  for (const Json& element : list) all.push_back(&element);
  return all;
}

std::string share_text(const Json& part, const Json& whole) {
  const auto part_bytes = as_number(part);
  const auto whole_bytes = as_number(whole);
  if (!part_bytes || !whole_bytes || *whole_bytes <= 0) return "-";
  return fmt::format("{:.0f}%", 100 * *part_bytes / *whole_bytes);
}

std::string source_text(const Json& source) {
  const auto rate = as_number(field(source, "bytes_per_s"));
  const std::string node = as_text(field(source, "node"));
  return rate && *rate > 0 ? fmt::format("{} at {}", node, human_rate(*rate)) : node;
}

std::string sources_cell(const Json& transfer) {
  std::string cell;
  for (const Json* source : elements(field(transfer, "sources"))) {
    cell += (cell.empty() ? "" : ", ") + source_text(*source);
  }
  return cell.empty() ? "-" : cell;
}

double rate_of_sources(const Json& transfer) {
  double bytes_per_s = 0;
  for (const Json* source : elements(field(transfer, "sources"))) {
    bytes_per_s += as_number(field(*source, "bytes_per_s")).value_or(0);
  }
  return bytes_per_s;
}

// The transfer of the same object in another report; null if there is none.
const Json& same_transfer(const Json& transfer, const Json& report) {
  static const Json kNull;
  for (const Json* other : elements(field(report, "transfers"))) {
    if (field(*other, "id") == field(transfer, "id")) return *other;
  }
  return kNull;
}

std::string rate_cell(const Json& transfer, const Json& before, double elapsed_s) {
  const auto done = as_count(field(transfer, "done_bytes"));
  const auto done_before = as_count(field(same_transfer(transfer, before), "done_bytes"));
  if (done && done_before && *done >= *done_before && elapsed_s > 0) {
    return human_rate(static_cast<double>(*done - *done_before) / elapsed_s);
  }
  const double observed = rate_of_sources(transfer);
  return observed > 0 ? human_rate(observed) : "-";
}

bool waits(const Json& transfer) {
  const Json& reason = field(transfer, "waits_for");
  return reason.is_string() && !reason.get_ref<const std::string&>().empty();
}

// Of several, which one is asked, and which are not there.
std::string directory_list(const Json& cluster) {
  const std::vector<const Json*> directories = elements(field(cluster, "directories"));
  if (directories.size() < 2) return as_text(field(cluster, "directory"));
  std::string text;
  for (const Json* each : directories) {
    text += (text.empty() ? "" : ", ") + as_text(field(*each, "address"));
    if (as_flag(field(*each, "asked")).value_or(false)) text += " (asked)";
    if (!as_flag(field(*each, "connected")).value_or(true)) text += " (NOT REACHED)";
  }
  return text;
}

std::string directory_text(const Json& cluster) {
  std::string text = "directory " + directory_list(cluster);
  const bool is_only_one = elements(field(cluster, "directories")).size() < 2;
  if (is_only_one && as_flag(field(cluster, "directory_embedded")).value_or(false))
    text += " (of this objd)";
  const auto connected = as_flag(field(cluster, "directory_connected"));
  if (connected) text += *connected ? ", connected" : ", NOT CONNECTED";
  const Json& trouble = field(cluster, "directory_trouble");
  if (trouble.is_string()) text += ": " + as_text(trouble);
  const auto refused = as_count(field(cluster, "reports_refused"));
  if (refused && *refused > 0) text += fmt::format(", {} reports refused", grouped(*refused));
  return text;
}

std::string last_downgrade_text(const Json& last) {
  const auto age_s = as_number(field(last, "age_s"));
  const Json& node = field(last, "node");
  return fmt::format("last {} ago, {}: {}", age_s ? age_text(*age_s) : "-",
                     node.is_null() ? "all nodes" : fmt::format("node {}", as_text(node)),
                     as_text(field(last, "why")));
}

// What is read over UCX though verbs was wanted. Empty if nothing was.
std::string downgrade_line(const Json& downgrades) {
  if (as_flag(field(downgrades, "everywhere")).value_or(false)) {
    return "          DOWNGRADED from verbs to ucx for all nodes: the transport says why\n";
  }
  if (as_count(field(downgrades, "count")).value_or(0) == 0) return "";
  const uint64_t nodes = as_count(field(downgrades, "nodes")).value_or(0);
  const uint64_t reads = as_count(field(downgrades, "diverted")).value_or(0) +
                         as_count(field(downgrades, "asked_again")).value_or(0);
  const std::string now = nodes > 0 ? fmt::format("DOWNGRADED from verbs to ucx for {}",
                                                  counted(nodes, "node", "nodes"))
                                    : "downgraded from verbs to ucx for a while, not now";
  return fmt::format("          {}; {} so far; {}\n", now, counted(reads, "read", "reads"),
                     last_downgrade_text(field(downgrades, "last")));
}

std::string leader_line(const Json& cluster) {
  const auto has_leader = as_flag(field(cluster, "has_leader"));
  if (!has_leader) return "";
  if (!*has_leader)
    return "          NO LEADER: " + as_text(field(cluster, "leader_trouble")) + "\n";
  const Json& leader = field(cluster, "leader");
  const Json& trouble = field(cluster, "store_trouble");
  return fmt::format("          leader {}, epoch {} of store {}{}\n",
                     as_text(field(leader, "address")), as_text(field(leader, "epoch")),
                     as_text(field(leader, "store")),
                     trouble.is_string() ? "; it CANNOT STORE: " + as_text(trouble) : "");
}

// Empty while there is nothing to say.
std::string loss_lines(const Json& cluster) {
  const auto line = [&cluster](const char* key, const char* one, const char* many,
                               const std::string& rest) {
    const uint64_t count = as_count(field(cluster, key)).value_or(0);
    return count == 0 ? "" : fmt::format("          {} {}\n", counted(count, one, many), rest);
  };
  return line("nodes_absent", "node", "nodes", "ABSENT: " + absent_nodes_text(cluster)) +
         line("missing_objects", "kept object", "kept objects", "MISSING, and not yet lost") +
         line("lost_objects", "kept object", "kept objects", "LOST: `objctl ls --lost` lists them");
}

// Empty while there is nothing to say.
std::string replica_lines(const Json& cluster) {
  std::string text;
  const Json& domain = field(cluster, "failure_domain");
  if (domain.is_string()) text += "          failure domain " + as_text(domain) + "\n";
  const Json& replicas = field(cluster, "replicas");
  const uint64_t short_objects = as_count(field(replicas, "under_replicated_objects")).value_or(0);
  if (short_objects > 0) {
    text += fmt::format("          {} UNDER-REPLICATED in the cluster, {} being repaired\n",
                        counted(short_objects, "object", "objects"),
                        count_cell(field(replicas, "repairs")));
  }
  const Json& drain = field(cluster, "drain");
  if (!drain.is_object()) return text;
  if (as_flag(field(drain, "complete")).value_or(false)) {
    return text + "          DRAINED: other nodes keep all its objects, and it takes no puts\n";
  }
  const Json& note = field(drain, "note");
  return text + fmt::format("          DRAINING: {} of {} objects are on other nodes{}\n",
                            count_cell(field(drain, "done_objects")),
                            count_cell(field(drain, "objects")),
                            note.is_string() ? "; " + as_text(note) : "");
}

std::string node_status(const Json& node) {
  const std::string status = as_text(field(node, "status"));
  return status == "alive" && as_flag(field(node, "draining")).value_or(false) ? "draining"
                                                                               : status;
}

// The last column of a node's line.
std::string node_note(const Json& node, std::string note) {
  const Json& domain = field(node, "failure_domain");
  if (!domain.is_string()) return note;
  return "domain " + as_text(domain) + (note.empty() ? "" : ", " + note);
}

// What this node reads from that one over, if it did and has the choice.
std::string read_over(const Json& node) {
  const Json& transport = field(node, "transport");
  return transport.is_string() ? "read over " + as_text(transport) : "";
}

std::string why_not_verbs(const Json& node) {
  const Json& transport = field(node, "transport");
  const bool is_downgrade = transport.is_string() && transport != "verbs";
  if (!is_downgrade) return "";
  const std::string why = as_text(field(node, "transport_text"));
  return fmt::format("node {}: {}\n", as_text(field(node, "node")), why);
}

// What outlives the node that wrote it.
std::string record_line(const Json& record) {
  const Json& url = field(record, "url");
  return fmt::format("  on shared storage, written by node {}: {}\n",
                     as_text(field(record, "node")),
                     url.is_null() ? "this node does not reach it" : as_text(url));
}

std::string direct_line(const Json& direct) {
  if (as_count(field(direct, "reads")).value_or(0) == 0) return "";
  return fmt::format("          {} direct reads of clients: {} over TCP, {} by RDMA\n",
                     count_cell(field(direct, "reads")), size_cell(field(direct, "tcp_bytes")),
                     size_cell(field(direct, "verbs_bytes")));
}

std::string messages_line(const Json& messages) {
  if (!messages.is_object() || !field(messages, "why_off").is_null()) return "";
  const bool has_trouble = as_count(field(messages, "fallen_back")).value_or(0) > 0;
  return fmt::format("          messages: {} by RDMA, {} over TCP{}\n",
                     count_cell(field(messages, "sent", "verbs")),
                     count_cell(field(messages, "sent", "ucx")),
                     has_trouble ? "; last fallback: " + as_text(field(messages, "trouble")) : "");
}

std::string hints_line(const Json& hints) {
  const Json& right = field(hints, "right");
  const Json used = as_count(right).value_or(0) + as_count(field(hints, "wrong")).value_or(0);
  if (used == 0) return "";
  return fmt::format("          {} of {} location hints were right ({}); {} ids read ahead\n",
                     count_cell(right), count_cell(used), share_text(right, used),
                     count_cell(field(hints, "read_ahead_ids")));
}

}  // namespace

std::string withheld_lines(const Json& section) {
  const uint64_t withheld = as_count(field(section, "withheld_objects")).value_or(0);
  if (withheld == 0) return "";
  return fmt::format(
      "          WITHHELD: {} objects may have been deleted while this node was away,\n"
      "          or other puts have their names; see `objctl doctor`\n",
      withheld);
}

std::string absent_nodes_text(const Json& cluster) {
  const std::vector<const Json*> nodes = elements(field(cluster, "absent_nodes"));
  std::string text;
  for (const Json* node : nodes) text += (text.empty() ? "" : ", ") + as_text(*node);
  const uint64_t count = as_count(field(cluster, "nodes_absent")).value_or(0);
  return count > nodes.size() ? fmt::format("{} and {} more", text, count - nodes.size()) : text;
}

std::string cluster_lines(const Json& status) {
  const Json& cluster = field(status, "cluster");
  if (!cluster.is_object()) return "";
  return fmt::format(
      "CLUSTER   node {} at {}, transport {}\n"
      "{}"
      "          {}\n"
      "{}"
      "          {} pulls of {} objects that are wanted, {} in {} reads under way\n{}",
      as_text(field(cluster, "node")), as_text(field(cluster, "address")),
      as_text(field(cluster, "transport")), downgrade_line(field(cluster, "downgrades")),
      directory_text(cluster), leader_line(cluster), count_cell(field(cluster, "pulls")),
      count_cell(field(cluster, "wanted_objects")), size_cell(field(cluster, "in_flight_bytes")),
      count_cell(field(cluster, "reads_in_flight")),
      messages_line(field(cluster, "messages")) + direct_line(field(cluster, "direct")) +
          hints_line(field(cluster, "hints")) + loss_lines(cluster) + replica_lines(cluster) +
          withheld_lines(cluster));
}

std::string nodes_page(const Json& report) {
  Columns columns({{"NODE", Side::kRight},
                   {"STATUS", Side::kLeft},
                   {"ADDRESS", Side::kLeft},
                   {"USED", Side::kRight},
                   {"ARENA", Side::kRight},
                   {"USE", Side::kRight},
                   {"LOAD", Side::kRight},
                   {"VERSION", Side::kLeft},
                   {"", Side::kLeft}});
  std::vector<const Json*> nodes = elements(field(report, "nodes"));
  std::ranges::sort(nodes, {},
                    [](const Json* node) { return as_count(field(*node, "node")).value_or(0); });
  const auto self = as_count(field(report, "self"));
  for (const Json* node : nodes) {
    const bool is_self = self && as_count(field(*node, "node")) == self;
    columns.add({as_text(field(*node, "node")), node_status(*node),
                 as_text(field(*node, "address")), size_cell(field(*node, "used_bytes")),
                 size_cell(field(*node, "arena_bytes")),
                 share_text(field(*node, "used_bytes"), field(*node, "arena_bytes")),
                 as_text(field(*node, "load")), as_text(field(*node, "version")),
                 node_note(*node, is_self ? "this node" : read_over(*node))});
  }
  if (columns.empty()) return "the directory knows no node\n";
  std::string page = columns.text();
  for (const Json* node : nodes) page += why_not_verbs(*node);
  return page;
}

bool is_somewhere(const Json& report) { return !elements(field(report, "copies")).empty(); }

std::string where_page(const ObjectName& object, const Json& report) {
  const std::vector<const Json*> copies = elements(field(report, "copies"));
  std::string page = id_text(object.id);
  const Json& size = field(report, "data_bytes");
  if (!size.is_null()) page += "  " + size_cell(size);
  if (const Json& state = field(report, "state"); state.is_string()) {
    return page + "  " + as_text(state) + ": " + as_text(field(report, "note")) + "\n";
  }
  if (copies.empty()) return page + "  on no node\n";
  const auto known = as_count(field(report, "copies_known"));
  page += "  " + (known && *known > copies.size()
                      ? fmt::format("{} of {}", copies.size(), counted(*known, "copy", "copies"))
                      : counted(copies.size(), "copy", "copies"));
  Columns columns({{"NODE", Side::kRight},
                   {"ROLE", Side::kLeft},
                   {"STATE", Side::kLeft},
                   {"SLOT", Side::kRight},
                   {"GENERATION", Side::kRight}},
                  2);
  std::string records;
  for (const Json* copy : copies) {
    if (as_text(field(*copy, "state")) == "shared") {
      records += record_line(*copy);
      continue;
    }
    const bool has_slot = as_text(field(*copy, "state")) != "spilled";
    columns.add({as_text(field(*copy, "node")), as_text(field(*copy, "role")),
                 as_text(field(*copy, "state")), has_slot ? as_text(field(*copy, "slot")) : "-",
                 has_slot ? as_text(field(*copy, "generation")) : "-"});
    const Json& url = field(*copy, "url");
    if (!url.is_null()) records += "  in this node's storage: " + as_text(url) + "\n";
  }
  return page + "\n" + (columns.empty() ? "" : columns.text()) + records;
}

std::string transfers_page(const Json& now, const Json& before, double elapsed_s) {
  const std::vector<const Json*> transfers = elements(field(now, "transfers"));
  std::string page = fmt::format(
      "{}, {} objects wanted, {} under way\n", counted(transfers.size(), "transfer", "transfers"),
      count_cell(field(now, "wanted_objects")), size_cell(field(now, "in_flight_bytes")));
  Columns columns({{"ID", Side::kLeft},
                   {"CLASS", Side::kLeft},
                   {"SIZE", Side::kRight},
                   {"DONE", Side::kRight},
                   {"RATE", Side::kRight},
                   {"SOURCES", Side::kLeft},
                   {"WAITS FOR", Side::kLeft}});
  for (const Json* transfer : transfers) {
    columns.add({as_text(field(*transfer, "id")), as_text(field(*transfer, "class")),
                 size_cell(field(*transfer, "bytes")),
                 share_text(field(*transfer, "done_bytes"), field(*transfer, "bytes")),
                 rate_cell(*transfer, before, elapsed_s), sources_cell(*transfer),
                 waits(*transfer) ? as_text(field(*transfer, "waits_for")) : "-"});
  }
  return columns.empty() ? page : page + columns.text();
}

}  // namespace objctl
