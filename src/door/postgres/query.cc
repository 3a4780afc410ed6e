// Simple queries [PG15 §55.2.2]: a text with any number of statements, which are one transaction
// unless they say otherwise.
#include <algorithm>
#include <utility>

#include "door/postgres/connection.h"
#include "door/postgres/door_state.h"
#include "door/postgres/errors.h"
#include "sql/change_stream.h"

namespace coterie::door::postgres {

using runtime::Task;

namespace {

/// Characters, of which positions are counted, not bytes.
int CharactersIn(std::string_view text) {
  return static_cast<int>(std::ranges::count_if(
      text, [](char c) { return (static_cast<unsigned char>(c) & 0xc0) != 0x80; }));
}

}  // namespace

Task<void> Connection::Query(std::string_view body) {
  statements_.Drop("");
  statements_.Close("");
  FieldReader fields(body);
  const std::string text(fields.Text());  // the message goes when a COPY reads on
  sql::SqlStatus good = CheckText(text);
  if (!fields.problem().empty()) good = sql::Refuse("08P01", std::string(fields.problem()));
  if (!good) {
    Failed(good.error());
    co_return co_await EndImplicit();
  }
  if (replicates_ && sql::IsReplicationCommand(text)) co_return co_await Replicate(text);
  StartSpan(text);
  auto statements = co_await session_->Split(text);
  if (!statements) {
    Failed(statements.error());
    co_return co_await EndImplicit();
  }
  if (statements->empty()) held_tag_ = "";
  std::size_t at = 0;
  for (std::string& statement : *statements) {
    const std::size_t found = text.find(statement, at);
    if (found != text.npos) at = found;
    const std::size_t next = at + statement.size();
    const bool done =
        co_await RunStatement(std::move(statement), text, at, statements->size() == 1);
    if (!done) break;
    if (wire_.out().unsent() > door_.limits.unsent_bytes_max && &statement != &statements->back()) {
      const bool open = co_await GiveWay();
      if (!open) {
        session_->Fail();
        break;
      }
    }
    at = std::min(next, text.size());
  }
  co_await EndImplicit();
}

Task<bool> Connection::RunStatement(std::string statement, std::string_view text, std::size_t at,
                                    bool alone) {
  if (held_tag_) AppendTag(*std::exchange(held_tag_, std::nullopt));
  record_ = {text.substr(at, statement.size()), peer_, door_.world.Now()};
  ResetWaits();
  style_->BeginStatement();
  if (Deallocated(statement)) {
    held_tag_ = "DEALLOCATE";
    co_return true;
  }
  auto prepared = co_await session_->Prepare(std::move(statement), {});
  if (!prepared) {
    sql::SqlError& error = prepared.error();
    if (error.position > 0) error.position += CharactersIn(text.substr(0, at));
    Failed(error);
    co_return false;
  }
  if (const sql::SqlStatus admitted = AdmitStatement(**prepared); !admitted) {
    Failed(admitted.error());
    co_return false;
  }
  auto bound = co_await session_->Bind(*prepared, {});
  if (!bound) {
    Failed(bound.error());
    co_return false;
  }
  if (alone) session_->Alone();
  OpenPortal open{.statement = std::move(*prepared), .portal = std::move(*bound)};
  const std::vector<sql::Column>& columns = open.portal->columns();
  if ((open.statement->selects || !columns.empty()) && open.portal->copy() == nullptr) {
    AppendDescription(wire_.out().bytes(), columns, open.formats, *style_);
  }
  const Ran ran = co_await Send(&open, /*limit=*/0);
  if (ran == Ran::kFailed) co_return false;
  Tell();
  door_.records.Done(record_, open.tag, waits_);
  if (span_) span_.SetOperation(std::string_view(open.tag).substr(0, open.tag.find(' ')));
  held_tag_ = std::move(open.tag);
  co_return true;
}

Task<void> Connection::EndImplicit() {
  if (session_->transaction() == sql::Session::Transaction::kIdle) statements_.CloseAll();
  executed_ = false;
  const sql::SqlStatus ended = co_await session_->EndImplicit();
  const std::optional<std::string> tag = std::exchange(held_tag_, std::nullopt);
  if (!ended) {
    Report(ended.error());
  } else if (tag) {
    AppendTag(*tag);
  }
  Ready();
}

}  // namespace coterie::door::postgres
