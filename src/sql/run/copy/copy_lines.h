#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "sql/session.h"

namespace coterie::sql {

/// Cuts the input of a COPY in text or CSV into lines, however it is cut into messages:
/// by PostgreSQL's rules of newlines, quotes and the end mark `\.` [PG15 COPY, "File Formats"].
class CopyLines {
 public:
  /// `is_object`: the text has an end of its own, so the mark must not hide what follows it. In CSV
  /// it is then data, and in the text format nothing may come after it.
  explicit CopyLines(const CopyOrder& order, bool is_object = false);

  void Add(std::string_view data) { data_ += data; }
  /// There is no more: what is left is the last line.
  void End() { ended_ = true; }
  /// The next line without its newline, valid until the next call; nullopt: what came has no more.
  /// A CSV line may have newlines in quotes. Errors: 22P04.
  SqlResult<std::optional<std::string_view>> Next();
  /// Bytes that are not taken.
  std::size_t left() const { return data_.size() - begin_; }

 private:
  enum class Newline : std::uint8_t { kUnknown, kLf, kCr, kCrLf };
  enum class Found : std::uint8_t { kNothing, kLine, kEnd, kMore };

  SqlResult<Found> Look();
  SqlResult<Found> LookAtReturn();
  SqlResult<Found> LookAtBackslash();
  void Quote(char c);
  bool Has(std::size_t ahead) const { return at_ + ahead < data_.size(); }
  std::string_view Take(std::size_t end, std::size_t next);
  std::unexpected<SqlError> Stray(std::string_view what, std::string_view escape) const;

  const bool csv_;
  const bool is_object_;
  const char quote_;
  const char escape_;  // '\0': it is the quote
  std::string data_;
  std::size_t begin_ = 0;  // of the line
  std::size_t at_ = 0;
  std::size_t newline_bytes_ = 0;
  Newline newline_ = Newline::kUnknown;
  bool in_quotes_ = false;
  bool escaped_ = false;
  bool ended_ = false;
  bool over_ = false;  // behind the end mark
};

}  // namespace coterie::sql
