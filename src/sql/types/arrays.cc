#include "sql/types/arrays.h"

#include <algorithm>

#include "sql/types/names.h"
#include "sql/types/text_search.h"
#include "sql/types/texts.h"
#include "sql/types/value_size.h"

namespace coterie::sql::functions {
namespace {

std::unexpected<SqlError> Incompatible(std::string detail) {
  auto error = Refuse(state::kSubscript, "cannot concatenate incompatible arrays");
  error.error().detail = std::move(detail);
  return error;
}

Array ArrayAt(Arguments a, Types types, std::size_t i) {
  return a[i].is_null() ? Array{.element = ElementOf(types[i])} : a[i].array();
}

bool SameValue(Oid type, const Datum& a, const Datum& b) {
  if (a.is_null() || b.is_null()) return a.is_null() && b.is_null();
  return Compare(type, a, b) == 0;
}

/// A dimension by its number from 1; null: there is none.
const Array::Dimension* DimensionAt(const Datum& array, std::int64_t number) {
  const auto& dimensions = array.array().dimensions;
  if (number < 1 || number > std::ssize(dimensions)) return nullptr;
  return &dimensions[static_cast<std::size_t>(number - 1)];
}

/// Error: 54000, a subscript would not fit an integer.
SqlStatus CheckBounds(const Array& array) {
  for (const auto& [length, lower] : array.dimensions) {
    if (std::int64_t{lower} + length <= INT32_MAX) continue;
    return Refuse(state::kTooLarge, fmt::format("array lower bound is too large: {}", lower));
  }
  return {};
}

/// Error: 54000.
SqlResult<Datum> CheckedArray(Array array, const CallContext& context) {
  if (auto checked = CheckBounds(array); !checked) return std::unexpected(checked.error());
  Datum value(std::move(array));
  if (auto checked = CheckArrayBytes(ExpandedBytes(value), context); !checked) {
    return std::unexpected(std::move(checked.error()));
  }
  return value;
}

SqlResult<Datum> WithOneMore(Array array, const Datum& element, bool at_end,
                             const CallContext& context) {
  if (array.dimensions.size() > 1) {
    return Refuse(state::kDataException, "argument must be empty or one-dimensional array");
  }
  if (array.dimensions.empty()) array.dimensions.push_back({0, 1});
  auto& dimension = array.dimensions[0];
  if (dimension.length >= static_cast<std::int32_t>(kElementsMax)) {
    return Refuse(state::kTooLarge, "array size exceeds the maximum allowed");
  }
  ++dimension.length;
  array.elements.insert(at_end ? array.elements.end() : array.elements.begin(), element);
  return CheckedArray(std::move(array), context);
}

std::optional<std::string_view> TextAt(Arguments a, std::size_t i) {
  if (i >= a.size() || a[i].is_null()) return std::nullopt;
  return a[i].text();
}

/// The parts of a text as an array's elements or a set's rows. A NULL delimiter: each character.
SqlResult<Datum> Parts(Arguments a, const CallContext& context) {
  std::string_view text = a[0].text();
  const auto delimiter = TextAt(a, 1), null = TextAt(a, 2);
  BoundedElements parts(context);
  for (bool more = !text.empty(); more;) {
    const std::size_t end = !delimiter           ? FirstCharacterOf(text).size()
                            : delimiter->empty() ? std::string_view::npos
                                                 : FindText(text, *delimiter);
    const std::string_view part = text.substr(0, end);
    more = parts.Add(part == null ? Datum() : Datum::Text(part)) && end < text.size();
    if (more) text.remove_prefix(end + delimiter.value_or("").size());
  }
  return parts.Finish(type_oid::kText);
}

/// Looks values up among an array's elements: by a scan if they are few, else after a sort.
class ElementSet {
 public:
  ElementSet(const Array& array, std::size_t lookups) : array_(array) {
    constexpr std::size_t kScannedMax = 16;
    if (std::min(lookups, array.elements.size()) <= kScannedMax) return;
    sorted_.emplace();
    for (const Datum& element : array.elements) {
      if (!element.is_null()) sorted_->push_back(&element);
    }
    std::ranges::sort(*sorted_, Less{array.element});
  }

