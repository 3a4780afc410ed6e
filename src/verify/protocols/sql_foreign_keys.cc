#include "verify/protocols/sql_foreign_keys.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <set>

#include "verify/protocols/scratch_keys.h"
#include "verify/protocols/sql_driver.h"
#include "verify/workloads/levels.h"
#include "verify/workloads/sets.h"

namespace coterie::verify {
namespace {

constexpr const char* kUpdateParentKey = "update-parent-key";
constexpr const char* kUpdateChildKey = "update-child-key";
constexpr const char* kUpdateAddingChild = "update-adding-child";
/// Each statement scans the rows of one set.
constexpr std::size_t kParentsPerSet = 12;

/// Whether the element's children forbid its removal.
bool IsRestrictedElement(std::int64_t element) { return element % 4 == 0; }

std::string SqlParentTable(const Target& target) { return target.scratch + "_parents"; }
std::string SqlChildTable(const Target& target, bool restricts) {
  return target.scratch + (restricts ? "_restrict" : "_cascade");
}

/// A parent's first child has a positive ID, and the others have negative ones.
class ForeignKeyConnection final : public SqlConnection {
 public:
  ForeignKeyConnection(const Target& target, std::unique_ptr<PostgresClient> client,
                       std::int64_t& last_id)
      : SqlConnection(target, std::move(client)), last_id_(last_id) {}

 private:
  SqlCallOptions ChooseOptions(const check::Call& call) override {
    const check::Action& action = call.actions.front();
    const bool refusable = action.f == kUpdateAddingChild ||
                           (action.f == "remove" && IsRestrictedElement(*action.value));
    const bool alone = action.f != "add" && random().Chance(0.3);
    return {.isolation = !alone && random().Chance(0.2) ? kSqlRepeatableRead : kSqlReadCommitted,
            .alone = alone,
            .refusal = refusable ? "23503" : ""};
  }

  Task<Status> RunStatements(check::Call* call) override {
    check::Action* const action = call->actions.data();
    if (!call->writes) return Read(call);
    return action->f == "add" ? Add(action) : Change(action);
  }

  std::string ChildTableOf(const check::Action& action) const {
    return SqlChildTable(target(), IsRestrictedElement(*action.value));
  }

  Task<Status> Add(const check::Action* add) {
    const std::string row = fmt::format("'{}', {}, {}", add->key, *add->value, ++last_id_);
    const std::vector<std::string> inserts{
        fmt::format("INSERT INTO {} VALUES ({})", SqlParentTable(target()), row),
        fmt::format("INSERT INTO {} VALUES ({}, 1)", ChildTableOf(*add), row)};
    for (const std::string& insert : inserts) {
      COT_CO_ASSIGN(const PostgresResponse response, co_await Run(insert));
      ChangedRow(response, "INSERT 0", /*must_change=*/true);
    }
    co_return Ok();
  }

  /// The statement, and its command tag.
  std::pair<std::string, std::string_view> StatementOf(const check::Action& action) {
    const std::string parents = SqlParentTable(target());
    const std::string where =
        fmt::format("WHERE name = '{}' AND element = {}", action.key, *action.value);
    if (action.f == "remove") return {fmt::format("DELETE FROM {} {}", parents, where), "DELETE"};
    const std::int64_t id = ++last_id_;
    if (action.f == kUpdateParentKey)
      return {fmt::format("UPDATE {} SET id = {} {}", parents, id, where), "UPDATE"};
    const std::string children = ChildTableOf(action);
    if (action.f == kUpdateChildKey)
      return {fmt::format("UPDATE {} SET id = {} {} AND id > 0", children, id, where), "UPDATE"};
    return {fmt::format("INSERT INTO {} SELECT name, element, id, {} FROM {} {}", children, -id,
                        parents, where),
            "INSERT 0"};
  }

  Task<Status> Change(check::Action* action) {
    const auto [sql, command] = StatementOf(*action);
    COT_CO_ASSIGN(const PostgresResponse response, co_await Run(sql));
    action->position = ChangedRow(response, command, /*must_change=*/false) ? 1 : 0;
    co_await Pause();
    co_return Ok();
  }

  /// The client joins the rows, because a planner may rely on the foreign key.
  Task<Status> Read(check::Call* call) {
    check::Action& read = call->actions.front();
    std::string sql = fmt::format("SELECT element, id, 0 FROM {} WHERE name = '{}'",
                                  SqlParentTable(target()), read.key);
    for (const bool restricts : {false, true})
      sql += fmt::format(" UNION ALL SELECT element, parent, id FROM {} WHERE name = '{}'",
                         SqlChildTable(target(), restricts), read.key);
    COT_CO_ASSIGN(const auto rows, co_await Select(std::move(sql), 3));
    std::set<std::string_view> parents;
    std::multiset<std::string_view> first_children;  // by their parents
    for (const auto& row : rows) {
      if (row[2] == "0") {
        parents.insert(row[1]);
        read.values.push_back(StoredNumber(row[0]));
      } else if (!row[2].starts_with('-')) {
        first_children.insert(row[1]);
      }
    }
    for (const auto& row : rows) {
      const bool orphan = !parents.contains(row[1]);
      if (!orphan && first_children.count(row[1]) == 1) continue;
      call->wrong_reply =
          fmt::format("A read of {} shows that element {} has {}.", read.key, StoredNumber(row[0]),
                      orphan ? "an orphan: a row whose foreign key references no row"
                             : "a missing or repeated child row");
      if (orphan) break;
    }
    co_return Ok();
  }

  std::int64_t& last_id_;
};

class ForeignKeyDriver final : public SqlDriver {
 public:
  using SqlDriver::SqlDriver;

  Task<Result<std::unique_ptr<Connection>>> Connect(std::size_t endpoint,
                                                    std::size_t /*client*/) override {
    COT_CO_ASSIGN(auto client, co_await PostgresClient::Connect(&target(), endpoint));
    co_return std::make_unique<ForeignKeyConnection>(target(), std::move(client), last_id_);
  }

 private:
  std::int64_t last_id_ = 0;  // no ID is used twice, so no key is a duplicate
};

}  // namespace

Workload SqlForeignKeyWorkload(const Target& target) {
  const std::string parents = SqlParentTable(target);
  std::vector<SqlDriver::Table> tables{
      {parents, "name text, element bigint, id bigint, PRIMARY KEY (name, id)"}};
  for (const bool restricts : {false, true}) {
    std::string definition = fmt::format(
        "name text, element bigint, parent bigint, id bigint, PRIMARY KEY (name, parent, id), "
        "FOREIGN KEY (name, parent) REFERENCES {} ON UPDATE CASCADE ON DELETE {}",
        parents, restricts ? "RESTRICT" : "CASCADE");
    tables.push_back({SqlChildTable(target, restricts), std::move(definition)});
  }
  return SetWorkload(std::make_unique<ForeignKeyDriver>(target, std::move(tables)),
                     {.level = std::string(SqlReadsAreCurrent(target) ? kRegularLevel : "eventual"),
                      .removes = true,
                      .additions_per_key = kParentsPerSet,
                      .updates = {kUpdateParentKey, kUpdateChildKey, kUpdateAddingChild}});
}

}  // namespace coterie::verify
