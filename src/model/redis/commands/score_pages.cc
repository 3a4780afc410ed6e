#include "model/redis/commands/score_pages.h"

#include <algorithm>
#include <string>
#include <vector>

namespace coterie::redis::ordered {

void VisitScores(Objects& objects, std::string_view key, KeyRange range, std::size_t expected,
                 KvTransaction::From side, const std::function<bool(Scored&)>& visit) {
  for (std::size_t max = expected;; max *= 4) {
    std::vector<Scored> page = objects.Scores(key, range.begin, range.end, max, side);
    if (page.empty()) return;
    const std::string last =
        ScoreRecord(objects.Find(key).identity, page.back().score, page.back().member);
    if (!std::ranges::all_of(page, visit) || page.size() != max) return;
    if (side == KvTransaction::From::kFirst) {
      range.begin = last + '\0';
    } else {
      range.end = last;
    }
  }
}

}  // namespace coterie::redis::ordered
