#include "sql/views/folding.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "base/knob.h"
#include "service/views/rows.h"
#include "sql/catalog/layout.h"
#include "sql/types/json.h"
#include "sql/types/json_value.h"

namespace coterie::sql {

using node::view_rows::PlaceOfKey;
using runtime::Task;
using Kind = KeptAggregate::Kind;

namespace {

constexpr Knob kGroupsAtOnce("views.groups", 500);
constexpr Knob kAskedAtOnce("views.folded_keys", 1000);
/// Of what a group, or the order of values, is known by.
constexpr std::size_t kKeyBytesMax = 4096;

std::string ObjectOf(const std::vector<Column>& columns, const Row& values,
                     const TextStyle& style) {
  std::string out;
  for (std::size_t i = 0; i < columns.size(); ++i) {
    out += out.empty() ? '{' : ',';
    AppendJsonString(columns[i].name, out);
    out += ':';
    AppendJsonValue(columns[i].type, values[i], style, out);
  }
  return out + '}';
}

/// Without zeros at its end, which nobody could know whose they were once rows have gone.
Numeric Trimmed(const Numeric& value, const CallContext& context) {
  constexpr Oid kTypes[] = {type_oid::kNumeric};
  static const FunctionCall trim = *ResolveFunction("trim_scale", kTypes);
  const Datum given[] = {Datum(Pack(value))};
  return Unpack(trim.function->call(given, kTypes, context)->text());
}

using Stored = GroupStore::Values;
Task<Result<Stored>> GetAll(GroupStore* store, const std::vector<std::string>* keys) {
  Stored out;
  for (std::size_t from = 0; from < keys->size(); from += kAskedAtOnce.value()) {
    const auto begin = keys->begin() + static_cast<std::ptrdiff_t>(from);
    const std::size_t count = std::min(keys->size() - from, kAskedAtOnce.value());
    std::vector<std::string> asked(begin, begin + static_cast<std::ptrdiff_t>(count));
    COT_CO_ASSIGN(Stored found, co_await store->GetMany(std::move(asked)));
    std::ranges::move(found, std::back_inserter(out));
  }
  co_return out;
}

}  // namespace

std::optional<std::string> Folding::JsonOf(const FoldedRow& row) const {
  const TextStyle& style = query_.call().style;
  if (row.values && !*row.values) return std::nullopt;
  if (row.values) return ObjectOf(select_.columns, **row.values, style);
  // The error's message can quote a value of the sources that the view does not show.
  const std::string error =
      fmt::format("{} the SELECT fails for this group", row.values.error().state);
  return ObjectOf({{.name = "error", .type = type_oid::kText}}, {Datum(error)}, style);
}

Folding::Folding(ViewQuery& query, bool grows, const Extents& known)
    : query_(query),
      select_(query.select()),
      grows_(grows),
      known_(known),
      state_types_{type_oid::kInt8},
      wide_(static_cast<std::size_t>(select_.width)),
      given_(select_.aggregates.size()) {
  for (std::size_t i = 0; i < select_.aggregates.size(); ++i) {
    state_types_.push_back(type_oid::kInt8);
    state_types_.push_back(type_oid::kNumeric);
  }
  state_types_.push_back(type_oid::kText);
  // Without keys there is a group even of nothing.
  if (select_.grouped && select_.keys.empty()) groups_[""].deltas.resize(given_.size());
}

Folding::Match Folding::Look(const Row& row) {
  std::ranges::copy(row, wide_.begin());
  if (!query_.Compute(select_.condition, wide_, &holds_)) return Match::kFails;
  return ViewQuery::Holds(holds_) ? Match::kYes : Match::kNo;
}

bool Folding::Add(const RowChange& change) {
  if (select_.grouped) {
    // What failed then was not counted, and fails now.
    if (change.before) (void)AddTo(*change.before, -1);
    return !change.after || AddTo(*change.after, 1);
  }
  if (change.before && Look(*change.before) == Match::kYes) {
    rows_[change.key] = {.place = PlaceOfKey(change.key)};
  }
  if (!change.after) return true;
  const Match match = Look(*change.after);
  if (match != Match::kYes) return match == Match::kNo;
  if (!query_.Compute(select_.targets, wide_, &shown_)) return false;
  rows_[change.key] = {.place = PlaceOfKey(change.key), .values = shown_};
  return true;
}

Task<SqlError> Folding::Explain(const RowChange* change) {
  std::ranges::copy(*change->after, wide_.begin());
  std::vector<const std::vector<ExprPtr>*> all = {&select_.condition};
  all.push_back(select_.grouped ? &select_.keys : &select_.targets);
  for (const KeptAggregate& aggregate : select_.aggregates) {
    all.push_back(&aggregate.call.filter);
    all.push_back(&aggregate.call.arguments);
  }
  for (const std::vector<ExprPtr>* const some : all) {
    const SqlStatus done = co_await query_.Explain(some, &wide_, &shown_);
    if (!done) co_return done.error();
  }
  co_return SqlError{.state = "54000",
                     .message = "a value is infinite, or a key longer than 4096 bytes"};
}

void Folding::DropUnchanged() {
  const auto is_none = [](const Delta& delta) {
    return delta.count == 0 && delta.sum.is_zero() &&
           std::ranges::all_of(delta.entries,
                               [](const auto& one) { return one.second.count == 0; });
  };
  std::erase_if(groups_, [&](const auto& one) {
    return one.second.rows == 0 && std::ranges::all_of(one.second.deltas, is_none);
  });
}

std::vector<std::string> Folding::Touched() const {
  std::vector<std::string> keys;
  for (const auto& [key, group] : groups_) keys.push_back(key);
  if (select_.grouped) return keys;
  for (const auto& [key, row] : rows_) keys.push_back(key);
  return keys;
}

bool Folding::ComputeGiven(const KeptAggregate& aggregate, Given* given) {
  const AggregateCall& call = aggregate.call;
  given->counts = false;
  if (!query_.Compute(call.filter, wide_, &holds_)) return false;
  if (!ViewQuery::Holds(holds_)) return true;
  if (!query_.Compute(call.arguments, wide_, &given->values)) return false;
  const Row& values = given->values;
  given->counts = values.empty() || aggregate.listed || !values[0].is_null();
  if (!given->counts) return true;
  if (aggregate.kind == Kind::kSum || aggregate.kind == Kind::kMean) {
    given->number = aggregate.type() == type_oid::kNumeric ? Unpack(values[0].text())
                                                           : Numeric(values[0].integer());
    return given->number.finite();
  }
  if (aggregate.kind != Kind::kFirst) return true;
  given->place.clear();
  for (const SortKey& key : aggregate.order) {
    AppendKey(key.type, values[static_cast<std::size_t>(key.column)], key.descending, given->place);
  }
  if (aggregate.listed) {
    const Oid type = aggregate.type();
    given->place += EncodeValues({&type, 1}, {values.data(), 1});
  }
  return given->place.size() <= kKeyBytesMax;
}

bool Folding::AddTo(const Row& row, std::int64_t sign) {
  const Match match = Look(row);
  if (match != Match::kYes) return match == Match::kNo;
  if (!query_.Compute(select_.keys, wide_, &keys_)) return false;
  std::string key;
  for (std::size_t i = 0; i < keys_.size(); ++i) {
    AppendKey(select_.keys[i]->type, keys_[i], false, key);
  }
  if (key.size() > kKeyBytesMax) return false;
  for (std::size_t i = 0; i < given_.size(); ++i) {
    if (!ComputeGiven(select_.aggregates[i], &given_[i])) return false;
  }
  Group& group = groups_[std::move(key)];
  group.keys = keys_;
  group.rows += sign;
  group.deltas.resize(given_.size());
  for (std::size_t i = 0; i < given_.size(); ++i) {
    const KeptAggregate& aggregate = select_.aggregates[i];
    Given& given = given_[i];
    Delta& delta = group.deltas[i];
    if (!given.counts) continue;
    delta.count += sign;
    if (aggregate.kind == Kind::kSum || aggregate.kind == Kind::kMean) {
      delta.sum = sign > 0 ? Sum(delta.sum, given.number) : Difference(delta.sum, given.number);
    }
    if (aggregate.kind != Kind::kFirst) continue;
    const std::size_t before = delta.entries.size();
    Entry& entry = delta.entries[given.place];
    entry.value = given.values[0];
    entry.count += sign;
    if (grows_ && delta.entries.size() > aggregate.wanted)
      delta.entries.erase(--delta.entries.end());
    entries_ += delta.entries.size() - before;
  }
  return true;
}

Task<Result<std::optional<std::string>>> Folding::Write(GroupStore* store, std::string also) {
  std::optional<std::string> held;
  auto at = groups_.begin();
  do {
    Some some;
    for (; at != groups_.end() && some.size() < kGroupsAtOnce.value(); ++at) some.push_back(&*at);
    COT_CO_ASSIGN(held, co_await WriteSome(store, std::move(some), &also));
  } while (at != groups_.end());
  co_return held;
}

Task<Result<std::optional<std::string>>> Folding::WriteSome(GroupStore* store, Some some,
                                                            const std::string* also) {
  std::vector<std::string> keys = {*also};
  for (const auto* const one : some) keys.push_back(node::view_rows::Group(one->first));
  const std::vector<Listed> entries = EntriesOf(some);
  for (const Listed& one : entries) keys.push_back(one.key);
  COT_CO_ASSIGN(Stored before, co_await GetAll(store, &keys));
  const std::span known(before);
  COT_CO_TRY(co_await WriteEntries(store, &entries, known.subspan(1 + some.size())));
  COT_CO_ASSIGN(std::vector<std::vector<Row>> firsts, co_await ReadFirst(store, &some));
  std::vector<Oid> key_types;
  for (const ExprPtr& key : select_.keys) key_types.push_back(key->type);
  for (std::size_t n = 0; n < some.size(); ++n) {
    const Group& group = some[n]->second;
    COT_CO_ASSIGN(Row state, StateOf(group, known[1 + n]));
    // Equal keys may be other texts, as 1.5 and 1.50: the group's row stays where it is.
    if (state.back().is_null()) {
      state.back() = Datum(PlaceOfKey(group.keys.empty() ? "all" : KeyText(key_types, group.keys)));
    }
    FoldedRow& shown = rows_[some[n]->first] = {.place = state.back().text()};
    if (state[0].integer() == 0 && !group.keys.empty()) {
      COT_CO_TRY(store->Remove(keys[1 + n]));
      continue;
    }
    COT_CO_TRY(store->Put(keys[1 + n], EncodeValues(state_types_, state)));
    shown.values = co_await ShownOf(&group, &state, &firsts[n]);
  }
  co_return std::move(before.front());
}

Result<Row> Folding::StateOf(const Group& group, const std::optional<std::string>& before) const {
  Row state(state_types_.size());
  if (before) {
    const auto read = DecodeValues(state_types_, *before, state);
    if (!read) return Fail(ErrorCode::kCorruptState, "a group of a view");
  }
  const auto add = [](Datum& value, std::int64_t more) {
    value = Datum((value.is_null() ? 0 : value.integer()) + more);
  };
  add(state[0], group.rows);
  for (std::size_t i = 0; i < group.deltas.size(); ++i) {
    add(state[1 + 2 * i], group.deltas[i].count);
    Datum& sum = state[2 + 2 * i];
    const Numeric was = sum.is_null() ? Numeric() : Unpack(sum.text());
    sum = Datum(Pack(Trimmed(Sum(was, group.deltas[i].sum), query_.call())));
  }
  return state;
}

SqlResult<Datum> Folding::ValueOf(const KeptAggregate& aggregate, const Datum& count,
                                  const Datum& sum, const Row& first) const {
  const Oid result = aggregate.call.call.result;
  if (aggregate.kind == Kind::kCount) return count;
  if (aggregate.kind == Kind::kFirst) {
    if (!aggregate.listed) return first.empty() ? Datum() : first[0];
    if (first.empty()) return Datum();
    Array array{.element = aggregate.type(), .elements = first};
    array.dimensions.push_back({.length = static_cast<std::int32_t>(first.size())});
    return Datum(std::move(array));
  }
  if (count.integer() == 0) return Datum();
  if (aggregate.kind == Kind::kSum) {
    return Cast(sum, type_oid::kNumeric, result, -1, CastContext::kAssignment, query_.call());
  }
  COT_ASSIGN(Numeric mean, Quotient(Unpack(sum.text()), Numeric(count.integer())));
  return ToDatum(std::move(mean));
}

Task<SqlResult<std::optional<Row>>> Folding::ShownOf(const Group* group, const Row* state,
                                                     const std::vector<Row>* firsts) const {
  Row wide(static_cast<std::size_t>(select_.width));
  std::ranges::copy(group->keys, wide.begin() + select_.first_key_place);
  for (std::size_t i = 0; i < select_.aggregates.size(); ++i) {
    const KeptAggregate& aggregate = select_.aggregates[i];
    COT_CO_ASSIGN(wide[static_cast<std::size_t>(aggregate.call.place)],
                  ValueOf(aggregate, (*state)[1 + 2 * i], (*state)[2 + 2 * i], (*firsts)[i]));
  }
  Row values;
  COT_CO_TRY(co_await query_.Explain(&select_.having, &wide, &values));
  if (!ViewQuery::Holds(values)) co_return std::nullopt;
  COT_CO_TRY(co_await query_.Explain(&select_.targets, &wide, &values));
  co_return std::optional<Row>(std::move(values));
}

}  // namespace coterie::sql
