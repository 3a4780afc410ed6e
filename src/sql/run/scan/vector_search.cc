#include "sql/run/scan/vector_search.h"

#include <algorithm>

#include "base/prefix_end.h"
#include "base/text.h"
#include "sql/catalog/layout.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"
#include "sql/types/inverted/operator_classes.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Half the entries of the first request. Both settings give 600 by default.
std::size_t SearchWidthOf(const SessionState& session, const catalog::Index& index) {
  const auto setting = [&session](std::string_view name) {
    return text::ParseUnsigned(session.settings.Get(name)).value_or(1);
  };
  return index.method() == method_oid::kHnsw ? 15 * setting("hnsw.ef_search")
                                             : 150 * (3 + setting("ivfflat.probes"));
}

}  // namespace

VectorSearch::VectorSearch(Execution& execution, const catalog::Index& index, VectorMetric metric,
                           std::vector<float> query)
    : x_(execution),
      storage_(index.storage()),
      keys_(storage_),
      width_(SearchWidthOf(execution.session, index)),
      scorer_(metric, std::move(query)),
      memory_(execution) {}

void VectorSearch::Rank(VectorIndexes::PartitionsPtr partitions) {
  partitions_ = std::move(partitions);
  ranked_.clear();
  for (const VectorPartition& one : partitions_->all)
    ranked_.emplace_back(scorer_.RankOf(*one.centroid), &one);
  std::ranges::sort(ranked_);
  // An entry is in the partition of the nearest centroid, so those come first. Further out, the
  // centroid of a wide partition is much nearer than its entries, whose mean distance says more.
  auto rest = ranked_.begin();
  for (std::size_t entries = 0; entries < 2 * width_ && rest != ranked_.end(); ++rest)
    entries += rest->second->size;
  if (scorer_.metric() != VectorMetric::kNegativeInnerProduct) {
    for (auto& [rank, partition] : std::span(rest, ranked_.end())) rank += partition->spread;
    std::sort(rest, ranked_.end());
  }
  next_ = 0;
}

void VectorSearch::TakePartitions(std::size_t entries, std::vector<txn::ScanPart>* parts) {
  for (std::size_t taken = 0; taken < entries && next_ <= ranked_.size(); ++next_) {
    const bool is_last = next_ == ranked_.size();
    // Rows without a distance may be many, and are needed only after all others.
    if (is_last && (taken > 0 || !begun_ || !candidates_.empty())) break;
    const std::uint32_t id = is_last ? kUnorderedPartition : ranked_[next_].second->id;
    parts->push_back({.begin = keys_.Entries(id), .end = keys_.Entries(id + 1)});
    if (!is_last) taken += std::max<std::size_t>(ranked_[next_].second->size, 1);
  }
}

SqlStatus VectorSearch::AddItem(const txn::Item& item) {
  static const std::size_t kind_at = StorageKey(0).size();
  static const std::size_t id_at = VectorKeys(0).Entries(0).size();
  const std::string_view key = item.key();
  PendingRecord entry{.id = {}, .adds = true};
  if (key[kind_at] == 'v') {
    COT_ASSIGN(stamp_, DecodeVectorNumber(item.value()));
    return {};
  }
  if (key[kind_at] == 'p') {
    has_pending_ = true;
    COT_ASSIGN(entry, DecodePending(key.substr(kind_at + 1), item.value()));
  } else if (key.size() > id_at && !item.value().empty()) {
    entry.id = key.substr(id_at);
    entry.code = std::string_view(item.value()).substr(1);
  }
  ++read_;
  const bool is_early = key[kind_at] == 'p' || early_.contains(key.substr(0, id_at));
  if (!entry.adds || entry.id.empty()) return {};
  COT_TRY(memory_.Take(sizeof(Candidate) + entry.id.size()));
  candidates_.push_back({.bound = scorer_.LowerBoundOf(entry.code),
                         .round = is_early ? 0 : round_,
                         .row_key = std::string(RowKeyOfVectorId(entry.id))});
  std::push_heap(candidates_.begin(), candidates_.end());
  return {};
}

