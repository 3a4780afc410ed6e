#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <ranges>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>
#include "base/prefix_end.h"
#include "mesh/keys.h"
#include "mesh/mesh.pb.h"
#include "mesh/policy.h"

namespace coterie::mesh {

using RecordPtr = std::shared_ptr<const Record>;
/// New values by key; null removes the record.
using Changes = std::map<std::string, RecordPtr>;
using Labels = google::protobuf::RepeatedPtrField<Label>;

/// Empty if there is none of that name.
std::string_view LabelOf(const Labels& labels, std::string_view name);
const Check* FindCheck(const Record& owner, std::string_view id);
/// Of a host's or an instance's record.
const std::string& HostNameOf(const Record& record);
/// "passing", "warning" or "critical".
std::string_view HealthName(Health health);

/// An instance together with its host. Valid until the registry changes.
struct Endpoint {
  const Record* record;
  const Record* host;

  const Instance& instance() const { return record->instance(); }
  const std::string& address() const;
  /// The worst status of its checks and its host's.
  Health health() const;
  /// 0: it is to get no traffic.
  std::uint32_t weight() const;
  std::string_view site() const;
  bool mutual_tls() const;
  bool HasTag(std::string_view tag) const;
  bool IsIn(const Policy::Drain& drain) const;
};

/// The whole registry in memory, at one index. Every command that changes it has the next index.
class Registry {
 public:
  static constexpr std::uint64_t kEmptyIndex = 1;

  std::uint64_t index() const { return index_; }
  /// An estimate of the memory that the records take.
  std::size_t bytes() const { return bytes_; }

  // Both also search the secondary index (keys.h). Results are valid until the next change.
  const Record* Find(std::string_view key) const;
  auto Scan(const std::string& prefix) const {
    return std::ranges::subrange(records_.lower_bound(prefix),
                                 records_.lower_bound(PrefixEnd(prefix))) |
           std::views::values;
  }
  /// The first record whose key is `key` or a later one; null if there is none.
  const Record* FindFrom(std::string_view key) const {
    const auto found = records_.lower_bound(key);
    return found == records_.end() ? nullptr : found->second.get();
  }

  Endpoint EndpointOf(const Record& instance) const;
  std::vector<Endpoint> Endpoints(std::string_view service) const;
  /// Those that are to get traffic: healthy, and not drained by the policy.
  std::vector<Endpoint> Available(const Target& target) const;
  /// Whether proxies can call one of those.
  bool IsCallable(const Target& target) const;
  /// Whether it has an instance or a policy.
  bool HasService(std::string_view service) const;
  /// If its policy or one instance requires mutual TLS, proxies call only such instances.
  bool UsesMutualTls(std::string_view service) const;
  /// The default policy if it has none.
  std::shared_ptr<const Policy> PolicyOf(const std::string& service) const;
  /// With every field present.
  const Settings& settings() const { return settings_; }

  /// Whether a key, a ServicePrefix or a topic that begins with `prefix` changed after `index`.
  /// Also true if that is no longer known.
  bool ChangedSince(std::uint64_t index, std::string_view prefix) const;

  /// Replaces one record without telling ChangedSince, and returns the previous one.
  RecordPtr Set(const std::string& key, const RecordPtr& record);
  /// Declares that the calls of Set so far have built the state at `index`.
  void FinishLoad(std::uint64_t index) {
    index_ = log_floor_ = index;
    ListFailoverTargets();
  }
  /// Returns the topics that have changed.
  std::set<std::string> Commit(const Changes& changes, std::uint64_t index);

 private:
  static constexpr std::size_t kLogMax = 1u << 15;
  static Settings DefaultSettings();
  void AddTopics(const Record& record, std::set<std::string>& topics) const;
  void ListFailoverTargets();
  void CheckFailoverTargets(std::set<std::string>& topics);

  std::map<std::string, RecordPtr, std::less<>> records_;
  std::map<std::string, std::shared_ptr<const Policy>> policies_;  // by key
  // By ServicePrefix, the destinations whose IsCallable decides a route, with its last result.
  std::map<std::string, std::map<Target, bool>> failover_targets_;
  Settings settings_ = DefaultSettings();
  std::size_t bytes_ = 0;
  std::uint64_t index_ = kEmptyIndex;
  std::deque<std::pair<std::uint64_t, std::string>> log_;     // complete above log_floor_
  std::map<std::string, std::uint64_t, std::less<>> latest_;  // in `log_`, of indexed topics
  std::uint64_t log_floor_ = kEmptyIndex;
};

/// Keeps the endpoints of `site` and those without a site, unless there are none.
void PreferSite(std::vector<Endpoint>& endpoints, std::string_view site);

}  // namespace coterie::mesh
