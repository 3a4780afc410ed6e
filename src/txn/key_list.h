#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "coterie/txn.pb.h"

// The encodings of Read.list and of its reply (README.md, "Reading a list").
namespace coterie::txn {

/// One key, or one page of a span. The entries of a list ascend by `begin`, and may overlap.
struct ListEntry {
  std::string_view begin;
  std::string_view end{};    ///< "": only the key `begin`
  std::uint32_t limit = 0;   ///< as ScanPart has it
  bool only_values = false;  ///< the same

  bool is_key() const { return end.empty(); }
  Span ToSpan() const;
};
void AppendListEntry(const ListEntry& entry, std::string& list);
/// Views of `list`; nullopt: it is malformed, or not in order.
std::optional<std::vector<ListEntry>> ParseList(std::string_view list);

/// A reply has the results of the first entries, in order. The rest is to be requested again.
struct ListResult {
  enum class Kind : std::uint8_t {
    kDeclined,  ///< it needs a Read of its own
    kEmpty,
    kFound,
    kPartial,  ///< a page that continues at `next`
  };
  Kind kind = Kind::kDeclined;
  /// A key's value. Of a span, each key and value behind its length, or only each value.
  std::string_view found{};
  std::string_view next{};
};
void AppendListResult(const ListResult& result, std::string& results);
/// Takes one off the front; nullopt: there is none.
std::optional<ListResult> TakeListResult(std::string_view& results);

/// At most `spans_max` spans that cover the entries. They leave out the widest gaps.
std::vector<Span> CoverEntries(std::span<const ListEntry> entries, std::size_t spans_max);

/// A coordinator's read of a list. Entries are numbered by their place among its keys or parts.
struct ListRead {
  static constexpr std::size_t kAnswered = SIZE_MAX;

  std::vector<std::string> keys{};  ///< none: it reads parts
  std::vector<std::optional<std::string>> values{};
  std::vector<std::size_t> pending{};   ///< in key order; or kAnswered, until the round ends
  std::vector<std::size_t> declined{};  ///< the keys that have become parts, in the order of those
};

}  // namespace coterie::txn
