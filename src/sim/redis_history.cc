#include "sim/redis_history.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/text.h"

namespace coterie::sim {
namespace {

bool Precedes(const RedisCall& earlier, const RedisCall& later) {
  if (earlier.end != RedisCall::End::kAnswered) return false;
  return earlier.pipeline == later.pipeline ? earlier.id < later.id : earlier.ended < later.began;
}

std::string Violation(const RedisCall& call, std::string_view what) {
  return fmt::format("call {} ({} {}) of pipeline {} {}", call.id,
                     call.change.empty() ? "on" : call.change.front(), call.key, call.pipeline,
                     what);
}

/// `flush`: the round's FLUSHDB if it has happened, or null.
std::string CheckMark(const RedisHistory::Round& round, const RedisCall& mark,
                      const RedisCall* flush) {
  const bool exists = round.marks.contains(mark.id);
  const bool stays = flush == nullptr || Precedes(*flush, mark);
  if (exists && mark.end == RedisCall::End::kRefused) return Violation(mark, "is refused, but ran");
  if (exists && flush != nullptr && Precedes(mark, *flush))
    return Violation(mark, "survives a later FLUSHDB");
  if (!exists && stays && mark.end == RedisCall::End::kAnswered)
    return Violation(mark, "is acknowledged and lost");
  for (const RedisCall& read : round.calls) {
    if (read.kind != RedisCall::Kind::kReadMark || read.key != mark.id || !read.seen) continue;
    if (!read.seen->empty() && !exists && stays) return Violation(read, "sees a lost write");
    if (read.seen->empty() && exists && !read.eventual && Precedes(mark, read))
      return Violation(read, "misses an acknowledged write");
  }
  return "";
}

void ChangeItems(const verify::RedisCommand& change, std::vector<std::string>& items) {
  const std::string& verb = change.front();
  const auto count = static_cast<std::ptrdiff_t>(
      std::min<std::uint64_t>(items.size(), text::ParseUnsigned(change.back()).value_or(0)));
  if (verb == "DEL" || verb == "SET") items.clear();
  if (verb == "SET" || verb == "APPEND" || verb == "XADD") items.push_back(change.back());
  if (verb == "RPUSH") items.insert(items.end(), change.begin() + 2, change.end());
  if (verb == "LPUSH") items.insert(items.begin(), change.rbegin(), change.rend() - 2);
  if (verb == "LPOP" || verb == "ZPOPMIN") items.erase(items.begin(), items.begin() + count);
  if (verb == "RPOP") items.erase(items.end() - count, items.end());
  if (verb == "XTRIM") items.erase(items.begin(), items.end() - count);
  if (verb == "LREM" || verb == "SREM" || verb == "HDEL") std::erase(items, change.back());
  if (verb == "SADD" || verb == "HSET" || verb == "ZADD") {
    const std::size_t step = verb == "SADD" ? 1 : 2;
    for (std::size_t i = 1 + step; i < change.size(); i += step)
      items.insert(std::ranges::lower_bound(items, change[i]), change[i]);
  }
}

}  // namespace

std::string RedisHistory::Contents(const std::string& key) const {
  const auto found = versions_.find(key);
  return found == versions_.end() ? "" : found->second.rbegin()->second;
}

void RedisHistory::Apply(const verify::RedisCommand& change) {
  const auto record = [this](const std::string& key) {
    versions_[key].try_emplace(0);
    std::string& contents = versions_[key][positions_.size()];
    for (const std::string& item : objects_[key]) contents += item;
    if (contents.empty()) objects_.erase(key);
  };
  if (change.front() == "FLUSHDB") {
    for (const auto& [key, items] : std::exchange(objects_, {})) record(key);
  } else if (change.front() != "RENAME") {
    ChangeItems(change, objects_[change[1]]);
    record(change[1]);
  } else if (objects_.contains(change[1])) {
    objects_[change[2]] = std::exchange(objects_[change[1]], {});
    record(change[1]);
    record(change[2]);
  }
}

std::optional<std::size_t> RedisHistory::PositionOfRead(const RedisCall& call,
                                                        std::size_t floor) const {
  const auto found = versions_.find(call.key);
  if (found == versions_.end()) return call.seen->empty() ? std::optional(floor) : std::nullopt;
  for (auto at = std::prev(found->second.upper_bound(floor)); at != found->second.end(); ++at) {
    if (at->second == *call.seen) return std::max(at->first, floor);
  }
  return std::nullopt;
}

std::string RedisHistory::CheckOrder(const Round& round, std::size_t first) const {
  std::vector<std::pair<const RedisCall*, std::size_t>> placed;
  for (const RedisCall& call : round.calls) {
    if (call.kind == RedisCall::Kind::kMark || call.kind == RedisCall::Kind::kReadMark) continue;
    std::size_t floor = first;
    for (const auto& [earlier, position] : placed) {
      if (position > floor && Precedes(*earlier, call)) floor = position;
    }
    const bool answered = call.end == RedisCall::End::kAnswered;
    if (call.kind == RedisCall::Kind::kRead) {
      if (!answered) continue;
      const auto position = PositionOfRead(call, call.eventual ? 0 : floor);
      if (!position)
        return Violation(call, PositionOfRead(call, 0) ? "is stale" : "sees no committed state");
      placed.emplace_back(&call, *position);
    } else if (const auto found = positions_.find(call.id); found != positions_.end()) {
      const std::size_t position = found->second;
      if (call.end == RedisCall::End::kRefused) return Violation(call, "is refused, but ran");
      if (position <= floor) return Violation(call, "overtakes an earlier call");
      if (answered && call.kind == RedisCall::Kind::kChange &&
          first + call.journal_length != position)
        return Violation(call, "has the reply of another place in the journal");
      if (call.seen && PositionOfRead(call, position) != position)
        return Violation(call, "does not see the state after its change");
      placed.emplace_back(&call, position);
    } else if (answered) {
      return Violation(call, "is acknowledged and lost");
    }
  }
  return "";
}

std::string RedisHistory::Check(const Round& round) {
  const std::size_t first = positions_.size();
  const RedisCall* flush = nullptr;
  for (const std::string& id : round.committed) {
    const auto call = std::ranges::lower_bound(round.calls, id, {}, &RedisCall::id);
    if (call == round.calls.end() || call->id != id) return "the journal has the foreign ID " + id;
    if (!positions_.emplace(id, positions_.size() + 1).second) return Violation(*call, "ran twice");
    if (!call->change.empty()) Apply(call->change);
    if (call->kind == RedisCall::Kind::kFlush) flush = &*call;
  }
  for (const RedisCall& call : round.calls) {
    if (call.kind != RedisCall::Kind::kMark) continue;
    if (std::string wrong = CheckMark(round, call, flush); !wrong.empty()) return wrong;
  }
  return CheckOrder(round, first);
}

}  // namespace coterie::sim
