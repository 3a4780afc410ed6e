#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "model/redis/commands/known.h"
#include "model/redis/commands/records.h"
#include "node/kind/ranges.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::redis::ordered {

/// Reads what keys there are and what they are, in order and without their elements, page by page.
class KeyReader {
 public:
  /// Keys from `begin` up to before `end`, "": up to the last.
  KeyReader(std::string_view begin, std::string_view end);

  struct Record {
    std::string key, record, value;
  };
  /// The next strings, headers and expiries; about `max` (0: 1000), or none though there are more.
  /// Errors: those of RangeTransaction.
  runtime::Task<Result<std::vector<Record>>> Next(node::RangeTransaction* transaction,
                                                  std::uint32_t max);
  bool done() const { return done_; }
  /// Requires: not done. All that is of keys before this one has been read.
  const std::string& reached() const { return reached_; }

 private:
  std::string next_, end_;  // places
  std::string reached_;
  bool done_ = false;
};

/// What one transaction over ranges has read for its commands. What they look for beside that they
/// are told by NotRead; that is read, and they are run again on the same state.
class ReadRecords final : public Records {
 public:
  static constexpr std::size_t kRecordsMax = 50'000;
  static constexpr std::size_t kBytesMax = 64u << 20;

  /// Both outlive it.
  ReadRecords(runtime::World& world, SampleIndexes& indexes) : world_(world), indexes_(indexes) {}

  // Records
  const SampleIndex* IndexOf(const KeyRange& range, std::optional<std::size_t> count,
                             bool stale) const override;
  Status VisitRange(std::string_view begin, std::string_view end, std::size_t max,
                    const Visit& visit) const override;
  Status VisitBackwards(std::string_view begin, std::string_view end, std::size_t max,
                        const Visit& visit) const override;
  Result<kv::Revision> LastChange(std::string_view) const override { return 0; }
  kv::Revision revision() const override { return kStored; }
  std::optional<std::string> LastOfNext(const std::optional<std::string>& after,
                                        std::size_t n) const override;

  /// Reads some of what was missing. Errors: those of RangeTransaction; kTooLarge, over the bounds;
  /// kUnimplemented, it is about all that there is.
  runtime::Task<Status> Read(node::RangeTransaction* transaction, NotRead missing);
  /// Reads together what keys are, and single elements of them.
  runtime::Task<Status> Expect(node::RangeTransaction* transaction, std::set<std::string> keys,
                               std::vector<std::string> elements);
  /// Of what has been read.
  std::size_t bytes() const { return bytes_; }

 private:
  static constexpr kv::Revision kStored = 1;  ///< of all that is there: transactions compare

  /// A range as names of what is known of it: keys, or records.
  struct Part {
    const Known& known;
    bool of_keys;
    std::size_t skipped;  ///< of a record, in front of its name
    std::string begin, end;
  };
  Part PartOf(std::string_view begin, std::string_view end) const;
  [[noreturn]] static void Lack(const Part& part, KeyRange range, std::size_t max, std::size_t seen,
                                bool from_last);
  runtime::Task<Status> ReadKeys(node::RangeTransaction* transaction, NotRead missing);
  /// Keeps only the index, so kRecordsMax does not apply. After a failure, the next call continues.
  runtime::Task<Status> BuildIndex(node::RangeTransaction* transaction, NotRead missing);
  Status Add(std::string record, std::string value);
  Status AddOfKey(std::string key, std::string record, std::string value);

  /// Each run of the commands must draw from the same one, or it would need other records.
  struct PinnedIndex {
    std::shared_ptr<const SampleIndex> index;
    bool built_here = false;
  };

  runtime::World& world_;
  SampleIndexes& indexes_;
  mutable std::map<std::string, PinnedIndex> pinned_;  // by where their ranges begin
  std::map<std::string, std::string, std::less<>> found_;
  std::set<std::string, std::less<>> keys_;  // of those that are there
  Known of_keys_, of_records_;               // the latter but for what keys are
  std::size_t bytes_ = 0;
};

}  // namespace coterie::redis::ordered
