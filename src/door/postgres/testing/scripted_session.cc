#include "door/postgres/testing/scripted_session.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/types/type.h"

namespace coterie::door::postgres {

using runtime::Task;
using sql::SqlResult;
using sql::SqlStatus;
using namespace sql::type_oid;

namespace {

constexpr std::size_t kRowsInTurn = 1000;
constexpr std::string_view kSeries = "SELECT generate_series(1,";

std::vector<sql::Column> TableColumns() {
  return {{.name = "a", .type = kInt4, .table = 16384, .attribute = 1},
          {.name = "b", .type = kText, .table = 16384, .attribute = 2}};
}

std::vector<sql::Column> ColumnsOf(std::string_view text) {
  if (text == "SELECT $1::int4") return {{.name = "int4", .type = kInt4}};
  if (text == "SELECT $1::text") return {{.name = "text", .type = kText}};
  if (text == "SELECT * FROM t") return TableColumns();
  if (text == "SELECT pg_sleep(1000)") return {{.name = "pg_sleep", .type = kVoid}};
  if (text.starts_with(kSeries)) return {{.name = "generate_series", .type = kInt4}};
  if (text.starts_with("SELECT 1")) return {{.name = "?column?", .type = kInt4}};
  return {};
}

std::string WordOf(std::string_view text) { return std::string(text.substr(0, text.find(' '))); }

bool IsKnown(std::string_view text) {
  constexpr std::string_view kWords[] = {"SELECT", "BEGIN",  "COMMIT", "ROLLBACK",   "SET",
                                         "CREATE", "INSERT", "COPY",   "DEALLOCATE", "deallocate"};
  return std::ranges::find(kWords, WordOf(text)) != std::end(kWords);
}

sql::SqlError SyntaxError(const std::string& word) {
  sql::SqlError error{.state = "42601",
                      .message = fmt::format("syntax error at or near \"{}\"", word)};
  error.position = 1;
  return error;
}

sql::Row Number(std::int64_t value) { return {sql::Datum(value)}; }

sql::CopyOrder OrderOf(std::string_view text) {
  sql::CopyOrder order{.from_client = text.contains("FROM"), .columns = TableColumns()};
  if (text.contains("csv")) {
    order.format = sql::CopyOrder::Format::kCsv;
    order.delimiter = ',';
    order.null = "";
  }
  if (text.contains("binary")) order.format = sql::CopyOrder::Format::kBinary;
  order.header = text.contains("HEADER");
  order.match_header = text.contains("match");
  if (text.contains("FORCE_QUOTE")) order.force_quote = {true, true};
  return order;
}

}  // namespace

class ScriptedSession::Running final : public sql::Portal {
 public:
  Running(ScriptedSession& session, std::shared_ptr<const sql::Prepared> statement, sql::Row values)
      : session_(session), statement_(std::move(statement)), values_(std::move(values)) {
    if (statement_->text.starts_with("COPY")) order_ = OrderOf(statement_->text);
  }

  const std::vector<sql::Column>& columns() const override { return statement_->columns; }
  const sql::CopyOrder* copy() const override { return order_ ? &*order_ : nullptr; }

  Task<SqlResult<Rows>> Fetch(std::size_t limit) override {
    const std::string& text = statement_->text;
    if (text == "SELECT pg_sleep(1000)") {
      session_.cancelled_ = false;
      while (!session_.cancelled_) co_await session_.script_.changed.Wait();
      co_return sql::Refuse("57014", "canceling statement due to user request");
    }
    if (order_ && order_->from_client) {
      co_return Rows{.done = true, .tag = fmt::format("COPY {}", taken_)};
    }
    if (columns().empty() && !order_) {
      auto tag = session_.Do(text);
      if (!tag) co_return std::unexpected(std::move(tag.error()));
      co_return Rows{.done = true, .tag = std::move(*tag)};
    }
    Rows rows;
    const std::size_t most = limit == 0 ? kRowsInTurn : limit;
    while (rows.rows.size() < most && !rows.done) {
      auto row = Next();
      if (!row && !rows.rows.empty()) co_return Keep(std::move(rows), row.error());
      if (!row) co_return std::unexpected(std::move(row.error()));
      rows.done = !*row;
      if (*row) rows.rows.push_back(std::move(**row));
    }
    given_ += rows.rows.size();
    session_.script_.fetched += rows.rows.size();
    if (rows.done) rows.tag = fmt::format("{} {}", order_ ? "COPY" : "SELECT", given_);
    co_return rows;
  }

  Task<SqlStatus> Take(std::vector<sql::Row> rows) override {
    taken_ += rows.size();
    std::ranges::move(rows, std::back_inserter(session_.table_));
    co_return SqlStatus();
  }

 private:
  /// What was found before an error is given first.
  Rows Keep(Rows rows, sql::SqlError error) {
    error_ = std::move(error);
    return rows;
  }

  SqlResult<std::optional<sql::Row>> Next() {
    if (error_) return std::unexpected(*error_);
    const std::string& text = statement_->text;
    const std::size_t at = next_++;
    if (text.starts_with(kSeries)) {
      const std::size_t count = std::stoull(text.substr(kSeries.size()));
      if (at == count) return std::nullopt;
      return Number(static_cast<std::int64_t>(at + 1));
    }
    if (text.starts_with("SELECT 1/(3-x)")) {
      if (at == 2) return sql::Refuse("22012", "division by zero");
      return Number(static_cast<std::int64_t>(at));
    }
    if (text == "SELECT * FROM t" || order_) {
      if (at >= session_.table_.size()) return std::nullopt;
      return session_.table_[at];
    }
    if (at > 0) return std::nullopt;
    return values_.empty() ? Number(1) : values_;
  }

