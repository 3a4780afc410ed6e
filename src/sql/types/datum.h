#pragma once

#include <bit>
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

  Datum() noexcept : plain_{} {}  ///< NULL
  explicit Datum(bool value) : plain_{.microseconds = value ? 1 : 0}, held_(Held::kBoolean) {}
  explicit Datum(std::int64_t value) : plain_{.microseconds = value}, held_(Held::kInteger) {}
  explicit Datum(double value)
      : plain_{.microseconds = std::bit_cast<std::int64_t>(value)}, held_(Held::kReal) {}
  explicit Datum(std::string value) {
    if (value.size() < kSharedBytesMin) {
      std::construct_at(&text_, std::move(value));
      held_ = Held::kText;
    } else {
      ShareText(std::move(value));
    }
  }
  explicit Datum(Interval value) : plain_(value), held_(Held::kInterval) {}
  explicit Datum(Array value);
  static Datum Text(std::string_view text) {
    Datum out;
    out.SetText(text);
    return out;
  }

  // Most values of a row are NULL or numbers. Unlike with a std::variant, those are copied and
  // destroyed without a call.
  Datum(const Datum& other) : held_(other.held_) {
    if (owns()) {
      CopyOwned(other);
    } else {
      std::construct_at(&plain_, other.plain_);
    }
  }
  Datum(Datum&& other) noexcept { MoveFrom(other); }
  Datum& operator=(const Datum& other) {
    if (this == &other) return *this;
    if (owns() || other.owns()) {
      Replace(other);
    } else {
      plain_ = other.plain_;
      held_ = other.held_;
    }
    return *this;
  }
  Datum& operator=(Datum&& other) noexcept {
    if (owns()) {
      Replace(std::move(other));
    } else if (this != &other) {
      MoveFrom(other);
    }
    return *this;
  }
  ~Datum() {
    if (owns()) Release();
  }

  /// These assign without a temporary, for code that decodes rows.
  void SetInteger(std::int64_t value) {
    if (owns()) Release();
    std::construct_at(&plain_, Interval{.microseconds = value});
    held_ = Held::kInteger;
  }
  [[gnu::noinline]] void SetText(std::string_view text) {
    if (text.size() >= kSharedBytesMin || held_ > Held::kText) {
      *this = Datum(std::string(text));
    } else if (held_ == Held::kText) {
      text_ = text;
    } else {
      std::construct_at(&text_, text);
      held_ = Held::kText;
    }
  }

  bool is_null() const { return held_ == Held::kNull; }
  bool is_boolean() const { return held_ == Held::kBoolean; }
  bool is_integer() const { return held_ == Held::kInteger; }
  bool is_real() const { return held_ == Held::kReal; }
  bool is_text() const { return held_ == Held::kText || held_ == Held::kLongText; }
  /// How many values share its long string or its array; 0: it has neither.
  long sharers() const { return held_ > Held::kText ? shared_.use_count() : 0; }
  bool is_array() const { return held_ == Held::kArray; }
  // Requires: it is held so. Otherwise they throw, which ends the statement with XX000.
  bool boolean() const { return Plain(Held::kBoolean).microseconds != 0; }
  std::int64_t integer() const { return Plain(Held::kInteger).microseconds; }
  double real() const { return std::bit_cast<double>(Plain(Held::kReal).microseconds); }
  const std::string& text() const {
    return held_ == Held::kText ? text_ : *static_cast<const std::string*>(Shared(Held::kLongText));
  }
  const Interval& interval() const { return Plain(Held::kInterval); }
  const Array& array() const { return *static_cast<const Array*>(Shared(Held::kArray)); }
  /// Its array, to be changed in place. One that other values share is copied first.
  Array& OwnArray();

 private:
  enum class Held : std::uint8_t {
    kNull,
    kBoolean,
    kInteger,
    kReal,
    kInterval,
    kText,
    kLongText,
    kArray,
  };
  bool owns() const { return held_ >= Held::kText; }

  [[noreturn, gnu::noinline]] static void ThrowMismatch() { throw std::bad_variant_access(); }
  const Interval& Plain(Held held) const {
    if (held_ != held) ThrowMismatch();
    return plain_;
  }
  const void* Shared(Held held) const {
    if (held_ != held || shared_ == nullptr) ThrowMismatch();
    return shared_.get();
  }

  // These four require that it owns nothing yet.
  [[gnu::noinline]] void ShareText(std::string&& text) {
    std::construct_at(&shared_, std::make_shared<const std::string>(std::move(text)));
    held_ = Held::kLongText;
  }
  void MoveFrom(Datum& other) noexcept {
    held_ = other.held_;
    if (owns()) {
      MoveOwned(other);
    } else {
      std::construct_at(&plain_, other.plain_);
    }
  }
  [[gnu::noinline]] void MoveOwned(Datum& other) noexcept {
    if (other.held_ == Held::kText) {
      std::construct_at(&text_, std::move(other.text_));
    } else {
      std::construct_at(&shared_, std::move(other.shared_));
    }
  }
  [[gnu::noinline]] void CopyOwned(const Datum& other) {
    if (other.held_ == Held::kText) {
      std::construct_at(&text_, other.text_);
    } else {
      std::construct_at(&shared_, other.shared_);
    }
  }

  /// `other` may be an element of its own array.
  template <class Other>
  [[gnu::noinline]] void Replace(Other&& other) {
    if (held_ == Held::kText && other.held_ == Held::kText) {
      if (this != &other) text_ = std::forward<Other>(other).text_;
      return;
    }
    Datum taken(std::forward<Other>(other));
    if (owns()) Release();
    MoveFrom(taken);
  }
  [[gnu::noinline]] void Release() noexcept {
    if (held_ == Held::kText) {
      std::destroy_at(&text_);
    } else {
      std::destroy_at(&shared_);
    }
  }

  union {
    Interval plain_;  // a boolean or a number is in its first word
    std::string text_;
    std::shared_ptr<const void> shared_;  // a long string, or an Array
  };
  Held held_ = Held::kNull;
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
    : shared_(std::make_shared<Array>(std::move(value))), held_(Held::kArray) {}

inline Array& Datum::OwnArray() {
  if (sharers() > 1) *this = Datum(Array(array()));
  return const_cast<Array&>(array());  // the constructor does not create it const
}

using Row = std::vector<Datum>;

}  // namespace coterie::sql
