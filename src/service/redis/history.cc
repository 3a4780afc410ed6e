#include "service/redis/history.h"

#include <algorithm>
#include <utility>

namespace coterie::redis::ordered {

std::optional<kv::Revision> HistoryPolicy::Decide(Instant now, kv::Revision revision,
                                                  kv::Revision compacted) {
  if (bound_.revisions_max == 0) return std::nullopt;
  if (marks_.empty() || now - marks_.back().at >= kMarkEvery) marks_.push_back({now, revision});
  while (!marks_.empty() && now - marks_.front().at >= bound_.kept) {
    old_ = marks_.front().revision;
    marks_.pop_front();
  }
  const auto most = static_cast<kv::Revision>(bound_.revisions_max);
  if (changes_ >= kWorthIt || bytes_ >= kWorthItBytes) {
    changes_ = 0;
    written_until_ = revision;
    kept_bytes_ += bytes_;
    sizes_.push_back({revision, std::exchange(bytes_, 0)});
  }
  kv::Revision target = std::min(std::max(old_, revision - most), revision);
  bool worth_it = target - compacted >= static_cast<kv::Revision>(kWorthIt);
  while (!sizes_.empty() &&
         (sizes_.front().until <= std::max(target, compacted) || kept_bytes_ > bound_.bytes_max)) {
    target = std::clamp(sizes_.front().until, target, revision);
    kept_bytes_ -= sizes_.front().bytes;
    sizes_.pop_front();
    worth_it = true;
  }
  // It goes on after the last write, until what Redis commands have left behind is gone.
  const bool left_behind = written_until_ != 0 && compacted < written_until_;
  if (!left_behind || !worth_it || target <= compacted) return std::nullopt;
  return target;
}

}  // namespace coterie::redis::ordered
