#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "sql/run/copy/copy_fields.h"
#include "sql/run/copy/copy_lines.h"
#include "sql/session.h"
#include "sql/types/type.h"

namespace coterie::sql {

/// Makes rows of the input of a COPY in text or CSV, however it is cut into pieces. Errors: 22P04,
/// 22021 and those of the values. There is no use in going on after one.
class CopyTextReader {
 public:
  struct Source {
    const Encoding* encoding = nullptr;  ///< null: UTF-8
    std::function<const TextStyle&(Oid type)> style_for;
    SqlStatus (*check_text)(std::string_view line) = nullptr;  ///< as CheckText
    bool is_object = false;                                    ///< see CopyLines
  };
  /// `order` outlives it.
  CopyTextReader(const CopyOrder& order, Source source);

  void Add(std::string_view data);
  /// There is no more.
  void End();
  /// The next row after the header; nullopt: what came has no more.
  SqlResult<std::optional<Row>> Next();
  /// Bytes of a line that has not come whole.
  std::size_t left() const { return lines_.left(); }
  /// Of the last row or error, from 1. A row with newlines in quotes counts once.
  std::uint64_t line_number() const { return line_number_; }
  /// Null: the last error was not about a value.
  const Column* failed_column() const { return failed_column_; }

  // The steps of Next, for a caller that treats some lines differently.

  /// Moves to the next line, and cuts it. False: what came has no more.
  SqlResult<bool> NextLine();
  /// Both are valid until the next call of Add or NextLine. The line is "" if it has no end.
  std::string_view line() const { return line_; }
  const CopyFields& fields() const { return fields_; }
  /// Compares the line with the columns' names, if the order asks for that.
  SqlStatus CheckHeader() const;
  /// The line's values. `positions` has the field of each column; empty: they are in order.
  SqlResult<Row> ReadRow(std::span<const std::size_t> positions = {});

 private:
  void Decode(std::size_t bytes);
  std::optional<std::string_view> ValueOf(std::size_t column, std::size_t field) const;

  const CopyOrder& order_;
  const Source source_;
  std::string undecoded_;  // the beginning of a character
  SqlStatus decoded_;      // an error comes after the lines before it
  CopyLines lines_;
  std::string_view line_;
  CopyFields fields_;
  bool header_;  // it is still to come
  std::uint64_t line_number_ = 0;
  const Column* failed_column_ = nullptr;
};

}  // namespace coterie::sql
