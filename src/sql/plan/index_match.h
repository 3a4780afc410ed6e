#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "sql/plan/restrictions.h"

/// Derives the bounds of one index from the conditions of a scan.
namespace coterie::sql::indexing {

/// What the entries of an index are sorted by.
struct IndexShape {
  struct Part {
    KeyPart key;
    ColumnId column = -1;
    const Expr* expression = nullptr;  ///< instead of a column; the scan's forms hold it

    /// Requires: `value` is WithoutRelabeling.
    bool Is(const Expr& value) const;
    /// Whether it is a sort key of the test's subject that tells the same values apart as the test.
    bool IsSortKeyFor(const Restriction& test) const;
  };

  const catalog::Index* index = nullptr;  ///< null: the rows of a table without a primary key
  std::vector<Part> parts{};              ///< as TableScan::parts
  std::size_t own_parts = 0;              ///< so many are the index's
  bool ends_with_primary_key = false;
  bool may_drift = false;                     ///< as in logical::IndexForm
  const logical::Exprs* predicate = nullptr;  ///< null: it has all rows
};

/// Nullopt: it cannot be read, since it is being built or its definition is not understood.
std::optional<IndexShape> ShapeOf(const catalog::Index& index, const logical::Scan& scan);

/// Refers to the conditions that it was made from.
struct IndexMatch {
  struct Use {
    const Restriction* restriction;
    std::size_t part;
    /// The part is lower(x) or upper(x) of ASCII letters only, as before format version 10, and the
    /// restriction has the Unicode function.
    bool ascii = false;
    bool exact = false;  ///< the spans have only keys that pass it, whatever the values are
    const Expr* sort_key = nullptr;  ///< the part, if IsSortKeyFor the restriction
  };
  using Box = std::vector<Use>;

  std::vector<Box> boxes{};      ///< as Bounds::boxes
  std::vector<bool> consumed{};  ///< by conjunct: it holds for all that is within the bounds
  bool unique = false;           ///< as TableScan::unique
  bool one_row = false;          ///< the bounds are one such key
};

IndexMatch MatchIndex(const IndexShape& index, const TableConditions& conditions);

/// Whether the box names whole keys of a unique index.
bool NamesUniqueKeys(const IndexShape& index, const IndexMatch::Box& box);

/// With the values as the logical plan has them.
Bounds BoundsOfMatch(const IndexMatch& match);

}  // namespace coterie::sql::indexing