  ScriptedSession& session_;
  const std::shared_ptr<const sql::Prepared> statement_;
  const sql::Row values_;
  std::optional<sql::CopyOrder> order_;
  std::optional<sql::SqlError> error_;
  std::size_t next_ = 0;
  std::size_t given_ = 0;
  std::size_t taken_ = 0;
};

ScriptedSession::ScriptedSession(Script& script, const sql::SessionStart& start)
    : script_(script),
      settings_{{"application_name", ""},
                {"client_encoding", "UTF8"},
                {"DateStyle", "ISO, MDY"},
                {"default_transaction_read_only", "off"},
                {"in_hot_standby", "off"},
                {"integer_datetimes", "on"},
                {"IntervalStyle", "postgres"},
                {"is_superuser", "on"},
                {"server_encoding", "UTF8"},
                {"server_version", "15"},
                {"session_authorization", start.user},
                {"standard_conforming_strings", "on"},
                {"TimeZone", "UTC"}} {
  ++script_.sessions;
  for (const auto& [name, value] : start.settings) settings_[name] = value;
}

sql::NewSession ScriptedSession::Of(Script& script) {
  struct Make {
    static Task<SqlResult<std::unique_ptr<sql::Session>>> One(Script* script,
                                                              sql::SessionStart start) {
      if (start.database != "postgres") {
        co_return sql::Refuse("3D000",
                              fmt::format("database \"{}\" does not exist", start.database));
      }
      co_return std::make_unique<ScriptedSession>(*script, start);
    }
  };
  return [&script](sql::SessionStart start) { return Make::One(&script, std::move(start)); };
}

Task<SqlResult<std::vector<std::string>>> ScriptedSession::Split(std::string_view text) {
  std::vector<std::string> statements;
  const char* const begin = text.data();
  while (!text.empty()) {
    const std::size_t end = std::min(text.find(';'), text.size());
    std::string_view one = text.substr(0, end);
    while (one.starts_with(' ')) one.remove_prefix(1);
    if (!one.empty() && !IsKnown(one)) {
      sql::SqlError error = SyntaxError(WordOf(one));
      error.position = static_cast<int>(one.data() - begin) + 1;
      co_return std::unexpected(std::move(error));
    }
    if (!one.empty()) statements.emplace_back(one);
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  co_return statements;
}

Task<SqlResult<std::shared_ptr<const sql::Prepared>>> ScriptedSession::Prepare(
    std::string text, std::vector<sql::Oid> parameters) {
  const std::string word = WordOf(text);
  if (!text.empty() && !IsKnown(text)) co_return std::unexpected(SyntaxError(word));
  const bool ends = word == "ROLLBACK" || word == "COMMIT";
  if (transaction_ == Transaction::kFailed && !ends) {
    co_return sql::Refuse(
        "25P02", "current transaction is aborted, commands ignored until end of transaction block");
  }
  auto prepared = std::make_shared<sql::Prepared>();
  if (text.contains("$1")) parameters = {text.ends_with("text") ? kText : kInt4};
  prepared->parameters = std::move(parameters);
  prepared->columns = ColumnsOf(text);
  prepared->text = std::move(text);
  co_return prepared;
}

Task<SqlResult<std::unique_ptr<sql::Portal>>> ScriptedSession::Bind(
    std::shared_ptr<const sql::Prepared> statement, sql::Row values) {
  co_return std::make_unique<Running>(*this, std::move(statement), std::move(values));
}

void ScriptedSession::Warn(std::string_view state, std::string message) {
  told_.notices.push_back({"WARNING", {.state = state, .message = std::move(message)}});
}

SqlResult<std::string> ScriptedSession::Do(const std::string& text) {
  const std::string word = WordOf(text);
  if (word == "BEGIN") {
    if (transaction_ == Transaction::kOpen) {
      Warn("25001", "there is already a transaction in progress");
    }
    transaction_ = Transaction::kOpen;
  } else if (word == "COMMIT" || word == "ROLLBACK") {
    const Transaction was = std::exchange(transaction_, Transaction::kIdle);
    if (was == Transaction::kIdle) Warn("25P01", "there is no transaction in progress");
    if (word == "COMMIT" && was != Transaction::kFailed) {
      committed_ = table_;
      return word;
    }
    table_ = committed_;
    return "ROLLBACK";
  } else if (word == "SET") {
    settings_["application_name"] = text.substr(text.rfind(' ') + 1);
    told_.settings.emplace_back("application_name", settings_["application_name"]);
  } else if (word == "CREATE") {
    return "CREATE TABLE";
  } else if (word == "INSERT") {
    table_.push_back({sql::Datum(std::int64_t{1}), sql::Datum::Text("one")});
    return "INSERT 0 1";
  }
  return word;
}

Task<SqlStatus> ScriptedSession::EndImplicit() {
  if (transaction_ != Transaction::kIdle) co_return SqlStatus();
  const bool failed = std::exchange(failed_, false);
  if (!failed && script_.commit_error) {
    table_ = committed_;
    co_return std::unexpected(*std::exchange(script_.commit_error, std::nullopt));
  }
  failed ? void(table_ = committed_) : void(committed_ = table_);
  co_return SqlStatus();
}

void ScriptedSession::Fail() {
  if (transaction_ == Transaction::kIdle) {
    failed_ = true;
  } else {
    transaction_ = Transaction::kFailed;
  }
}

void ScriptedSession::Cancel() {
  cancelled_ = true;
  script_.changed.NotifyAll();
}

std::string ScriptedSession::Setting(std::string_view name) const {
  const auto found = settings_.find(name);
  return found == settings_.end() ? "" : found->second;
}

SqlStatus ScriptedSession::Set(std::string_view name, std::string value) {
  settings_[std::string(name)] = std::move(value);
  return {};
}

}  // namespace coterie::door::postgres
