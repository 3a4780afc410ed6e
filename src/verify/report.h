#pragma once

#include <cstdint>
#include <string>
#include <vector>
#include "verify/assessment.h"

namespace coterie::verify {

struct Fault {
  std::string name;
  std::int64_t from_ns = 0;
  std::int64_t to_ns = 0;
};

/// All that is known about one run or file.
struct Report {
  std::string subject;
  std::string declared{};  ///< empty: nothing is declared
  check::History history{};
  std::vector<Fault> faults{};
  Assessment assessment{};
};

std::string ReportText(const Report& report);
std::string ReportJson(const Report& report);
/// One page without scripts or other files.
std::string ReportHtml(const Report& report);

}  // namespace coterie::verify
