#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "door/postgres/limits.h"
#include "door/postgres/rows.h"
#include "sql/session.h"

namespace coterie::door::postgres {

/// A statement that was bound, and how far its rows have been taken.
struct OpenPortal {
  std::shared_ptr<const sql::Prepared> statement;
  std::unique_ptr<sql::Portal> portal;
  Formats formats{};
  std::optional<RowWriter> rows{};  ///< once there was one
  std::string tag{};                ///< once it has ended
  bool ended = false;
  bool failed = false;
  std::size_t bytes = 0;          ///< that it was bound with
  runtime::Reservation memory{};  ///< of its parameters, if they are large
};

/// The prepared statements and portals of one connection, by name. The one without a name gives way
/// to the next.
class Statements {
 public:
  explicit Statements(const PostgresDoorLimits& limits) : limits_(limits) {}

  /// Errors: 42P05, 53400.
  sql::SqlStatus Add(std::string_view name, std::shared_ptr<const sql::Prepared> statement);
  /// Error: 26000.
  sql::SqlResult<std::shared_ptr<const sql::Prepared>> Find(std::string_view name) const;
  void Drop(std::string_view name);
  /// Whether `text` is a DEALLOCATE of one of these, which SQL cannot know; then it is dropped.
  bool Deallocate(std::string_view text);
  void DropAll();
  /// Those with a name.
  sql::Session::NamedStatements List() const;
  std::size_t size() const { return statements_.size(); }

  /// Whether one of that name may be opened: 42P03, 53400.
  sql::SqlStatus MayOpen(std::string_view portal);
  /// Requires: MayOpen.
  const OpenPortal& Open(std::string_view name, OpenPortal portal);
  /// Null: there is none, or its transaction or savepoint has ended. Valid until it is closed.
  OpenPortal* FindPortal(std::string_view name);
  void Close(std::string_view portal);
  void CloseAll();
  /// The same, but for one that is at work.
  void CloseAllBut(const OpenPortal* kept);

 private:
  sql::SqlStatus Room(std::size_t count, std::size_t count_max, std::string_view what) const;

  const PostgresDoorLimits& limits_;
  std::map<std::string, std::shared_ptr<const sql::Prepared>, std::less<>> statements_;
  std::map<std::string, OpenPortal, std::less<>> portals_;
  std::size_t bytes_ = 0;
};

}  // namespace coterie::door::postgres
