// The text, binary form and order of vector, halfvec and sparsevec.
#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <charconv>
#include <cmath>
#include <cstdlib>

#include "base/coding.h"
#include "base/status.h"
#include "sql/types/extensions/methods.h"
#include "sql/types/reals.h"
#include "sql/types/vectors/vector_values.h"

namespace coterie::sql {
namespace {

using type_oid::kSparsevec;

class VectorParser {
 public:
  VectorParser(Oid type, std::string_view text) : type_(type), text_(text), at_(text_.c_str()) {}

  SqlResult<std::string> ParseDense() {
    if (!Take('[')) return Invalid("Vector contents must start with \"[\".");
    std::vector<float> elements;
    if (Take(']')) return VectorOfElements(type_, elements);
    for (bool more = true; more; more = Take(',')) {
      COT_TRY(CheckDimensions(type_, std::ssize(elements) + 1));
      COT_ASSIGN(elements.emplace_back(), TakeElement());
    }
    if (!Take(']')) return Invalid();
    if (!IsAtEnd()) return Invalid("Junk after closing right brace.");
    return VectorOfElements(type_, elements);
  }

  SqlResult<std::string> ParseSparse() {
    if (std::ranges::count(text_, ',') >= kVectorDimensionsMax)
      return SparseVectorOf(1, std::vector<SparseElement>(kVectorDimensionsMax + 1));
    if (!Take('{')) return Invalid("Vector contents must start with \"{\".");
    std::vector<SparseElement> elements;
    if (!Take('}')) {
      for (bool more = true; more; more = Take(',')) {
        COT_ASSIGN(const std::int32_t index, TakeInteger());
        if (!Take(':')) return Invalid();
        COT_ASSIGN(const float value, TakeElement());
        if (value != 0) elements.push_back({.index = index - 1, .value = value});
      }
      if (!Take('}')) return Invalid();
    }
    if (!Take('/')) return Invalid("Unexpected end of input.");
    COT_ASSIGN(const std::int32_t dimensions, TakeInteger());
    if (!IsAtEnd()) return Invalid("Junk after closing.");
    std::ranges::sort(elements, {}, &SparseElement::index);
    return SparseVectorOf(dimensions, elements);
  }

 private:
  std::unexpected<SqlError> Invalid(std::string detail = "") const {
    std::unexpected<SqlError> error = BadText(NameOfVectorType(type_), text_);
    error.error().detail = std::move(detail);
    return error;
  }

  bool IsAtEnd() {
    while (*at_ == ' ' || (*at_ >= '\t' && *at_ <= '\r')) ++at_;
    return *at_ == '\0';
  }

  bool Take(char expected) {
    if (IsAtEnd() || *at_ != expected) return false;
    ++at_;
    return true;
  }

  SqlResult<std::int32_t> TakeInteger() {
    char* end = nullptr;
    const std::int64_t value = std::strtoll(at_, &end, 10);
    if (end == at_) return Invalid();
    at_ = end;
    return static_cast<std::int32_t>(std::clamp<std::int64_t>(value, INT32_MIN + 1, INT32_MAX));
  }

  SqlResult<float> TakeElement() {
    if (IsAtEnd()) return Invalid();
    const char* const begin = at_;
    float value = 0;
    const auto [end, error] = std::from_chars(begin, text_.data() + text_.size(), value);
    at_ = end;
    bool out_of_range = false;
    // Only strtof reads a plus sign and hexadecimal numbers, and rounds a tiny number to zero.
    if (error != std::errc() || *end == 'x' || *end == 'X') {
      char* last = nullptr;
      errno = 0;
      value = std::strtof(begin, &last);
      at_ = last;
      out_of_range = errno == ERANGE && (std::isinf(value) || (value == 0 && type_ == kSparsevec));
    }
    if (at_ == begin) return Invalid();
    constexpr float kHalfLimit = 65520;
    if (type_ == type_oid::kHalfvec && std::isfinite(value) && std::abs(value) >= kHalfLimit)
      out_of_range = true;
    if (out_of_range) {
      return Refuse("22003", fmt::format("\"{}\" is out of range for type {}",
                                         std::string_view(begin, at_), NameOfVectorType(type_)));
    }
    COT_TRY(CheckVectorElement(type_, value));
    return value;
  }

