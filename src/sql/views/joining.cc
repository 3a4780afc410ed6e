#include "sql/views/joining.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/knob.h"
#include "service/views/rows.h"
#include "sql/catalog/layout.h"
#include "sql/mutants.h"

namespace coterie::sql {

using runtime::Task;

namespace {
/// Most rows are referred to by few: who has more is asked for them alone.
constexpr Knob kReferringAtFirst("views.first_referring", 16);
constexpr std::size_t kPairedInTurn = 500;

std::vector<Oid> TypesOfColumns(const view::Definition& table) {
  std::vector<Oid> types;
  for (const view::Column& column : table.columns()) types.push_back(column.type());
  return types;
}

Result<Row> KeptRow(const std::vector<Oid>& types, const std::string& bytes) {
  Row row(types.size());
  if (!DecodeValues(types, bytes, row)) return Fail(ErrorCode::kCorruptState, "a row of a join");
  return row;
}

/// Rows that refer to the one at a place are behind that and this, by their own keys.
constexpr char kRefers = '/';
txn::ScanPart ReferringTo(const std::string& place) {
  return {.begin = place + kRefers, .end = place + static_cast<char>(kRefers + 1)};
}
}  // namespace

Joining::Joining(ViewQuery& query, const view::Definition& definition,
                 std::unique_ptr<node::OpenTransaction> kept)
    : query_(query),
      join_(*query.select().join),
      kept_(std::move(kept)),
      first_types_(TypesOfColumns(definition)),
      second_types_(TypesOfColumns(definition.joined())) {}

std::string Joining::PlaceOf(const Row& row, bool joined) {
  Row values;
  if (joined) {
    for (const std::size_t column : join_.key) values.push_back(row[column]);
  } else if (!query_.Compute(join_.refers, row, &values)) {
    return "";
  }
  std::string key;
  for (std::size_t i = 0; i < values.size(); ++i) {
    if (values[i].is_null()) return "";
    AppendKey(join_.types[i], values[i], false, key);
  }
  return node::view_rows::Joined(key);
}

Task<Status> Joining::Prepare(std::span<const RowChange> next, Instant deadline) {
  std::set<std::string> unknown, changing;
  for (const RowChange& change : next) {
    for (const std::optional<Row>* const row : {&change.before, &change.after}) {
      const std::string place = *row ? PlaceOf(**row, change.joined) : "";
      if (place.empty()) continue;
      if (!seconds_.contains(place)) unknown.insert(place);
      if (change.joined) changing.insert(place);
    }
  }
  kept_->SetDeadline(deadline);
  if (!unknown.empty()) {
    std::vector<std::string> places(unknown.begin(), unknown.end());
    COT_CO_ASSIGN(const auto found, co_await kept_->GetMany(places));
    for (std::size_t i = 0; i < places.size(); ++i) {
      std::optional<Row>& row = seconds_[places[i]];
      if (!found[i]) continue;
      COT_CO_ASSIGN(row, KeptRow(second_types_, *found[i]));
    }
  }
  referring_.clear();
  if (changing.empty()) co_return Ok();
  std::vector<txn::ScanPart> parts;
  for (const std::string& place : changing) {
    parts.emplace_back(ReferringTo(place)).limit =
        static_cast<std::uint32_t>(kReferringAtFirst.value());
  }
  COT_CO_ASSIGN(auto pages, co_await kept_->ScanMany(std::move(parts)));
  auto page = pages.begin();
  for (const std::string& place : changing) referring_[place] = std::move(*page++);
  co_return Ok();
}

std::optional<Row> Joining::Pair(Row first, const std::optional<Row>& second) const {
  if (!second && !join_.outer) return std::nullopt;
  const auto place = static_cast<std::size_t>(join_.first_place);
  first.resize(place + second_types_.size() + 1);
  if (!second) return first;
  std::ranges::copy(*second, first.begin() + join_.first_place);
  first.back() = Datum::Text("");  // in the place of its key, which is the row's marker
  return first;
}

std::optional<Row> Joining::ApplyFirst(const std::string& key, const std::optional<Row>& row,
                                       bool comes) {
  if (!row) return std::nullopt;
  const std::string place = PlaceOf(*row, /*joined=*/false);
  if (place.empty()) return Pair(*row, std::nullopt);
  std::optional<std::string>& kept = written_[place + kRefers + key];
  kept = comes ? std::optional(EncodeValues(first_types_, *row)) : std::nullopt;
  return Pair(*row, seconds_.at(place));
}

Task<Status> Joining::ApplySecond(std::string place, const std::optional<Row>* row,
                                  std::vector<RowChange>* out) {
  const std::optional<Row> before = std::exchange(seconds_.at(place), *row);
  written_[place] = *row ? std::optional(EncodeValues(second_types_, **row)) : std::nullopt;
  txn::ScanPart part = ReferringTo(place);
  const std::size_t behind = part.begin.size();
  std::map<std::string, std::string> all;
  auto changed = written_.lower_bound(part.begin);
  for (txn::ScanPage page = referring_.at(place);;) {
    for (txn::Item& item : page.items) all[item.key()] = std::move(*item.mutable_value());
    if (all.size() > kReferringMax) {
      co_return Fail(ErrorCode::kTooLarge, "More than " + std::to_string(kReferringMax) +
                                               " rows of the view's join refer to one row.");
    }
    if (page.next.empty()) break;
    part.begin = std::move(page.next);
    COT_CO_ASSIGN(page, co_await kept_->ScanSome(part));
  }
  for (; changed != written_.end() && changed->first < part.end; ++changed) {
    if (COT_SQL_MUTANT(kJoinsOnlyKept)) break;
    all.erase(changed->first);
    if (changed->second) all.emplace(changed->first, *changed->second);
  }
  for (const auto& [key, bytes] : all) {
    COT_CO_ASSIGN(const Row first, KeptRow(first_types_, bytes));
    out->push_back(
        {.key = key.substr(behind), .before = Pair(first, before), .after = Pair(first, *row)});
    if (out->size() % kPairedInTurn == 0) co_await query_.Rest();
  }
  co_return Ok();
}

Task<Result<std::vector<RowChange>>> Joining::Apply(const RowChange* change) {
  std::vector<RowChange> out;
  if (change->joined) {
    // Its key is the same before and after: where that changes, one row goes and another comes.
    std::string place = PlaceOf(change->after ? *change->after : *change->before, true);
    if (!place.empty()) COT_CO_TRY(co_await ApplySecond(std::move(place), &change->after, &out));
    co_return out;
  }
  RowChange& paired = out.emplace_back(RowChange{.key = change->key});
  paired.before = ApplyFirst(change->key, change->before, /*comes=*/false);
  paired.after = ApplyFirst(change->key, change->after, /*comes=*/true);
  co_return out;
}

Status Joining::Write(node::RangeTransaction& transaction) const {
  for (const auto& [key, value] : written_) {
    COT_TRY(value ? transaction.Put(key, *value) : transaction.Remove(key));
  }
  return Ok();
}

}  // namespace coterie::sql
