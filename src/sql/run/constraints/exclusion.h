#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "sql/plan/write.h"
#include "sql/run/execution.h"

// EXCLUDE constraints. Their entries are sorted by the parts that must be equal, which form a
// *group*, and within it by the first range that must overlap. If there are no other parts, the
// ranges of a group are disjoint, and a check reads only an entry's neighbours. Otherwise it reads
// the group up to the end of its range.
//
// At every isolation level, a check first locks its range's cells within the group
// (types/ranges/positions.h), or else the whole group. It then reads what is committed by now. So
// of two transactions with conflicting rows, the later one waits and then sees the other's row.

namespace coterie::sql {

struct ExclusionEntry {
  std::string key;
  std::string value;
};
/// A row's entry in the storage of an inverted index. In a B-tree, which can only have `=`, the
/// ordinary entry serves. `values`: of the rule's parts.
ExclusionEntry ExclusionEntryOf(const TableRules::Entry& rule, std::span<const Datum> values,
                                std::string_view row_key);

/// Checks entries that the transaction has written, given as rows of key and value. It may have
/// removed some again. Errors: 23P01, and those of LockKeys.
runtime::Task<SqlStatus> CheckExclusion(Execution* execution, const Table* table,
                                        const catalog::Index* index, Batch entries);
/// The key of a row that an entry would conflict with; nullopt: there is none, and no other
/// transaction can add one. Errors: 40001, the snapshot does not have that row; those of LockKeys.
runtime::Task<SqlResult<std::optional<std::string>>> FindExcludingRow(Execution* execution,
                                                                      const Table* table,
                                                                      const catalog::Index* index,
                                                                      ExclusionEntry entry);

}  // namespace coterie::sql
