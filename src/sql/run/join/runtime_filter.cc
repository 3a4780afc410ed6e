#include "sql/run/join/runtime_filter.h"

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "sql/mutants.h"
#include "sql/types/scan/bloom_filter.h"

namespace coterie::sql {

namespace {

// Each request carries the filter, so it must stay small beside the rows that it saves.
constexpr Knob kFilterKeysMax("sql.runtime_filter_keys", 300'000, 16);
constexpr std::size_t kFilterBytesMax = 256U << 10;
constexpr std::size_t kFilterBytesPerKey = 2;

bool AnyCallsVolatile(const std::vector<ExprPtr>& expressions) {
  return std::ranges::any_of(expressions, [](const ExprPtr& e) { return IsVolatile(*e); });
}

/// Whether a row of the left side that matches nothing has no effect on the result.
bool DropsUnmatchedLeft(JoinKind kind) {
  return kind != JoinKind::kLeft && kind != JoinKind::kFull && kind != JoinKind::kAnti;
}

/// Whether each row of the result comes from one of the left side, whatever others there are.
bool FollowsLeft(JoinKind kind) {
  return kind == JoinKind::kInner || kind == JoinKind::kLeft || kind == JoinKind::kSemi ||
         kind == JoinKind::kAnti;
}

/// The scan that fills in `place`, if leaving out a row of it only removes that row's own results.
const TableScan* ScanFilling(const Plan& step, int place) {
  if (const auto* const scan = dynamic_cast<const TableScan*>(&step)) {
    const bool fills = std::ranges::find(scan->places, place) != scan->places.end();
    return fills && !AnyCallsVolatile(scan->condition) ? scan : nullptr;
  }
  if (const auto* const filter = dynamic_cast<const Filter*>(&step))
    return AnyCallsVolatile(filter->condition) ? nullptr : ScanFilling(*filter->inner, place);
  if (const auto* const loop = dynamic_cast<const LoopJoin*>(&step)) {
    const auto* const right = dynamic_cast<const TableScan*>(loop->right.get());
    if (right == nullptr || AnyCallsVolatile(right->condition) || AnyCallsVolatile(loop->condition))
      return nullptr;
    const TableScan* const left = ScanFilling(*loop->left, place);
    return left != nullptr || loop->kind != JoinKind::kInner ? left : ScanFilling(*right, place);
  }
  const auto* const join = dynamic_cast<const HashJoin*>(&step);
  if (join == nullptr || !FollowsLeft(join->kind) || AnyCallsVolatile(join->condition) ||
      AnyCallsVolatile(join->left_keys) || AnyCallsVolatile(join->right_keys)) {
    return nullptr;
  }
  const TableScan* const left = ScanFilling(*join->left, place);
  if (left != nullptr || join->kind != JoinKind::kInner) return left;
  return ScanFilling(*join->right, place);
}

std::uint64_t HashForFilter(Form form, const Datum& value) {
  if (form == Form::kInteger) return bloom::HashOf(value.integer());
  const std::string_view text = value.text();
  return bloom::HashOf(form == Form::kText ? text : WithoutBlanks(text));
}

}  // namespace

RuntimeFilter::RuntimeFilter(const HashJoin& join, Execution& execution) : x_(execution) {
  const bool allowed = DropsUnmatchedLeft(join.kind) || COT_SQL_MUTANT(kFiltersOuterJoins);
  if (!allowed || AnyCallsVolatile(join.left_keys)) return;
  for (std::size_t i = 0; i < join.left_keys.size(); ++i) {
    const Expr& key = *join.left_keys[i];
    const Form form = FormOf(join.key_types[i]);
    const bool hashed = form == Form::kInteger || form == Form::kText || form == Form::kPaddedText;
    if (!hashed || key.kind != Expr::Kind::kSlot || key.place.depth != 0) continue;
    const TableScan* const scan = ScanFilling(*join.left, key.place.slot);
    if (scan == nullptr) continue;
    const auto column = static_cast<std::size_t>(std::ranges::find(scan->places, key.place.slot) -
                                                 scan->places.begin());
    if (FormOf(scan->table->types[column]) == form)
      keys_.push_back({.scan = scan, .column = column, .position = i, .form = form});
  }
}

RuntimeFilter::~RuntimeFilter() {
  for (const Key& key : keys_) {
    if (key.filter.empty()) continue;
    void*& head = x_.shared[key.scan];
    if (head == &key) {
      head = key.next;
      continue;
    }
    for (auto* before = static_cast<Key*>(head); before != nullptr; before = before->next) {
      if (before->next == &key) before->next = key.next;
    }
  }
}

void RuntimeFilter::Add(const Row& keys) {
  for (Key& key : keys_) {
    const Datum& value = keys[key.position];
    if (value.is_null() || key.hashes.size() > kFilterKeysMax.value()) continue;
    key.hashes.push_back(HashForFilter(key.form, value));
  }
}

void RuntimeFilter::Publish() {
  for (Key& key : keys_) {
    const std::vector<std::uint64_t> hashes = std::exchange(key.hashes, {});
    if (hashes.size() > kFilterKeysMax.value() || !key.filter.empty()) continue;
    const std::size_t words = 8 + hashes.size() * kFilterBytesPerKey / bloom::kWordBytes;
    key.filter.resize(std::min(words * bloom::kWordBytes, kFilterBytesMax));
    for (const std::uint64_t hash : hashes) bloom::Add(hash, key.filter);
    key.next = static_cast<Key*>(std::exchange(x_.shared[key.scan], &key));
  }
}

const RuntimeFilter::Key* RuntimeFilter::PublishedFor(const TableScan& scan,
                                                      const Execution& execution) {
  const auto found = execution.shared.find(&scan);
  return found == execution.shared.end() ? nullptr : static_cast<const Key*>(found->second);
}

bool RuntimeFilter::Passes(const Key* first, const Row& row) {
  for (const Key* key = first; key != nullptr; key = key->next) {
    const Datum& value = row[static_cast<std::size_t>(key->scan->places[key->column])];
    if (!value.is_null() && !bloom::MayContain(key->filter, HashForFilter(key->form, value)))
      return false;
  }
  return true;
}

}  // namespace coterie::sql
