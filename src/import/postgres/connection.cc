#include "import/postgres/connection.h"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <array>

#include "base/text.h"

namespace coterie::cli::postgres {
namespace {

constexpr const char* kCommonSettings =
    "SET standard_conforming_strings = on; SET DateStyle = 'ISO, MDY'; SET TimeZone = 'UTC'; "
    "SET IntervalStyle = postgres; SET extra_float_digits = 3; SET bytea_output = hex; "
    "SET lc_monetary = 'C'; SET search_path = ''; SET row_security = off; "
    "SET statement_timeout = 0; SET lock_timeout = 0; SET idle_in_transaction_session_timeout = 0";

bool IsTransientState(std::string_view state) {
  constexpr std::string_view kStates[] = {"08", "40", "57P", "55006", "55P03", "53300", "58000"};
  return state.empty() || std::ranges::any_of(kStates, [state](std::string_view one) {
           return state.starts_with(one);
         });
}

std::string Doubled(std::string_view text, char quote) {
  std::string out(1, quote);
  for (const char c : text) out.append(c == quote ? 2 : 1, c);
  return out + quote;
}

}  // namespace

std::string QuoteName(std::string_view name) { return Doubled(name, '"'); }
std::string QuoteText(std::string_view text) { return Doubled(text, '\''); }

PgResult<PgConnection> PgConnection::Open(const ConnectOptions& options) {
  // The first `dbname` is expanded. Keywords before it are defaults, and those after it override.
  const std::array keywords{
      "connect_timeout", "keepalives_idle", "fallback_application_name",      "dbname", "dbname",
      "client_encoding", "replication",     static_cast<const char*>(nullptr)};
  const std::array values{"10",
                          "15",
                          "coterie import",
                          options.url.c_str(),
                          options.database.c_str(),
                          "UTF8",
                          options.replication ? "database" : "",
                          static_cast<const char*>(nullptr)};
  PgConnection out(options.role, PQconnectdbParams(keywords.data(), values.data(), 1));
  if (PQstatus(out.connection_.get()) != CONNECTION_OK) COT_TRY(out.Check(nullptr));
  PQsetNoticeProcessor(out.connection_.get(), [](void*, const char*) {}, nullptr);
  COT_TRY(out.Execute(kCommonSettings));
  return out;
}

PgResult<PgConnection::ResultPtr> PgConnection::Check(PGresult* result) const {
  ResultPtr owned(result, PQclear);
  const ExecStatusType status = PQresultStatus(result);
  if (status != PGRES_FATAL_ERROR && status != PGRES_BAD_RESPONSE) return owned;
  const auto field = [result](int code) {
    const char* const text = result == nullptr ? nullptr : PQresultErrorField(result, code);
    return std::string(text == nullptr ? "" : text);
  };
  std::string text = field(PG_DIAG_MESSAGE_PRIMARY);
  if (text.empty()) text = PQerrorMessage(connection_.get());
  if (const std::string detail = field(PG_DIAG_MESSAGE_DETAIL); !detail.empty())
    text += " (" + detail + ")";
  text.erase(text.find_last_not_of('\n') + 1);
  const std::string state = field(PG_DIAG_SQLSTATE);
  return std::unexpected(ImportError{
      .message = fmt::format("{}: {}", role_, text),
      .state = state,
      .is_transient = IsTransientState(state) || PQstatus(connection_.get()) != CONNECTION_OK});
}

PgResult<std::vector<std::vector<std::string>>> PgConnection::Query(const std::string& sql) {
  COT_ASSIGN(const ResultPtr result, Check(PQexec(connection_.get(), sql.c_str())));
  std::vector<std::vector<std::string>> rows(static_cast<std::size_t>(PQntuples(result.get())));
  for (int row = 0; std::vector<std::string>& fields : rows) {
    for (int column = 0; column < PQnfields(result.get()); ++column)
      fields.emplace_back(PQgetvalue(result.get(), row, column));
    ++row;
  }
  return rows;
}

PgResult<Tuple> PgConnection::QueryRow(const std::string& sql) {
  COT_ASSIGN(const ResultPtr result, Check(PQexec(connection_.get(), sql.c_str())));
  Tuple row;
  for (int column = 0; PQntuples(result.get()) > 0 && column < PQnfields(result.get()); ++column) {
    row.emplace_back();
    if (PQgetisnull(result.get(), 0, column) == 0) row.back() = PQgetvalue(result.get(), 0, column);
  }
  return row;
}

PgResult<std::uint64_t> PgConnection::Execute(const std::string& sql) {
  COT_ASSIGN(const ResultPtr result, Check(PQexec(connection_.get(), sql.c_str())));
  return text::ParseUnsigned(PQcmdTuples(result.get())).value_or(0);
}

PgStatus PgConnection::BeginCopy(const std::string& sql) {
  COT_TRY(Check(PQexec(connection_.get(), sql.c_str())));
  return {};
}

PgStatus PgConnection::PutData(std::string_view data) {
  if (PQputCopyData(connection_.get(), data.data(), static_cast<int>(data.size())) != 1 ||
      PQflush(connection_.get()) != 0) {
    COT_TRY(Check(nullptr));
  }
  return {};
}

PgStatus PgConnection::EndData() {
  if (PQputCopyEnd(connection_.get(), nullptr) != 1) COT_TRY(Check(nullptr));
  return FinishCopy();
}

PgStatus PgConnection::FinishCopy() {
  PgStatus status;
  while (PGresult* const result = PQgetResult(connection_.get())) {
    const bool goes_on = PQresultStatus(result) == PGRES_COPY_IN;  // a stream that its server ended
    const PgResult<ResultPtr> checked = Check(result);
    if (status && !checked) status = std::unexpected(checked.error());
    if (goes_on) break;
  }
  return status;
}

PgResult<std::optional<std::string_view>> PgConnection::GetData(int timeout_ms) {
  for (bool has_waited = false;; has_waited = true) {
    char* data = nullptr;
    const int size = PQgetCopyData(connection_.get(), &data, timeout_ms < 0 ? 0 : 1);
    data_.reset(data);
    if (size > 0) return std::string_view(data, static_cast<std::size_t>(size));
    if (size < -1) COT_TRY(Check(nullptr));
    if (size < 0) COT_TRY(FinishCopy());
    if (size < 0) return std::nullopt;
    if (has_waited) return std::string_view();
    pollfd wanted{.fd = PQsocket(connection_.get()), .events = POLLIN, .revents = 0};
    std::ignore = poll(&wanted, 1, timeout_ms);
    if (PQconsumeInput(connection_.get()) == 0) COT_TRY(Check(nullptr));
  }
}

}  // namespace coterie::cli::postgres
