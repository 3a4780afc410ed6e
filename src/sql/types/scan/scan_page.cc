#include "sql/types/scan/scan_page.h"

#include <algorithm>

#include "base/coding.h"
#include "base/status.h"
#include "coterie/pushdown.pb.h"

namespace coterie::sql {

std::unexpected<SqlError> UnreadablePage() {
  return Refuse("XX001", "a page of a table cannot be read");
}

SqlResult<ScanPageHead> TakeScanPageHead(std::string_view& page) {
  ScanPageHead head;
  for (std::uint64_t* const field : {&head.rows_read, &head.records, &head.row_bytes_max}) {
    const auto value = GetVarint(page);
    if (!value) return UnreadablePage();
    *field = *value;
  }
  return head;
}

void AppendScanPageHead(const ScanPageHead& head, std::string& out) {
  for (const std::uint64_t field : {head.rows_read, head.records, head.row_bytes_max})
    PutVarint(out, field);
}

std::string JoinScanPages(const std::vector<std::string_view>& pages) {
  std::vector<std::string_view> records = pages;
  ScanPageHead all;
  std::size_t bytes = 0;
  for (std::string_view& page : records) {
    bytes += page.size();
    const ScanPageHead head = TakeScanPageHead(page).value_or(ScanPageHead());
    all.rows_read += head.rows_read;
    all.records += head.records;
    all.row_bytes_max = std::max(all.row_bytes_max, head.row_bytes_max);
  }
  std::string out;
  out.reserve(bytes);
  AppendScanPageHead(all, out);
  for (const std::string_view some : records) out += some;
  return out;
}

std::shared_ptr<const std::string> SampleProgram(double rate, std::uint64_t seed) {
  pushdown::Program program;
  program.set_sample_rate(rate);
  program.set_sample_seed(seed);
  return std::make_shared<const std::string>(program.SerializeAsString());
}

SqlResult<SampledRows> ReadSample(std::string_view page) {
  COT_ASSIGN(const ScanPageHead head, TakeScanPageHead(page));
  SampledRows out{.visited = head.rows_read};
  while (!page.empty()) {
    if (page.front() != static_cast<char>(ScanRecord::kWhole)) return UnreadablePage();
    page.remove_prefix(1);
    const auto row = GetLengthPrefixed(page);
    if (!row) return UnreadablePage();
    out.rows.push_back(*row);
  }
  return out;
}

}  // namespace coterie::sql
