// The requests that list, create and delete ACLs.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <tuple>

#include "door/kafka/user_admin.h"

namespace coterie::door::kafka {

using runtime::Task;

namespace {

constexpr std::int8_t kAnyInFilter = 1;
constexpr std::int8_t kAllowAcl = 3;
constexpr std::string_view kUserPrincipal = "User:";
/// Each filter is compared with every ACL.
constexpr std::size_t kAclFiltersMax = 1000;
constexpr std::size_t kAclCreationsMax = 10'000;

AdminOutcome CheckAclRequest(const Call& call, std::size_t items = 0, std::size_t items_max = 0) {
  const KafkaDoorOptions& options = call.door.options;
  if (options.access == nullptr || !options.access->on()) {
    return {KafkaError::kSecurityDisabled,
            "No Authorizer is configured. ACLs need `coterie auth enable`."};
  }
  if (items > items_max)
    return {KafkaError::kInvalidRequest,
            fmt::format("The request has more than {} entries.", items_max)};
  return CheckAdministrator(call);
}

struct StoredAcl {
  std::string principal;
  acl::Binding binding;
  access::Grant grant;
};

std::vector<StoredAcl> AclsOf(const access::Users& users) {
  std::vector<StoredAcl> all;
  for (const auto& [name, user] : users.users) {
    for (const access::Grant& grant : user.grants) {
      if (const auto binding = acl::BindingOf(grant))
        all.push_back({std::string(kUserPrincipal) + name, *binding, grant});
    }
  }
  return all;
}

template <class Filter>
bool SelectsAcl(const Filter& filter, const StoredAcl& stored) {
  const acl::Binding& binding = stored.binding;
  const auto fits = [](std::int8_t wanted, std::int8_t actual) {
    return wanted == kAnyInFilter || wanted == actual;
  };
  const std::string_view name = filter.resource_name_filter.value_or(binding.name);
  const bool covers = binding.pattern == acl::kPrefixed
                          ? name.starts_with(binding.name)
                          : binding.name == "*" || binding.name == name;
  const bool named =
      filter.pattern_type_filter == acl::kMatch
          ? covers
          : name == binding.name && fits(filter.pattern_type_filter, binding.pattern);
  return named && fits(filter.resource_type_filter, binding.resource) &&
         fits(filter.operation, binding.operation) && fits(filter.permission_type, kAllowAcl) &&
         filter.host_filter.value_or("*") == "*" &&
         filter.principal_filter.value_or(stored.principal) == stored.principal;
}

Status CreateAcl(access::Users& users, const CreateAclsRequest::AclCreation& given) {
  if (given.permission_type != kAllowAcl || given.host != "*" || given.principal == "User:*" ||
      !given.principal.starts_with(kUserPrincipal)) {
    return Fail(ErrorCode::kInvalidArgument,
                "Only ACLs that allow one user from any host are supported.");
  }
  COT_ASSIGN(const access::Grant grant,
             acl::GrantOf({given.resource_type, std::string(given.resource_name),
                           given.resource_pattern_type, given.operation}));
  const access::Holder holder{.name = std::string(given.principal.substr(kUserPrincipal.size()))};
  const access::Refusal refusal = access::AddGrant(users, holder, grant);
  if (refusal == access::Refusal::kNone) return Ok();
  return Fail(ErrorCode::kInvalidArgument, std::string(access::TextOf(refusal)));
}

}  // namespace

Task<DescribeAclsResponse> Handle(Call* call, DescribeAclsRequest request) {
  const AdminOutcome allowed = CheckAclRequest(*call);
  DescribeAclsResponse response{.error_code = call->Tell(allowed.error),
                                .error_message = allowed.message};
  if (!allowed.ok()) co_return response;
  std::map<std::tuple<std::int8_t, std::string, std::int8_t>, std::size_t> positions;
  for (const StoredAcl& stored : AclsOf(call->door.options.access->users())) {
    if (!SelectsAcl(request, stored)) continue;
    const auto& [resource, name, pattern, operation] = stored.binding;
    const auto [at, is_new] = positions.try_emplace({resource, name, pattern}, positions.size());
    if (is_new) response.resources.push_back({resource, name, pattern});
    response.resources[at->second].acls.push_back({stored.principal, "*", operation, kAllowAcl});
  }
  co_return response;
}

Task<CreateAclsResponse> Handle(Call* call, CreateAclsRequest request) {
  std::vector<Status> created;
  const auto edit = [&](access::Users& users) {
    created.clear();
    for (const auto& creation : request.creations) created.push_back(CreateAcl(users, creation));
  };
  AdminOutcome whole = CheckAclRequest(*call, request.creations.size(), kAclCreationsMax);
  if (whole.ok()) whole = co_await ChangeUsers(call, edit);
  if (!whole.ok()) call->Note("create ACL", "", Code(whole.error));
  CreateAclsResponse response;
  for (std::size_t i = 0; i < request.creations.size(); ++i) {
    AdminOutcome outcome = whole;
    if (whole.ok() && !created[i])
      outcome = {KafkaError::kInvalidRequest, created[i].error().message};
    response.results.push_back({call->Tell(outcome.error), outcome.message});
    const auto& given = request.creations[i];
    if (outcome.ok())
      call->Note("create ACL", fmt::format("{} {}", given.principal, given.resource_name), 0);
  }
  co_return response;
}

Task<DeleteAclsResponse> Handle(Call* call, DeleteAclsRequest request) {
  std::vector<std::pair<std::size_t, StoredAcl>> deleted;  // with the first filter that selects it
  const auto edit = [&](access::Users& users) {
    deleted.clear();
    for (const StoredAcl& stored : AclsOf(users)) {
      const auto filter = std::ranges::find_if(
          request.filters, [&](const auto& one) { return SelectsAcl(one, stored); });
      if (filter == request.filters.end()) continue;
      access::RemoveGrant(users, {.name = stored.principal.substr(kUserPrincipal.size())},
                          stored.grant);
      deleted.emplace_back(filter - request.filters.begin(), stored);
    }
  };
  AdminOutcome whole = CheckAclRequest(*call, request.filters.size(), kAclFiltersMax);
  if (whole.ok()) whole = co_await ChangeUsers(call, edit);
  DeleteAclsResponse response;
  response.filter_results.resize(request.filters.size(),
                                 {call->Tell(whole.error), whole.message, {}});
  if (!whole.ok()) {
    call->Note("delete ACL", "", Code(whole.error));
    co_return response;
  }
  for (const auto& [filter, stored] : deleted) {
    const auto& [resource, name, pattern, operation] = stored.binding;
    response.filter_results[filter].matching_acls.push_back(
        {0, std::nullopt, resource, name, pattern, stored.principal, "*", operation, kAllowAcl});
    call->Note("delete ACL", fmt::format("{} {}", stored.principal, name), 0);
  }
  co_return response;
}

}  // namespace coterie::door::kafka
