#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace coterie::sql {

/// PostgreSQL's number of a type, a table or anything else that its catalogs list.
using Oid = std::uint32_t;

struct Array;

/// Months, days and microseconds are kept apart: neither a month nor a day has a fixed length.
struct Interval {
  std::int64_t microseconds = 0;
  std::int32_t days = 0;
  std::int32_t months = 0;
  friend bool operator==(const Interval&, const Interval&) = default;
};

/// A value of any type, or NULL. It does not know its type; who has it does.
///
/// | type | held as |
/// |---|---|
/// | bool | bool |
/// | int2, int4, int8, oid, reg*, xid, "char" (its byte, signed) | int64 |
/// | date | int64: days since 2000-01-01 |
/// | time | int64: microseconds since midnight |
/// | timestamp, timestamptz | int64: microseconds since 2000-01-01, UTC |
/// | float4, float8 | double |
/// | text, varchar, bpchar, name, json, bytea, enums (enums.h) | string |
/// | uuid | string of 16 bytes |
/// | numeric | string, as types/numeric.h lays it out |
/// | jsonb | string: its canonical text |
/// | timetz | string, as types/times.h lays it out |
/// | money | int64: cents |
/// | inet, bit, ranges and all others of type_methods.h | string, in a layout of their own |
/// | interval | Interval |
/// | arrays, oidvector, int2vector | Array |
/// | domains | as their base type |
/// | records, row types | Array with `element` 0 and the types of its `fields` |
///
/// The greatest and the least number of a date or a timestamp are infinity and -infinity.
class Datum {
 public:
  /// Copies of a string this long share it, as those of an array do: a join copies its left row
  /// for every match.
  static constexpr std::size_t kSharedBytesMin = 512;

  Datum() = default;  ///< NULL
  explicit Datum(bool value) : value_(value) {}
  explicit Datum(std::int64_t value) : value_(value) {}
  explicit Datum(double value) : value_(value) {}
  explicit Datum(std::string value) {
    if (value.size() < kSharedBytesMin) {
      value_.emplace<std::string>(std::move(value));
    } else {
      value_.emplace<LongText>(std::make_shared<const std::string>(std::move(value)));
    }
  }
  explicit Datum(Interval value) : value_(value) {}
  explicit Datum(Array value);
  static Datum Text(std::string_view text) { return Datum(std::string(text)); }

  bool is_null() const { return std::holds_alternative<std::monostate>(value_); }
  bool is_boolean() const { return std::holds_alternative<bool>(value_); }
  bool is_integer() const { return std::holds_alternative<std::int64_t>(value_); }
  bool is_real() const { return std::holds_alternative<double>(value_); }
  bool is_text() const {
    return std::holds_alternative<std::string>(value_) || std::holds_alternative<LongText>(value_);
  }
  /// How many values share its long string or its array; 0: it has neither.
  long sharers() const {
    if (const auto* const text = std::get_if<LongText>(&value_)) return text->use_count();
    const auto* const array = std::get_if<std::shared_ptr<const Array>>(&value_);
    return array == nullptr ? 0 : array->use_count();
  }
  bool is_array() const { return std::holds_alternative<std::shared_ptr<const Array>>(value_); }
  // Requires: it is held so.
  bool boolean() const { return std::get<bool>(value_); }
  std::int64_t integer() const { return std::get<std::int64_t>(value_); }
  double real() const { return std::get<double>(value_); }
  const std::string& text() const {
    const auto* const text = std::get_if<LongText>(&value_);
    return text != nullptr ? **text : std::get<std::string>(value_);
  }
  const Interval& interval() const { return std::get<Interval>(value_); }
  const Array& array() const { return *std::get<std::shared_ptr<const Array>>(value_); }
  /// Its array, to be changed in place. One that other values share is copied first.
  Array& OwnArray();

 private:
  using LongText = std::shared_ptr<const std::string>;

  std::variant<std::monostate, bool, std::int64_t, double, std::string, Interval,
               std::shared_ptr<const Array>, LongText>
      value_;
};

/// Elements in row-major order; or a record, whose elements are its fields.
struct Array {
  struct Dimension {
    std::int32_t length;
    std::int32_t lower = 1;
  };
  Oid element = 0;
  Oid row_type = 0;  ///< of a record; 0: it is anonymous, or only the expression's type tells
  std::vector<Dimension> dimensions{};
  std::vector<Datum> elements{};
  std::vector<Oid> fields{};  ///< a record's types, one for each element
  /// A record's column names, for JSON; null: f1, f2 ...
  std::shared_ptr<const std::vector<std::string>> names{};
};

inline Datum::Datum(Array value)
    : value_(std::shared_ptr<const Array>(std::make_shared<Array>(std::move(value)))) {}

inline Array& Datum::OwnArray() {
  if (sharers() > 1) *this = Datum(Array(array()));
  return const_cast<Array&>(array());  // the constructor does not create it const
}

using Row = std::vector<Datum>;

}  // namespace coterie::sql
