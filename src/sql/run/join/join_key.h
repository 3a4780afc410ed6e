#pragma once

#include <string>
#include <vector>

#include "sql/run/execution.h"
#include "sql/run/join/join_table.h"

namespace coterie::sql {

/// Encodes the keys of one side of a hash join, so that equal keys have equal bytes. A column is
/// taken from the row without being evaluated, and an integer is its eight bytes.
class JoinKeyEncoder {
 public:
  /// All outlive it.
  JoinKeyEncoder(Execution& execution, const std::vector<ExprPtr>& keys,
                 const std::vector<Oid>& types);

  /// False: await Encode instead.
  bool TryEncode(const Frame& frame);
  /// Errors: those of the expressions.
  runtime::Task<SqlStatus> Encode(Frame frame);
  /// Removes the key that AppendTo has put behind a row, and takes it as its own.
  void TakeFrom(Row& row);

  /// Has the table load the slot of a row that comes soon after `rows[at]`, since a large table's
  /// cache misses cost more than all else. Only for a key that is one integer column.
  void PrefetchAfter(const Batch& rows, std::size_t at, const JoinTable& table) const;

  /// The last one. Valid until the next is encoded or taken.
  [[nodiscard]] JoinTable::Key key() const {
    return is_null_ ? JoinTable::Key() : JoinTable::Key(bytes_);
  }
  /// The values of the last key, which was encoded of `row` and is not NULL. Valid as long.
  const Row& ValuesOf(const Row& row);
  static void AppendTo(Row& row, JoinTable::Key key) {
    row.push_back(key ? Datum::Text(*key) : Datum());
  }

 private:
  struct Part {
    Oid type;
    bool is_integer;
    int place;  ///< in the row; -1: it is the next of computed_
  };
  void Assemble(const Row& row);

  Execution& x_;
  std::vector<Part> parts_;
  std::vector<ExprPtr> computed_;
  Row values_;  // of computed_
  Row all_values_;
  std::string bytes_;
  bool is_null_ = false;
};

}  // namespace coterie::sql
