// DescribeClientQuotas and AlterClientQuotas. The quotas are stored with the cluster's users.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <set>
#include <utility>

#include "door/kafka/quotas.h"
#include "door/kafka/user_admin.h"

namespace coterie::door::kafka {

using access::ClientQuota;
using access::QuotaEntity;
using runtime::Task;

namespace {

constexpr std::size_t kQuotasMax = 10'000;
constexpr std::size_t kQuotaNameBytesMax = 255;
constexpr double kByteRateMax = 0x1p63;

struct QuotaKey {
  std::string_view name;
  ByteQuota::Rate rate;
};
constexpr std::array kQuotaKeys{QuotaKey{"consumer_byte_rate", &ClientQuota::fetch_bytes},
                                QuotaKey{"producer_byte_rate", &ClientQuota::produce_bytes}};

using QuotaFilter = DescribeClientQuotasRequest::ComponentData;
using QuotaPart = DescribeClientQuotasResponse::EntityData;
enum QuotaMatch : std::int8_t { kMatchName, kMatchDefault, kMatchAny };

AdminOutcome InvalidQuota(std::string message) {
  return {KafkaError::kInvalidRequest, std::move(message)};
}

AdminOutcome CheckQuotaFilter(const std::vector<QuotaFilter>& filters) {
  std::set<std::string_view> types;
  for (const QuotaFilter& filter : filters) {
    const std::string_view type = filter.entity_type;
    if (type != "user" && type != "client-id" && type != "ip")
      return {KafkaError::kUnsupportedVersion, fmt::format("Unknown entity type '{:.64}'.", type)};
    if (!types.insert(type).second) return InvalidQuota("An entity type is named twice.");
    if (filter.match_type < kMatchName || filter.match_type > kMatchAny ||
        filter.match.has_value() != (filter.match_type == kMatchName)) {
      return InvalidQuota("A filter has a name if and only if it matches exactly.");
    }
  }
  return {};
}

std::vector<QuotaPart> PartsOf(const QuotaEntity& entity) {
  std::vector<QuotaPart> parts;
  if (!entity.user.empty()) parts.push_back({"user", entity.user});
  if (entity.user == access::kDefaultUser) parts.back().entity_name.reset();
  if (!entity.client_id.empty()) parts.push_back({"client-id", entity.client_id});
  return parts;
}

bool MatchesQuota(const DescribeClientQuotasRequest& request, const std::vector<QuotaPart>& parts) {
  if (request.strict && parts.size() != request.components.size()) return false;
  return std::ranges::all_of(request.components, [&parts](const QuotaFilter& filter) {
    const auto part = std::ranges::find(parts, filter.entity_type, &QuotaPart::entity_type);
    return part != parts.end() &&
           (filter.match_type == kMatchAny || part->entity_name == filter.match);
  });
}

AdminOutcome ParseEntity(const AlterClientQuotasRequest::EntryData& entry, QuotaEntity& entity) {
  for (const auto& [type, name] : entry.entity) {
    if (type != "user" && (type != "client-id" || !name))
      return InvalidQuota(
          "A quota is for a user, the default user, a named client ID, or a pair of them.");
    if (name && (name->empty() || name->size() > kQuotaNameBytesMax || name->contains('\0')))
      return InvalidQuota("An entity's name has 1 to 255 bytes, and no zero byte.");
    std::string& part = type == "user" ? entity.user : entity.client_id;
    if (!part.empty()) return InvalidQuota("An entity type is named twice.");
    part = name.value_or(access::kDefaultUser);
  }
  return entry.entity.empty() ? InvalidQuota("The entity is empty.") : AdminOutcome();
}

AdminOutcome AlterQuota(access::ClientQuotas& quotas,
                        const AlterClientQuotasRequest::EntryData& entry) {
  QuotaEntity entity;
  if (AdminOutcome parsed = ParseEntity(entry, entity); !parsed.ok()) return parsed;
  ClientQuota quota = quotas.contains(entity) ? quotas[entity] : ClientQuota();
  std::set<std::string_view> keys;
  for (const auto& [name, value, remove] : entry.ops) {
    const auto* const key = std::ranges::find(kQuotaKeys, name, &QuotaKey::name);
    if (key == kQuotaKeys.end()) {
      return InvalidQuota(
          "Only producer_byte_rate and consumer_byte_rate are supported. "
          "`coterie user limit` limits requests and connections.");
    }
    if (!keys.insert(name).second) return InvalidQuota("A quota is named twice.");
    if (!remove && (value != std::floor(value) || value < 1 || value > kByteRateMax))
      return InvalidQuota(fmt::format("{} must be a whole number above 0.", name));
    quota.*key->rate = remove ? 0 : static_cast<std::uint64_t>(value);
  }
  quotas.erase(entity);
  if (quota == ClientQuota()) return {};
  if (quotas.size() >= kQuotasMax)
    return InvalidQuota(fmt::format("A cluster has at most {} quotas.", kQuotasMax));
  quotas.emplace(std::move(entity), quota);
  return {};
}

}  // namespace

Task<DescribeClientQuotasResponse> Handle(Call* call, DescribeClientQuotasRequest request) {
  AdminOutcome outcome = CheckAdministrator(*call);
  if (outcome.ok()) outcome = CheckQuotaFilter(request.components);
  DescribeClientQuotasResponse response{.error_code = call->Tell(outcome.error),
                                        .error_message = outcome.message};
  if (!outcome.ok()) co_return response;
  for (const auto& [entity, quota] : call->door.options.access->users().quotas) {
    std::vector<QuotaPart> parts = PartsOf(entity);
    if (!MatchesQuota(request, parts)) continue;
    if (!call->Reserve(4 * kQuotaNameBytesMax)) break;
    auto& entry = response.entries.emplace_back(std::move(parts));
    for (const auto& [name, rate] : kQuotaKeys) {
      if (quota.*rate != 0)
        entry.values.push_back({std::string(name), static_cast<double>(quota.*rate)});
    }
  }
  co_return response;
}

Task<AlterClientQuotasResponse> Handle(Call* call, AlterClientQuotasRequest request) {
  std::vector<AdminOutcome> outcomes(request.entries.size());
  const auto edit = [&](access::Users& users) {
    access::ClientQuotas quotas = users.quotas;
    for (std::size_t i = 0; i < outcomes.size(); ++i)
      outcomes[i] = AlterQuota(quotas, request.entries[i]);
    if (!request.validate_only) users.quotas = std::move(quotas);
  };
  AdminOutcome whole = CheckAdministrator(*call);
  if (whole.ok() && outcomes.size() > kQuotasMax)
    whole = InvalidQuota("The request has too many entries.");
  if (whole.ok()) whole = co_await ChangeUsers(call, edit);
  AlterClientQuotasResponse response;
  for (std::size_t i = 0; i < outcomes.size(); ++i) {
    const AdminOutcome& outcome = whole.ok() ? outcomes[i] : whole;
    if (!call->Reserve(sizeof outcome + kQuotaNameBytesMax)) break;
    auto& entry = response.entries.emplace_back(call->Tell(outcome.error), outcome.message);
    for (const auto& [type, name] : request.entries[i].entity) {
      entry.entity.push_back({std::string(type), std::optional<std::string>(name)});
      call->Note("alter quota", name.value_or("<default>"), entry.error_code);
    }
  }
  co_return response;
}

}  // namespace coterie::door::kafka