  bool Has(const Datum& wanted) const {
    if (wanted.is_null()) return false;
    if (sorted_) return std::ranges::binary_search(*sorted_, &wanted, Less{array_.element});
    return std::ranges::any_of(array_.elements, [&](const Datum& element) {
      return SameValue(array_.element, element, wanted);
    });
  }

 private:
  struct Less {
    Oid type;
    bool operator()(const Datum* a, const Datum* b) const { return Compare(type, *a, *b) < 0; }
  };

  const Array& array_;
  std::optional<std::vector<const Datum*>> sorted_;
};

bool Contains(const Array& all, const Array& some) {
  const ElementSet set(all, some.elements.size());
  return std::ranges::all_of(some.elements, [&](const Datum& wanted) { return set.Has(wanted); });
}

SqlResult<Datum> Filled(Arguments a, Types types, const CallContext& context) {
  if (a[1].is_null() || (a.size() > 2 && a[2].is_null())) {
    return Refuse(state::kNullNotAllowed, "dimension array or low bound array cannot be null");
  }
  const auto has_null = [](const Datum& numbers) {
    return std::ranges::any_of(numbers.array().elements,
                               [](const Datum& number) { return number.is_null(); });
  };
  const std::size_t count = a[1].array().elements.size();
  const bool flat = a[1].array().dimensions.size() <= 1;
  if (has_null(a[1]) || (flat && a.size() > 2 && has_null(a[2]))) {
    return Refuse(state::kNullNotAllowed, "dimension values cannot be null");
  }
  if (!flat || (a.size() > 2 && a[2].array().elements.size() != count)) {
    return Refuse(state::kSubscript, "wrong number of array subscripts");
  }
  if (count > kDimensionsMax) {
    return Refuse(state::kTooLarge, "number of array dimensions exceeds the maximum allowed (6)");
  }
  Array array{.element = types[0]};
  std::size_t size = 1;
  for (std::size_t i = 0; i < count; ++i) {
    const Datum& length = a[1].array().elements[i];
    if (length.integer() < 0 || size * static_cast<std::size_t>(length.integer()) > kElementsMax) {
      return Refuse(state::kTooLarge, "array size exceeds the maximum allowed");
    }
    size *= static_cast<std::size_t>(length.integer());
    const std::int64_t lower = a.size() > 2 ? a[2].array().elements[i].integer() : 1;
    array.dimensions.push_back(
        {static_cast<std::int32_t>(length.integer()), static_cast<std::int32_t>(lower)});
  }
  if (array.dimensions.empty() || size == 0) return Datum(Array{.element = types[0]});
  if (auto checked = CheckBounds(array); !checked) return std::unexpected(checked.error());
  if (auto checked = CheckArrayBytes(size * ExpandedBytes(a[0]), context); !checked) {
    return std::unexpected(std::move(checked.error()));
  }
  array.elements.assign(size, a[0]);
  return Datum(std::move(array));
}

}  // namespace

COT_SQL(AppendElement, "array_append") {
  return WithOneMore(ArrayAt(a, types, 0), a[1], true, context);
}
COT_SQL(PrependElement, "array_prepend") {
  return WithOneMore(ArrayAt(a, types, 1), a[0], false, context);
}
COT_SQL(ConcatenateArrays, "array_cat") {
  if (a[0].is_null() || (!a[1].is_null() && a[0].array().dimensions.empty())) return a[1];
  if (a[1].is_null() || a[1].array().dimensions.empty()) return a[0];
  const Array &x = a[0].array(), &y = a[1].array();
  const auto depth_x = std::ssize(x.dimensions), depth_y = std::ssize(y.dimensions);
  const auto same = [](auto first, auto last, auto other) {
    return std::equal(first, last, other, [](const auto& p, const auto& q) {
      return p.length == q.length && p.lower == q.lower;
    });
  };
  Array all{.element = x.element};
  if (depth_x == depth_y) {
    if (!same(x.dimensions.begin() + 1, x.dimensions.end(), y.dimensions.begin() + 1)) {
      return Incompatible(
          "Arrays with differing element dimensions are not compatible for concatenation.");
    }
    all.dimensions = x.dimensions;
    all.dimensions[0].length += y.dimensions[0].length;
  } else {
    const bool into_x = depth_x > depth_y;
    const Array &outer = into_x ? x : y, &inner = into_x ? y : x;
    if (std::abs(depth_x - depth_y) != 1) {
      return Incompatible(
          fmt::format("Arrays of {} and {} dimensions are not compatible for "
                      "concatenation.",
                      depth_x, depth_y));
    }
    if (!same(inner.dimensions.begin(), inner.dimensions.end(), outer.dimensions.begin() + 1)) {
      return Incompatible("Arrays with differing dimensions are not compatible for concatenation.");
    }
    all.dimensions = outer.dimensions;
    ++all.dimensions[0].length;
  }
  all.elements = x.elements;
  all.elements.insert(all.elements.end(), y.elements.begin(), y.elements.end());
  return CheckedArray(std::move(all), context);
}

COT_SQL(LengthOfArray, "array_length") {
  const auto* const dimension = DimensionAt(a[0], a[1].integer());
  return dimension != nullptr ? Integer(dimension->length) : Datum();
}
COT_SQL(LowerBound, "array_lower") {
  const auto* const dimension = DimensionAt(a[0], a[1].integer());
  return dimension != nullptr ? Integer(dimension->lower) : Datum();
}
COT_SQL(UpperBound, "array_upper") {
  const auto* const dimension = DimensionAt(a[0], a[1].integer());
  return dimension != nullptr ? Integer(dimension->lower + (dimension->length - 1)) : Datum();
}
COT_SQL(DimensionsOfArray, "array_ndims") {
  const auto count = std::ssize(a[0].array().dimensions);
  return count == 0 ? Datum() : Integer(count);
}
COT_SQL(BoundsOfArray, "array_dims") {
  if (a[0].array().dimensions.empty()) return Datum();
  std::string out;
  for (const auto& dimension : a[0].array().dimensions) {
    out += fmt::format("[{}:{}]", dimension.lower, dimension.lower + (dimension.length - 1));
  }
  return Datum(std::move(out));
}
COT_SQL(Cardinality, "array_cardinality") { return Integer(std::ssize(a[0].array().elements)); }

COT_SQL(ArrayToString, "array_to_text array_to_text_null") {
  const auto delimiter = TextAt(a, 1), null = TextAt(a, 2);
  if (a[0].is_null() || !delimiter) return Datum();
  std::string out;
  bool first = true;
  for (const Datum& element : a[0].array().elements) {
    if (element.is_null() && !null) continue;
    if (!first) out += *delimiter;
    first = false;
    out += element.is_null() ? std::string(*null)
                             : ToText(a[0].array().element, element, context.style);
    if (!CheckSize(out.size(), context)) break;
  }
  return CheckedResult(std::move(out), context);
}
COT_SQL(StringToArray, "text_to_array text_to_array_null") {
  if (a[0].is_null()) return Datum();
  return Parts(a, context);
}
COT_SQL(StringToRows, "text_to_table text_to_table_null") {
  if (a[0].is_null()) return ArrayOf(type_oid::kText, {});
  return Parts(a, context);
}

COT_SQL(PositionInArray, "array_position array_position_start") {
  if (a[0].is_null()) return Datum();
  const Array& array = a[0].array();
  if (array.dimensions.size() > 1) {
    return Refuse(state::kNotSupported,
                  "searching for elements in multidimensional arrays is not supported");
  }
  if (array.elements.empty()) return Datum();
  if (a.size() > 2 && a[2].is_null()) {
    return Refuse(state::kNullNotAllowed, "initial position must not be null");
  }
  const std::int64_t lower = array.dimensions.empty() ? 1 : array.dimensions[0].lower;
  const std::int64_t first = a.size() > 2 ? std::max(a[2].integer() - lower, std::int64_t{0}) : 0;
  for (std::int64_t i = first; i < std::ssize(array.elements); ++i) {
    if (SameValue(array.element, array.elements[static_cast<std::size_t>(i)], a[1])) {
      return Integer(i + lower);
    }
  }
  return Datum();
}
COT_SQL(PositionsInArray, "array_positions") {
  if (a[0].is_null()) return Datum();
  const Array& array = a[0].array();
  if (array.dimensions.size() > 1) {
    return Refuse(state::kNotSupported,
                  "searching for elements in multidimensional arrays is not supported");
  }
  std::vector<Datum> found;
  std::int64_t position = array.dimensions.empty() ? 1 : array.dimensions[0].lower;
  for (const Datum& element : array.elements) {
    if (SameValue(array.element, element, a[1])) found.push_back(Integer(position));
    ++position;
  }
  return ArrayOf(type_oid::kInt4, std::move(found));
}

COT_SQL(RemoveElements, "array_remove") {
  if (a[0].is_null()) return Datum();
  Array array = a[0].array();
  if (array.dimensions.size() > 1) {
    return Refuse(state::kNotSupported,
                  "removing elements from multidimensional arrays is not supported");
  }
  std::erase_if(array.elements,
                [&](const Datum& element) { return SameValue(array.element, element, a[1]); });
  if (array.elements.empty()) {
    array.dimensions.clear();
  } else {
    array.dimensions[0].length = static_cast<std::int32_t>(array.elements.size());
  }
  return Datum(std::move(array));
}
COT_SQL(ReplaceElements, "array_replace") {
  if (a[0].is_null()) return Datum();
  Array array = a[0].array();
  for (Datum& element : array.elements) {
    if (SameValue(array.element, element, a[1])) element = a[2];
  }
  return CheckedArray(std::move(array), context);
}
COT_SQL(FillArray, "array_fill array_fill_with_lower_bounds") { return Filled(a, types, context); }
COT_SQL(TrimArray, "trim_array") {
  Array array = a[0].array();
  const std::int64_t length = array.dimensions.empty() ? 0 : array.dimensions[0].length;
  if (a[1].integer() < 0 || a[1].integer() > length) {
    return Refuse(state::kSubscript,
                  fmt::format("number of elements to trim must be between 0 and {}", length));
  }
  if (length == 0 || a[1].integer() == length) return Datum(Array{.element = array.element});
  const std::size_t each = array.elements.size() / static_cast<std::size_t>(length);
  array.dimensions[0] = {static_cast<std::int32_t>(length - a[1].integer()), 1};
  array.elements.resize(each * static_cast<std::size_t>(array.dimensions[0].length));
  return Datum(std::move(array));
}

COT_SQL(ArrayContains, "arraycontains") { return Datum(Contains(a[0].array(), a[1].array())); }
COT_SQL(ArrayIsContained, "arraycontained") { return Datum(Contains(a[1].array(), a[0].array())); }
COT_SQL(ArraysOverlap, "arrayoverlap") {
  const std::vector<Datum>& some = a[0].array().elements;
  const ElementSet set(a[1].array(), some.size());
  return Datum(std::ranges::any_of(some, [&](const Datum& element) { return set.Has(element); }));
}

COT_SQL(BucketInArray, "width_bucket_array") {
  const Array& bounds = a[1].array();
  if (bounds.dimensions.size() > 1)
    return Refuse(state::kSubscript, "thresholds must be one-dimensional array");
  if (std::ranges::any_of(bounds.elements, &Datum::is_null))
    return Refuse(state::kNullNotAllowed, "thresholds array must not contain NULLs");
  if (!IsOrdered(types[0])) {
    return Refuse(state::kNoFunction,
                  fmt::format("could not identify a comparison function for type {}",
                              FormatType(types[0], -1)));
  }
  // The thresholds need not be sorted, so std::upper_bound cannot be used.
  std::size_t low = 0;
  for (std::size_t high = bounds.elements.size(); low < high;) {
    const std::size_t middle = (low + high) / 2;
    if (Compare(types[0], a[0], bounds.elements[middle]) < 0) {
      high = middle;
    } else {
      low = middle + 1;
    }
  }
  return Integer(static_cast<std::int64_t>(low));
}

COT_SQL(Unnest, "array_unnest") { return ArrayOf(a[0].array().element, a[0].array().elements); }
COT_SQL(GenerateSubscripts, "generate_subscripts generate_subscripts_nodir") {
  const auto* const dimension = DimensionAt(a[0], a[1].integer());
  std::vector<Datum> rows;
  for (std::int32_t i = 0; dimension != nullptr && i < dimension->length; ++i) {
    rows.push_back(Integer(dimension->lower + i));
  }
  if (a.size() > 2 && a[2].boolean()) std::ranges::reverse(rows);
  return ArrayOf(type_oid::kInt4, std::move(rows));
}

}  // namespace coterie::sql::functions
