#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "coterie/txn.pb.h"
#include "service/files/conversion.h"
#include "service/files/pass_job.h"

namespace coterie::files {

/// Compares chunks with the redundancy of their buckets, during one census.
struct ConversionCounts {
  explicit ConversionCounts(const std::vector<Bucket>& all);
  /// Takes a committed chunk, and returns the redundancy that it is to get, if that is another.
  std::optional<Redundancy> Add(const Chunk& chunk, bool in_care);

  Redundancies buckets;
  std::vector<Redundancy> distinct;                  ///< of all buckets
  std::map<std::string, std::uint64_t> unconverted;  ///< by the bucket that asks for it
  std::uint64_t own = 0;                             ///< the chunks that this node has to visit
  /// Chunks that do not name their buckets, and that differ from the redundancy of some bucket.
  std::uint64_t unlabelled = 0;
  std::uint32_t unlabelled_parity_min = std::numeric_limits<std::uint32_t>::max();
};

/// Converts the chunks in this node's care to the redundancy of their buckets. It keeps no state
/// that a crash could lose: each census finds what is left. Chunks from before version 11 or from a
/// backup do not name their buckets, so the first node labels those by visiting all objects.
class Converter {
 public:
  struct Progress {
    std::uint64_t created_ms = 0;  ///< tells a bucket from an earlier one of that name
    Redundancy redundancy{};
    std::uint64_t checked_ms = 0;  ///< 0: `unconverted` may be too low, or the bucket is to grow
    bool raised = false;           ///< and that is due to a change, so health has to wait for it
    bool altered = false;          ///< since all chunks last had labels
    std::uint64_t unconverted = 0;
    std::string waits_for{};  ///< why this node's last pass left some; "": it did not fail
  };
  explicit Converter(Service& service) : service_(service) {}

  /// Takes the result of a census. Returns whether this node has work that it did not have before.
  bool Observe(const std::vector<Bucket>& buckets, const ConversionCounts& counts);
  bool has_work() const { return labelling_due_ || converting_due_ || growth_due_; }
  /// Whether this node is to call GrowBuckets.
  bool growth_due() const { return growth_due_; }
  /// Does the work that the last census has found. Calls `on_changed` if that is now out of date.
  /// `own`: it reads only this node's chunks, by the index (chunk_index.h).
  Task<FileStatus> RunPass(PassJob* job, bool own, std::function<void()> on_changed);
  /// Whether one of these has another redundancy than at the last census.
  bool IsAnyAltered(const std::vector<Bucket>& buckets) const;
  /// By name.
  const std::map<std::string, Progress>& buckets() const { return buckets_; }

 private:
  struct Pass {
    PassJob* job = nullptr;
    bool changed = false;
    std::map<std::string, std::string> failures{};  // by bucket
  };
  Task<FileStatus> LabelAll(Pass* pass);
  Task<FileStatus> VisitChunk(const txn::Item* row, Pass* pass);

  Service& service_;
  std::map<std::string, Progress> buckets_;
  Redundancies redundancies_;
  std::uint64_t own_ = 0;  // as ConversionCounts::own
  std::uint64_t unlabelled_ = 0;
  std::uint64_t orphans_ = 0;  // of those, as many as no object was found for
  std::uint64_t orphans_since_ms_ = 0;
  bool labelling_due_ = false;
  bool converting_due_ = false;
  bool growth_due_ = false;
};

}  // namespace coterie::files
