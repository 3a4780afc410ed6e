// Any file is refused, or is checked and reported without a crash.
#include <cstdint>

#include "base/testing/fuzzer.h"
#include "verify/history_file.h"
#include "verify/report.h"

COT_FUZZER(verify_history_fuzz)(const std::uint8_t* data, std::size_t size) {
  using namespace coterie::verify;
  const auto history = ReadHistory({reinterpret_cast<const char*>(data), size});
  if (history)
    ReportHtml({.history = *history,
                .assessment = Assess(*history, {}, std::nullopt, [] { return false; })});
  return 0;
}
