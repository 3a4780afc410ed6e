#include "sql/serve/statement_tracker.h"

#include <xxhash.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/coding.h"
#include "base/utf8.h"
#include "sql/parse/library.h"
#include "sql/serve/statement.h"
#include "sql/state/activity/monitor.h"
#include "sql/state/actor.h"
#include "sql/state/offloader.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/reals.h"
#include "sql/types/text_cursor.h"

namespace coterie::sql {

namespace {

/// A longer statement is known by its beginning, up to its first string constant.
constexpr std::size_t kNormalizedBytesMax = 1U << 20U;

bool IsPartOfWord(char c) {
  return ascii::IsLetter(c) || ascii::IsDigit(c) || c == '_' || c == '$' || (c & 0x80) != 0;
}

/// `text` begins with a double quote.
std::size_t QuotedNameBytes(std::string_view text) {
  return std::min(text.find('"', 1), text.size() - 1) + 1;
}

/// The length of the comment that `text` begins with; 0: none.
std::size_t LeadingCommentBytes(std::string_view text) {
  if (text.starts_with("--")) return std::min(text.find('\n'), text.size());
  if (!text.starts_with("/*")) return 0;
  std::size_t at = 2;
  for (int depth = 1; depth > 0 && at < text.size();) {
    const std::string_view pair = text.substr(at, 2);
    depth += pair == "/*" ? 1 : pair == "*/" ? -1 : 0;
    at += pair == "/*" || pair == "*/" ? 2 : 1;
  }
  return at;
}

/// A text without constants, less what does not change its meaning: comments, spacing and the case
/// of words.
std::string CanonicalStatement(std::string_view text) {
  std::string out;
  bool apart = false;
  for (std::size_t taken = 0; !text.empty(); text.remove_prefix(taken)) {
    const char c = text.front();
    taken = LeadingCommentBytes(text);
    if (taken > 0 || c == ' ' || (c >= '\t' && c <= '\r')) {
      taken = std::max<std::size_t>(taken, 1);
      apart = true;
    } else if (c == '"') {
      taken = QuotedNameBytes(text);
      out += text.substr(0, taken);
    } else {
      if (std::exchange(apart, false) && !out.empty() && IsPartOfWord(out.back()) &&
          IsPartOfWord(c))
        out += ' ';
      out += ascii::IsLetter(c) ? static_cast<char>(c | 0x20) : c;
      taken = 1;
    }
  }
  return out;
}

/// Where the statement within PREPARE begins, which the library does not look into; 0: it is no
/// PREPARE.
std::size_t PreparedBodyOffset(std::string_view text) {
  bool first = true;
  for (std::size_t at = 0; at < text.size();) {
    const std::string_view rest = text.substr(at);
    const auto word =
        static_cast<std::size_t>(std::ranges::find_if_not(rest, IsPartOfWord) - rest.begin());
    if (word == 0) {
      at += rest[0] == '"' ? QuotedNameBytes(rest)
                           : std::max<std::size_t>(LeadingCommentBytes(rest), 1);
      continue;
    }
    at += word;
    if (std::exchange(first, false) && !IsWord(rest.substr(0, word), "prepare")) return 0;
    if (IsWord(rest.substr(0, word), "as")) return at;
  }
  return 0;
}

/// `context`: what else tells it from other statements.
StatementIdentity IdentityOfText(const std::string& text, bool has_plan, std::string context) {
  std::optional<std::string> normal;
  if (has_plan && text.size() <= kNormalizedBytesMax) {
    const std::size_t body = PreparedBodyOffset(text);
    if (SqlResult<std::string> rest = NormalizeStatement(text.substr(body)))
      normal = std::move(rest->insert(0, text, 0, body));
  }
  std::string_view shown = normal ? std::string_view(*normal) : std::string_view(text);
  if (has_plan && !normal) shown = shown.substr(0, shown.find_first_of("'$"));
  shown = Trimmed(shown);
  context += normal ? CanonicalStatement(shown) : std::string(shown.substr(0, kNormalizedBytesMax));
  shown = utf8::Prefix(shown, StatementTable::kTextBytesMax);
  return {.id = std::max<std::uint64_t>(XXH3_64bits(context.data(), context.size()), 1),
          .text = std::string(normal ? shown : WithoutPassword(shown))};
}

}  // namespace

runtime::Task<void> IdentifyStatement(SessionState* session, const Statement* statement) {
  std::string context;
  const bool has_plan = statement->plans != nullptr;
  for (const auto& [table, needed] : statement->uses) PutVarint(context, table);
  for (const Column& column : statement->columns) PutVarint(context, column.type);
  if (statement->text.size() < kLargeStatementBytes.value()) {
    statement->identity = IdentityOfText(statement->text, has_plan, std::move(context));
    co_return;
  }
  auto identify = [text = statement->text.substr(0, kNormalizedBytesMax + 1), has_plan,
                   context]() -> SqlResult<StatementIdentity> {
    return IdentityOfText(text, has_plan, context);
  };
  const SqlResult<StatementIdentity> identity =
      co_await session->database.offloader->Run(std::move(identify));
  statement->identity = identity.value_or(StatementIdentity{.id = 1});
}

bool StatementTracker::Begin(SessionState& session, const Statement& statement, bool top_level) {
  if (!HasStatStatements(*session.catalog)) return false;
  const std::string& level = session.settings.Get("pg_stat_statements.track");
  if (level == "none" || (level == "top" && !top_level)) return false;
  // The prepared statement counts in place of these.
  const auto kind = statement.node()->node_case;
  if (kind == COT_NODE(PREPARE_STMT) || kind == COT_NODE(EXECUTE_STMT) ||
      kind == COT_NODE(DEALLOCATE_STMT)) {
    return false;
  }
  if (statement.plans == nullptr && !session.settings.IsOn("pg_stat_statements.track_utility"))
    return false;
  session_ = &session;
  statement_ = &statement;
  top_level_ = top_level;
  return true;
}

Instant StatementTracker::Now() const { return session_->database.world().BootNow(); }

void StatementTracker::BeginPlanning() {
  if (session_ != nullptr) planning_began_ = Now();
}

void StatementTracker::EndPlanning() {
  if (session_ == nullptr) return;
  const Duration took = Now() - planning_began_;
  elapsed_ -= took;
  if (session_->settings.IsOn("pg_stat_statements.track_planning"))
    Record(/*planning=*/true, took, /*rows=*/0);
}

void StatementTracker::Finish(std::uint64_t rows) {
  if (session_ != nullptr && !resumed_) Record(/*planning=*/false, elapsed_, rows);
  session_ = nullptr;
}

void StatementTracker::Record(bool planning, Duration took, std::uint64_t rows) {
  if (statement_->identity.id == 0) return;
  const ActorPtr actor = CurrentActor(*session_);
  session_->database.monitor().statements().Record(
      {.database = session_->start.database,
       .user = actor->name,
       .role = actor->id,
       .query = statement_->identity.id,
       .top_level = top_level_,
       .text = statement_->identity.text,
       .planning = planning,
       .ms = std::chrono::duration<double, std::milli>(std::max(took, Duration())).count(),
       .rows = rows});
}

}  // namespace coterie::sql
