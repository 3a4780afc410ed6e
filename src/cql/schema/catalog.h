#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "cql/schema/define.h"

namespace coterie::cql {

/// The system keyspaces, and the wide-column keyspaces of one cluster map. A keyspace that has not
/// changed keeps its address from one catalog to the next.
class Catalog {
 public:
  /// Only the system keyspaces.
  Catalog();
  Catalog(const Catalog& before, const placement::ClusterMap& map);

  /// Null: there is none.
  KeyspacePtr Find(std::string_view name) const;
  /// Errors: kInvalid, kServerError.
  CqlResult<KeyspacePtr> Get(std::string_view name) const;
  const std::map<std::string, KeyspacePtr, std::less<>>& keyspaces() const { return keyspaces_; }
  /// A UUID that is equal on nodes with the same schema.
  std::string Version() const;
  std::vector<SchemaChange> ChangesSince(const Catalog& before) const;

 private:
  std::map<std::string, KeyspacePtr, std::less<>> keyspaces_;
  std::map<std::string, CqlError, std::less<>> unreadable_;
};

/// 16 bytes that depend only on `bytes`, marked as a UUID of version 3.
std::string NameBasedUuid(std::string_view bytes);

}  // namespace coterie::cql
