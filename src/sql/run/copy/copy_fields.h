#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sql/session.h"

namespace coterie::sql {

/// The fields of one line of a COPY in text or CSV, without what was written to protect them. Kept
/// for many lines it allocates for few.
class CopyFields {
 public:
  /// Error: 22P04, a quote does not end.
  SqlStatus Cut(std::string_view line, const CopyOrder& order);

  std::size_t size() const { return fields_.size(); }
  /// nullopt: NULL. Valid until the next Cut.
  std::optional<std::string_view> operator[](std::size_t i) const {
    const Field& field = fields_[i];
    if (field.is_null) return std::nullopt;
    return std::string_view(bytes_).substr(field.begin, field.end - field.begin);
  }

 private:
  struct Field {
    std::size_t begin;
    std::size_t end;
    bool is_null;
  };
  void CutText(std::string_view line, const CopyOrder& order);
  SqlStatus CutCsv(std::string_view line, const CopyOrder& order);
  /// Adds what was appended since `begin`; `raw`: how it was written.
  void End(std::size_t begin, std::string_view raw, const CopyOrder& order, bool quoted);

  std::string bytes_;
  std::vector<Field> fields_;
};

}  // namespace coterie::sql
