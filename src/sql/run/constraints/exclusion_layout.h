#pragma once

#include <optional>
#include <string>
#include <vector>

#include "sql/run/constraints/exclusion.h"
#include "sql/types/ranges/positions.h"

namespace coterie::sql {

/// An entry that is being checked.
struct ExclusionProbe {
  ExclusionEntry entry;
  std::string row_key;
  Row values;
  std::string group;  ///< what the keys of its group begin with
  /// The entries that may conflict are those from `begin` to before `end`, and the last one from
  /// `floor` to before `begin`.
  std::string floor;
  std::string begin;
  std::string end;
  std::optional<PositionSpan> span{};  ///< of the range that it is sorted by
};

/// Where the entries of one EXCLUDE constraint are, and which of them conflict (exclusion.h).
class ExclusionLayout {
 public:
  /// Both outlive it.
  ExclusionLayout(const Table& table, const catalog::Index& index);

  /// Nullopt: it conflicts with nothing, since a value is NULL or its range is empty. Error: XX001.
  SqlResult<std::optional<ExclusionProbe>> ProbeOf(ExclusionEntry entry) const;
  /// The values of the parts in an entry's value. Error: XX001.
  SqlResult<Row> ValuesOf(std::string_view value) const;
  /// Requires: the two are of one group.
  SqlResult<bool> Conflict(const Row& a, const Row& b, const CallContext& context) const;
  Oid TypeOfPart(std::size_t part) const { return types_[part]; }

 private:
  const catalog::Index& index_;
  std::vector<Oid> types_;              // of the parts, and then of the included columns
  std::vector<const Function*> tests_;  // by part; null for = and <>
  std::optional<std::size_t> sorted_by_;
  bool disjoint_ = false;
};

/// The key that is locked for a cell of a group. That of the root is the group's own.
std::string ExclusionLockKey(const std::string& group, const PositionCell& cell);

}  // namespace coterie::sql
