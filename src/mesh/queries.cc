#include "mesh/queries.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/contains.h"
#include "mesh/draft.h"
#include "mesh/registration.h"

namespace coterie::mesh {
namespace {

constexpr std::size_t kQueryNameBytesMax = 255;
constexpr std::size_t kQueryBytesMax = std::size_t{16} << 10U;
constexpr std::size_t kPatternBytesMax = 512;
constexpr std::int64_t kPatternMemoryMax = 1 << 17;
/// A session ends in one command, together with its queries.
constexpr std::ptrdiff_t kSessionQueriesMax = 1000;

using TemplateVariables = std::map<std::string, std::string, std::less<>>;

/// False: the text has an expression that is no variable.
bool Interpolate(std::string& text, const TemplateVariables& variables) {
  for (std::size_t at = text.find("${"); at != std::string::npos; at = text.find("${", at)) {
    const std::size_t end = text.find('}', at);
    if (end == std::string::npos) return false;
    const std::string_view name =
        user_text::Trimmed(std::string_view(text).substr(at + 2, end - at - 2));
    const auto found = variables.find(name);
    const bool is_group = name.starts_with("match(") && name.ends_with(')') &&
                          text::ParseUnsigned(name.substr(6, name.size() - 7));
    if (found == variables.end() && !is_group) return false;
    const std::string value = found == variables.end() ? "" : found->second;
    text.replace(at, end + 1 - at, value);
    at += value.size();
  }
  return true;
}

/// False: the template is not valid.
bool RenderTemplate(Query& query, const std::string& name) {
  TemplateVariables variables{
      {"name.full", name},
      {"name.prefix", query.name()},
      {"name.suffix", name.substr(name.starts_with(query.name()) ? query.name().size() : 0)},
      {"agent.segment", ""}};
  if (!query.pattern().empty()) {
    const auto pattern = CompilePattern(query.pattern());
    if (pattern == nullptr) return false;
    std::vector<re2::StringPiece> groups(pattern->NumberOfCapturingGroups() + 1);
    if (!pattern->Match(name, 0, name.size(), RE2::UNANCHORED, groups.data(),
                        static_cast<int>(groups.size())))
      groups.clear();
    for (std::size_t i = 0; i < groups.size(); ++i)
      variables[fmt::format("match({})", i)] = std::string(groups[i]);
  }
  std::vector texts{query.mutable_service(), query.mutable_near()};
  for (auto* const list :
       {query.mutable_tags(), query.mutable_ignored_checks(), query.mutable_datacenters()}) {
    for (std::string& text : *list) texts.push_back(&text);
  }
  for (Labels* const labels : {query.mutable_host_meta(), query.mutable_service_meta()}) {
    for (Label& label : *labels) texts.push_back(label.mutable_value());
  }
  if (!std::ranges::all_of(texts, [&](std::string* text) { return Interpolate(*text, variables); }))
    return false;
  auto& tags = *query.mutable_tags();
  if (query.remove_empty_tags()) tags.erase(std::remove(tags.begin(), tags.end(), ""), tags.end());
  return true;
}

void ReadQueryService(const Field& service, Query& query) {
  RefuseOtherScopes(service);
  query.set_service(service["Service"].Text());
  if (query.service().empty()) service["Service"].Refuse("is required");
  for (std::string& tag : service["Tags"].Texts()) query.add_tags(std::move(tag));
  for (std::string& id : service["IgnoreCheckIDs"].Texts()) query.add_ignored_checks(std::move(id));
  query.set_only_passing(service["OnlyPassing"].Bool());
  query.set_near(service["Near"].Text());
  ReadLabels(service["NodeMeta"], *query.mutable_host_meta());
  ReadLabels(service["ServiceMeta"], *query.mutable_service_meta());
  const Field failover = service["Failover"];
  query.set_nearest_datacenters(failover["NearestN"].Number(0, INT32_MAX));
  for (std::string& name : failover["Datacenters"].Texts()) query.add_datacenters(std::move(name));
  if (!failover["Targets"].Items().empty()) failover["Targets"].Refuse("is not supported");
  if (service["Connect"].Bool()) service["Connect"].Refuse("is not supported");
  for (const char* const name : {"Peer", "SamenessGroup"}) {
    if (!service[name].Text().empty()) service[name].Refuse("is not supported");
  }
}

bool HasLabels(const Labels& labels, const Labels& wanted) {
  return std::ranges::all_of(wanted, [&labels](const Label& one) {
    return RangeContains(labels, one.name(), &Label::name) &&
           LabelOf(labels, one.name()) == one.value();
  });
}

bool Selects(const Query& query, const Endpoint& endpoint) {
  for (const Record* const owner : {endpoint.record, endpoint.host}) {
    for (const Check& check : owner->checks()) {
      if (check.status() >= (query.only_passing() ? WARNING : CRITICAL) &&
          !RangeContains(query.ignored_checks(), check.id()))
        return false;
    }
  }
  for (const std::string_view tag : query.tags()) {
    if (tag.starts_with('!') ? endpoint.HasTag(tag.substr(1)) : !endpoint.HasTag(tag)) return false;
  }
  return HasLabels(endpoint.instance().meta(), query.service_meta()) &&
         HasLabels(endpoint.host->host().meta(), query.host_meta());
}

Status CheckQuery(const Registry& registry, const Query& query) {
  const bool named = !query.name().empty() || query.is_template();
  const Record* const other = named ? registry.Find(QueryNameKey(query.name())) : nullptr;
  if ((other != nullptr && other->key() != QueryKey(query.id())) ||
      registry.Find(QueryKey(query.name())) != nullptr)
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("name '{}' aliases an existing query", query.name()));
  if (query.session().empty()) return Ok();
  if (registry.Find(SessionKey(query.session())) == nullptr)
    return Fail(ErrorCode::kKeyNotFound, kInvalidSession);
  const std::string prefix = SessionQueriesPrefix(query.session());
  if (registry.Find(prefix + QueryKey(query.id())) == nullptr &&
      std::ranges::distance(registry.Scan(prefix)) >= kSessionQueriesMax)
    return Fail(ErrorCode::kTooLarge, "A session may have at most 1,000 prepared queries.");
  return Ok();
}

}  // namespace

