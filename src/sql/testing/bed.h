#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/scope.h"
#include "runtime/sim/simulation.h"
#include "sql/session.h"
#include "sql/state/database.h"
#include "sql/testing/memory_ranges.h"

namespace coterie::sql::testing {

/// What a client sees of a query: each row as text, NULL as "NULL".
struct Seen {
  std::vector<Column> columns;
  std::vector<std::vector<std::string>> rows;
  std::string tag;
  std::string state;  ///< SQLSTATE; "": it worked
  std::string error;
  std::string detail;
};

/// Rows in a line, columns with commas: "1,a;2,b". An error: its state and message.
std::string LineOf(const Seen& seen);

/// A database in memory, and sessions with it.
class Bed {
 public:
  Bed();
  std::unique_ptr<Session> Connect();
  /// At another node, which does not hear what becomes of tables here, or the other way round.
  std::unique_ptr<Session> ConnectElsewhere();
  /// That node dies, with whatever it had still to do. Requires: no session is left there.
  void KillElsewhere() { elsewhere_.reset(); }
  /// Both nodes take leases on the catalog from now on.
  void AllowLeases();
  bool elsewhere_answers = true;   ///< when it is asked to give up its lease
  bool shares_table_locks = true;  ///< false: neither node hears of those of the other
  /// Both nodes behave as in a cluster of that format version, which is 12 or 13.
  void SetVersion(std::uint32_t version);
  /// As a simple query: all statements of `text`, and what the last one gave.
  Seen Ask(Session& session, std::string_view text);
  Seen Ask(std::string_view text) { return Ask(*session_, text); }
  /// The same, while others go on: empty as long as it waits.
  std::shared_ptr<std::optional<Seen>> Start(Session& session, std::string_view text);
  std::string Line(std::string_view text) { return Line(*session_, text); }
  std::string Line(Session& session, std::string_view text);

  runtime::Simulation& sim() { return sim_; }
  MemoryRanges& ranges() { return ranges_; }
  Session& session() { return *session_; }
  Database& database() { return *database_; }

 private:
  runtime::Simulation sim_;
  MemoryRanges ranges_;
  std::unique_ptr<Database> database_;
  std::unique_ptr<Database> elsewhere_;
  std::unique_ptr<Session> session_;
  runtime::Scope started_;
};

}  // namespace coterie::sql::testing
