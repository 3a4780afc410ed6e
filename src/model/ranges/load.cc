#include "model/ranges/load.h"

#include <chrono>
#include <cmath>

#include "txn/key_list.h"

namespace coterie::ranges {

namespace {
constexpr Duration kWindow = std::chrono::seconds(5);
constexpr std::uint64_t kEvery = 4;
constexpr std::uint64_t kEnough = 50;      // comparisons, before a sample says anything
constexpr std::uint64_t kReplaced = 64;    // comparisons, after which the next sample is a new one
constexpr std::uint64_t kWritesMin = 100;  // before they may be called a tail

double Seconds(Duration duration) {
  return std::max(std::chrono::duration<double>(duration).count(), 0.1);
}
}  // namespace

void Load::Note(std::string_view key, bool writes, Instant now) {
  if (now - now_.began >= kWindow) {
    last_ = now - now_.began >= 2 * kWindow ? Window{.began = now - kWindow} : now_;
    now_ = {.began = now};
    highest_.clear();
  }
  ++now_.requests;
  if (writes) {
    ++now_.writes;
    if (key > highest_) {
      ++now_.ahead;
      highest_ = key;
    }
  }
  if (now_.requests % kEvery == 0) Compare(key);
}

void Load::NoteList(std::string_view list, Instant now) {
  constexpr std::size_t kEntriesOfRequest = 16;
  const auto entries = txn::ParseList(list);
  for (std::size_t n = kEntriesOfRequest; entries && n < entries->size(); n += kEntriesOfRequest)
    Note((*entries)[n].begin, /*writes=*/false, now);
}

// Samples are taken in turn, so that each is compared for long enough, and none for ever.
void Load::Compare(std::string_view key) {
  for (Sample& sample : samples_) {
    if (!sample.key.empty()) ++(key < sample.key ? sample.before : sample.behind);
  }
  Sample& next = samples_[compared_ / kReplaced % samples_.size()];
  if (compared_++ % kReplaced == 0 || next.key.empty()) next = {.key = std::string(key)};
}

NodeId Load::Gateway() const {
  std::map<NodeId, std::uint64_t> origins = last_.origins;
  for (const auto& [node, requests] : now_.origins) origins[node] += requests;
  std::uint64_t all = 0;
  for (const auto& [node, requests] : origins) all += requests;
  for (const auto& [node, requests] : origins) {
    if (requests >= kEnough && 10 * requests >= 9 * all) return node;
  }
  return {};
}

void Load::Tell(Instant now, txn::ShardLoad& out) const {
  if (now - now_.began >= 2 * kWindow) return;  // nothing since
  const double seconds = Seconds(now - (last_.requests > 0 ? last_.began : now_.began));
  const auto writes = last_.writes + now_.writes;
  out.set_requests(static_cast<double>(last_.requests + now_.requests) / seconds);
  out.set_writes(static_cast<double>(writes) / seconds);
  out.set_gateway(Gateway().value);
  out.set_tail(writes >= kWritesMin && 2 * (last_.ahead + now_.ahead) > writes);
  double best = 0.15;  // 35 to 65 % are before it
  for (const Sample& sample : samples_) {
    const auto all = static_cast<double>(sample.before + sample.behind);
    if (all < kEnough) continue;
    const double off = std::abs(static_cast<double>(sample.before) / all - 0.5);
    if (off > best) continue;
    best = off;
    out.set_balanced(sample.key);
  }
}

}  // namespace coterie::ranges
