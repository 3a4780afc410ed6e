#include "sql/state/activity/statement_table.h"

#include <xxhash.h>

#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

#include "coterie/activity.pb.h"
#include "runtime/memory_budget.h"
#include "sql/catalog/catalog.h"
#include "sql/types/extensions/extension.h"

namespace coterie::sql {

namespace {

std::vector<std::uint64_t> SortedStatementKeys(const auto& entries) {
  const auto unsorted = std::views::keys(entries);
  std::vector<std::uint64_t> keys(unsorted.begin(), unsorted.end());
  std::ranges::sort(keys);
  return keys;
}

}  // namespace

void StatementTable::Timing::Add(double ms) {
  const double mean_before = count == 0 ? ms : total / static_cast<double>(count);
  min = count == 0 ? ms : std::min(min, ms);
  max = std::max(max, ms);
  total += ms;
  ++count;
  squares += (ms - mean_before) * (ms - (total / static_cast<double>(count)));
}

void StatementTable::Record(const Call& call) {
  const std::uint64_t seed =
      call.query + (std::uint64_t{call.role} << 1U) + (call.top_level ? 1 : 0);
  const std::uint64_t key =
      XXH3_64bits_withSeed(call.user.data(), call.user.size(),
                           XXH3_64bits_withSeed(call.database.data(), call.database.size(), seed));
  auto found = entries_.find(key);
  if (found == entries_.end()) {
    while (entries_.size() >= kEntriesMax.value() || text_bytes_ > kAllTextBytesMax) Evict();
    found = entries_
                .emplace(key, Entry{.database = std::string(call.database),
                                    .user = std::string(call.user),
                                    .role = call.role,
                                    .query = call.query,
                                    .top_level = call.top_level,
                                    .text = std::string(call.text)})
                .first;
    text_bytes_ += call.text.size();
    Charge();
  }
  Entry& entry = found->second;
  (call.planning ? entry.planning : entry.execution).Add(call.ms);
  entry.rows += call.rows;
  entry.usage += 1;
}

void StatementTable::Evict() {
  constexpr double kKeptUsage = 0.99;
  std::vector<std::pair<double, std::uint64_t>> by_usage;
  by_usage.reserve(entries_.size());
  for (const std::uint64_t key : SortedStatementKeys(entries_))
    by_usage.emplace_back(entries_.at(key).usage *= kKeptUsage, key);
  const auto kept = by_usage.begin() + static_cast<std::ptrdiff_t>((by_usage.size() + 19) / 20);
  std::ranges::nth_element(by_usage, kept);
  for (auto one = by_usage.begin(); one != kept; ++one) entries_.erase(one->second);
  ++evictions_;
  Recount();
}

void StatementTable::Recount() {
  text_bytes_ = 0;
  for (const std::uint64_t key : SortedStatementKeys(entries_))
    text_bytes_ += entries_.at(key).text.size();
  Charge();
}

void StatementTable::Charge() {
  charge_ = world_.memory().Charge(runtime::MemoryConsumer::kCatalogs,
                                   text_bytes_ + (entries_.size() * sizeof(Entry)));
}

void StatementTable::Reset(const activity::ResetStatements& which, std::int64_t now) {
  std::erase_if(entries_, [&which](const auto& one) {
    const Entry& entry = one.second;
    return (!which.has_user() || which.user() == entry.user) &&
           (!which.has_database() || which.database() == entry.database) &&
           (!which.has_query() || which.query() == entry.query);
  });
  Recount();
  if (which.has_user() || which.has_database() || which.has_query()) return;
  evictions_ = 0;
  reset_ = now;
}

void StatementTable::AddTo(activity::Report* report, bool texts) const {
  const auto copy = [](const Timing& from, activity::Timing* to) {
    to->set_count(from.count);
    to->set_total(from.total);
    to->set_min(from.min);
    to->set_max(from.max);
    to->set_squares(from.squares);
  };
  for (const std::uint64_t key : SortedStatementKeys(entries_)) {
    const Entry& entry = entries_.at(key);
    activity::Statement& out = *report->add_statements();
    out.set_database(entry.database);
    out.set_user(entry.user);
    out.set_role(entry.role);
    out.set_query(entry.query);
    out.set_top_level(entry.top_level);
    if (texts) out.set_text(entry.text);
    copy(entry.planning, out.mutable_planning());
    copy(entry.execution, out.mutable_execution());
    out.set_rows(entry.rows);
  }
  report->set_evictions(evictions_);
  report->set_statements_reset(reset_);
}

bool HasStatStatements(const Catalog& catalog) {
  return catalog.FindFunction(kStatStatementsOids) != nullptr;
}

}  // namespace coterie::sql
