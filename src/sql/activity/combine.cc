#include "sql/activity/combine.h"

#include <algorithm>
#include <functional>
#include <map>
#include <string_view>
#include <tuple>
#include <utility>

#include "sql/state/activity/statement_table.h"

namespace coterie::sql {

namespace {

using google::protobuf::RepeatedField;
using google::protobuf::RepeatedPtrField;

void AddInto(const RepeatedField<std::uint64_t>& more, RepeatedField<std::uint64_t>& sum) {
  if (sum.size() < more.size()) sum.Resize(more.size(), 0);
  for (int i = 0; i < more.size(); ++i) sum[i] += more[i];
}

void AddInto(const activity::DatabaseUsage& more, activity::DatabaseUsage& sum) {
  AddInto(more.counters(), *sum.mutable_counters());
  sum.set_sessions(sum.sessions() + more.sessions());
  sum.set_reset(std::min(sum.reset(), more.reset()));
}

void AddInto(const activity::RelationUsage& more, activity::RelationUsage& sum) {
  AddInto(more.counters(), *sum.mutable_counters());
  sum.set_analyzed(std::max(sum.analyzed(), more.analyzed()));
  sum.set_auto_analyzed(std::max(sum.auto_analyzed(), more.auto_analyzed()));
}

/// The newer record counts, and the changes that came after its sample.
void AddInto(activity::RowEstimate more, activity::RowEstimate& sum) {
  if (std::pair(more.sampled_ns(), more.revision()) > std::pair(sum.sampled_ns(), sum.revision()))
    std::swap(more, sum);
  if (more.unreported_ns() <= sum.sampled_ns()) return;
  sum.set_unreported_rows(sum.unreported_rows() + more.unreported_rows());
  sum.set_unreported_changed(sum.unreported_changed() + more.unreported_changed());
  sum.set_unreported_ns(std::max(sum.unreported_ns(), more.unreported_ns()));
}

/// Chan's formula for the variance of two samples.
void AddInto(const activity::Timing& more, activity::Timing& sum) {
  if (more.count() == 0) return;
  if (sum.count() == 0) return sum.CopyFrom(more);
  const auto n = static_cast<double>(sum.count());
  const auto m = static_cast<double>(more.count());
  const double apart = (sum.total() / n) - (more.total() / m);
  sum.set_squares(sum.squares() + more.squares() + (apart * apart * n * m / (n + m)));
  sum.set_count(sum.count() + more.count());
  sum.set_total(sum.total() + more.total());
  sum.set_min(std::min(sum.min(), more.min()));
  sum.set_max(std::max(sum.max(), more.max()));
}

void AddInto(const activity::Statement& more, activity::Statement& sum) {
  AddInto(more.planning(), *sum.mutable_planning());
  AddInto(more.execution(), *sum.mutable_execution());
  sum.set_rows(sum.rows() + more.rows());
}

template <class Entry, class KeyOfEntry>
void CombineByKey(RepeatedPtrField<Entry>& part, RepeatedPtrField<Entry>& all, KeyOfEntry key_of) {
  if (all.empty()) return all.Swap(&part);
  if (part.empty()) return;
  std::map<decltype(key_of(all[0])), Entry*> known;
  for (Entry& entry : all) known.emplace(key_of(entry), &entry);
  for (Entry& entry : part) {
    if (const auto found = known.find(key_of(entry)); found != known.end()) {
      AddInto(entry, *found->second);
    } else {
      all.Add(std::move(entry));
    }
  }
}

/// Whether any had to go.
bool TrimStatements(RepeatedPtrField<activity::Statement>& statements) {
  std::sort(statements.pointer_begin(), statements.pointer_end(), [](const auto* a, const auto* b) {
    return std::pair(a->execution().count(), a->query()) >
           std::pair(b->execution().count(), b->query());
  });
  const auto entries_max = static_cast<int>(StatementTable::kEntriesMax.value());
  int kept = 0;
  for (std::size_t bytes = 0; kept < std::min(statements.size(), entries_max) &&
                              bytes <= StatementTable::kAllTextBytesMax;) {
    bytes += statements[kept++].text().size();
  }
  const int dropped = statements.size() - kept;
  statements.DeleteSubrange(kept, dropped);
  return dropped > 0;
}

}  // namespace

void CombineReports(activity::Report part, activity::Report* all) {
  for (activity::Session& session : *part.mutable_sessions())
    all->mutable_sessions()->Add(std::move(session));
  CombineByKey(*part.mutable_databases(), *all->mutable_databases(),
               [](const activity::DatabaseUsage& one) { return std::string_view(one.name()); });
  CombineByKey(*part.mutable_relations(), *all->mutable_relations(),
               [](const activity::RelationUsage& one) { return one.relation(); });
  CombineByKey(*part.mutable_estimates(), *all->mutable_estimates(),
               [](const activity::RowEstimate& one) { return one.storage(); });
  CombineByKey(*part.mutable_statements(), *all->mutable_statements(),
               [](const activity::Statement& one) {
                 return std::tuple(one.query(), one.role(), one.top_level(),
                                   std::string_view(one.user()), std::string_view(one.database()));
               });
  const bool trimmed = TrimStatements(*all->mutable_statements());
  all->set_evictions(all->evictions() + part.evictions() + (trimmed ? 1 : 0));
  // A node that has restarted has a later time than the counts of the others.
  if (part.statements_reset() != 0 &&
      (all->statements_reset() == 0 || part.statements_reset() < all->statements_reset())) {
    all->set_statements_reset(part.statements_reset());
  }
  all->set_signalled(all->signalled() || part.signalled());
  all->mutable_gaps()->MergeFrom(part.gaps());
}

}  // namespace coterie::sql
