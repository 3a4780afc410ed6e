#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "base/coding.h"
#include "base/testing/fuzzer.h"
#include "sql/types/scan/row_scan.h"
#include "sql/types/scan/scan_page.h"

// Arbitrary bytes as a program and as rows, each behind its length: the program is refused, or its
// answer counts all rows.
COT_FUZZER(sql_types_row_scan_fuzz)(const std::uint8_t* bytes, std::size_t size) {
  std::string_view rest(reinterpret_cast<const char*>(bytes), size);
  const auto program = coterie::GetLengthPrefixed(rest);
  const auto scan = program ? coterie::sql::RowScan::Open(*program) : nullptr;
  if (scan == nullptr) return 0;
  std::uint64_t rows = 0;
  while (const auto row = coterie::GetLengthPrefixed(rest)) {
    if (scan->wants_keys()) scan->AddKey("key");
    scan->AddInPlace(*row);
    ++rows;
  }
  const std::string answer = scan->Take();
  std::string_view page = answer;
  const auto head = coterie::sql::TakeScanPageHead(page);
  if (!head || head->rows_read != rows || head->records > rows) std::abort();
  return 0;
}
