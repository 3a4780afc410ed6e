#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "sql/types/error.h"

// What a shard leader answers to a program (row_scan.h): a ScanPageHead as three varints, and then
// records. A record is its ScanRecord, the row's key behind its length if the program wants keys,
// and what that enum says.

namespace coterie::sql {

struct ScanPageHead {
  std::uint64_t rows_read = 0;
  std::uint64_t records = 0;
  std::uint64_t row_bytes_max = 0;  ///< of the largest row that was sent, as it is stored
};

enum class ScanRecord : char {
  /// A row that has passed the filter: its outputs, as AppendValue has them.
  kPassed = 1,
  /// A row for the session to test: as it is stored, behind its length.
  kWhole = 2,
  /// The first row of a group as kPassed. Then, behind their length, how many rows the group has
  /// and its aggregates, for TakeFolded.
  kGroup = 3,
};

void AppendScanPageHead(const ScanPageHead& head, std::string& out);
/// XX001.
std::unexpected<SqlError> UnreadablePage();
/// Takes it off the front. Error: XX001.
SqlResult<ScanPageHead> TakeScanPageHead(std::string_view& page);
/// One answer for consecutive pages of one program. Requires: a RowScan has made each.
std::string JoinScanPages(const std::vector<std::string_view>& pages);

/// A program that draws each row with the probability `rate`. Requires: 0 < rate <= 1.
std::shared_ptr<const std::string> SampleProgram(double rate, std::uint64_t seed);
struct SampledRows {
  std::uint64_t visited = 0;
  std::vector<std::string_view> rows{};  ///< as they are stored; they point into the page
};
/// Of an answer to that. Error: XX001.
SqlResult<SampledRows> ReadSample(std::string_view page);

}  // namespace coterie::sql
