#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "cql/schema/schema.h"

// The options of tables and keyspaces.
namespace coterie::cql {

inline constexpr std::int64_t kTtlMax = 630'720'000;

struct OptionInfo {
  std::string_view name;
  TypeId type;  ///< kMap: from text to text
  std::string_view usual;
};
/// In the order of DESCRIBE.
std::span<const OptionInfo> TableOptions();
/// The table's value, or the default.
ast::Option OptionOf(const Table& table, std::string_view name);
std::int64_t IntegerOption(const Table& table, std::string_view name);
/// Errors: kSyntax for an unknown option, kConfiguration.
CqlStatus SetOptions(Table& table, const ast::Options& options);

struct KeyspaceOptions {
  std::map<std::string, std::string> replication;  ///< empty: it was not given
  /// By data center, none of them 0. SimpleStrategy has one, under "".
  std::map<std::string, std::uint32_t> factors;
  std::optional<bool> durable_writes;
};
/// `before` null: the keyspace is new. Errors: kSyntax, kConfiguration.
CqlResult<KeyspaceOptions> ParseKeyspaceOptions(const ast::Options& options,
                                                const placement::ClusterMap& cluster,
                                                const Keyspace* before);
std::map<std::string, std::string> ReplicationOf(const keyspace::Promise& promise);

}  // namespace coterie::cql
