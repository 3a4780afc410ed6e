// Ranges in an inverted index, as an interval tree. A value is stored at its fork: the position
// within it at which the binary tree over all positions first splits it. Values whose forks lie
// outside a searched span can overlap it only if the fork is an ancestor of one of its ends. So a
// search reads one span of forks and at most 128 single ones, and hardly a value that does not
// match.
#include <bit>
#include <string>
#include <utility>
#include <vector>

#include "sql/types/inverted/key_scheme.h"
#include "sql/types/ranges/positions.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {
namespace {

/// A value has two keys: after its fork, one has its first position and one its last.
constexpr char kByFirstPosition = 'f', kByLastPosition = 'l';
constexpr std::string_view kEmptyRangeKey = "e";

std::uint64_t ForkOf(const PositionSpan& span) {
  if (span.first == span.last) return span.first;
  return span.last & ~(std::bit_floor(span.first ^ span.last) - 1);
}

std::string ForkKey(char order, std::uint64_t fork, std::uint64_t position, unsigned bits) {
  std::string key(1, order);
  AppendBigEndian(fork, static_cast<int>(bits / 8), key);
  AppendBigEndian(position, static_cast<int>(bits / 8), key);
  return key;
}

/// The keys from `first` to `last`, inclusive.
KeyQuery ForkKeys(std::string first, const std::string& last) {
  return KeyQuery::Span(std::move(first), last + '\1');
}

KeyQuery ForksWithin(const PositionSpan& span) {
  return ForkKeys(ForkKey(kByFirstPosition, span.first, 0, span.bits),
                  ForkKey(kByFirstPosition, span.last, span.max(), span.bits));
}

KeyQuery OverlapsPositions(const PositionSpan& span) {
  std::vector<KeyQuery> parts = {ForksWithin(span)};
  for (unsigned height = 0; height < span.bits; ++height) {
    const std::uint64_t bit = std::uint64_t{1} << height;
    if (const std::uint64_t left = span.first & ~(bit - 1);
        (left & bit) != 0 && left < span.first) {
      parts.push_back(ForkKeys(ForkKey(kByLastPosition, left, span.first, span.bits),
                               ForkKey(kByLastPosition, left, span.max(), span.bits)));
    }
    if ((span.last & bit) == 0) {
      const std::uint64_t right = (span.last & ~(bit - 1)) | bit;
      parts.push_back(ForkKeys(ForkKey(kByFirstPosition, right, 0, span.bits),
                               ForkKey(kByFirstPosition, right, span.last, span.bits)));
    }
  }
  return KeyQuery::Or(std::move(parts));
}

SqlStatus AddRangeKeys(const Datum& value, Oid /*type*/, std::vector<std::string>& keys) {
  const RangeSet set = UnpackRanges(value.text());
  if (set.empty()) {
    keys.emplace_back(kEmptyRangeKey);
    return {};
  }
  const PositionSpan span = PositionsOf(set);
  keys.push_back(ForkKey(kByFirstPosition, ForkOf(span), span.first, span.bits));
  keys.push_back(ForkKey(kByLastPosition, ForkOf(span), span.last, span.bits));
  return {};
}

/// What the indexed value is to be, compared with a range or a multirange.
enum class RangeSearch : std::uint8_t {
  kEqual,
  kOverlaps,
  kContains,
  kWithin,
  kAdjacent,
  kBefore,
  kAfter,
  kEndsNoLater,
  kBeginsNoEarlier
};

KeyQuery SearchRanges(RangeSearch search, const RangeSet& operand) {
  using enum RangeSearch;
  KeyQuery empty = KeyQuery::Key(std::string(kEmptyRangeKey));
  if (operand.empty()) {
    if (search == kContains) return KeyQuery::All();
    return search == kEqual || search == kWithin ? std::move(empty) : KeyQuery::None();
  }
  const PositionSpan span = PositionsOf(operand);
  const auto [first, last, bits] = span;
  switch (search) {
    case kEqual:
      return KeyQuery::Key(ForkKey(kByFirstPosition, ForkOf(span), first, bits));
    case kOverlaps:
      return OverlapsPositions(span);
    case kContains:
      return OverlapsPositions({first, first, bits});
    case kWithin:
      return KeyQuery::Or({std::move(empty), ForksWithin(span)});
    case kAdjacent:
      return KeyQuery::Or({OverlapsPositions({first == 0 ? first : first - 1, first, bits}),
                           OverlapsPositions({last, last == span.max() ? last : last + 1, bits})});
    case kBefore:
      return ForksWithin({0, first, bits});
    case kAfter:
      return ForksWithin({last, span.max(), bits});
    case kEndsNoLater:
      return ForksWithin({0, last, bits});
    case kBeginsNoEarlier:
      return ForksWithin({first, span.max(), bits});
  }
  return KeyQuery::All();
}

template <RangeSearch kSearch>
KeyQuery SearchByRanges(const KeyOperand& operand) {
  return SearchRanges(kSearch, UnpackRanges(operand.value.text()));
}

KeyQuery SearchByElement(const KeyOperand& operand) {
  const Range point{.lower = {.value = operand.value, .inclusive = true, .lower = true},
                    .upper = {.value = operand.value, .inclusive = true}};
  return SearchRanges(RangeSearch::kContains,
                      {.kind = {.subtype = GenericTypeOf(operand.type)}, .ranges = {point}});
}

// The functions of an operator between ranges and multiranges have regular names.
#define COT_RANGE_OPERATOR(word, side, search)                                    \
  {"range_" word, side, SearchByRanges<RangeSearch::search>},                     \
      {"range_" word "_multirange", side, SearchByRanges<RangeSearch::search>},   \
      {"multirange_" word "_range", side, SearchByRanges<RangeSearch::search>}, { \
    "multirange_" word "_multirange", side, SearchByRanges<RangeSearch::search>   \
  }

constexpr IndexedOperator kIndexedRangeOperators[] = {
    {"=", 0, SearchByRanges<RangeSearch::kEqual>},
    {"=", 1, SearchByRanges<RangeSearch::kEqual>},
    {"range_contains_elem", 0, SearchByElement},
    {"multirange_contains_elem", 0, SearchByElement},
    {"elem_contained_by_range", 1, SearchByElement},
    {"elem_contained_by_multirange", 1, SearchByElement},
    COT_RANGE_OPERATOR("overlaps", 0, kOverlaps),
    COT_RANGE_OPERATOR("overlaps", 1, kOverlaps),
    COT_RANGE_OPERATOR("contains", 0, kContains),
    COT_RANGE_OPERATOR("contains", 1, kWithin),
    COT_RANGE_OPERATOR("contained_by", 0, kWithin),
    COT_RANGE_OPERATOR("contained_by", 1, kContains),
    COT_RANGE_OPERATOR("adjacent", 0, kAdjacent),
    COT_RANGE_OPERATOR("adjacent", 1, kAdjacent),
    COT_RANGE_OPERATOR("before", 0, kBefore),
    COT_RANGE_OPERATOR("before", 1, kAfter),
    COT_RANGE_OPERATOR("after", 0, kAfter),
    COT_RANGE_OPERATOR("after", 1, kBefore),
    COT_RANGE_OPERATOR("overleft", 0, kEndsNoLater),
    COT_RANGE_OPERATOR("overright", 0, kBeginsNoEarlier),
};

#undef COT_RANGE_OPERATOR

}  // namespace

const KeyScheme kRangeKeys = {.add_keys = AddRangeKeys, .operators = kIndexedRangeOperators};

}  // namespace coterie::sql
