#include "model/redis/commands/pack_splices.h"

#include <algorithm>
#include <cstring>

#include "model/kv/minitransaction.h"
#include "model/kv/redis_model.h"
#include "model/redis/keys/key_record.h"
#include "model/redis/keys/pack.h"

namespace coterie::redis::ordered {
namespace {

std::size_t PackOffsetIn(std::string_view record, std::string_view value) {
  if (kv::SectionOf(record) == 'e') return 0;
  return value.size() - DecodeKeyRecord(value).value_or(KeyRecord()).pack.size();
}

}  // namespace

ByteChange ChangeBetween(std::string_view old, std::string_view now) {
  std::size_t offset = 0;
  const auto strip = [&]<std::size_t Step>(bool front) {
    while (std::min(old.size(), now.size()) >= Step &&
           std::memcmp(&old[front ? 0 : old.size() - Step], &now[front ? 0 : now.size() - Step],
                       Step) == 0) {
      front ? old.remove_prefix(Step) : old.remove_suffix(Step);
      front ? now.remove_prefix(Step) : now.remove_suffix(Step);
      offset += front ? Step : 0;
    }
  };
  for (const bool front : {true, false}) {
    strip.operator()<256>(front);
    strip.operator()<8>(front);
    strip.operator()<1>(front);
  }
  return {offset, old.size(), now};
}

std::string SplicesBetweenPacked(std::string_view record, std::string_view old,
                                 std::string_view now) {
  std::string splices;
  std::size_t old_done = 0, now_done = 0;
  const auto splice_until = [&](std::size_t old_end, std::size_t now_end) {
    const std::string_view before = old.substr(old_done, old_end - old_done);
    const std::string_view after = now.substr(now_done, now_end - now_done);
    if (before != after) {
      const ByteChange change = ChangeBetween(before, after);
      kv::AppendSplice(splices, now_done + change.offset, change.erased, change.inserted);
    }
    old_done = old_end;
    now_done = now_end;
  };
  const std::size_t old_at = PackOffsetIn(record, old), now_at = PackOffsetIn(record, now);
  splice_until(old_at, now_at);
  PackReader was(old.substr(old_at)), is(now.substr(now_at));
  for (bool more = was.Next() && is.Next(); more;) {
    const int order = was.name().compare(is.name());
    if (order == 0) {
      splice_until(old_at + was.begin(), now_at + is.begin());
      splice_until(old_at + was.end(), now_at + is.end());
    }
    more = (order > 0 || was.Next()) && (order < 0 || is.Next());
  }
  splice_until(old.size(), now.size());
  return splices;
}

}  // namespace coterie::redis::ordered
