// What min, max and (array_agg(x ORDER BY y))[n] choose from: each value that a group has, in their
// order, with how many there are.

#include <algorithm>
#include <deque>
#include <iterator>
#include <numeric>

#include "base/knob.h"
#include "base/prefix_end.h"
#include "service/views/rows.h"
#include "sql/catalog/layout.h"
#include "sql/views/folding.h"

namespace coterie::sql {

using runtime::Task;
using Kind = KeptAggregate::Kind;

namespace {

constexpr Knob kAskedAtOnce("views.chosen_keys", 1000);

/// All of each part, or as much as its limit says.
Task<Result<std::vector<std::vector<txn::Item>>>> ScanAll(GroupStore* store,
                                                          std::vector<txn::ScanPart> parts) {
  std::vector<std::vector<txn::Item>> out(parts.size());
  std::deque<std::size_t> unread(parts.size());
  std::iota(unread.begin(), unread.end(), 0);
  while (!unread.empty()) {
    const std::size_t count = std::min(unread.size(), kAskedAtOnce.value());
    std::vector<txn::ScanPart> asked;
    for (std::size_t n = 0; n < count; ++n) asked.push_back(parts[unread[n]]);
    COT_CO_ASSIGN(std::vector<txn::ScanPage> pages, co_await store->ScanMany(std::move(asked)));
    for (txn::ScanPage& page : pages) {
      const std::size_t place = unread.front();
      unread.pop_front();
      txn::ScanPart& part = parts[place];
      const auto found = static_cast<std::uint32_t>(page.items.size());
      std::ranges::move(page.items, std::back_inserter(out[place]));
      if (page.next.empty() || (part.limit != 0 && found >= part.limit)) continue;
      part.begin = std::move(page.next);
      if (part.limit != 0) part.limit -= found;
      unread.push_back(place);
    }
  }
  co_return out;
}

}  // namespace

std::vector<Folding::Listed> Folding::EntriesOf(const Some& some) const {
  std::vector<Listed> out;
  for (const auto* const one : some) {
    for (std::size_t i = 0; i < select_.aggregates.size(); ++i) {
      const std::string begin = node::view_rows::Ordered(one->first, i);
      for (const auto& [place, entry] : one->second.deltas[i].entries) {
        if (entry.count != 0) out.push_back({begin + place, &entry, select_.aggregates[i].type()});
      }
    }
  }
  return out;
}

Task<Status> Folding::WriteEntries(GroupStore* store, const std::vector<Listed>* entries,
                                   std::span<const std::optional<std::string>> before) const {
  for (std::size_t i = 0; i < entries->size(); ++i) {
    const auto& [key, entry, type] = (*entries)[i];
    const Oid types[] = {type_oid::kInt8, type};
    Datum values[2] = {Datum(std::int64_t{0}), Datum()};
    if (before[i] && !DecodeValues(types, *before[i], values)) {
      co_return Fail(ErrorCode::kCorruptState, "a value of a view");
    }
    const std::int64_t count = values[0].integer() + entry->count;
    values[0] = Datum(count);
    values[1] = entry->value;
    COT_CO_TRY(count == 0 ? store->Remove(key) : store->Put(key, EncodeValues(types, values)));
    if (i % kAskedAtOnce.value() == kAskedAtOnce.value() - 1) co_await query_.Rest();
  }
  co_return Ok();
}

Extent Folding::ExtentOf(const std::string& begin, const Delta& delta) const {
  const auto known = known_.find(begin);
  Extent extent = known != known_.end() ? known->second : Extent{begin, PrefixEnd(begin)};
  for (const auto& [place, entry] : delta.entries) {
    if (entry.count <= 0) continue;
    extent.begin = std::min(extent.begin, begin + place);
    extent.end = std::max(extent.end, begin + place + '\0');
  }
  return extent;
}

Task<Result<std::vector<std::vector<Row>>>> Folding::ReadFirst(GroupStore* store,
                                                               const Some* some) {
  std::vector<std::vector<Row>> out(some->size(), std::vector<Row>(select_.aggregates.size()));
  struct Place {
    const KeptAggregate* kept;
    Row* row;
    Extents::iterator extent;
  };
  std::vector<Place> places;
  std::vector<txn::ScanPart> parts;
  for (std::size_t n = 0; n < some->size(); ++n) {
    for (std::size_t i = 0; i < select_.aggregates.size(); ++i) {
      const KeptAggregate& kept = select_.aggregates[i];
      if (kept.kind != Kind::kFirst) continue;
      const std::string begin = node::view_rows::Ordered((*some)[n]->first, i);
      const Extent extent = ExtentOf(begin, (*some)[n]->second.deltas[i]);
      places.push_back({&kept, &out[n][i], extents_.insert_or_assign(begin, extent).first});
      parts.push_back(
          {.begin = extent.begin, .end = extent.end, .limit = grows_ ? 0 : kept.wanted});
    }
  }
  COT_CO_ASSIGN(const auto found, co_await ScanAll(store, std::move(parts)));
  for (std::size_t p = 0; p < places.size(); ++p) {
    COT_CO_TRY(TakeFirst(*store, *places[p].kept, found[p], places[p].row));
    auto& [begin, extent] = *places[p].extent;
    const bool all = grows_ || found[p].size() < places[p].kept->wanted;
    if (found[p].empty()) {
      extent = {PrefixEnd(begin), begin};
    } else {
      extent.begin = found[p].front().key();
      if (all) extent.end = found[p].back().key() + '\0';
    }
  }
  co_return out;
}

Status Folding::TakeFirst(GroupStore& store, const KeptAggregate& kept,
                          const std::vector<txn::Item>& found, Row* row) const {
  for (const txn::Item& item : found) {
    if (row->size() >= kept.wanted) {
      if (grows_) COT_TRY(store.Remove(item.key()));  // it never will be among the first
      continue;
    }
    const Oid types[] = {type_oid::kInt8, kept.type()};
    Datum values[2];
    const auto read = DecodeValues(types, item.value(), values);
    if (!read) return Fail(ErrorCode::kCorruptState, "a value of a view");
    for (std::int64_t i = values[0].integer(); i > 0 && row->size() < kept.wanted; --i) {
      row->push_back(values[1]);
    }
  }
  return Ok();
}

}  // namespace coterie::sql
