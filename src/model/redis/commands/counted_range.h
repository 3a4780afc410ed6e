#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "model/redis/keys/key_record.h"

namespace coterie::redis::ordered {

/// Counts the records of one large range in a B+ tree. A leaf is a block of records, of which it
/// knows the first possible name and the number, and perhaps all names. Finding the n-th record,
/// counting those before a name, and noting a change take logarithmic time. A copy takes constant
/// time: it shares each node until one of the two changes it.
class CountedRange {
 public:
  /// Some record, which need not be there, and how many come before it.
  struct Mark {
    std::string record;
    std::size_t before = 0;
  };
  /// Visits the records from `begin` to the end of the range, until the visitor returns false.
  using Visitor = std::function<bool(std::string_view record)>;
  using Scanner = std::function<Status(const std::string& begin, const Visitor& visit)>;

  explicit CountedRange(KeyRange range);

  /// Whether blocks that are created or changed from now on keep their names.
  bool keeps_names = false;

  /// Adds the next record of the first scan.
  void Append(std::string_view record);
  /// Ends that scan. Everything below requires it.
  void Finish();

  /// Requires: the record was absent, or present.
  void Insert(std::string_view record);
  void Erase(std::string_view record);
  /// Splits the blocks without names that have grown too large. Requires: `scan` finds exactly the
  /// records that are counted. After an error it can be called again.
  Status Settle(const Scanner& scan);
  /// Frees the names, and clears `keeps_names`.
  void DropNames();

  /// `record` itself if its block has names, else the start of that block.
  Mark Before(std::string_view record) const;
  /// The n-th record itself if its block has names, else the start of that block.
  Mark At(std::size_t n) const;

  const KeyRange& range() const { return range_; }
  std::size_t size() const { return root_.size; }
  /// An estimate of its memory.
  std::size_t bytes() const { return root_.bytes; }

 private:
  // Names are kept without the prefix that all records of the range share.
  struct Node {
    std::string first = {};  // no name in it is less, and all in the nodes before it are
    std::size_t size = 0;
    std::size_t bytes = 0;
    std::shared_ptr<std::vector<Node>> children = {};  // null: it is a block
    std::shared_ptr<std::string> names = {};  // of a block: in order, each behind its length
  };
  using Change = std::function<void(Node& block)>;

  std::string_view NameOf(std::string_view record) const;
  void Update(std::string_view name, const Change& change);
  void UpdateIn(Node& node, std::string_view name, const Change& change);
  /// Requires: an inner node, or a block with names.
  std::vector<Node> Split(const Node& node) const;
  /// Drops the names that a block must not keep, and recomputes the node's sums.
  void Seal(Node& node) const;
  void SealAll(Node& node) const;
  static bool MustSplit(const Node& node);

  const KeyRange range_;
  const std::size_t prefix_bytes_;
  Node root_;
  std::vector<std::string> oversized_;  // a name in each block that Settle must split
};

/// Counts of one state of a store, by the first records of their ranges.
using CountedRanges = std::map<std::string, CountedRange>;

}  // namespace coterie::redis::ordered
