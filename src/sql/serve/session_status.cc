// What a session tells its client's connection and the statistics views about itself.
#include "sql/serve/sql_session.h"
#include "sql/types/encodings/encoding.h"

namespace coterie::sql {

const Encoding* SqlSession::ClientEncoding() const {
  const Settings& settings = state_.settings;
  if (std::exchange(encoding_revision_, settings.revision()) != settings.revision()) {
    const std::string& name = settings.Get("client_encoding");
    if (name != (encoding_ == nullptr ? "UTF8" : encoding_->name()))
      encoding_ = Encoding::Find(name).value_or(nullptr);
  }
  return encoding_;
}

void SqlSession::WaitForClient(ClientWait wait) {
  state_.activity.wait.event = wait == ClientWait::kRead    ? WaitEvent::kClientRead
                               : wait == ClientWait::kWrite ? WaitEvent::kClientWrite
                                                            : WaitEvent::kNone;
}

void SqlSession::NoteStatement(const Statement& statement) {
  SessionActivity& activity = state_.activity;
  // A portal may be executed long after it was bound.
  if (activity.state() != SessionActivity::State::kActive) activity.BeginQuery(statement.text);
  activity.BeginTransaction(activity.query_started());
  activity.seen_sessions.reset();
}

std::vector<SessionActivity::NamedStatement> SqlSession::ListStatements() const {
  std::vector<SessionActivity::NamedStatement> all;
  all.reserve(prepared.size());
  for (const auto& [name, statement] : prepared)
    all.push_back({.name = name, .statement = statement, .from_sql = true});
  for (auto& [name, statement] : list_statements_ ? list_statements_() : NamedStatements())
    all.push_back({.name = std::move(name), .statement = std::move(statement)});
  return all;
}

}  // namespace coterie::sql
