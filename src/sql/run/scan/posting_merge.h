#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sql/types/inverted/key_query.h"

// Unions and intersections of posting lists of which only a beginning has been read. It does no
// I/O.

namespace coterie::sql {

/// A position among the keys of a table's rows.
struct RowKeyBound {
  bool is_end = false;  ///< behind all rows
  std::string key{};

  bool IsAbove(std::string_view row_key) const { return is_end || row_key < key; }
  friend auto operator<=>(const RowKeyBound&, const RowKeyBound&) = default;
};

/// What is known of a posting list: `keys` are all its rows from the reader's position to `until`.
struct KnownPostings {
  std::vector<std::string> keys{};  ///< sorted and distinct
  RowKeyBound until{};

  std::size_t CountBelow(const RowKeyBound& bound) const;
};

/// A KeyQuery whose leaves are numbered lists.
class PostingMerge {
 public:
  /// The stored keys, and the spans of stored keys, whose rows together are one list.
  using Source = std::vector<KeyQuery>;

  /// It has a bounded number of lists, so it may stand for a wider query. Requires: `query` is
  /// neither kAll nor kNone.
  explicit PostingMerge(KeyQuery query);

  /// By list. May be called once.
  std::vector<Source> TakeSources() { return std::move(sources_); }
  /// As KeyQuery::exact.
  bool is_exact() const { return is_exact_; }
  /// Whether some list may have many rows that do not match.
  bool intersects() const { return intersects_; }

  /// How far the lists tell which rows may match. For an AND, that is as far as the sparsest one.
  RowKeyBound Horizon(std::span<const KnownPostings> lists) const { return *UntilOf(root_, lists); }
  /// The rows below `horizon` that may match, sorted. A list that is not known as far as a row
  /// counts as having it. They are views of the lists. Requires: `horizon` is at most Horizon.
  std::vector<std::string_view> Candidates(std::span<const KnownPostings> lists,
                                           const RowKeyBound& horizon) const;

 private:
  struct Node {
    std::size_t list = 0;   // of a leaf
    std::size_t count = 0;  // of the children that must have a row; 0: it is a leaf
    std::vector<Node> children{};
  };

  Node Build(KeyQuery query);
  Node AddList(Source source);
  static const RowKeyBound* UntilOf(const Node& node, std::span<const KnownPostings> lists);
  static void AddCandidates(const Node& node, std::span<const KnownPostings> lists,
                            const RowKeyBound& horizon, std::vector<std::string_view>* out);

  std::vector<Source> sources_;
  bool is_exact_;
  bool intersects_ = false;
  Node root_;
};

}  // namespace coterie::sql
