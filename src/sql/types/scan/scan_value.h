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
  static ScanValue Failed() { return {0, kFailed}; }
  static ScanValue OfInteger(std::int64_t value) { return {value, kPresent}; }
  static ScanValue OfBoolean(bool value) { return OfInteger(value ? 1 : 0); }
  static ScanValue OfReal(double value) { return OfInteger(std::bit_cast<std::int64_t>(value)); }
  static ScanValue OfSmall(SmallNumeric value) {
    return {value.units,
            kPresent | kSmall | static_cast<std::uint64_t>(value.scale) << kScaleShift};
  }
  static ScanValue OfBytes(std::string_view bytes) {
    if (bytes.size() > kBytesMax) return Failed();
    return {std::bit_cast<std::int64_t>(bytes.data()), kPresent | bytes.size() << kSizeShift};
  }

  bool is_present() const { return (tag_ & kPresent) != 0; }
  bool is_null() const { return tag_ == 0; }
  bool is_failed() const { return tag_ == kFailed; }
  bool is_true() const { return (tag_ & kPresent & static_cast<std::uint64_t>(word_ != 0)) != 0; }
  bool is_small() const { return (tag_ & kSmall) != 0; }
  /// Whether both are small numerics of one scale, whose integer() can be compared and added.
  bool has_scale_of(ScanValue other) const { return tag_ == other.tag_ && is_small(); }

  std::int64_t integer() const { return word_; }
  double real() const { return std::bit_cast<double>(word_); }
  SmallNumeric small() const {
    return {.units = word_, .scale = static_cast<std::uint8_t>(tag_ >> kScaleShift)};
  }
  std::string_view bytes() const { return {std::bit_cast<const char*>(word_), size()}; }
  /// Of its bytes; 0 if it has none.
  std::size_t size() const { return tag_ >> kSizeShift; }

 private:
  // One word, since reading separate small fields together would stall behind their stores.
  static constexpr std::uint64_t kPresent = 1;
  static constexpr std::uint64_t kFailed = 2;
  static constexpr std::uint64_t kSmall = 4;
  static constexpr int kScaleShift = 8;
  static constexpr int kSizeShift = 32;
  ScanValue(std::int64_t word, std::uint64_t tag) : word_(word), tag_(tag) {}

  std::int64_t word_ = 0;
  std::uint64_t tag_ = 0;
};

/// How NULL is stored where no bitmap says so.
inline constexpr std::string_view kStoredNull("\0", 1);

/// Whether the bytes are exactly one value, as AppendValue writes it.
inline bool IsOneStoredValue(Oid type, Form form, std::string_view bytes) {
  return PassOverStored(type, form, bytes) && bytes.empty();
}

/// `stored`: exactly one value, as PassOverStored found it, or kStoredNull.
ScanValue ScanValueOf(Form form, std::string_view stored);

/// Requires: `value` has not failed. Nullopt: its bytes are damaged.
std::optional<Datum> DatumOfScanValue(Oid type, ScanValue value);
/// The result points into `held`, which this may change. Requires: it is no array.
ScanValue ScanValueIn(Oid type, Datum& held);

/// Whether CompareScanValues takes values of this form.
bool IsComparedInScans(Form form);
int CompareAnyScanValues(Form form, ScanValue a, ScanValue b);
/// As Compare. Requires: both are present.
inline int CompareScanValues(Form form, ScanValue a, ScanValue b) {
  if (form == Form::kInteger || a.has_scale_of(b))
    return static_cast<int>(a.integer() > b.integer()) -
           static_cast<int>(a.integer() < b.integer());
  if (a.is_small() && b.is_small()) return CompareSmall(a.small(), b.small());
  return CompareAnyScanValues(form, a, b);
}

}  // namespace coterie::sql
