#include "mesh/policy.h"

#include <fmt/format.h>
#include <algorithm>
#include <utility>
#include "base/text.h"
#include "base/user_text.h"
#include "mesh/fields.h"

namespace coterie::mesh {
namespace {

constexpr std::size_t kRoutesMax = 128;
constexpr std::size_t kSplitMax = 32;
constexpr std::uint32_t kCountMax = 1'000'000;
constexpr std::string_view kNameRule = "1 to 63 lower-case letters, digits, '-', '_' or '.'";

std::string ReadServiceName(const Field& field) {
  std::string name = user_text::Lowercase(field.Text());
  if (!IsServiceName(name)) field.Refuse(fmt::format("must be a service name of {}", kNameRule));
  return name;
}

std::string ReadLine(const Field& field) {
  std::string text = field.Text();
  if (HasControlCharacter(text)) field.Refuse("has a control character");
  return text;
}

Target ReadTarget(const Field& field, const std::string& service) {
  Target target{field["service"].present() ? ReadServiceName(field["service"]) : service,
                field["tag"].Text(128)};
  if (text::PercentEncode(target.tag, "=") != target.tag)
    field["tag"].Refuse("may have only letters, digits, '-', '_', '.', '~' and '='");
  return target;
}

Split ReadSplit(const Field& field, const std::string& service) {
  Split split;
  const std::vector<Field> items = field.Items(kSplitMax);
  for (const Field& item : items) {
    item.Only({"service", "tag", "weight"});
    if (items.size() > 1 && !item["weight"].present()) item["weight"].Refuse("is required");
    split[ReadTarget(item, service)] += item["weight"].Number(0, kCountMax, 1);
  }
  std::erase_if(split, [](const auto& share) { return share.second == 0; });
  if (split.empty()) field.Refuse("needs a destination with a weight above 0");
  return split;
}

Handling::Retries ReadRetries(const Field& field) {
  field.Only({"attempts", "per_try_timeout", "on"});
  Handling::Retries retries;
  retries.attempts = field["attempts"].Number(1, 20, retries.attempts);
  retries.per_try_timeout_ms = field["per_try_timeout"].Milliseconds();
  if (!field["on"].present()) return retries;
  const std::initializer_list<std::string_view> conditions = {
      "connect-failure", "refused-stream",    "reset",    "gateway-error",     "5xx", "unavailable",
      "cancelled",       "deadline-exceeded", "internal", "resource-exhausted"};
  retries.on.clear();
  for (const Field& item : field["on"].Items())
    retries.on.emplace_back(conditions.begin()[item.Choice(conditions)]);
  return retries;
}

/// What `field` does not mention stays as in `handling`.
Handling ReadHandling(const Field& field, const std::string& service, Handling handling) {
  if (field["split"].present()) handling.split = ReadSplit(field["split"], service);
  handling.timeout_ms = field["timeout"].Milliseconds(handling.timeout_ms);
  if (field["retries"].present()) handling.retries = ReadRetries(field["retries"]);
  if (const Field mirror = field["mirror"]; mirror.present()) {
    mirror.Only({"service", "tag", "percent"});
    handling.mirror = ReadTarget(mirror, service);
    handling.mirror_percent = mirror["percent"].Percent(100);
    if (handling.mirror->name() == service) mirror.Refuse("needs a tag or another service");
  }
  if (const Field fault = field["fault"]; fault.present()) {
    fault.Only({"delay", "abort", "percent"});
    handling.fault.delay_ms = fault["delay"].Milliseconds();
    handling.fault.abort_status = fault["abort"].Number(200, 599);
    handling.fault.percent = fault["percent"].Percent(100);
  }
  return handling;
}

Policy::Route ReadRoute(const Field& field, const Policy& policy) {
  field.Only({"match", "split", "timeout", "retries", "mirror", "fault"});
  const Field match = field["match"];
  match.Only({"path", "prefix", "headers"});
  Policy::Route route;
  route.exact = match["path"].present();
  if (route.exact && match["prefix"].present()) match.Refuse("has both a path and a prefix");
  const Field path = match[route.exact ? "path" : "prefix"];
  route.path = ReadLine(path);
  if (path.present() && !route.path.starts_with('/')) path.Refuse("must begin with '/'");
  for (const auto& [name, value] : match["headers"].Members()) {
    if (!IsHttpToken(name) && name != ":method") value.Refuse("is not the name of a header");
    route.headers[user_text::Lowercase(name)] = ReadLine(value);
  }
  if (route.path.empty() && route.headers.empty())
    match.Refuse("needs a path, a prefix or headers");
  route.handling = ReadHandling(field, policy.service, policy.routes.back().handling);
  return route;
}

void ReadBalancing(const Field& field, Policy& policy) {
  field.Only({"policy", "hash_header", "prefer_local_site"});
  policy.balancing = static_cast<Policy::Balancing>(
      field["policy"].Choice({"round_robin", "least_request", "ring_hash"}));
  policy.hash_header = user_text::Lowercase(field["hash_header"].Text());
  if (policy.balancing == Policy::Balancing::kRingHash) {
    if (!IsHttpToken(policy.hash_header)) field["hash_header"].Refuse("must name a header");
    if (policy.protocol == Policy::Protocol::kTcp) field["policy"].Refuse("needs an HTTP protocol");
  } else if (!policy.hash_header.empty()) {
    field["hash_header"].Refuse("needs the policy ring_hash");
  }
  policy.prefer_local_site = field["prefer_local_site"].Bool();
}

void ReadLimits(const Field& root, Policy& policy) {
  const Field budget = root["retry_budget"];
  budget.Only({"percent", "minimum"});
  policy.retry_budget_percent = budget["percent"].Percent(policy.retry_budget_percent);
  policy.retry_budget_minimum = budget["minimum"].Number(0, kCountMax, policy.retry_budget_minimum);
  const Field breaker = root["circuit_breaker"];
  breaker.Only({"max_connections", "max_pending", "max_requests"});
  Policy::CircuitBreaker& most = policy.circuit_breaker;
  most.connections = breaker["max_connections"].Number(1, kCountMax, most.connections);
  most.pending = breaker["max_pending"].Number(1, kCountMax, most.pending);
  most.requests = breaker["max_requests"].Number(1, kCountMax, most.requests);
  const Field outliers = root["outlier_ejection"];
  if (!outliers.present()) return;
  outliers.Only({"consecutive_errors", "duration", "max_percent"});
  Policy::OutlierEjection ejection;
  ejection.consecutive_errors =
      outliers["consecutive_errors"].Number(1, kCountMax, ejection.consecutive_errors);
  ejection.duration_ms = outliers["duration"].Milliseconds(ejection.duration_ms);
  if (ejection.duration_ms == 0) outliers["duration"].Refuse("must be above 0");
  ejection.max_percent = outliers["max_percent"].Number(1, 100, ejection.max_percent);
  policy.outlier_ejection = ejection;
}

std::vector<std::string> ReadCallers(const Field& field) {
  std::vector<std::string> callers;
  for (const Field& item : field.Items(1024))
    callers.push_back(item.Text() == "*" ? "*" : ReadServiceName(item));
  return callers;
}

}  // namespace

Target Target::Parse(std::string_view name) {
  const std::string_view service = text::Cut(name, '/');
  return {std::string(service), std::string(name)};
}

Policy::Policy(std::string name) : service(std::move(name)), routes(1) {
  routes.back().handling.split = {{{service}, 1}};
}

bool IsServiceName(std::string_view name) {
  return !name.empty() && name.size() <= 63 && name.find_first_of("-_.") != 0 &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") ==
             std::string_view::npos;
}

Status CheckServiceName(std::string_view name) {
  if (IsServiceName(name)) return Ok();
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("'{}' is not a service name of {}.",
                          text::PercentEncode(name.substr(0, 80), " /"), kNameRule));
}

