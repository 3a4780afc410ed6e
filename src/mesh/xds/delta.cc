#include "mesh/xds/delta.h"

#include <fmt/format.h>
#include <xxhash.h>

#include <algorithm>
#include <utility>

#include "mesh/xds/subscriber.h"

namespace coterie::xds {

/// A resource's version is the registry's index and a hash. Returns the version with which the
/// Subscriber resumes: the highest index, and the names.
Result<std::string> DeltaTranslator::Resume(const DeltaDiscoveryRequest& request, Type type,
                                            State& state) {
  std::uint64_t index = 0;
  std::string names;
  for (const auto& known : request.initial_resource_versions()) {
    if (request.initial_resource_versions_size() > Subscriber::kNamesMax ||
        std::max(known.name().size(), known.version().size()) > Subscriber::kNameBytesMax) {
      return Fail(ErrorCode::kInvalidArgument,
                  "A stream may resume with at most 4,096 resources of a type, with names and "
                  "versions of 256 bytes.");
    }
    std::string_view hash = known.version();
    index = std::max(index, text::ParseUnsigned(text::Cut(hash, '-')).value_or(0));
    if (!IsComplete(type)) continue;
    state.hashes[known.name()] = hash;
    names.append(",").append(known.name());
  }
  return std::to_string(index) + names;
}

Result<std::vector<DiscoveryRequest>> DeltaTranslator::Translate(
    const DeltaDiscoveryRequest& request) {
  COT_ASSIGN(const Type type, ParseTypeUrl(request.type_url()));
  if (request.resource_names_subscribe_size() > Subscriber::kNamesMax)
    return Fail(ErrorCode::kInvalidArgument, "A request may name at most 4,096 resources.");
  State& state = types_[type];
  DiscoveryRequest whole;
  *whole.mutable_node() = request.node();
  whole.set_type_url(request.type_url());
  whole.set_response_nonce(request.response_nonce());
  if (request.has_error_detail()) {
    *whole.mutable_error_detail() = request.error_detail();
    // The client may have applied any part of the response.
    for (auto& [name, hash] : state.hashes) hash.clear();
    for (const std::string& name : state.removed) state.hashes.try_emplace(name);
  }
  if (!std::exchange(state.requested, true)) {
    COT_ASSIGN(*whole.mutable_version_info(), Resume(request, type, state));
  }
  // A client that subscribes to a name again must get the resource again, so the Subscriber first
  // sees a request without it.
  bool shrinks = false;
  for (const auto* const names :
       {&request.resource_names_unsubscribe(), &request.resource_names_subscribe()}) {
    for (const std::string& name : *names) {
      if (state.names.erase(name) == 0) continue;
      state.hashes.erase(name);
      shrinks = true;
    }
  }
  std::vector<DiscoveryRequest> requests;
  for (const std::string& name : state.names) whole.add_resource_names(name);
  if (shrinks) requests.push_back(whole);
  for (const std::string& name : request.resource_names_subscribe()) {
    if (name != "*" && state.names.insert(name).second) whole.add_resource_names(name);
  }
  requests.push_back(std::move(whole));
  return requests;
}

DeltaDiscoveryResponse DeltaTranslator::Translate(DiscoveryResponse response) {
  const Type type = *ParseTypeUrl(response.type_url());
  State& state = types_[type];
  DeltaDiscoveryResponse delta;
  delta.set_type_url(response.type_url());
  delta.set_nonce(response.nonce());
  delta.set_system_version_info(
      response.version_info().substr(0, response.version_info().find(',')));
  std::map<std::string, std::string> before = std::exchange(state.hashes, {});
  for (Any& resource : *response.mutable_resources()) {
    NamedResource named;
    named.ParseFromString(resource.value());
    const std::string hash =
        fmt::format("{:x}", XXH3_64bits(resource.value().data(), resource.value().size()));
    if (IsComplete(type)) state.hashes[named.name()] = hash;
    if (const auto known = before.extract(named.name()); known && known.mapped() == hash) continue;
    DeltaDiscoveryResponse::Item& item = *delta.add_resources();
    item.set_name(named.name());
    item.set_version(fmt::format("{}-{}", delta.system_version_info(), hash));
    *item.mutable_resource() = std::move(resource);
  }
  for (const auto& [name, hash] : before) delta.add_removed_resources(name);
  state.removed.assign(delta.removed_resources().begin(), delta.removed_resources().end());
  return delta;
}

}  // namespace coterie::xds
