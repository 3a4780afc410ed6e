#include "mesh/registry.h"

#include <algorithm>
#include <set>
#include <utility>
#include "base/assert.h"
#include "base/contains.h"
#include "mesh/mutants.h"
#include "mesh/splits.h"
#include "net/resolver.h"

namespace coterie::mesh {
namespace {

bool RequiresMutualTls(const Instance& instance) {
  return LabelOf(instance.meta(), "mtls") == "true";
}

std::vector<std::string> KeysOfRecord(const Record& record) {
  const std::string& key = record.key();
  std::vector<std::string> keys{key};
  if (record.has_host()) keys.push_back(kHosts + key);
  if (record.host().agent()) keys.push_back(kAgents + key);
  if (record.has_instance()) keys.push_back(ServicePrefix(record.instance().service()) + key);
  if (RequiresMutualTls(record.instance()))
    keys.push_back(MutualTlsPrefix(record.instance().service()) + key);
  for (const Check& check : record.checks())
    keys.push_back(CheckKey(HostNameOf(record), check.id()));
  if (record.has_session()) keys.push_back(HostSessionsPrefix(record.session().host()) + key);
  const Query& query = record.query();
  if (!query.name().empty() || query.is_template()) keys.push_back(QueryNameKey(query.name()));
  if (!query.session().empty()) keys.push_back(SessionQueriesPrefix(query.session()) + key);
  if (!record.entry().session().empty())
    keys.push_back(LocksPrefix(record.entry().session()) + key);
  return keys;
}

std::size_t MemoryOf(const Record& record) {
  const Instance& instance = record.instance();
  const std::size_t parts =
      5 + (record.checks_size() * 6) + instance.tags_size() + instance.meta_size();
  return record.ByteSizeLong() + (parts * 100);
}

/// Those that a proxy asks about for each of its resources. No other topic begins with one.
bool IsIndexedTopic(std::string_view topic) {
  return topic == kConfigTopic ||
         (topic.starts_with(kServices) && topic != kServices && topic.ends_with('/'));
}

std::string DefinitionOf(const Record* record) {
  return record == nullptr
             ? ""
             : record->host().SerializeAsString() + record->instance().SerializeAsString();
}

}  // namespace

std::string_view LabelOf(const Labels& labels, std::string_view name) {
  for (const Label& label : labels) {
    if (label.name() == name) return label.value();
  }
  return "";
}

const Check* FindCheck(const Record& owner, std::string_view id) {
  for (const Check& check : owner.checks()) {
    if (check.id() == id) return &check;
  }
  return nullptr;
}

const std::string& HostNameOf(const Record& record) {
  return record.has_host() ? record.host().name() : record.instance().host();
}

std::string_view HealthName(Health health) {
  if (health == PASSING) return "passing";
  return health == WARNING ? "warning" : "critical";
}

const std::string& Endpoint::address() const {
  return instance().address().empty() ? host->host().address() : instance().address();
}

Health Endpoint::health() const {
  Health worst = PASSING;
  for (const Record* const owner : {record, host}) {
    for (const Check& check : owner->checks()) worst = std::max(worst, check.status());
  }
  return worst;
}

std::uint32_t Endpoint::weight() const {
  const Health status = health();
  if (status == PASSING) return instance().passing_weight();
  return status == WARNING ? instance().warning_weight() : 0;
}

std::string_view Endpoint::site() const {
  const std::string_view own = LabelOf(instance().meta(), "site");
  return own.empty() ? LabelOf(host->host().meta(), "site") : own;
}

bool Endpoint::mutual_tls() const { return RequiresMutualTls(instance()); }

bool Endpoint::HasTag(std::string_view tag) const {
  return RangeContains(instance().tags(), user_text::Lowercase(tag), user_text::Lowercase);
}

bool Endpoint::IsIn(const Policy::Drain& drain) const {
  return RangeContains(drain.instances, instance().id()) ||
         RangeContains(drain.sites, user_text::Lowercase(site()), user_text::Lowercase) ||
         std::ranges::any_of(drain.tags, [this](const auto& tag) { return HasTag(tag); });
}

Settings Registry::DefaultSettings() {
  Settings settings;
  settings.set_default_deny(false);
  settings.set_certificate_lifetime_s(24 * 3600);
  settings.set_datacenter("dc1");
  settings.set_dns_domain("coterie");
  settings.set_dns_ttl_s(0);
  return settings;
}

const Record* Registry::Find(std::string_view key) const {
  const auto found = records_.find(key);
  return found == records_.end() ? nullptr : found->second.get();
}

Endpoint Registry::EndpointOf(const Record& instance) const {
  const Record* const host = Find(HostKey(instance.instance().host()));
  return {&instance, host == nullptr ? &Record::default_instance() : host};
}

std::vector<Endpoint> Registry::Endpoints(std::string_view service) const {
  std::vector<Endpoint> endpoints;
  for (const RecordPtr& record : Scan(ServicePrefix(service))) {
    const bool same_host =
        !endpoints.empty() && endpoints.back().instance().host() == record->instance().host();
    endpoints.push_back(same_host ? Endpoint{record.get(), endpoints.back().host}
                                  : EndpointOf(*record));
  }
  return endpoints;
}

std::vector<Endpoint> Registry::Available(const Target& target) const {
  std::vector<Endpoint> endpoints = Endpoints(target.service);
  const auto policy = policies_.find(PolicyKey(target.service));
  std::erase_if(endpoints, [&](const Endpoint& endpoint) {
    if (endpoint.weight() == 0 || (!target.tag.empty() && !endpoint.HasTag(target.tag)))
      return true;
    return policy != policies_.end() && endpoint.IsIn(policy->second->drain);
  });
  return endpoints;
}

bool Registry::IsCallable(const Target& target) const {
  const bool mutual_tls = UsesMutualTls(target.service);
  return std::ranges::any_of(Available(target), [mutual_tls](const Endpoint& one) {
    return one.mutual_tls() == mutual_tls && one.instance().port() != 0 &&
           net::IsIpAddress(one.address());
  });
}

bool Registry::HasService(std::string_view service) const {
  return !Scan(ServicePrefix(service)).empty() || policies_.contains(PolicyKey(service));
}

bool Registry::UsesMutualTls(std::string_view service) const {
  const auto policy = policies_.find(PolicyKey(user_text::Lowercase(service)));
  return (policy != policies_.end() && policy->second->require_mtls) ||
         !Scan(MutualTlsPrefix(service)).empty();
}

std::shared_ptr<const Policy> Registry::PolicyOf(const std::string& service) const {
  const auto found = policies_.find(PolicyKey(service));
  return found == policies_.end() ? std::make_shared<Policy>(service) : found->second;
}

bool Registry::ChangedSince(std::uint64_t index, std::string_view prefix) const {
  if (index < log_floor_ || index > index_) return true;
  if (IsIndexedTopic(prefix)) {
    const auto found = latest_.find(prefix);
    return found != latest_.end() && found->second > index;
  }
  for (const auto& [at, topic] : log_ | std::views::reverse) {
    if (at <= index) break;
    if (topic.starts_with(prefix)) return true;
  }
  return false;
}

RecordPtr Registry::Set(const std::string& key, const RecordPtr& record) {
  COT_ASSERT(!key.starts_with('@'));  // the secondary index follows from the records
  COT_ASSERT(record == nullptr || record->key() == key);
  const auto found = records_.find(key);
  RecordPtr previous = found == records_.end() ? nullptr : found->second;
  if (previous != nullptr) {
    const std::size_t bytes = MemoryOf(*previous);
    COT_ASSERT(bytes <= bytes_);
    bytes_ -= bytes;
    for (const std::string& one : KeysOfRecord(*previous)) {
      // Within one commit, a check's ID can pass to a record that was set earlier.
      if (Find(one) == previous.get()) records_.erase(one);
    }
  }
  policies_.erase(key);
  if (key == kSettingsKey) settings_ = DefaultSettings();
  COT_ASSERT(!records_.contains(key));
  COT_ASSERT(records_.empty() == (bytes_ == 0));
  if (record == nullptr) return previous;
  bytes_ += MemoryOf(*record);
  for (std::string& one : KeysOfRecord(*record)) records_[std::move(one)] = record;
  if (key == kSettingsKey) settings_.MergeFrom(record->settings());
  if (key.starts_with(kPolicies)) {
    if (auto policy = ParsePolicy(record->policy().json()))
      policies_[key] = std::make_shared<Policy>(std::move(*policy));
  }
  return previous;
}

void Registry::AddTopics(const Record& record, std::set<std::string>& topics) const {
  topics.insert(record.key());
  if (record.has_policy() || record.has_settings()) topics.insert(kConfigTopic);
  if (record.has_instance()) topics.insert(ServicePrefix(record.instance().service()));
  if (!record.has_host()) return;
  for (const RecordPtr& hosted : Scan(record.key())) {
    if (hosted->has_instance()) topics.insert(ServicePrefix(hosted->instance().service()));
  }
}

void Registry::ListFailoverTargets() {
  failover_targets_.clear();
  for (const auto& [key, policy] : policies_) {
    if (!policy->failover) continue;
    for (const Policy::Route& route : policy->routes) {
      for (const auto& [target, weight] :
           ResolveSplit(*this, policy->service, route.handling.split).value_or(Split())) {
        const auto [entry, added] =
            failover_targets_[ServicePrefix(target.service)].try_emplace(target);
        if (added) entry->second = IsCallable(target);
      }
    }
  }
}

/// Routes change only when a destination loses its last instance or gets its first.
void Registry::CheckFailoverTargets(std::set<std::string>& topics) {
  for (const std::string& topic : topics) {
    const auto found = failover_targets_.find(topic);
    if (found == failover_targets_.end()) continue;
    for (auto& [target, callable] : found->second) {
      const bool now = IsCallable(target);
      if (std::exchange(callable, now) != now) topics.insert(kConfigTopic);
    }
  }
}

std::set<std::string> Registry::Commit(const Changes& changes, std::uint64_t index) {
  std::set<std::string> topics;
  std::map<std::string, bool> used_mutual_tls;
  for (const auto& [key, record] : changes) {
    if (DefinitionOf(Find(key)) != DefinitionOf(record.get())) topics.insert(kDefinitionsTopic);
    for (const Record* const version :
         {COT_MESH_MUTANT(kMissRemoval) ? nullptr : Find(key), record.get()}) {
      if (version == nullptr) continue;
      AddTopics(*version, topics);
      const std::string& service = version->instance().service();
      if (version->has_instance()) used_mutual_tls.emplace(service, UsesMutualTls(service));
    }
    Set(key, record);
  }
  for (const auto& [service, used] : used_mutual_tls) {
    if (used != UsesMutualTls(service)) topics.insert(kConfigTopic);
  }
  topics.contains(kConfigTopic) ? ListFailoverTargets() : CheckFailoverTargets(topics);
  index_ = index;
  for (const std::string& topic : topics) {
    log_.emplace_back(index, topic);
    if (IsIndexedTopic(topic)) latest_[topic] = index;
  }
  for (; log_.size() > kLogMax; log_.pop_front()) {
    log_floor_ = log_.front().first;
    const auto found = latest_.find(log_.front().second);
    if (found != latest_.end() && found->second == log_floor_) latest_.erase(found);
  }
  COT_ASSERT(latest_.size() <= log_.size());
  return topics;
}

void PreferSite(std::vector<Endpoint>& endpoints, std::string_view site) {
  const auto remote = [wanted = user_text::Lowercase(site)](const Endpoint& endpoint) {
    return !endpoint.site().empty() && user_text::Lowercase(endpoint.site()) != wanted;
  };
  if (!site.empty() && !std::ranges::all_of(endpoints, remote)) std::erase_if(endpoints, remote);
}

}  // namespace coterie::mesh