bool IsHttpToken(std::string_view text) {
  return !text.empty() && text::PercentEncode(text, "!#$&'*+^`|") == text;
}

bool HasControlCharacter(std::string_view text) {
  return std::ranges::any_of(text, [](unsigned char c) { return c < ' ' || c == 0x7f; });
}

Result<Policy> ParsePolicy(std::string_view json) {
  if (json.size() > kPolicyBytesMax)
    return Fail(ErrorCode::kInvalidArgument, "A policy has at most 64 KiB.");
  COT_ASSIGN(const Field root, Field::Parse(json));
  root.Only({"service", "protocol", "balancing", "split", "timeout", "retries", "retry_budget",
             "mirror", "fault", "routes", "circuit_breaker", "outlier_ejection", "drain", "allow",
             "deny", "require_mtls", "failover"});
  Policy policy(ReadServiceName(root["service"]));
  policy.protocol =
      static_cast<Policy::Protocol>(root["protocol"].Choice({"http", "http1", "http2", "tcp"}));
  for (const char* const name : {"timeout", "retries", "mirror", "fault", "routes"}) {
    if (policy.protocol == Policy::Protocol::kTcp && root[name].present())
      root[name].Refuse("needs an HTTP protocol");
  }
  ReadBalancing(root["balancing"], policy);
  policy.routes.back().handling = ReadHandling(root, policy.service, policy.routes.back().handling);
  for (const Field& route : root["routes"].Items(kRoutesMax))
    policy.routes.insert(policy.routes.end() - 1, ReadRoute(route, policy));
  ReadLimits(root, policy);
  const Field drain = root["drain"];
  drain.Only({"instances", "tags", "sites"});
  policy.drain = {drain["instances"].Texts(), drain["tags"].Texts(), drain["sites"].Texts()};
  if (root["allow"].present()) policy.allow = ReadCallers(root["allow"]);
  policy.deny = ReadCallers(root["deny"]);
  policy.failover = root["failover"].Bool();
  policy.require_mtls = root["require_mtls"].Bool();
  COT_TRY(root.Finish());
  return policy;
}

Result<Policy> ParseNewPolicy(std::string_view json) {
  COT_ASSIGN(Policy policy, ParsePolicy(json));
  COT_ASSIGN(const Field root, Field::Parse(json));
  if (policy.protocol == Policy::Protocol::kTcp && root["retry_budget"].present())
    root["retry_budget"].Refuse("needs an HTTP protocol");
  std::vector<Field> handlings = root["routes"].Items(kRoutesMax);
  for (const Field& route : handlings) {
    for (const char* const name : {"path", "prefix"}) {
      const std::string path = route["match"][name].Text();
      if (path.find_first_of("?#") != std::string::npos || path.contains("/./") ||
          path.contains("/../"))
        route["match"][name].Refuse("can never match: paths are normalized, and have no query");
    }
  }
  handlings.push_back(root);
  for (const Field& handling : handlings) {
    const Field fault = handling["fault"];
    if (fault["percent"].present() && !fault["delay"].present() && !fault["abort"].present())
      fault["percent"].Refuse("needs a delay or an abort");
  }
  COT_TRY(root.Finish());
  return policy;
}

}  // namespace coterie::mesh
