#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sql/catalog/catalog.h"
#include "sql/run/execution.h"

/// What the checks on both sides of a foreign key have in common.
namespace coterie::sql::fk {

using Columns = google::protobuf::RepeatedField<std::uint32_t>;

Row ValuesOf(const Columns& columns, const Row& row);
std::vector<Oid> TypesOf(const Columns& columns, const Table& table);
std::vector<int> Offsets(const Columns& columns);
std::string NameOf(const Table& table, const Catalog& catalog);
/// "a = $1 AND b = $2" for the columns of `table`, compared as the key's referenced columns are.
std::string ConditionOfKey(const Columns& columns, const Table& table,
                           const catalog::ForeignKey& key, const Catalog& catalog);
/// The rows of `child` that refer to the parameters.
std::string Referring(const Table& child, const catalog::ForeignKey& key, const Catalog& catalog);
/// The row of `parent` that has the parameters for its key.
std::string Referred(const Table& parent, const catalog::ForeignKey& key, const Catalog& catalog);
/// RunInner, for a check that locks rows only to wait for their writers. Unlike a client's shared
/// locks, these do not keep the transaction from being prepared.
runtime::Task<SqlResult<bool>> RunLockingCheck(Execution* x, std::string text,
                                               std::vector<Oid> types, Row values);

/// The key that a row of the parent has if its columns equal the values: of the row, or of an index
/// entry. "": it cannot be told so.
struct ParentKey {
  std::string key{};
  bool row = false;
  bool exact = true;  ///< no value was cast, so whoever has the key equals them
};
ParentKey KeyOfParent(const Table& parent, const catalog::ForeignKey& key,
                      const std::vector<Oid>& types, const Row& values, const CallContext& call);
bool IsAnyNull(const Row& values);
SqlError KeyViolation(const SessionState& session, const Table& child,
                      const catalog::ForeignKey& key, std::string message);
/// Keeps a check that has failed: the child's values, their types, and the error's texts.
runtime::Task<SqlStatus> DeferViolation(Execution* x, const Table* child,
                                        const catalog::ForeignKey* key, Row values,
                                        const SqlError& error);
/// KeyOfParent, in the partition that the values belong to if `parent` has partitions.
ParentKey LocateParent(const Execution& x, const Table& parent, const catalog::ForeignKey& key,
                       const std::vector<Oid>& types, const Row& values);
/// Whether each key has a value. They may be in any storages, and "" has none.
runtime::Task<SqlResult<std::vector<bool>>> FindKeys(Work* work, std::vector<std::string> keys);
/// Asks by a query, for values whose key cannot be told.
runtime::Task<SqlResult<bool>> HasParent(Execution* x, const Table& parent,
                                         const catalog::ForeignKey& key, std::vector<Oid> types,
                                         Row values);

}  // namespace coterie::sql::fk
