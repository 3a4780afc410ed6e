#include "door/postgres/records.h"

#include <algorithm>
#include <string>

#include "base/utf8.h"
#include "runtime/waits.h"
#include "sql/types/texts.h"

namespace coterie::door::postgres {

constexpr std::string_view kDoor = "postgres";
constexpr std::size_t kTextBytesMax = 1024;  // kept of a slow statement
constexpr std::size_t kVerbBytesMax = 8;

namespace {

/// What operators may see of a statement: CREATE USER and its like end before the password.
std::string_view Shown(std::string_view text) {
  constexpr std::string_view kPassword = "password";
  text = utf8::Prefix(text, kTextBytesMax);
  const std::string lower = sql::ToLower(text);
  const std::size_t at = lower.find(kPassword);
  const bool sets = lower.contains("create") || lower.contains("alter");
  return sets && at != lower.npos ? text.substr(0, at + kPassword.size()) : text;
}

}  // namespace

void Records::Done(const Statement& statement, std::string_view tag, const runtime::Waits& waits) {
  const std::string_view word = tag.substr(0, tag.find(' '));
  const auto found = std::ranges::find(kWords, word);
  const std::size_t i = std::min<std::size_t>(found - kWords.begin(), kWords.size() - 1);
  if (durations_[i] == nullptr) {
    durations_[i] = &world_.metrics().histogram(Metric::kRequestDuration, {kDoor, kWords[i]});
  }
  durations_[i]->Observe(runtime::LatencyOf(waits, statement.begun, world_.Now()));
  NoteSlow(statement, "OK", waits);
}

void Records::Failed(const Statement& statement, std::string_view state,
                     const runtime::Waits& waits) {
  world_.metrics().counter(Metric::kRequestErrors, {kDoor, state}).Add();
  NoteSlow(statement, state, waits);
}

void Records::NoteSlow(const Statement& statement, std::string_view outcome,
                       const runtime::Waits& waits) {
  const Duration took = runtime::LatencyOf(waits, statement.begun, world_.Now());
  if (!world_.slow().IsSlow(took) || statement.text.empty()) return;
  runtime::SlowOperation slow{.door = std::string(kDoor)};
  const std::string start = sql::ToLower(statement.text.substr(0, kVerbBytesMax));
  const auto starts = [&start](std::string_view word) {
    return start.starts_with(sql::ToLower(word));
  };
  slow.verb = *std::find_if(kWords.begin(), kWords.end() - 1, starts);
  slow.words = {std::string(Shown(statement.text))};
  slow.took = took;
  slow.waits = waits;
  slow.outcome = outcome;
  slow.client = statement.client;
  world_.slow().Note(std::move(slow));
}

}  // namespace coterie::door::postgres