std::unique_ptr<RE2> CompilePattern(const std::string& pattern) {
  if (pattern.size() > kPatternBytesMax) return nullptr;
  RE2::Options options(RE2::Quiet);
  options.set_max_mem(kPatternMemoryMax);
  auto compiled = std::make_unique<RE2>(pattern, options);
  return compiled->ok() ? std::move(compiled) : nullptr;
}

Query ReadQuery(const Field& body) {
  Query query;
  query.set_name(body["Name"].Text(kQueryNameBytesMax));
  query.set_session(body["Session"].Text());
  if (!body["Token"].Text().empty())
    body["Token"].Refuse("is not supported: a query runs with its caller's permissions");
  ReadQueryService(body["Service"], query);
  query.set_ttl_text(body["DNS"]["TTL"].Text());
  query.set_ttl_s(body["DNS"]["TTL"].Milliseconds() / 1000);
  const Field form = body["Template"];
  query.set_is_template(form["Type"].Choice({"name_prefix_match"}, 1) == 0);
  query.set_pattern(form["Regexp"].Text());
  query.set_remove_empty_tags(form["RemoveEmptyTags"].Bool());
  if (query.ByteSizeLong() > kQueryBytesMax) {
    body.Refuse("is larger than 16 KiB");
  } else if (Query trial = query; query.is_template() && !RenderTemplate(trial, query.name())) {
    form.Refuse(
        "needs a valid Regexp, and may use only name.full, name.prefix, name.suffix, agent.segment "
        "and match(N)");
  }
  return query;
}

Status ChangeQuery(Draft& draft, const QueryChange& change) {
  Record record = draft.Copy(QueryKey(change.query().id()));
  if (change.verb() != QueryChange::CREATE && !record.has_query())
    return Fail(ErrorCode::kKeyNotFound, "Cannot modify non-existent prepared query");
  if (change.has_permitted_name() && change.permitted_name() != record.query().name())
    return Fail(ErrorCode::kContended, "The query was renamed at the same time.");
  if (change.verb() == QueryChange::DELETE) {
    draft.Remove(record.key());
    return Ok();
  }
  COT_TRY(CheckQuery(draft.registry(), change.query()));
  *record.mutable_query() = change.query();
  draft.Put(std::move(record));
  return Ok();
}

std::optional<Record> ResolveQuery(const Registry& registry, std::string_view name) {
  if (name.size() > kQueryNameBytesMax) return std::nullopt;
  for (const std::string& key : {QueryKey(name), QueryNameKey(name)}) {
    const Record* const found = registry.Find(key);
    if (found != nullptr && !found->query().is_template()) return *found;
  }
  for (std::size_t length = name.size() + 1; length-- > 0;) {
    const Record* const found = registry.Find(QueryNameKey(name.substr(0, length)));
    if (found == nullptr || !found->query().is_template()) continue;
    Record rendered = *found;
    if (RenderTemplate(*rendered.mutable_query(), std::string(name))) return rendered;
  }
  return std::nullopt;
}

std::vector<Endpoint> SelectInstances(const Registry& registry, const Query& query) {
  std::vector<Endpoint> endpoints = registry.Endpoints(query.service());
  const auto policy = registry.PolicyOf(user_text::Lowercase(query.service()));
  std::erase_if(endpoints, [&](const Endpoint& one) {
    return !Selects(query, one) || one.IsIn(policy->drain);
  });
  return endpoints;
}

}  // namespace coterie::mesh
