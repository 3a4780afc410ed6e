#include "sql/types/ranges/positions.h"

#include <algorithm>
#include <bit>
#include <string>

#include "sql/types/forms.h"

namespace coterie::sql {
namespace {

/// The leading bytes of a finite bound's key.
std::uint64_t PositionOfBound(Oid subtype, const RangeBound& bound, unsigned bits) {
  std::string key;
  AppendKey(subtype, bound.value, false, key);
  key.erase(0, 1);  // it only says that the value is not NULL
  // No key begins with another, so if all of this one fits, each lower value has a lower position.
  const bool ends_before = !bound.lower && !bound.inclusive && key.size() <= bits / 8;
  key.resize(bits / 8);
  std::uint64_t position = 0;
  for (const char byte : key) position = (position << 8U) | static_cast<std::uint8_t>(byte);
  return ends_before && position > 0 ? position - 1 : position;
}

/// The offset of the last position in a cell of 2^`height` positions.
std::uint64_t LastOffsetInCell(unsigned height) {
  return height == 0 ? 0 : UINT64_MAX >> (64U - height);
}

}  // namespace

PositionSpan PositionsOf(const RangeSet& set) {
  const Oid subtype = set.kind.subtype;
  PositionSpan out;
  if (FormOf(subtype) == Form::kInteger) out.bits = 8U * static_cast<unsigned>(WidthOf(subtype));
  if (!set.lower().infinite()) out.first = PositionOfBound(subtype, set.lower(), out.bits);
  out.last = set.upper().infinite() ? out.max() : PositionOfBound(subtype, set.upper(), out.bits);
  out.last = std::max(out.first, out.last);
  return out;
}

// Of two spans that overlap, one contains the other's first position. So a span takes the largest
// cells that it consists of, and the whole path from the root to its own first position. That path
// is shared above the span's first cell, and lies within the span from there on.
SpanLocks LocksOfSpan(const PositionSpan& span) {
  SpanLocks out;
  for (std::uint64_t at = span.first;; ++at) {
    unsigned height = std::min(static_cast<unsigned>(std::countr_zero(at)), span.bits);
    while (LastOffsetInCell(height) > span.last - at) --height;
    const unsigned depth = span.bits - height;
    if (at == span.first) {
      for (unsigned above = 0; above < depth; ++above)
        out.shared.push_back({.first = at & ~LastOffsetInCell(span.bits - above), .depth = above});
      for (unsigned below = depth; below <= span.bits; ++below)
        out.exclusive.push_back({.first = at, .depth = below});
    } else {
      out.exclusive.push_back({.first = at, .depth = depth});
    }
    at += LastOffsetInCell(height);
    if (at == span.last) return out;
  }
}

}  // namespace coterie::sql
