#include "door/queues/resource_policy.h"

#include <fmt/format.h>
#include <simdjson.h>

#include <algorithm>
#include <cstddef>
#include <expected>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"
#include "base/user_text.h"
#include "door/queues/sqs.h"
#include "model/files/rules.h"

namespace coterie::door::queues {
namespace {

constexpr std::size_t kResourcePolicyBytesMax = 30U << 10U;
constexpr std::size_t kAccountIdDigits = 12;

template <class T>
using PolicyResult = std::expected<T, std::string>;
using PolicyValues = std::vector<std::string_view>;

struct SourceCondition {
  bool of_account = false;  ///< false: it tests the ARN
  bool has_wildcards = false;
  PolicyValues values;
};

/// It points into the parser's document.
struct AllowStatement {
  bool names_everyone = false;
  bool names_user = false;
  PolicyValues services;
  PolicyValues actions;
  PolicyValues resources{"*"};
  std::vector<SourceCondition> conditions;
};

/// A string, or a list of them.
PolicyResult<PolicyValues> ReadPolicyValues(std::string_view name, simdjson::dom::element value) {
  std::string_view text;
  if (value.get(text) == simdjson::SUCCESS) return PolicyValues{text};
  const auto malformed = [name] {
    return std::unexpected(fmt::format("{:.64} must be a string or a list of strings", name));
  };
  simdjson::dom::array list;
  if (value.get(list) != simdjson::SUCCESS) return malformed();
  PolicyValues values;
  for (const simdjson::dom::element item : list) {
    if (item.get(text) != simdjson::SUCCESS) return malformed();
    values.push_back(text);
  }
  return values;
}

/// Naming an account leaves the decision to the permissions of its users, which are the grants.
bool IsAccountPrincipal(std::string_view name) {
  const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
  return (name.starts_with("arn:") && name.ends_with(":root")) ||
         (name.size() == kAccountIdDigits && std::ranges::all_of(name, is_digit));
}

PolicyResult<void> ReadPolicyPrincipal(simdjson::dom::element value, AllowStatement& statement) {
  std::string_view text;
  if (value.get(text) == simdjson::SUCCESS && text == "*") {
    statement.names_everyone = true;
    return {};
  }
  simdjson::dom::object kinds;
  if (value.get(kinds) != simdjson::SUCCESS)
    return std::unexpected("Principal must be \"*\" or an object");
  for (const auto& [kind, listed] : kinds) {
    COT_ASSIGN(const PolicyValues names, ReadPolicyValues(kind, listed));
    for (const std::string_view name : names) {
      if (kind == "Service") {
        statement.services.push_back(name);
      } else if (kind == "AWS" && name == "*") {
        statement.names_everyone = true;
      } else if (kind != "AWS" || !IsAccountPrincipal(name)) {
        statement.names_user = true;
      }
    }
  }
  return {};
}

PolicyResult<void> ReadSourceConditions(simdjson::dom::element value, AllowStatement& statement) {
  simdjson::dom::object operators;
  if (value.get(operators) != simdjson::SUCCESS)
    return std::unexpected("Condition must be an object");
  for (const auto& [name, tests] : operators) {
    std::string_view test = name;
    // A sender has exactly one ARN and one account, so the set operators change nothing.
    if (test.starts_with("ForAnyValue:") || test.starts_with("ForAllValues:"))
      test.remove_prefix(test.find(':') + 1);
    const bool has_wildcards = test == "ArnEquals" || test == "ArnLike" || test == "StringLike";
    simdjson::dom::object keys;
    if ((!has_wildcards && test != "StringEquals") || tests.get(keys) != simdjson::SUCCESS)
      return std::unexpected(fmt::format("the condition {:.64} is not supported", name));
    for (const auto& [key, listed] : keys) {
      const std::string lower = user_text::Lowercase(key);
      const bool of_account = lower == "aws:sourceaccount" || lower == "aws:sourceowner";
      if (!of_account && lower != "aws:sourcearn")
        return std::unexpected(fmt::format("the condition key {:.64} is not supported", key));
      COT_ASSIGN(PolicyValues values, ReadPolicyValues(key, listed));
      statement.conditions.push_back(
          {.of_account = of_account, .has_wildcards = has_wildcards, .values = std::move(values)});
    }
  }
  return {};
}

PolicyResult<AllowStatement> ReadAllowStatement(simdjson::dom::object members) {
  AllowStatement statement;
  bool has_principal = false;
  for (const auto& [name, value] : members) {
    if (name == "Principal") {
      has_principal = true;
      COT_TRY(ReadPolicyPrincipal(value, statement));
    } else if (name == "Action") {
      COT_ASSIGN(statement.actions, ReadPolicyValues(name, value));
    } else if (name == "Resource") {
      COT_ASSIGN(statement.resources, ReadPolicyValues(name, value));
    } else if (name == "Condition") {
      COT_TRY(ReadSourceConditions(value, statement));
    } else if (name != "Sid" && name != "Effect") {
      return std::unexpected(fmt::format("{:.64} is not supported", name));
    }
  }
  if (!has_principal || statement.actions.empty())
    return std::unexpected("a statement needs a Principal and an Action");
  return statement;
}

/// Fails unless all statements have the effect Allow.
PolicyResult<std::vector<simdjson::dom::object>> ListAllowStatements(simdjson::dom::parser& parser,
                                                                     std::string_view json) {
  if (json.size() > kResourcePolicyBytesMax) return std::unexpected("it exceeds 30 KiB");
  simdjson::dom::object document;
  if (parser.parse(json.data(), json.size()).get(document) != simdjson::SUCCESS)
    return std::unexpected("it is not a JSON object");
  std::vector<simdjson::dom::element> listed;
  simdjson::dom::element given;
  simdjson::dom::array list;
  if (document["Statement"].get(list) == simdjson::SUCCESS) {
    for (const simdjson::dom::element item : list) listed.push_back(item);
  } else if (document["Statement"].get(given) == simdjson::SUCCESS) {
    listed.push_back(given);
  }
  std::vector<simdjson::dom::object> statements;
  for (const simdjson::dom::element item : listed) {
    simdjson::dom::object members;
    std::string_view effect;
    if (item.get(members) != simdjson::SUCCESS ||
        members["Effect"].get(effect) != simdjson::SUCCESS || effect != "Allow")
      return std::unexpected("only the Effect Allow is supported; restrict users with grants");
    statements.push_back(members);
  }
  return statements;
}

/// A request may name any region, and a queue's ARN has none of Amazon's.
std::string WithoutArnRegion(std::string_view arn) {
  constexpr int kColonsBeforeRegion = 3;
  std::size_t begin = 0;
  for (int colons = 0; colons < kColonsBeforeRegion; ++colons) {
    begin = arn.find(':', begin);
    if (begin == std::string_view::npos) return std::string(arn);
    ++begin;
  }
  const std::size_t end = arn.find(':', begin);
  if (end == std::string_view::npos || arn.substr(begin, end - begin) == "*")
    return std::string(arn);
  return std::string(arn).erase(begin, end - begin);
}

bool AnyPolicyValueMatches(const PolicyValues& patterns, bool has_wildcards,
                           std::string_view value) {
  const std::string text = WithoutArnRegion(value);
  return std::ranges::any_of(patterns, [&](std::string_view given) {
    const std::string pattern = WithoutArnRegion(given);
    return has_wildcards ? files::MatchesWildcard(pattern, text) : pattern == text;
  });
}

bool StatementAllowsSender(const AllowStatement& statement, const ServiceSender& sender,
                           std::string_view action, std::string_view target_arn) {
  const auto names_action = [action](std::string_view pattern) {
    return files::MatchesWildcard(user_text::Lowercase(pattern), action);
  };
  const auto holds = [&sender](const SourceCondition& condition) {
    return AnyPolicyValueMatches(condition.values, condition.has_wildcards,
                                 condition.of_account ? kSqsAccount : std::string_view(sender.arn));
  };
  return (statement.names_everyone || std::ranges::contains(statement.services, sender.service)) &&
         std::ranges::any_of(statement.actions, names_action) &&
         AnyPolicyValueMatches(statement.resources, /*has_wildcards=*/true, target_arn) &&
         std::ranges::all_of(statement.conditions, holds);
}

}  // namespace

std::string WhyPolicyIsRefused(std::string_view json) {
  simdjson::dom::parser parser;
  const auto statements = ListAllowStatements(parser, json);
  if (!statements) return statements.error();
  for (const simdjson::dom::object members : *statements) {
    const PolicyResult<AllowStatement> statement = ReadAllowStatement(members);
    if (!statement) return statement.error();
    if (statement->names_user) return "a policy cannot give access to users; use grants";
    if (statement->names_everyone && statement->conditions.empty()) {
      return "the Principal \"*\" needs a condition on aws:SourceArn or aws:SourceAccount; give "
             "users access with grants";
    }
  }
  return "";
}

bool PolicyAllowsSender(std::string_view json, const ServiceSender& sender, std::string_view action,
                        std::string_view target_arn) {
  simdjson::dom::parser parser;
  const auto statements = ListAllowStatements(parser, json);
  return statements && std::ranges::any_of(*statements, [&](simdjson::dom::object members) {
           const PolicyResult<AllowStatement> statement = ReadAllowStatement(members);
           return statement && StatementAllowsSender(*statement, sender, action, target_arn);
         });
}

}  // namespace coterie::door::queues
