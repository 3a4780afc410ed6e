#include "door/kafka/quotas.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace coterie::door::kafka {

ByteQuota::ByteQuota(const Call& call, Rate rate) {
  const node::AccessControl* const access = call.door.options.access;
  if (access == nullptr || access->users().quotas.empty()) return;
  const access::ClientQuotas& quotas = access->users().quotas;
  const std::string user = access->on() ? call.User() : "ANONYMOUS";
  for (const std::string_view named :
       {std::string_view(user), access::kDefaultUser, std::string_view()}) {
    for (const std::string_view client_id : {call.client_id, std::string_view()}) {
      const auto found = quotas.find({std::string(named), std::string(client_id)});
      if (found == quotas.end() || found->second.*rate == 0) continue;
      per_second_ = found->second.*rate;
      // With the rate in its name, a corrected quota begins without the old one's debt.
      account_ = fmt::format("{1} {2}{0}{3}{0}{4}", '\0',
                             rate == &access::ClientQuota::produce_bytes ? "produce" : "fetch",
                             per_second_, named.empty() ? "" : user, client_id);
      return;
    }
  }
}

std::int32_t ByteQuota::Limit(std::int32_t bytes) const {
  const bool limits = per_second_ != 0 && std::cmp_less(per_second_, bytes);
  return limits ? static_cast<std::int32_t>(per_second_) : bytes;
}

Duration ByteQuota::Charge(Call& call, std::uint64_t bytes) const {
  if (per_second_ == 0) return {};
  const Duration delay = call.door.options.access->ChargeBytes(account_, bytes, per_second_);
  if (delay == Duration::zero()) return delay;
  call.door.world.metrics().counter(Metric::kUserRefusals, {"byte_rate"}).Add();
  call.client.muted_until = std::max(call.client.muted_until, call.door.world.Now() + delay);
  return delay;
}

}  // namespace coterie::door::kafka