Task<SqlStatus> VectorSearch::ReadRound(std::vector<txn::ScanPart> parts) {
  constexpr std::ptrdiff_t kPartsAtOnce = 16;
  ++round_;
  given_of_round_ = 0;
  while (!parts.empty()) {
    const auto first = parts.end() - std::min(kPartsAtOnce, std::ssize(parts));
    std::vector<txn::ScanPart> asked(first, parts.end());
    parts.erase(first, parts.end());
    COT_CO_ASSIGN(std::vector<txn::ScanPage> pages, co_await x_.work.ScanMany(asked, &x_.snapshot));
    for (std::size_t i = 0; i < pages.size(); ++i) {
      for (const txn::Item& item : pages[i].items) COT_CO_TRY(AddItem(item));
      if (!pages[i].next.empty())
        parts.push_back({.begin = std::move(pages[i].next), .end = std::move(asked[i].end)});
      if (x_.Count(pages[i].items.size() / 4)) COT_CO_TRY(co_await x_.Rest());
    }
  }
  co_return SqlStatus();
}

// The first round reads the nearest partitions that are cached together with the stamp, which says
// whether they are those of the snapshot. Only its farther half counts as late, so one round is
// often enough.
Task<SqlStatus> VectorSearch::Begin() {
  VectorIndexes& indexes = x_.session.database.vector_indexes();
  Rank(indexes.Cached(storage_));
  std::vector<txn::ScanPart> parts{{.begin = keys_.Pending(), .end = PrefixEnd(keys_.Pending())},
                                   {.begin = keys_.Stamp(), .end = keys_.Stamp() + '\0'}};
  TakePartitions(width_, &parts);
  for (const txn::ScanPart& part : parts) early_.insert(part.begin);
  TakePartitions(width_, &parts);
  std::set<std::uint32_t> read;
  for (const auto& [rank, partition] : std::span(ranked_).first(next_)) read.insert(partition->id);
  COT_CO_TRY(co_await ReadRound(std::move(parts)));
  // The writer may have failed before it could start the job.
  if (has_pending_) indexes.Wake(storage_);
  if (stamp_ != partitions_->next_id) {
    COT_CO_ASSIGN(auto partitions, co_await indexes.Load(&x_.work, &x_.snapshot, storage_));
    Rank(std::move(partitions));
    std::erase_if(ranked_, [&read](const auto& one) { return read.contains(one.second->id); });
    rounds_min_ = 3;
  }
  begun_ = true;
  co_return SqlStatus();
}

bool VectorSearch::IsSettled(std::size_t count) {
  // By default, the last round may have one row in 40.
  const std::size_t rows_for_each_late_one = std::max<std::size_t>(width_ / 15, 10);
  if (next_ >= ranked_.size() && !candidates_.empty()) return true;
  if (round_ < rounds_min_ || candidates_.size() < count) return false;
  std::size_t late = given_of_round_;
  auto end = candidates_.end();
  for (std::size_t i = 0; i < count; ++i) {
    if (candidates_.front().round == round_) ++late;
    std::pop_heap(candidates_.begin(), end--);
  }
  while (end != candidates_.end()) std::push_heap(candidates_.begin(), ++end);
  return late * rows_for_each_late_one <= given_ + count;
}

Task<SqlResult<std::vector<std::string>>> VectorSearch::Next(std::size_t count) {
  if (!begun_) COT_CO_TRY(co_await Begin());
  while (next_ <= ranked_.size() && !IsSettled(count)) {
    std::vector<txn::ScanPart> parts;
    TakePartitions(std::max({width_, 8 * (given_ + count), static_cast<std::size_t>(read_ / 2)}),
                   &parts);
    COT_CO_TRY(co_await ReadRound(std::move(parts)));
  }
  std::vector<std::string> keys;
  while (keys.size() < count && !candidates_.empty()) {
    std::pop_heap(candidates_.begin(), candidates_.end());
    if (candidates_.back().round == round_) ++given_of_round_;
    keys.push_back(std::move(candidates_.back().row_key));
    candidates_.pop_back();
  }
  given_ += keys.size();
  co_return keys;
}

}  // namespace coterie::sql
