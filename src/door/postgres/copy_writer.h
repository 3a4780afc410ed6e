#pragma once

#include <string>

#include "door/postgres/rows.h"
#include "sql/run/copy/copy_text_writer.h"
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
  bool is_binary() const { return order_.format == sql::CopyOrder::Format::kBinary; }

  const sql::CopyOrder& order_;
  ClientStyle& style_;
  const RowWriter values_;
  const sql::CopyTextWriter text_;
  std::string before_;  // the header of the binary format comes with what is first
};

}  // namespace coterie::door::postgres
