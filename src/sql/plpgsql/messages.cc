// The interpreter's part for RAISE, ASSERT and diagnostics.
#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "sql/plpgsql/conditions.h"
#include "sql/plpgsql/interpreter.h"

namespace coterie::sql::plpgsql {

using runtime::Task;

namespace {

constexpr std::size_t kRaisedBytesMax = 64U << 20;

/// A field of an error, with its names in RAISE and in GET STACKED DIAGNOSTICS.
struct ErrorField {
  std::string_view option;
  std::string_view item;
  std::string SqlError::* member;
};
constexpr ErrorField kErrorFields[] = {{"message", "message_text", &SqlError::message},
                                       {"detail", "pg_exception_detail", &SqlError::detail},
                                       {"hint", "pg_exception_hint", &SqlError::hint},
                                       {"column", "column_name", &SqlError::column},
                                       {"constraint", "constraint_name", &SqlError::constraint},
                                       {"datatype", "pg_datatype_name", &SqlError::datatype},
                                       {"table", "table_name", &SqlError::table},
                                       {"schema", "schema_name", &SqlError::schema}};

std::unexpected<SqlError> RepeatedOption(std::string option) {
  for (char& c : option) c = static_cast<char>(c - 'a' + 'A');
  return Refuse("42601", fmt::format("RAISE option already specified: {}", option));
}

}  // namespace

std::string Interpreter::Whereabouts() const {
  const std::string& name = program_.signature.shown;
  if (current_ == kNone) {
    return fmt::format("PL/pgSQL function {} while casting return value to function's return type",
                       name);
  }
  const Instruction& at = program_.code[static_cast<std::size_t>(current_)];
  if (at.line == 0) return fmt::format("PL/pgSQL function {}", name);
  return fmt::format("PL/pgSQL function {} line {} {}", name, at.line, at.activity);
}

std::string Interpreter::Callers() const {
  constexpr std::size_t kContextBytesMax = 1U << 20;
  std::string out;
  for (const Interpreter* one = caller_; one != nullptr && out.size() < kContextBytesMax;
       one = one->caller_) {
    if (one->running_ != nullptr) out += fmt::format("\nSQL statement \"{}\"", one->running_->text);
    out += "\n" + one->Whereabouts();
  }
  return out;
}

std::string Interpreter::TextOf(const Value& value) const {
  std::string text = ToText(value.type.type, value.datum, x_->call.style);
  session_.CountSteps(text.size() / 16);
  return text;
}

SqlResult<std::string> Interpreter::FormatMessage(const op::Raise& raise) {
  const std::string_view format = *raise.format;
  std::string out;
  auto argument = raise.arguments.begin();
  for (std::size_t i = 0; i < format.size(); ++i) {
    if (format[i] != '%' || format.substr(i).starts_with("%%")) {
      out += format[i];
      if (format[i] == '%') ++i;
      continue;
    }
    const Value value = TakeValue(*argument++);
    out += value.datum.is_null() ? "<NULL>" : TextOf(value);
    if (out.size() > kRaisedBytesMax) return Refuse("54000", "the message of RAISE is too long");
  }
  return out;
}

SqlResult<SqlError> Interpreter::BuildMessage(const op::Raise& raise) {
  SqlError out;
  std::string condition = raise.condition;
  std::string state = raise.state;
  std::set<std::string_view> given;
  if (!state.empty()) given.insert("errcode");
  if (raise.format) {
    COT_ASSIGN(out.message, FormatMessage(raise));
    given.insert("message");
  }
  for (const auto& [option, variable] : raise.options) {
    const Value value = TakeValue(variable);
    if (value.datum.is_null()) return Refuse("22004", "RAISE statement option cannot be null");
    if (!given.insert(option).second) return RepeatedOption(option);
    const auto* const field = std::ranges::find(kErrorFields, option, &ErrorField::option);
    if (field != std::end(kErrorFields)) {
      out.*field->member = TextOf(value);
      continue;
    }
    state = condition = TextOf(value);
    if (IsSqlState(state)) continue;
    COT_ASSIGN(const std::vector<std::string> states, StatesOf(condition));
    state = states.front();
  }
  if (state.empty() || state == "00000")
    state = raise.severity.empty() ? "P0001" : raise.severity == "WARNING" ? "01000" : "00000";
  if (!given.contains("message")) out.message = condition.empty() ? state : condition;
  out.SetRaisedState(std::move(state));
  return out;
}

Task<SqlStatus> Interpreter::Perform(const op::Raise* raise) {
  COT_CO_ASSIGN(SqlError message, BuildMessage(*raise));
  if (raise->severity.empty()) co_return std::unexpected(std::move(message));
  if (!session_.ShowsNotices(raise->severity)) co_return SqlStatus();
  message.AddContext(Whereabouts() + Callers());
  session_.CountSteps(message.context().size() / 16);
  session_.Notice(raise->severity, std::move(message));
  if (!session_.has_many_notices()) co_return SqlStatus();
  co_return co_await session_.SendNotices();
}

Task<SqlStatus> Interpreter::Perform(const op::Reraise* /*raise*/) {
  const SqlError* const error = Handled();
  if (error == nullptr) {
    co_return Refuse("0Z002",
                     "RAISE without parameters cannot be used outside an exception handler");
  }
  reraises_ = true;
  co_return std::unexpected(*error);
}

bool Interpreter::Try(const op::SkipAssert& skip) {
  if (!session_.settings.IsOn("plpgsql.check_asserts")) next_ = skip.to;
  return true;
}

Task<SqlStatus> Interpreter::Perform(const op::FailAssert* fail) {
  const Value message = fail->message == kNone ? Value() : TakeValue(fail->message);
  co_return Refuse("P0004", message.datum.is_null() ? "assertion failed" : TextOf(message));
}

Task<SqlStatus> Interpreter::Perform(const op::Diagnose* diagnose) {
  const SqlError* const error = Handled();
  if (diagnose->stacked && error == nullptr) {
    co_return Refuse("0Z002",
                     "GET STACKED DIAGNOSTICS cannot be used outside an exception handler");
  }
  const std::string& item = diagnose->item;
  Value value{.type = {type_oid::kText}};
  if (item == "row_count") {
    value = {Datum(static_cast<std::int64_t>(row_count_)), {type_oid::kInt8}};
  } else if (item == "pg_context") {
    value.datum = Datum(Whereabouts() + Callers());
  } else if (item == "pg_exception_context") {
    value.datum = Datum(std::string(error->context()) + Callers());
  } else if (item == "returned_sqlstate") {
    value.datum = Datum::Text(error->state);
  } else {
    value.datum = Datum(error->*std::ranges::find(kErrorFields, item, &ErrorField::item)->member);
  }
  co_return Put({diagnose->variable, kNone, {}}, std::move(value));
}

}  // namespace coterie::sql::plpgsql
