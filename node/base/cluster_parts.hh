// SPDX-License-Identifier: Apache-2.0
// node/base/cluster_parts.hh -- the classes of a node that work with other nodes. A source includes
// the headers of those that it calls.
#pragma once

namespace obj {

namespace directory {
class DirectoryClient;
}
class AwaitedPuts;
class ClusterListing;
class ClusterLocator;
class DirectRules;
class HeldCopies;
class HintFetcher;
class Hints;
class HolderAnswers;
class HolderLinks;
class LocationReporter;
class LossWatch;
class Membership;
class PullDriver;
class Pushes;
class ReplacedCopies;
class Replication;
class UseNotices;
class WriteLink;

// RemoteObjects owns them, and constructs them in this order.
struct ClusterParts {
  directory::DirectoryClient& directory;
  ClusterListing& listing;
  Membership& membership;
  DirectRules& direct_rules;
  HolderLinks& links;
  Pushes& pushes;
  UseNotices& uses;
  LocationReporter& reporter;
  LossWatch& losses;
  Hints& hints;
  HintFetcher& hint_fetcher;
  AwaitedPuts& awaited;
  PullDriver& driver;
  ClusterLocator& locator;
  ReplacedCopies& replaced;
  HeldCopies& held;
  HolderAnswers& answers;
  Replication& replication;
  WriteLink& write_link;
};

}  // namespace obj