  const Oid type_;
  const std::string text_;
  const char* at_;
};

SqlResult<std::string> PgvectorFromText(Oid type, std::string_view text,
                                        const TextStyle& /*style*/) {
  VectorParser parser(type, text);
  return type == kSparsevec ? parser.ParseSparse() : parser.ParseDense();
}

std::string PgvectorToText(Oid type, std::string_view value, const TextStyle& /*style*/) {
  std::string out(1, type == kSparsevec ? '{' : '[');
  const auto add = [&out](std::string_view before, float element) {
    if (out.size() > 1) out += ',';
    out += before;
    out += RealToText(element, /*single=*/true, 1);
  };
  if (type != kSparsevec) {
    for (const float element : ElementsOf(type, value)) add("", element);
    return out + ']';
  }
  for (const SparseElement& one : SparseElementsOf(value))
    add(fmt::format("{}:", one.index + 1), one.value);
  return fmt::format("{}}}/{}", out, DimensionsOf(type, value));
}

std::unexpected<SqlError> UnusedIsNotZero(std::int64_t unused) {
  return Refuse("22000", fmt::format("expected unused to be 0, not {}", unused));
}

SqlResult<std::string> SparsevecFromBinary(WireReader& reader) {
  const std::int32_t dimensions = reader.Int4();
  const std::int32_t count = reader.Int4();
  const std::int32_t unused = reader.Int4();
  if (!reader.ok()) COT_TRY(reader.Finish());
  COT_TRY(CheckDimensions(kSparsevec, dimensions));
  if (count < 0) return Refuse("22000", "sparsevec cannot have negative number of elements");
  if (count > kVectorDimensionsMax)
    return SparseVectorOf(dimensions, std::vector<SparseElement>(kVectorDimensionsMax + 1));
  if (count > dimensions)
    return Refuse("54000", "sparsevec cannot have more elements than dimensions");
  if (unused != 0) return UnusedIsNotZero(unused);
  std::vector<SparseElement> elements(static_cast<std::size_t>(count));
  for (SparseElement& one : elements) one.index = reader.Int4();
  for (SparseElement& one : elements) one.value = std::bit_cast<float>(reader.Int4());
  COT_TRY(reader.Finish());
  for (const SparseElement& one : elements) {
    COT_TRY(CheckVectorElement(kSparsevec, one.value));
    if (one.value == 0)
      return Refuse("22000", "binary representation of sparsevec cannot contain zero values");
  }
  return SparseVectorOf(dimensions, elements);
}

/// Converts the elements of a dense vector between the wire's byte order and the stored one.
std::string SwapElementBytes(Oid type, std::string_view elements) {
  const std::size_t width = type == type_oid::kVector ? sizeof(float) : sizeof(std::uint16_t);
  std::string out(elements);
  for (std::size_t i = 0; i < out.size(); i += width) std::reverse(&out[i], out.data() + i + width);
  return out;
}

SqlResult<std::string> PgvectorFromBinary(Oid type, std::string_view bytes,
                                          const TextStyle& /*style*/) {
  WireReader reader(bytes);
  if (type == kSparsevec) return SparsevecFromBinary(reader);
  const auto dimensions = static_cast<std::int16_t>(reader.BigEndian(2));
  const auto unused = static_cast<std::int16_t>(reader.BigEndian(2));
  if (!reader.ok()) COT_TRY(reader.Finish());
  COT_TRY(CheckDimensions(type, dimensions));
  if (unused != 0) return UnusedIsNotZero(unused);
  const std::size_t width = type == type_oid::kVector ? sizeof(float) : sizeof(std::uint16_t);
  const std::string_view elements = reader.Take(static_cast<std::size_t>(dimensions) * width);
  COT_TRY(reader.Finish());
  std::string out = SwapElementBytes(type, elements);
  for (std::size_t i = 0; i < out.size(); i += width) {
    if (width == sizeof(float)) {
      COT_TRY(CheckVectorElement(type, std::bit_cast<float>(LoadFixed32(&out[i]))));
    } else if (const std::uint64_t half = WireReader(elements.substr(i)).BigEndian(2);
               (half & 0x7c00U) == 0x7c00) {
      COT_TRY(CheckVectorElement(type, (half & 0x3ffU) == 0 ? INFINITY : NAN));
    }
  }
  return out;
}

std::string PgvectorToBinary(Oid type, std::string_view value) {
  std::string out;
  if (type != kSparsevec) {
    AppendBigEndian(DimensionsOf(type, value) << 16U, 4, out);
    return out + SwapElementBytes(type, value);
  }
  const std::vector<SparseElement> elements = SparseElementsOf(value);
  AppendBigEndian(DimensionsOf(type, value), 4, out);
  AppendBigEndian(elements.size() << 32U, 8, out);
  for (const SparseElement& one : elements)
    AppendBigEndian(static_cast<std::uint32_t>(one.index), 4, out);
  for (const SparseElement& one : elements)
    AppendBigEndian(std::bit_cast<std::uint32_t>(one.value), 4, out);
  return out;
}

bool IsValidPgvector(Oid type, std::string_view value) {
  if (type != kSparsevec)
    return !value.empty() && value.size() % (type == type_oid::kVector ? 4 : 2) == 0;
  if (value.size() % sizeof(SparseElement) != sizeof(std::uint32_t)) return false;
  const auto dimensions = static_cast<std::int64_t>(DimensionsOf(type, value));
  return SparseVectorOf(dimensions, SparseElementsOf(value)).has_value();
}

constexpr std::uint32_t kFloatSign = 1U << 31U;

void AppendOrderedFloat(float value, std::string& out) {
  const auto bits = std::bit_cast<std::uint32_t>(value == 0 ? 0.0F : value);
  AppendBigEndian((bits & kFloatSign) != 0 ? ~bits : bits | kFloatSign, 4, out);
}

float TakeOrderedFloat(WireReader& reader) {
  const auto bits = static_cast<std::uint32_t>(reader.BigEndian(4));
  return std::bit_cast<float>((bits & kFloatSign) != 0 ? bits ^ kFloatSign : ~bits);
}

// Vectors are ordered by their elements, and then by their dimensions. Of two sparse ones, the one
// with the earlier negative element is less, and the one with the earlier positive one is greater.
constexpr char kNegativeMark = 1, kEndMark = 2, kPositiveMark = 3;

std::string PgvectorSortKey(Oid type, std::string_view value) {
  std::string out;
  if (type != kSparsevec) {
    for (const float element : ElementsOf(type, value)) AppendOrderedFloat(element, out);
    return out;
  }
  for (const SparseElement& one : SparseElementsOf(value)) {
    const auto index = static_cast<std::uint32_t>(one.index);
    out += one.value < 0 ? kNegativeMark : kPositiveMark;
    AppendBigEndian(one.value < 0 ? index : ~index, 4, out);
    AppendOrderedFloat(one.value, out);
  }
  out += kEndMark;
  AppendBigEndian(DimensionsOf(type, value), 4, out);
  return out;
}

std::optional<std::string> PgvectorOfSortKey(Oid type, std::string_view key) {
  WireReader reader(key);
  std::vector<float> dense;
  std::vector<SparseElement> sparse;
  while (reader.ok() && !reader.rest().empty()) {
    if (type != kSparsevec) {
      dense.push_back(TakeOrderedFloat(reader));
      continue;
    }
    const std::uint64_t mark = reader.BigEndian(1);
    if (mark == kEndMark) break;
    const auto index = static_cast<std::uint32_t>(reader.BigEndian(4));
    sparse.push_back({.index = static_cast<std::int32_t>(mark == kNegativeMark ? index : ~index),
                      .value = TakeOrderedFloat(reader)});
  }
  SqlResult<std::string> value =
      type == kSparsevec ? SparseVectorOf(reader.Int4(), sparse) : VectorOfElements(type, dense);
  if (!value || !reader.Finished()) return std::nullopt;
  return std::move(*value);
}

SqlResult<std::int32_t> ReadVectorModifier(Oid type, std::span<const std::int32_t> written) {
  if (written.size() != 1) return Refuse("22023", "invalid type modifier");
  if (CheckDimensions(type, written[0])) return written[0];
  const std::string bound =
      written[0] < 1 ? "must be at least 1"
                     : fmt::format("cannot exceed {}",
                                   type == kSparsevec ? 1'000'000'000 : kVectorDimensionsMax);
  return Refuse("22023", fmt::format("dimensions for type {} {}", NameOfVectorType(type), bound));
}

SqlResult<std::string> FitPgvector(Oid type, std::string_view value, std::int32_t modifier,
                                   bool /*on_request*/) {
  if (std::cmp_equal(DimensionsOf(type, value), modifier)) return std::string(value);
  return Refuse("22000",
                fmt::format("expected {} dimensions, not {}", modifier, DimensionsOf(type, value)));
}

}  // namespace

constinit const TypeMethods kVectorMethods{
    .from_text = PgvectorFromText,
    .to_text = PgvectorToText,
    .from_binary = PgvectorFromBinary,
    .to_binary = PgvectorToBinary,
    .is_valid = IsValidPgvector,
    .sort_key = PgvectorSortKey,
    .from_sort_key = PgvectorOfSortKey,
    .is_exact_in_key = [](Oid type) { return type == kSparsevec; },  // a key has no -0
    .read_modifier = ReadVectorModifier,
    .fit = FitPgvector};

}  // namespace coterie::sql
