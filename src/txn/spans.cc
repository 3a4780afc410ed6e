#include "txn/spans.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "base/assert.h"
#include "txn/routes.h"

namespace coterie::txn {

void Coalesce(std::vector<Span>& spans, std::size_t spans_max) {
  COT_ASSERT(spans_max > 0);
  std::ranges::sort(spans, {}, &Span::begin);
  std::vector<Span> apart;
  for (Span& span : spans) {
    if (apart.empty() || (!apart.back().end().empty() && apart.back().end() < span.begin())) {
      apart.push_back(std::move(span));
    } else if (FirstEnd(apart.back().end(), span.end()) != span.end()) {
      apart.back().set_end(span.end());
    }
  }
  // The shared prefix of each span with the one before it, and the span's position.
  std::vector<std::pair<std::ptrdiff_t, std::size_t>> gaps;
  for (std::size_t n = 1; n < apart.size(); ++n) {
    const std::string& end = apart[n - 1].end();
    gaps.emplace_back(std::ranges::mismatch(end, apart[n].begin()).in1 - end.begin(), n);
  }
  std::ranges::sort(gaps, std::greater());
  std::vector<bool> joins(apart.size());
  for (std::size_t n = 0; n + spans_max < apart.size(); ++n) joins[gaps[n].second] = true;
  spans.clear();
  for (std::size_t n = 0; n < apart.size(); ++n) {
    if (joins[n]) {
      spans.back().set_end(apart[n].end());
    } else {
      spans.push_back(std::move(apart[n]));
    }
  }
}

}  // namespace coterie::txn
