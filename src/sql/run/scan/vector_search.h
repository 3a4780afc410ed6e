#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "sql/catalog/vector_layout.h"
#include "sql/run/execution.h"
#include "sql/state/vector_indexes.h"
#include "sql/types/vectors/vector_codes.h"

namespace coterie::sql {

/// Gives the rows of a vector index by their estimated distance from a query. It reads partitions
/// in the order of their centroids, until the last ones have added hardly any of the rows that are
/// asked for. Every row comes in the end, and some more than once.
class VectorSearch {
 public:
  /// `execution` outlives it. `query`: see IndexedElementsOf.
  VectorSearch(Execution& execution, const catalog::Index& index, VectorMetric metric,
               std::vector<float> query);

  /// The keys of the next rows, behind their table's prefix; none: there are no more.
  runtime::Task<SqlResult<std::vector<std::string>>> Next(std::size_t count);
  /// No row that is yet to come from the partitions read so far is nearer.
  double lower_bound() const { return candidates_.empty() ? INFINITY : candidates_.front().bound; }
  bool done() const { return begun_ && candidates_.empty() && next_ > ranked_.size(); }
  std::uint64_t entries_read() const { return read_; }

 private:
  struct Candidate {
    double bound;
    std::uint32_t round;
    std::string row_key;
    /// The nearest is at the front of the heap.
    bool operator<(const Candidate& other) const { return bound > other.bound; }
  };

  runtime::Task<SqlStatus> Begin();
  void Rank(VectorIndexes::PartitionsPtr partitions);
  /// Adds the spans of the next partitions, which have about so many entries.
  void TakePartitions(std::size_t entries, std::vector<txn::ScanPart>* parts);
  runtime::Task<SqlStatus> ReadRound(std::vector<txn::ScanPart> parts);
  SqlStatus AddItem(const txn::Item& item);
  bool IsSettled(std::size_t count);

  Execution& x_;
  const std::uint32_t storage_;
  const VectorKeys keys_;
  const std::size_t width_;  // the entries of a round, at least
  CodeScorer scorer_;
  Memory memory_;
  VectorIndexes::PartitionsPtr partitions_;
  std::vector<std::pair<float, const VectorPartition*>> ranked_;
  std::size_t next_ = 0;  // in ranked_; its end stands for kUnorderedPartition
  std::uint32_t stamp_ = VectorPartitions().next_id;
  std::vector<Candidate> candidates_;
  std::set<std::string, std::less<>> early_;  // the prefixes of the first round's nearer half
  std::uint32_t round_ = 0;
  std::uint32_t rounds_min_ = 1;
  std::uint64_t read_ = 0;
  std::size_t given_ = 0;
  std::size_t given_of_round_ = 0;  // of the last one
  bool has_pending_ = false;
  bool begun_ = false;
};

}  // namespace coterie::sql
