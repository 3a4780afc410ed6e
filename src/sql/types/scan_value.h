#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "sql/types/small_numeric.h"
#include "sql/types/stored_row.h"

namespace coterie::sql {

/// A value while a shard leader works on a stored row. It fits two registers, and points into the
/// row instead of owning bytes. Whoever has it knows its Form:
///
/// | form | held as |
/// |---|---|
/// | kBoolean, kInteger | integer |
/// | kReal | real |
/// | kNumeric | small, or else bytes: packed |
/// | kText, kPaddedText, kJsonb, kUnordered | bytes |
/// | others | bytes: as they are stored |
class ScanValue {
 public:
  static constexpr std::size_t kBytesMax = 64U << 10;  ///< a longer one has failed

  ScanValue() = default;  ///< NULL
  /// Instead of a value that is an error, too large or too costly. The session evaluates the row.
  static ScanValue Failed() { return {State::kFailed, 0}; }
  static ScanValue OfInteger(std::int64_t value) { return {State::kPresent, value}; }
  static ScanValue OfBoolean(bool value) { return OfInteger(value ? 1 : 0); }
  static ScanValue OfReal(double value) { return OfInteger(std::bit_cast<std::int64_t>(value)); }
  static ScanValue OfSmall(SmallNumeric value) {
    ScanValue out = OfInteger(value.units);
    out.scale_ = static_cast<std::int16_t>(value.scale);
    return out;
  }
  static ScanValue OfBytes(std::string_view bytes) {
    if (bytes.size() > kBytesMax) return Failed();
    ScanValue out = OfInteger(std::bit_cast<std::int64_t>(bytes.data()));
    out.size_ = static_cast<std::uint32_t>(bytes.size());
    return out;
  }

  bool is_present() const { return state_ == State::kPresent; }
  bool is_null() const { return state_ == State::kNull; }
  bool is_failed() const { return state_ == State::kFailed; }
  bool is_true() const { return is_present() && word_ != 0; }
  bool is_small() const { return scale_ >= 0; }

  std::int64_t integer() const { return word_; }
  double real() const { return std::bit_cast<double>(word_); }
  SmallNumeric small() const { return {.units = word_, .scale = scale_}; }
  std::string_view bytes() const { return {std::bit_cast<const char*>(word_), size_}; }
  /// Of its bytes; 0 if it has none.
  std::size_t size() const { return size_; }

 private:
  enum class State : std::uint8_t { kNull, kPresent, kFailed };
  ScanValue(State state, std::int64_t word) : word_(word), state_(state) {}

  std::int64_t word_ = 0;
  std::uint32_t size_ = 0;
  std::int16_t scale_ = -1;
  State state_ = State::kNull;
};

/// How NULL is stored where no bitmap says so.
inline constexpr std::string_view kStoredNull("\0", 1);

/// `stored`: exactly one value, as PassOverStored found it, or kStoredNull.
ScanValue AnyScanValueOf(Form form, std::string_view stored);
/// The same, with the common cases inline.
inline ScanValue ScanValueOf(Form form, std::string_view stored) {
  std::int64_t integer = 0;
  if (form == Form::kInteger && TakeStoredInteger(stored, &integer))
    return ScanValue::OfInteger(integer);
  if (form == Form::kNumeric) {
    if (const auto small = SmallNumericAt(stored.substr(1))) return ScanValue::OfSmall(*small);
  }
  return AnyScanValueOf(form, stored);
}

/// Requires: `value` has not failed. Nullopt: its bytes are damaged.
std::optional<Datum> DatumOfScanValue(Oid type, ScanValue value);
/// The result points into `held`, which this may change. Requires: it is no array.
ScanValue ScanValueIn(Oid type, Datum& held);

/// Whether CompareScanValues takes values of this form.
bool IsComparedInScans(Form form);
int CompareAnyScanValues(Form form, ScanValue a, ScanValue b);
/// As Compare. Requires: both are present.
inline int CompareScanValues(Form form, ScanValue a, ScanValue b) {
  if (form == Form::kInteger)
    return static_cast<int>(a.integer() > b.integer()) -
           static_cast<int>(a.integer() < b.integer());
  if (a.is_small() && b.is_small()) return CompareSmall(a.small(), b.small());
  return CompareAnyScanValues(form, a, b);
}

}  // namespace coterie::sql
