// Extended queries [PG15 §55.2.3]: a statement is prepared, bound and executed by a message each,
// as often as is needed. What follows an error is passed over until Sync.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "door/postgres/connection.h"
#include "door/postgres/door_state.h"
#include "door/postgres/errors.h"
#include "door/postgres/parameters.h"
#include "sql/state/node_memory.h"
#include "sql/state/session_state.h"
#include "sql/types/enums.h"

namespace coterie::door::postgres {

using runtime::Task;

namespace {

constexpr std::size_t kUncountedBindBytes = 1024;

sql::SqlError Violation(std::string_view problem) {
  return {.state = "08P01", .message = std::string(problem)};
}
sql::SqlError NoPortal(std::string_view name) {
  return {.state = "34000", .message = fmt::format("portal \"{}\" does not exist", name)};
}

std::string FetchFrom(std::string_view cursor) {
  std::string out = "FETCH \"";
  for (const char c : cursor) out += c == '"' ? std::string("\"\"") : std::string(1, c);
  return out + '"';
}

/// What a Describe or a Close is about.
enum class Target : char { kStatement = 'S', kPortal = 'P' };

}  // namespace

Task<void> Connection::Parse(std::string_view body) {
  FieldReader fields(body);
  const std::string name(fields.Text());
  const std::string_view text = fields.Text();
  const std::size_t count = fields.Int16();
  std::vector<sql::Oid> types;
  if (fields.left() == count * sizeof(sql::Oid)) types.reserve(count);
  while (types.size() < count && !fields.missed()) {
    types.push_back(static_cast<sql::Oid>(fields.Int32()));
  }
  if (!fields.problem().empty()) co_return Failed(Violation(fields.problem()));
  if (const auto good = CheckText(text); !good) co_return Failed(good.error());
  record_.text = text;
  if (name.empty()) statements_.Drop(name);
  auto prepared = co_await session_->Prepare(std::string(text), std::move(types));
  if (!prepared) co_return Failed(prepared.error());
  if (!name.empty() || text.size() > runtime::kSmallAccountBytes) {
    const auto charged = sql::ChargePrepared(door_.world, **prepared, statements_.size());
    if (!charged) co_return Failed(charged.error());
  }
  if (!name.empty()) (*prepared)->prepared_at = sql::TimestampNow(door_.world);
  if (const auto added = statements_.Add(name, std::move(*prepared)); !added) {
    co_return Failed(added.error());
  }
  AppendMessage(wire_.out().bytes(), '1');
}

Task<void> Connection::Bind(std::string_view body) {
  style_->BeginStatement();
  FieldReader fields(body);
  const BindRequest request = ReadBind(fields);
  if (fields.missed()) co_return Failed(Violation(fields.problem()));
  auto statement = statements_.Find(request.statement);
  if (!statement) co_return Failed(statement.error());
  record_.text = (*statement)->text;
  if (const auto runs = session_->CheckRunnable(**statement); !runs) co_return Failed(runs.error());
  std::string where;
  const FieldReader before = fields;
  auto values = ReadParameters(fields, request, (*statement)->parameters, *style_, &where);
  if (!values && values.error().state == "22P02" &&
      std::ranges::any_of((*statement)->parameters, sql::IsOfCatalog)) {
    // An enum may have got a value since the session looked.
    (void)co_await session_->Prepare((*statement)->text, (*statement)->parameters);
    style_->BeginStatement();
    fields = before;
    values = ReadParameters(fields, request, (*statement)->parameters, *style_, &where);
  }
  if (!values) co_return Failed(values.error(), where);
  auto formats = ReadFormats(fields);
  if (!formats) co_return Failed(formats.error());
  if (!fields.problem().empty()) co_return Failed(Violation(fields.problem()));
  if (const auto room = statements_.MayOpen(request.portal); !room) co_return Failed(room.error());
  if (request.portal.empty()) statements_.Close("");
  if (const auto admitted = AdmitStatement(**statement); !admitted)
    co_return Failed(admitted.error());
  auto portal = co_await session_->Bind(*statement, std::move(*values));
  if (!portal) co_return Failed(portal.error());
  const std::size_t columns = (*portal)->columns().size();
  if ((columns > 0 || (*statement)->selects) && formats->size() > 1 && formats->size() != columns) {
    co_return Failed(
        Violation(fmt::format("bind message has {} result formats but query has {} "
                              "columns",
                              formats->size(), columns)));
  }
  runtime::Reservation memory(wire_.account());
  if (body.size() > kUncountedBindBytes) memory.Resize(body.size());
  bound_last_ = &statements_.Open(request.portal, {.statement = std::move(*statement),
                                                   .portal = std::move(*portal),
                                                   .formats = std::move(*formats),
                                                   .bytes = body.size(),
                                                   .memory = std::move(memory)});
  AppendMessage(wire_.out().bytes(), '2');
}

Task<void> Connection::Execute(std::string_view body) {
  FieldReader fields(body);
  const std::string_view name = fields.Text();
  const std::int32_t limit = fields.Int32();
  if (!fields.problem().empty()) co_return Failed(Violation(fields.problem()));
  OpenPortal* const open = statements_.FindPortal(name);
  if (open == nullptr) co_return Failed(NoPortal(name));
  const bool returns_rows = open->statement->selects || !open->portal->columns().empty();
  if (const auto runs = session_->CheckRunnable(*open->statement); !runs)
    co_return Failed(runs.error());
  if (open->failed || (open->ended && !returns_rows)) {
    co_return Failed(
        {.state = "55000", .message = fmt::format("portal \"{}\" cannot be run", name)});
  }
  record_.text = open->statement->text;
  StartSpan(open->statement->text);
  style_->BeginStatement();
  const bool was_idle = session_->transaction() == sql::Session::Transaction::kIdle;
  if (Deallocated(open->statement->text)) co_return AppendTag("DEALLOCATE");
  // A statement that Sync follows at once is all of its transaction.
  const bool first = !std::exchange(executed_, true);
  // Drivers send a row limit with a CALL too, which may have to commit and has at most one row.
  const bool whole = limit <= 0 || open->statement->runs_routine;
  if (first && was_idle && open == bound_last_ && whole && wire_.IsNext('S')) {
    session_->Alone();
  }
  const Ran ran = co_await Send(open, limit > 0 ? static_cast<std::size_t>(limit) : 0);
  open->failed = ran == Ran::kFailed;
  if (open->failed) co_return;
  Tell();
  if (ran == Ran::kSuspended) {
    co_return AppendMessage(wire_.out().bytes(), 's');
  }
  door_.records.Done(record_, open->tag, waits_);
  if (span_) span_.SetOperation(std::string_view(open->tag).substr(0, open->tag.find(' ')));
  AppendTag(open->tag);
  if (open->tag == "DEALLOCATE ALL" || open->tag == "DISCARD ALL") statements_.DropAll();
  // A transaction's end is the end of its portals.
  const bool is_idle = session_->transaction() == sql::Session::Transaction::kIdle;
  if (is_idle && !was_idle) statements_.CloseAllBut(open);
}

Task<void> Connection::Describe(std::string_view body) {
  FieldReader fields(body);
  const auto target = static_cast<Target>(fields.Byte());
  const std::string_view name = fields.Text();
  if (!fields.problem().empty()) co_return Failed(Violation(fields.problem()));
  std::string& out = wire_.out().bytes();
  style_->BeginStatement();  // a domain is described by the newest catalog
  if (target == Target::kPortal) {
    if (const OpenPortal* const open = statements_.FindPortal(name)) {
      if (!open->statement->selects && open->portal->columns().empty())
        co_return AppendMessage(out, 'n');
      if (const auto runs = session_->CheckRunnable(*open->statement); !runs)
        co_return Failed(runs.error());
      co_return AppendDescription(out, open->portal->columns(), open->formats, *style_);
    }
    // What DECLARE made is a portal, too.
    const auto cursor = co_await session_->Prepare(FetchFrom(name), {});
    if (!cursor || (*cursor)->columns.empty()) co_return Failed(NoPortal(name));
    co_return AppendDescription(out, (*cursor)->columns, {}, *style_);
  }
  if (target != Target::kStatement) {
    co_return Failed(Violation(fmt::format("invalid DESCRIBE message subtype {}", char(target))));
  }
  const auto statement = statements_.Find(name);
  if (!statement) co_return Failed(statement.error());
  if ((*statement)->returns_rows()) {
    if (const auto runs = session_->CheckRunnable(**statement); !runs)
      co_return Failed(runs.error());
  }
  const std::vector<sql::Oid>& parameters = (*statement)->parameters;
  {
    MessageWriter message(out, 't');
    message.Int16(parameters.size());
    for (const sql::Oid type : parameters) message.Int32(type);
  }
  if (!(*statement)->returns_rows()) co_return AppendMessage(out, 'n');
  AppendDescription(out, (*statement)->columns, {}, *style_);
}

void Connection::CloseNamed(std::string_view body) {
  FieldReader fields(body);
  const auto target = static_cast<Target>(fields.Byte());
  const std::string_view name = fields.Text();
  if (!fields.problem().empty()) return Failed(Violation(fields.problem()));
  if (target == Target::kPortal) {
    statements_.Close(name);
  } else if (target == Target::kStatement) {
    statements_.Drop(name);
  } else {
    return Failed(Violation(fmt::format("invalid CLOSE message subtype {}", char(target))));
  }
  AppendMessage(wire_.out().bytes(), '3');
}

}  // namespace coterie::door::postgres
