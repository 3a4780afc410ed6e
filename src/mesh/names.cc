#include "mesh/names.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace coterie::mesh {
namespace {

std::string_view CutLastLabel(std::string_view& name) {
  const std::size_t dot = name.rfind('.');
  const std::string_view label = name.substr(dot + 1);
  name = name.substr(0, dot == std::string_view::npos ? 0 : dot);
  return label;
}

/// "web", "TAG.web", or "_web._TAG" with "_tcp" for any tag [RFC 2782].
void ReadServiceLabels(std::string_view labels, DnsName& name) {
  name.kind = DnsName::Kind::kService;
  const std::string_view last = CutLastLabel(labels);
  if (last.starts_with('_') && labels.starts_with('_')) {
    name.subject = labels.substr(1);
    if (last != "_tcp" && last != "_udp") name.tag = last.substr(1);
  } else if (last.starts_with('_') && labels.empty()) {
    name.kind = DnsName::Kind::kBranch;
  } else {
    name.subject = last;
    name.tag = labels;
  }
}

DnsName ReadLabelsBelow(std::string domain, std::string_view labels, const Settings& settings) {
  DnsName name{std::move(domain)};
  for (int position = 0; position < 2; ++position) {
    const std::string_view all = labels;
    const std::string_view last = CutLastLabel(labels);
    const bool known = last == "service" || last == "node" || last == "addr" || last == "query";
    if (labels.empty()) {
      if (known || last == settings.datacenter()) name.kind = DnsName::Kind::kBranch;
    } else if (last == "service" || last.starts_with('_')) {
      ReadServiceLabels(known ? labels : all, name);
    } else if (last == "query") {
      name.kind = DnsName::Kind::kQuery;
      const bool rfc2782 =
          labels.starts_with('_') && (labels.ends_with("._tcp") || labels.ends_with("._udp"));
      name.subject = rfc2782 ? labels.substr(1, labels.rfind('.') - 1) : labels;
    } else if (known) {
      name.kind = last == "node" ? DnsName::Kind::kHost : DnsName::Kind::kAddress;
      name.subject = labels;
    } else {
      name.site = last == "dc" ? CutLastLabel(labels) : last;
      continue;
    }
    break;
  }
  return name;
}

}  // namespace

std::optional<DnsName> ParseDnsName(std::string_view name, const Settings& settings) {
  if (name.ends_with('.')) name.remove_suffix(1);
  const std::string lower = user_text::Lowercase(name);
  for (const std::string& domain : {settings.dns_domain(), std::string("consul")}) {
    if (lower == domain) return DnsName{domain, DnsName::Kind::kApex};
    if (lower.ends_with('.' + domain))
      return ReadLabelsBelow(
          domain, std::string_view(lower).substr(0, lower.size() - domain.size() - 1), settings);
  }
  return std::nullopt;
}

std::vector<Endpoint> Discover(const Registry& registry, const DnsName& name,
                               std::string_view own_site) {
  std::vector<Endpoint> endpoints = registry.Available({name.subject, name.tag});
  if (name.site != registry.settings().datacenter())
    PreferSite(endpoints, name.site.empty() ? own_site : name.site);
  return endpoints;
}

// The smallest of exponential draws belongs to each endpoint in proportion to its rate.
void DrawByWeight(std::vector<Endpoint>& endpoints, std::size_t count, Random& random) {
  std::vector<std::pair<double, Endpoint>> draws;
  draws.reserve(endpoints.size());
  for (const Endpoint& endpoint : endpoints)
    draws.emplace_back(-std::log(1 - random.Unit()) / endpoint.weight(), endpoint);
  endpoints.resize(std::min(count, endpoints.size()));
  std::ranges::partial_sort(draws, draws.begin() + std::ssize(endpoints), {},
                            &std::pair<double, Endpoint>::first);
  for (std::size_t i = 0; i < endpoints.size(); ++i) endpoints[i] = draws[i].second;
}

}  // namespace coterie::mesh
