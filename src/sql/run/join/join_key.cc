#include "sql/run/join/join_key.h"

#include <cstdint>

#include "base/coding.h"
#include "sql/types/forms.h"

namespace coterie::sql {
namespace {

bool KeepsJoinKey(const Expr& cast) {
  const Oid from = cast.arguments[0]->type;
  if (cast.type == type_oid::kInt8) return from == type_oid::kInt4 || from == type_oid::kInt2;
  if (cast.type == type_oid::kInt4) return from == type_oid::kInt2;
  return cast.type == type_oid::kText && from == type_oid::kVarchar;
}

/// -1: it is no column of the row.
int PlaceOfJoinKey(const Expr& key) {
  const Expr& value = key.kind == Expr::Kind::kCast && KeepsJoinKey(key) ? *key.arguments[0] : key;
  return value.kind == Expr::Kind::kSlot && value.place.depth == 0 ? value.place.slot : -1;
}

}  // namespace

JoinKeyEncoder::JoinKeyEncoder(Execution& execution, const std::vector<ExprPtr>& keys,
                               const std::vector<Oid>& types)
    : x_(execution) {
  parts_.reserve(keys.size());
  for (std::size_t i = 0; i < keys.size(); ++i) {
    parts_.push_back({.type = types[i],
                      .is_integer = FormOf(types[i]) == Form::kInteger,
                      .place = PlaceOfJoinKey(*keys[i])});
    if (parts_.back().place < 0) computed_.push_back(keys[i]);
  }
}

bool JoinKeyEncoder::TryEncode(const Frame& frame) {
  if (!computed_.empty() && !x_.TryInTurn(computed_, frame, &values_)) return false;
  Assemble(*frame.row);
  return true;
}

runtime::Task<SqlStatus> JoinKeyEncoder::Encode(Frame frame) {
  COT_CO_TRY(co_await x_.Compute(&computed_, frame, &values_));
  Assemble(*frame.row);
  co_return SqlStatus();
}

const Row& JoinKeyEncoder::ValuesOf(const Row& row) {
  all_values_.resize(parts_.size());
  std::size_t next = 0;
  for (std::size_t i = 0; i < parts_.size(); ++i) {
    const int place = parts_[i].place;
    all_values_[i] = place < 0 ? values_[next++] : row[static_cast<std::size_t>(place)];
  }
  return all_values_;
}

void JoinKeyEncoder::PrefetchAfter(const Batch& rows, std::size_t at,
                                   const JoinTable& table) const {
  constexpr std::size_t kRowsAhead = 8;
  if (parts_.size() != 1 || parts_[0].place < 0 || at + kRowsAhead >= rows.size()) return;
  const Datum& value = rows[at + kRowsAhead][static_cast<std::size_t>(parts_[0].place)];
  if (value.is_integer()) table.Prefetch(value.integer());
}

void JoinKeyEncoder::TakeFrom(Row& row) {
  is_null_ = row.back().is_null();
  if (!is_null_) bytes_ = row.back().text();
  row.pop_back();
}

void JoinKeyEncoder::Assemble(const Row& row) {
  bytes_.clear();
  is_null_ = false;
  std::size_t next = 0;
  for (const Part& part : parts_) {
    const Datum& value =
        part.place < 0 ? values_[next++] : row[static_cast<std::size_t>(part.place)];
    is_null_ = value.is_null();
    if (is_null_) return;
    if (part.is_integer) {
      char fixed[sizeof(std::uint64_t)];
      StoreFixed64(fixed, static_cast<std::uint64_t>(value.integer()));
      bytes_.append(fixed, sizeof(fixed));
    } else {
      AppendKey(part.type, value, false, bytes_);
    }
  }
  x_.Spend(bytes_.size());
}

}  // namespace coterie::sql
