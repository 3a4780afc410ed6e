#pragma once

#include <fmt/format.h>
#include <cstdint>
#include <string>
#include <string_view>
#include "base/text.h"
#include "base/user_text.h"

// The keys of the registry's records and of its secondary index. Names are percent-encoded, so a
// key that ends in '/' is a prefix only of what belongs to it.
namespace coterie::mesh {

/// The Raft keyspace of the registry. It is created by the first write.
inline constexpr char kMeshKeyspace[] = "coterie-mesh";

inline std::string Segment(std::string_view name) { return text::PercentEncode(name) + '/'; }

// Records.
inline constexpr char kCatalog[] = "catalog/";
inline constexpr char kSessions[] = "session/";
inline constexpr char kLockDelays[] = "delay/";
inline constexpr char kPolicies[] = "policy/";
inline constexpr char kCallers[] = "caller/";
inline constexpr char kQueries[] = "query/";
inline constexpr char kEvents[] = "event/";
inline constexpr char kSettingsKey[] = "settings";
inline constexpr char kAuthorityKey[] = "authority";
inline std::string HostKey(std::string_view host) {
  return kCatalog + Segment(user_text::Lowercase(host));
}
/// With an empty `id`, the host's key.
inline std::string InstanceKey(std::string_view host, std::string_view id) {
  return HostKey(host).append(id);
}
inline std::string SessionKey(std::string_view id) { return std::string(kSessions).append(id); }
inline std::string QueryKey(std::string_view id) { return kQueries + user_text::Lowercase(id); }
inline std::string EntryKey(std::string_view key) { return std::string("kv/").append(key); }
inline std::string LockDelayKey(std::string_view key) {
  return std::string(kLockDelays).append(key);
}
inline std::string PolicyKey(std::string_view service) { return kPolicies + Segment(service); }
/// The name of a caller follows.
inline std::string CallersPrefix(std::string_view service) { return kCallers + Segment(service); }
inline std::string HistoryPrefix(std::string_view service) { return "history/" + Segment(service); }
inline std::string HistoryKey(std::string_view service, std::uint64_t version) {
  return fmt::format("{}{:020}", HistoryPrefix(service), version);
}

// The secondary index, which is only in memory.
inline constexpr char kHosts[] = "@host/";
inline constexpr char kAgents[] = "@agent/";
inline constexpr char kServices[] = "@service/";
inline std::string ServicePrefix(std::string_view service) {
  return kServices + Segment(user_text::Lowercase(service));
}
inline std::string MutualTlsPrefix(std::string_view service) {
  return "@mtls/" + Segment(user_text::Lowercase(service));
}
/// Leads to the host or instance that has the check.
inline std::string CheckKey(std::string_view host, std::string_view id) {
  return "@check/" + HostKey(host) + Segment(id);
}
inline std::string QueryNameKey(std::string_view name) {
  return "@query/" + user_text::Lowercase(name);
}
inline std::string SessionQueriesPrefix(std::string_view session) {
  return "@queries/" + Segment(session);
}
inline std::string LocksPrefix(std::string_view session) { return "@lock/" + Segment(session); }
inline std::string HostSessionsPrefix(std::string_view host) { return "@session/" + HostKey(host); }

// Topics of Registry::ChangedSince that are no keys.
/// A host or instance was added, removed or redefined.
inline constexpr char kDefinitionsTopic[] = "#definitions";
/// Anything that listeners, routes and clusters depend on.
inline constexpr char kConfigTopic[] = "#config";

}  // namespace coterie::mesh
