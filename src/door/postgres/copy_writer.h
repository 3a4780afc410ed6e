#pragma once

#include <cstddef>
#include <string>

#include "door/postgres/rows.h"
#include "sql/session.h"

namespace coterie::door::postgres {

/// Writes the rows of a COPY to the client, a message each.
class CopyWriter {
 public:
  /// Both outlive it.
  CopyWriter(const sql::CopyOrder& order, ClientStyle& style);

  /// In their order, each appending to `out`. Error: 22P05.
  sql::SqlStatus Begin(std::string& out);
  sql::SqlStatus Append(std::string& out, const sql::Row& row);
  void End(std::string& out);

 private:
  sql::SqlStatus AppendFields(std::string& out, const sql::Row& row);
  /// Replaces the characters from `begin` on that the encoding writes as ASCII, so that they are
  /// protected like those.
  sql::SqlStatus FoldToAscii(std::string& out, std::size_t begin) const;
  /// Ends the line that `out` has from `begin` on, and converts it.
  sql::SqlStatus EndLine(std::string& out, std::size_t begin) const;
  /// Has what `out` holds from `begin` on read as one field.
  void ProtectText(std::string& out, std::size_t begin) const;
  void ProtectCsv(std::string& out, std::size_t begin, bool force, bool alone) const;

  const sql::CopyOrder& order_;
  ClientStyle& style_;
  const RowWriter values_;
  const sql::Encoding* const encoding_;  // of text and CSV; null: UTF-8
  std::string before_;                   // the header of the binary format comes with what is first
};

}  // namespace coterie::door::postgres
