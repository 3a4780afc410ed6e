#include "model/files/conditions.h"

#include <arpa/inet.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/contains.h"
#include "base/text.h"
#include "base/user_text.h"
#include "model/files/rules.h"

namespace coterie::files {
namespace {

constexpr std::string_view kExistingTagKey = "s3:existingobjecttag/";
constexpr std::string_view kRequestKeys[] = {
    "aws:currenttime", "aws:epochtime", "aws:referer",          "aws:securetransport",
    "aws:sourceip",    "aws:useragent", "aws:username",         "s3:delimiter",
    "s3:max-keys",     "s3:prefix",     "s3:x-amz-copy-source", "s3:x-amz-metadata-directive"};
/// A multipart upload states these only when it is created.
constexpr std::string_view kAttributeKeys[] = {"s3:x-amz-acl", "s3:x-amz-server-side-encryption",
                                               "s3:x-amz-storage-class"};

bool IsAttributeKey(std::string_view key) {
  return RangeContains(kAttributeKeys, key) || key.starts_with(kRequestTagKey);
}

/// An IPv4 network is in its IPv4-mapped form, which a dual-stack listener also reports.
struct IpNetwork {
  std::array<unsigned char, 16> bytes{};
  std::uint64_t bits = 0;
};

std::optional<IpNetwork> ParseNetwork(std::string_view cidr) {
  const bool has_length = cidr.contains('/');
  const std::string address(text::Cut(cidr, '/'));
  const bool v6 = address.contains(':');
  const std::uint64_t width = v6 ? 128 : 32;
  const auto length = has_length ? text::ParseUnsigned(cidr) : width;
  IpNetwork network;
  const std::string mapped = v6 ? address : "::ffff:" + address;
  if (!length || *length > width || inet_pton(AF_INET6, mapped.c_str(), network.bytes.data()) != 1)
    return std::nullopt;
  network.bits = 128 - width + *length;
  return network;
}

bool IsInNetwork(std::string_view actual, std::string_view wanted) {
  const auto address = ParseNetwork(actual);
  const auto network = ParseNetwork(wanted);
  if (!address || !network) return false;
  for (std::uint64_t bit = 0; bit < network->bits; ++bit) {
    if (((address->bytes[bit / 8] ^ network->bytes[bit / 8]) & (0x80 >> bit % 8)) != 0)
      return false;
  }
  return true;
}

template <class Order>
bool CompareNumbers(std::string_view actual, std::string_view wanted) {
  const auto left = text::ParseUnsigned(actual);
  const auto right = text::ParseUnsigned(wanted);
  return left && right && Order()(*left, *right);
}

struct ConditionOperator {
  std::string_view name;
  bool (*matches)(std::string_view actual, std::string_view wanted);
  std::string_view negated_name{};
};
constexpr ConditionOperator kConditionOperators[] = {
    {"StringEquals", [](std::string_view a, std::string_view b) { return a == b; },
     "StringNotEquals"},
    {"StringEqualsIgnoreCase", user_text::EqualsIgnoringCase, "StringNotEqualsIgnoreCase"},
    {"StringLike", [](std::string_view a, std::string_view b) { return MatchesWildcard(b, a); },
     "StringNotLike"},
    {"NumericEquals", CompareNumbers<std::equal_to<>>, "NumericNotEquals"},
    {"NumericLessThan", CompareNumbers<std::less<>>},
    {"NumericLessThanEquals", CompareNumbers<std::less_equal<>>},
    {"NumericGreaterThan", CompareNumbers<std::greater<>>},
    {"NumericGreaterThanEquals", CompareNumbers<std::greater_equal<>>},
    {"DateEquals", CompareNumbers<std::equal_to<>>, "DateNotEquals"},
    {"DateLessThan", CompareNumbers<std::less<>>},
    {"DateLessThanEquals", CompareNumbers<std::less_equal<>>},
    {"DateGreaterThan", CompareNumbers<std::greater<>>},
    {"DateGreaterThanEquals", CompareNumbers<std::greater_equal<>>},
    {"IpAddress", IsInNetwork, "NotIpAddress"},
    {"Bool", user_text::EqualsIgnoringCase},
    {"Null", user_text::EqualsIgnoringCase}};

const ConditionOperator* FindConditionOperator(std::string_view name) {
  for (const ConditionOperator& known : kConditionOperators) {
    if (!name.empty() && (name == known.name || name == known.negated_name)) return &known;
  }
  return nullptr;
}

std::optional<std::string> ValueOfKey(std::string_view key, const PolicySubject& subject) {
  if (key == "aws:currenttime" || key == "aws:epochtime") return std::to_string(subject.now_s);
  if (key == "aws:securetransport") return subject.request.encrypted ? "true" : "false";
  if (key == "aws:sourceip") return std::string(subject.address);
  if (key == "aws:username" && !subject.user.empty()) return std::string(subject.user);
  if (key == "s3:prefix" && !subject.prefix.empty()) return std::string(subject.prefix);
  if (key.starts_with(kExistingTagKey) && subject.object != nullptr) {
    for (const Pair& tag : subject.object->tags()) {
      if (tag.name() == key.substr(kExistingTagKey.size())) return tag.value();
    }
  }
  return subject.request.lookup ? subject.request.lookup(key) : std::nullopt;
}

bool ConditionHolds(const PolicyCondition& condition, bool denies, const PolicySubject& subject) {
  if (subject.request.continues_upload && IsAttributeKey(condition.key())) return !denies;
  const ConditionOperator* const test = FindConditionOperator(condition.test());
  if (test == nullptr) return denies;
  const bool negated = condition.test() == test->negated_name;
  std::optional<std::string> actual = ValueOfKey(condition.key(), subject);
  if (test->name == "Null") actual = actual ? "false" : "true";
  if (!actual) return negated || condition.if_exists();
  const auto matches = [&](const std::string& wanted) { return test->matches(*actual, wanted); };
  return std::ranges::any_of(condition.values(), matches) != negated;
}

}  // namespace

FileStatus CheckCondition(const PolicyCondition& condition) {
  const ConditionOperator* const test = FindConditionOperator(condition.test());
  const std::string_view key = condition.key();
  if (test == nullptr) {
    return Refuse(kNotImplemented,
                  fmt::format("The condition operator {} is not supported.", condition.test()));
  }
  if (!RangeContains(kRequestKeys, key) && !IsAttributeKey(key) &&
      !key.starts_with(kExistingTagKey))
    return Refuse(kNotImplemented, fmt::format("The condition key {} is not supported.", key));
  const auto is_valid = [test](const std::string& value) {
    if (test->name.starts_with("String")) return true;
    if (test->name == "IpAddress") return ParseNetwork(value).has_value();
    if (test->name == "Bool" || test->name == "Null")
      return user_text::EqualsIgnoringCase(value, "true") ||
             user_text::EqualsIgnoringCase(value, "false");
    return text::ParseUnsigned(value).has_value();
  };
  if (!condition.values().empty() && std::ranges::all_of(condition.values(), is_valid)) return {};
  return Refuse({"MalformedPolicy"},
                fmt::format("The condition {} on {} has an invalid value.", condition.test(), key));
}

bool ConditionsHold(const PolicyStatement& statement, const PolicySubject& subject) {
  return std::ranges::all_of(statement.conditions(), [&](const PolicyCondition& condition) {
    return ConditionHolds(condition, statement.deny(), subject);
  });
}

bool GlobalConditionsHold(const PolicyStatement& statement, const PolicySubject& subject) {
  return std::ranges::all_of(statement.conditions(), [&](const PolicyCondition& condition) {
    return !condition.key().starts_with("aws:") ||
           ConditionHolds(condition, statement.deny(), subject);
  });
}

}  // namespace coterie::files
