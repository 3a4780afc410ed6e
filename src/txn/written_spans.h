#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "base/varint_reader.h"

// A Read whose program is a WrittenQuery asks the leader where its span was written since a backup
// (model/ranges/README.md, "Written spans"). Pure.
namespace coterie::txn {

struct KeySpan {
  std::string begin;
  std::string end;  ///< "": there is none

  bool empty() const { return !end.empty() && begin >= end; }
  /// Whether `key` is not after its end, so that a span which begins there joins it.
  bool Reaches(std::string_view key) const { return end.empty() || key <= end; }
  void ExtendTo(const std::string& other_end) {
    if (!end.empty() && (other_end.empty() || other_end > end)) end = other_end;
  }
};

/// The keys of `spans` that are in `bounds`, as disjoint spans in order.
inline std::vector<KeySpan> UnionWithin(std::vector<KeySpan> spans, const KeySpan& bounds) {
  for (KeySpan& span : spans) {
    if (span.begin < bounds.begin) span.begin = bounds.begin;
    if (!bounds.end.empty() && span.Reaches(bounds.end)) span.end = bounds.end;
  }
  std::erase_if(spans, [](const KeySpan& span) { return span.empty(); });
  std::ranges::sort(spans, {}, &KeySpan::begin);
  std::vector<KeySpan> joined;
  for (KeySpan& span : spans) {
    if (!joined.empty() && joined.back().Reaches(span.begin)) {
      joined.back().ExtendTo(span.end);
    } else {
      joined.push_back(std::move(span));
    }
  }
  return joined;
}

struct WrittenQuery {
  std::uint64_t mark = 0;   ///< a random number that names the backup's cut
  std::uint64_t since = 0;  ///< the hybrid time of that cut; 0: it is about to be taken
};

/// No pushdown.Program begins with a zero byte.
inline std::string EncodeWrittenQuery(const WrittenQuery& query) {
  std::string bytes(1, '\0');
  PutVarint(bytes, query.mark);
  PutVarint(bytes, query.since);
  return bytes;
}

inline std::optional<WrittenQuery> DecodeWrittenQuery(std::string_view program) {
  if (!program.starts_with('\0')) return std::nullopt;
  VarintReader in(program.substr(1));
  const WrittenQuery query{.mark = in.Varint(), .since = in.Varint()};
  return in.Finished() ? std::optional(query) : std::nullopt;
}

/// The value of the reply's only item, whose key is kScanned.
struct WrittenPage {
  std::string begin;  ///< it is about the keys from here to where the read continues
  bool known = false;
  std::vector<KeySpan> spans{};  ///< if `known`, no other key was written
};

inline std::string EncodeWrittenPage(const WrittenPage& page) {
  std::string bytes;
  PutLengthPrefixed(bytes, page.begin);
  PutVarint(bytes, page.known ? 1 : 0);
  PutList(bytes, page.spans, [&bytes](const KeySpan& span) {
    PutLengthPrefixed(bytes, span.begin);
    PutLengthPrefixed(bytes, span.end);
  });
  return bytes;
}

inline std::optional<WrittenPage> DecodeWrittenPage(std::string_view bytes) {
  VarintReader in(bytes);
  WrittenPage page{.begin = in.Bytes(), .known = in.Flag()};
  page.spans = in.List([&in] { return KeySpan{in.Bytes(), in.Bytes()}; });
  if (!in.Finished()) return std::nullopt;
  return page;
}

}  // namespace coterie::txn
