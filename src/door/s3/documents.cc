#include <fmt/format.h>
#include <simdjson.h>
#include <algorithm>
#include <optional>
#include <set>

#include "access/membership.h"
#include "base/text.h"
#include "base/user_text.h"
#include "door/s3/denials.h"
#include "door/s3/documents.h"
#include "json/writer.h"
#include "model/files/conditions.h"
#include "model/files/denied_roles.h"
#include "model/files/policy_names.h"

namespace coterie::door::s3 {
namespace {

constexpr std::size_t kPolicyBytesMax = 20u << 10;

/// 0 if the element is missing.
FileResult<std::uint32_t> PositiveNumber(pugi::xml_node node) {
  const std::uint64_t number = text::ParseUnsigned(node.child_value()).value_or(0);
  if (node.empty() || (number > 0 && number <= INT32_MAX))
    return static_cast<std::uint32_t>(number);
  return Refuse(kInvalidArgument, fmt::format("{} must be a positive integer.", node.name()));
}

/// Whether each child of `node` has one of these names, and only tags are repeated.
bool HasOnly(pugi::xml_node node, std::initializer_list<std::string_view> names) {
  std::set<std::string_view> seen;
  return std::all_of(node.begin(), node.end(), [&](pugi::xml_node child) {
    const std::string_view name = child.name();
    if (name.empty()) return user_text::Trimmed(child.value()).empty();
    return std::ranges::count(names, name) > 0 && (name == "Tag" || seen.insert(name).second);
  });
}

// An element that was ignored would make the rule delete more than was meant.
FileStatus CheckElements(pugi::xml_node rule) {
  const pugi::xml_node filter = rule.child("Filter");
  const pugi::xml_node all = filter.child("And");
  const bool known =
      HasOnly(rule, {"ID", "Status", "Prefix", "Filter", "Expiration",
                     "NoncurrentVersionExpiration", "AbortIncompleteMultipartUpload"}) &&
      HasOnly(filter, {"And", "Prefix", "Tag", "ObjectSizeGreaterThan", "ObjectSizeLessThan"}) &&
      HasOnly(all, {"Prefix", "Tag", "ObjectSizeGreaterThan", "ObjectSizeLessThan"}) &&
      HasOnly(rule.child("Expiration"), {"Days", "Date", "ExpiredObjectDeleteMarker"}) &&
      HasOnly(rule.child("NoncurrentVersionExpiration"),
              {"NoncurrentDays", "NewerNoncurrentVersions"}) &&
      HasOnly(rule.child("AbortIncompleteMultipartUpload"), {"DaysAfterInitiation"});
  if (!known || (!rule.child("Prefix") && !filter)) return MalformedXml();
  for (const char* name : {"Prefix", "ObjectSizeGreaterThan", "ObjectSizeLessThan"}) {
    std::set<std::string_view> values;
    for (const pugi::xml_node parent : {rule, filter, all}) {
      if (parent.child(name)) values.insert(parent.child_value(name));
    }
    if (values.size() > 1)
      return Refuse({"MalformedXML"}, fmt::format("A rule has several values of {}.", name));
  }
  return {};
}

/// What S3 refuses, because the rule could not be carried out as it is written.
FileStatus CheckActions(const LifecycleRule& rule) {
  if (rule.days() > 0 && rule.date_ms() > 0)
    return Refuse({"MalformedXML"}, "An Expiration has Days or a Date, but not both.");
  if (rule.noncurrent_kept() > 0 && rule.noncurrent_days() == 0)
    return Refuse({"MalformedXML"}, "NewerNoncurrentVersions needs NoncurrentDays.");
  if (rule.has_size_below() && rule.size_below() < rule.size_min())
    return Refuse(kInvalidRequest, "ObjectSizeLessThan must be above ObjectSizeGreaterThan.");
  const bool by_contents = !rule.tags().empty() || rule.size_min() > 0 || rule.has_size_below();
  if (by_contents && rule.upload_days() > 0)
    return Refuse(
        kInvalidRequest,
        "AbortIncompleteMultipartUpload cannot be combined with a filter by tag or size.");
  if (!rule.tags().empty() && rule.lone_markers())
    return Refuse(kInvalidRequest,
                  "ExpiredObjectDeleteMarker cannot be combined with a filter by tag.");
  return {};
}

/// Requires: CheckElements has accepted the rule.
FileStatus ReadFilter(pugi::xml_node filter, LifecycleRule& rule) {
  for (const pugi::xml_node part : filter) {
    const std::string_view name = part.name();
    const auto size = text::ParseUnsigned(part.child_value());
    if (name == "And") {
      COT_TRY(ReadFilter(part, rule));
    } else if (name == "Prefix") {
      rule.set_prefix(part.child_value());
    } else if (name == "Tag") {
      COT_TRY(AddTag(*rule.mutable_tags(), part.child_value("Key"), part.child_value("Value"),
                     kObjectTagsMax));
    } else if (name == "ObjectSizeGreaterThan" && size && *size < UINT64_MAX) {
      rule.set_size_min(*size + 1);
    } else if (name == "ObjectSizeLessThan" && size) {
      rule.set_size_below(*size);
    } else if (!name.empty()) {
      return MalformedXml();
    }
  }
  return {};
}

FileResult<LifecycleRule> ReadLifecycleRule(pugi::xml_node node) {
  if (node.child("Transition") || node.child("NoncurrentVersionTransition"))
    return Refuse(kNotImplemented, "Lifecycle transitions are not supported.");
  COT_TRY(CheckElements(node));
  LifecycleRule rule;
  rule.set_prefix(node.child_value("Prefix"));
  COT_TRY(ReadFilter(node.child("Filter"), rule));
  for (const auto& [path, set] :
       {std::pair{"Expiration/Days", &LifecycleRule::set_days},
        {"NoncurrentVersionExpiration/NoncurrentDays", &LifecycleRule::set_noncurrent_days},
        {"NoncurrentVersionExpiration/NewerNoncurrentVersions",
         &LifecycleRule::set_noncurrent_kept},
        {"AbortIncompleteMultipartUpload/DaysAfterInitiation", &LifecycleRule::set_upload_days}}) {
    COT_ASSIGN(const std::uint32_t number, PositiveNumber(node.first_element_by_path(path)));
    (rule.*set)(number);
  }
  const pugi::xml_node expiration = node.child("Expiration");
  rule.set_lone_markers(expiration.child("ExpiredObjectDeleteMarker").text().as_bool());
  rule.set_date_ms(ParseTime(expiration.child_value("Date")).value_or(0));
  if (expiration.child("Date") && (rule.date_ms() == 0 || rule.date_ms() % 86'400'000 != 0))
    return Refuse(kInvalidArgument, "Date must be at midnight in UTC.");
  COT_TRY(CheckActions(rule));
  return rule;
}

std::unexpected<FileError> MalformedPolicy() {
  return Refuse({"MalformedPolicy"},
                "A policy is JSON of at most 20 KiB. Each statement needs an Effect, a Principal, "
                "an Action and a Resource.");
}

std::vector<simdjson::dom::element> OneOrMany(simdjson::dom::element value) {
  simdjson::dom::array array;
  if (value.get(array) != simdjson::SUCCESS) return {value};
  std::vector<simdjson::dom::element> items;
  for (const simdjson::dom::element item : array) items.push_back(item);
  return items;
}

FileStatus ReadPolicyField(std::string_view name, std::string_view value,
                           PolicyStatement& statement) {
  constexpr std::string_view kResource = "arn:aws:s3:::";
  if (value.contains("${") && name != "Resource" && name != "Sid")
    return Refuse(kNotImplemented, "Variables in a policy are supported only in Resource.");
  if (name == "Effect" && (value == "Allow" || value == "Deny")) {
    statement.set_deny(value == "Deny");
  } else if (name == "Principal" && (!value.starts_with("arn:") || value.contains(":user/"))) {
    if (value.starts_with("arn:"))
      value.remove_prefix(value.rfind('/') + 1);  // with the user's path
    statement.add_users(std::string(value));
  } else if (name == "Action") {
    statement.add_actions(user_text::Lowercase(value));
  } else if (name == "Resource" && (value == "*" || value.starts_with(kResource))) {
    statement.add_resources(std::string(value.substr(value == "*" ? 0 : kResource.size())));
  } else if (name != "Sid") {
    return MalformedPolicy();
  }
  return {};
}

FileStatus ReadCondition(std::string_view test, std::string_view key, simdjson::dom::element values,
                         PolicyCondition& condition) {
  constexpr std::string_view kIfExists = "IfExists";
  condition.set_if_exists(test.ends_with(kIfExists));
  if (condition.if_exists()) test.remove_suffix(kIfExists.size());
  condition.set_test(std::string(test));
  const std::size_t tag = std::min(key.find('/'), key.size());
  condition.set_key(user_text::Lowercase(key.substr(0, tag)).append(key.substr(tag)));
  for (const simdjson::dom::element item : OneOrMany(values)) {
    if (!item.is_string() && !item.is_number() && !item.is_bool()) return MalformedPolicy();
    std::string value =
        item.is_string() ? std::string(item.get_string().value_unsafe()) : simdjson::minify(item);
    if (value.contains("${"))
      return Refuse(kNotImplemented, "Variables in a policy are supported only in Resource.");
    if (const auto ms = ParseIsoTime(value); ms && test.starts_with("Date"))
      value = std::to_string(*ms / 1000);
    if (condition.key() == "s3:x-amz-copy-source" && value.starts_with('/')) value.erase(0, 1);
    condition.add_values(std::move(value));
  }
  return CheckCondition(condition);
}

FileStatus ReadConditions(simdjson::dom::element json, PolicyStatement& statement) {
  simdjson::dom::object tests;
  if (json.get(tests) != simdjson::SUCCESS) return MalformedPolicy();
  for (const auto [test, operands] : tests) {
    simdjson::dom::object keys;
    if (operands.get(keys) != simdjson::SUCCESS) return MalformedPolicy();
    for (const auto [key, values] : keys)
      COT_TRY(ReadCondition(test, key, values, *statement.add_conditions()));
  }
  return {};
}

FileStatus ReadStatement(simdjson::dom::element json, PolicyStatement& statement) {
  simdjson::dom::object fields;
  if (json.get(fields) != simdjson::SUCCESS || !json["Effect"].is_string())
    return MalformedPolicy();
  for (auto [name, value] : fields) {
    if (name == "Condition") {
      COT_TRY(ReadConditions(value, statement));
      continue;
    }
    if (name.starts_with("Not"))
      return Refuse(kNotImplemented, fmt::format("{} in a policy is not supported.", name));
    if (name == "Principal" && value.is_object() && value["AWS"].get(value) != simdjson::SUCCESS)
      return MalformedPolicy();
    for (const simdjson::dom::element item : OneOrMany(value)) {
      std::string_view text;
      if (item.get(text) != simdjson::SUCCESS) return MalformedPolicy();
      COT_TRY(ReadPolicyField(name, text, statement));
    }
  }
  if (statement.users().empty() || statement.actions().empty() || statement.resources().empty())
    return MalformedPolicy();
  return {};
}

/// Replaces ${aws:username} in the resources. A variable that would stay text is refused: a Deny
/// would protect nothing, and the escape ${*} would hold a wildcard.
FileStatus MarkUserNames(PolicyStatement& statement, bool has_variables) {
  constexpr std::string_view kVariable = "${aws:username}";
  for (std::string& resource : *statement.mutable_resources()) {
    for (std::size_t at = resource.find("${"); at != resource.npos;
         at = resource.find("${", at + 1)) {
      if (user_text::Lowercase(resource.substr(at, kVariable.size())) != kVariable)
        return Refuse(kNotImplemented, "A policy supports only the variable ${aws:username}.");
      if (!has_variables)
        return Refuse(kNotImplemented, "A policy with a variable needs the Version 2012-10-17.");
      resource.replace(at, kVariable.size(), 1, kUserNameMark);
    }
  }
  return {};
}

/// Requires: `object` is a JSON object.
json::Value WithMemberReplaced(simdjson::dom::element object, std::string_view name,
                               const json::Value& replacement) {
  const simdjson::dom::object members = object.get_object().value_unsafe();
  json::Object out;
  for (const auto [key, value] : members)
    out.Add(key, key == name ? replacement : json::Value::Raw(simdjson::minify(value)));
  return json::Value::Raw(out.text());
}

bool PrincipalNames(std::string_view text, std::string_view user) {
  PolicyStatement parsed;
  return ReadPolicyField("Principal", text, parsed) && parsed.users_size() == 1 &&
         parsed.users(0) == user && user != "*";
}

/// How to show a principal that was put as `text` and is stored as `entry`. Putting the result back
/// must not pass an Allow to a later user of the name.
std::string CurrentPrincipal(std::string_view text, std::string_view entry,
                             const access::Users& users) {
  const auto id = PolicyRoleId(entry);
  if (!id) return std::string(text);
  if (*id == kNobodyId) return fmt::format("{} (no such user)", text);
  if (const auto user = access::FindPrincipal(users, *id)) {
    if (PrincipalNames(text, user->name)) return std::string(text);
    if (PrincipalNames(user->name, user->name)) return std::string(user->name);
  }
  return fmt::format("{} (former user {})", text, *id);
}

/// nullopt: the statement's principals are as they were put.
std::optional<json::Value> WithCurrentPrincipals(simdjson::dom::element statement,
                                                 const PolicyStatement& stored,
                                                 const access::Users& users) {
  simdjson::dom::element given;
  if (statement["Principal"]["AWS"].get(given) != simdjson::SUCCESS &&
      statement["Principal"].get(given) != simdjson::SUCCESS)
    return std::nullopt;
  json::Array principals;
  const auto names = stored.deny() ? RenamedPrincipals(stored, users) : std::vector<std::string>();
  bool changed = !names.empty();
  auto entry = stored.users().begin();
  for (const auto item : OneOrMany(given)) {
    std::string_view text;
    if (entry == stored.users().end() || item.get(text) != simdjson::SUCCESS) return std::nullopt;
    const std::string current = CurrentPrincipal(text, *entry++, users);
    changed = changed || current != text;
    principals.Add(current);
  }
  if (!changed) return std::nullopt;
  for (const std::string& name : names) principals.Add(name);
  return WithMemberReplaced(statement, "Principal", json::Object{{"AWS", principals}});
}

}  // namespace

FileStatus AddTag(Pairs& tags, const std::string& name, const std::string& value, int count_max) {
  const auto characters = [](const std::string& text) {
    return std::ranges::count_if(text, [](char c) { return (c & 0xC0) != 0x80; });
  };
  if (tags.size() == count_max || name.empty() || characters(name) > 128 ||
      characters(value) > 256 || std::ranges::count(tags, name, &Pair::name) > 0) {
    return Refuse({"InvalidTag"}, fmt::format("At most {} tags are allowed, with distinct keys of "
                                              "1 to 128 characters and values of up to 256.",
                                              count_max));
  }
  Pair& tag = *tags.Add();
  tag.set_name(name);
  tag.set_value(value);
  for (int i = tags.size() - 1; i > 0 && name < tags[i - 1].name(); --i)
    tags.SwapElements(i, i - 1);
  return {};
}

FileResult<Pairs> ParseTags(std::string_view text, int count_max) {
  COT_ASSIGN(const pugi::xml_document document, ParseXml(text, "Tagging"));
  Pairs tags;
  for (const pugi::xml_node tag : document.first_child().child("TagSet").children("Tag"))
    COT_TRY(AddTag(tags, tag.child_value("Key"), tag.child_value("Value"), count_max));
  return tags;
}

std::string TagsDocument(const Pairs& tags) {
  std::string xml;
  for (const Pair& tag : tags)
    xml += Wrap("Tag", Element("Key", tag.name()) + Element("Value", tag.value()));
  return Document("Tagging", Wrap("TagSet", xml));
}

FileResult<Acl> ParseAcl(std::string_view name) {
  if (name.empty() || name == "private" || name.starts_with("bucket-owner-")) return PRIVATE;
  if (name == "public-read") return PUBLIC_READ;
  if (name == "public-read-write") return PUBLIC_READ_WRITE;
  return Refuse(kNotImplemented,
                "Only the ACLs private, public-read and public-read-write are supported.");
}

std::string UserXml(const std::string& user) {
  const std::string name = user.empty() ? "anonymous" : user;
  return Element("ID", name) + Element("DisplayName", name);
}

std::string AclDocument(const std::string& owner, Acl acl) {
  std::string grants;
  const auto grant = [&grants](std::string_view type, const std::string& grantee,
                               std::string_view permission) {
    grants +=
        Wrap("Grant", fmt::format(R"(<Grantee xmlns:xsi="{}" xsi:type="{}">{}</Grantee>)",
                                  "http://www.w3.org/2001/XMLSchema-instance", type, grantee) +
                          Element("Permission", permission));
  };
  const std::string everyone = Element("URI", "http://acs.amazonaws.com/groups/global/AllUsers");
  if (acl != PRIVATE) grant("Group", everyone, "READ");
  if (acl == PUBLIC_READ_WRITE) grant("Group", everyone, "WRITE");
  grant("CanonicalUser", UserXml(owner), "FULL_CONTROL");
  return Document("AccessControlPolicy",
                  Wrap("Owner", UserXml(owner)) + Wrap("AccessControlList", grants));
}

FileStatus SetCors(Bucket& bucket, const std::string& text) {
  COT_ASSIGN(const pugi::xml_document document, ParseXml(text, "CORSConfiguration"));
  bucket.clear_cors();
  for (const pugi::xml_node node : document.first_child().children("CORSRule")) {
    CorsRule& rule = *bucket.add_cors();
    for (const auto item : node.children("AllowedOrigin")) rule.add_origins(item.child_value());
    for (const auto item : node.children("AllowedMethod")) rule.add_methods(item.child_value());
    for (const auto item : node.children("AllowedHeader"))
      rule.add_headers(user_text::Lowercase(item.child_value()));
    for (const auto item : node.children("ExposeHeader")) rule.add_exposed(item.child_value());
    rule.set_max_age_s(node.child_value("MaxAgeSeconds"));
    if (rule.origins().empty() || rule.methods().empty()) return MalformedXml();
  }
  bucket.set_cors_document(text);
  return bucket.cors().empty() ? MalformedXml() : FileStatus();
}

FileStatus SetLifecycle(Bucket& bucket, const std::string& text) {
  COT_ASSIGN(const pugi::xml_document document, ParseXml(text, "LifecycleConfiguration"));
  bucket.clear_lifecycle();
  std::set<std::string_view> ids;
  for (const pugi::xml_node node : document.first_child().children("Rule")) {
    const std::string_view id = node.child_value("ID");
    const std::string_view status = node.child_value("Status");
    if (id.size() > 255 || (!id.empty() && !ids.insert(id).second))
      return Refuse(kInvalidArgument,
                    "The ID of a rule must be unique and have at most 255 bytes.");
    if (status != "Enabled" && status != "Disabled") return MalformedXml();
    COT_ASSIGN(LifecycleRule rule, ReadLifecycleRule(node));
    if (status == "Enabled") *bucket.add_lifecycle() = std::move(rule);
  }
  bucket.set_lifecycle_document(text);
  return {};
}

FileStatus SetPolicy(Bucket& bucket, const std::string& text) {
  simdjson::dom::parser parser;
  simdjson::dom::element document;
  simdjson::dom::element statements;
  if (text.size() > kPolicyBytesMax || parser.parse(text).get(document) != simdjson::SUCCESS ||
      document["Statement"].get(statements) != simdjson::SUCCESS)
    return MalformedPolicy();
  // As in S3, the older policy language, which is the default, has no variables.
  std::string_view version;
  const bool has_variables =
      document["Version"].get(version) == simdjson::SUCCESS && version == "2012-10-17";
  bucket.clear_policy();
  for (const auto json : OneOrMany(statements)) {
    PolicyStatement& statement = *bucket.add_policy();
    COT_TRY(ReadStatement(json, statement));
    if (statement.deny()) COT_TRY(CheckDenial(statement, bucket.name()));
    COT_TRY(MarkUserNames(statement, has_variables));
  }
  bucket.set_policy_document(text);
  return {};
}

std::string PolicyDocument(Bucket bucket, const access::Users& users) {
  BindOldAllows(bucket, users);
  simdjson::dom::parser parser;
  simdjson::dom::element document;
  simdjson::dom::element given;
  if (parser.parse(bucket.policy_document()).get(document) != simdjson::SUCCESS ||
      document["Statement"].get(given) != simdjson::SUCCESS)
    return bucket.policy_document();
  json::Array statements;
  bool any_changed = false;
  auto stored = bucket.policy().begin();
  for (const auto statement : OneOrMany(given)) {
    if (stored == bucket.policy().end()) return bucket.policy_document();
    const auto current = WithCurrentPrincipals(statement, *stored++, users);
    any_changed = any_changed || current.has_value();
    statements.Add(current ? *current : json::Value::Raw(simdjson::minify(statement)));
  }
  if (!any_changed) return bucket.policy_document();
  return WithMemberReplaced(document, "Statement", statements).text();
}

FileStatus SetTags(Bucket& bucket, const std::string& text) {
  COT_ASSIGN(*bucket.mutable_tags(), ParseTags(text, kBucketTagsMax));
  return {};
}

FileStatus SetVersioning(Bucket& bucket, const std::string& text) {
  COT_ASSIGN(const pugi::xml_document document, ParseXml(text, "VersioningConfiguration"));
  const std::string_view status = document.first_child().child_value("Status");
  if (status != "Enabled" && status != "Suspended") return MalformedXml();
  if (document.first_child().child_value("MfaDelete") == std::string_view("Enabled"))
    return Refuse(kNotImplemented, "MfaDelete is not supported.");
  if (!bucket.root().empty()) return Refuse(kNotImplemented, "A tree bucket cannot be versioned.");
  if (bucket.has_lock() && status != "Enabled")
    return Refuse({"InvalidBucketState", 409}, "A bucket with object lock must stay versioned.");
  bucket.set_versioning(status == "Enabled" ? Bucket::ENABLED : Bucket::SUSPENDED);
  return {};
}

}  // namespace coterie::door::s3
