#pragma once

#include <cstddef>
#include <string>

#include "sql/session.h"

namespace coterie::sql {

/// Writes the lines of a COPY in text or CSV. Error everywhere: 22P05.
class CopyTextWriter {
 public:
  /// `order` outlives it. `encoding` null: UTF-8.
  CopyTextWriter(const CopyOrder& order, const Encoding* encoding)
      : order_(order), encoding_(encoding) {}

  SqlStatus AppendHeader(std::string& out) const;
  /// `append_value(i)` appends to `out` the text of the row's value i, which is not NULL.
  template <class AppendValue>
  SqlStatus AppendRow(std::string& out, const Row& row, AppendValue append_value) const {
    const std::size_t line = out.size();
    for (std::size_t i = 0; i < row.size(); ++i) {
      if (i > 0) out += order_.delimiter;
      if (row[i].is_null()) {
        out += order_.null;
        continue;
      }
      const std::size_t begin = out.size();
      append_value(i);
      COT_TRY(EndField(out, begin, !order_.force_quote.empty() && order_.force_quote[i]));
    }
    return EndLine(out, line);
  }

 private:
  /// Has what `out` holds from `begin` on read as one field.
  SqlStatus EndField(std::string& out, std::size_t begin, bool force_quote) const;
  /// Ends the line that `out` has from `begin` on, and converts it.
  SqlStatus EndLine(std::string& out, std::size_t begin) const;
  void ProtectText(std::string& out, std::size_t begin) const;
  void ProtectCsv(std::string& out, std::size_t begin, bool force, bool alone) const;

  const CopyOrder& order_;
  const Encoding* const encoding_;
};

}  // namespace coterie::sql
