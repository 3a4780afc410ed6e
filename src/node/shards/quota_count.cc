#include "node/shards/quota_count.h"

#include <fmt/format.h>

#include <algorithm>

namespace coterie::node {

void QuotaCount::Add(std::string_view key, std::string_view value) {
  ++use_.keys;
  use_.bytes += key.size() + value.size();
}

bool QuotaCount::OnEvent(const mvccpb::Event& event, Instant now) {
  const mvccpb::KeyValue& kv = event.kv();
  const bool put = event.type() == mvccpb::Event::PUT;
  const bool made = put && kv.create_revision() == kv.mod_revision();
  if (!made && !event.has_prev_kv()) return false;
  if (!made) {
    const std::uint64_t before = event.prev_kv().key().size() + event.prev_kv().value().size();
    use_.bytes -= std::min(use_.bytes, before);
    use_.keys -= std::min<std::uint64_t>(use_.keys, 1);
  }
  if (!put) return true;
  Add(kv.key(), kv.value());
  rate_.Count(now);
  return true;
}

Status QuotaCount::Check(Instant now) {
  for (const auto& [most, used, what] : {std::tuple(quota_.bytes, use_.bytes, "bytes"),
                                         std::tuple(quota_.keys, use_.keys, "keys")}) {
    if (most == 0 || used < most) continue;
    return Fail(ErrorCode::kQuota,
                fmt::format("It holds {} {}, and may hold {}.", used, what, most));
  }
  return rate_.Check(now);
}

}  // namespace coterie::node
