#include <fmt/format.h>
#include <simdjson.h>

#include <algorithm>
#include <set>

#include "base/text.h"
#include "base/user_text.h"
#include "door/s3/form.h"

namespace coterie::door::s3 {
namespace {

std::unexpected<FileError> InvalidFormPolicy() {
  return Refuse({"InvalidPolicyDocument"},
                "The policy must be JSON with an expiration and a list of conditions: objects, eq, "
                "starts-with or content-length-range.");
}

std::optional<std::uint64_t> SizeBound(simdjson::dom::element value) {
  std::uint64_t number = 0;
  std::string_view digits;
  if (value.get(number) == simdjson::SUCCESS) return number;
  return value.get(digits) == simdjson::SUCCESS ? text::ParseUnsigned(digits) : std::nullopt;
}

/// Applies the conditions of one policy.
class FormCheck {
 public:
  explicit FormCheck(const Fields& fields) : fields_(fields) {}

  FileStatus Apply(simdjson::dom::element condition) {
    std::string_view test;
    std::string_view name;
    std::string_view wanted;
    if (simdjson::dom::object pairs;
        condition.get(pairs) == simdjson::SUCCESS && pairs.size() > 0) {
      for (const auto [key, value] : pairs) {
        if (value.get(wanted) != simdjson::SUCCESS) return InvalidFormPolicy();
        COT_TRY(Match(key, wanted, /*as_prefix=*/false));
      }
      return {};
    }
    simdjson::dom::array parts;
    if (condition.get(parts) != simdjson::SUCCESS || parts.size() != 3 ||
        parts.at(0).get(test) != simdjson::SUCCESS)
      return InvalidFormPolicy();
    const std::string kind = user_text::Lowercase(test);
    if (kind == "content-length-range") {
      const auto min = SizeBound(parts.at(1).value_unsafe());
      const auto max = SizeBound(parts.at(2).value_unsafe());
      if (!min || !max) return InvalidFormPolicy();
      sizes_ = {std::max(sizes_.min, *min), std::min(sizes_.max, *max)};
      return {};
    }
    if ((kind != "eq" && kind != "starts-with") || parts.at(1).get(name) != simdjson::SUCCESS ||
        !name.starts_with('$') || parts.at(2).get(wanted) != simdjson::SUCCESS) {
      return InvalidFormPolicy();
    }
    return Match(name.substr(1), wanted, kind != "eq");
  }

  FileResult<SizeRange> Finish() const {
    for (const auto& [name, value] : fields_) {
      if (!covered_.contains(name) && !name.starts_with("x-ignore-"))
        return Refuse(kAccessDenied, fmt::format("The policy has no condition on '{}'.", name));
    }
    return sizes_;
  }

 private:
  FileStatus Match(std::string_view field, std::string_view wanted, bool as_prefix) {
    const std::string& name = *covered_.insert(user_text::Lowercase(field)).first;
    const auto found = fields_.find(name);
    std::string_view value = found == fields_.end() ? std::string_view() : found->second;
    bool holds = as_prefix ? value.starts_with(wanted) : value == wanted;
    // Of a list of types, browsers use the last.
    while (holds && as_prefix && name == "content-type" && !value.empty())
      holds = user_text::Trimmed(text::Cut(value, ',')).starts_with(wanted);
    if (holds) return {};
    return Refuse(kAccessDenied, fmt::format("The policy's condition on '{}' is not met.", name));
  }

  const Fields& fields_;
  std::set<std::string> covered_{"awsaccesskeyid", "policy", "signature", "x-amz-signature"};
  SizeRange sizes_;
};

}  // namespace

FileResult<SizeRange> CheckFormPolicy(std::string_view policy, const Fields& fields,
                                      std::uint64_t now_ms) {
  simdjson::dom::parser parser;
  const auto root = parser.parse(policy.data(), policy.size());
  std::string_view expiration;
  simdjson::dom::array conditions;
  if (root["expiration"].get(expiration) != simdjson::SUCCESS ||
      root["conditions"].get(conditions) != simdjson::SUCCESS)
    return InvalidFormPolicy();
  const auto until_ms = ParseIsoTime(expiration);
  if (!until_ms) return InvalidFormPolicy();
  if (*until_ms < now_ms) return Refuse(kAccessDenied, "The policy has expired.");
  FormCheck check(fields);
  for (const simdjson::dom::element condition : conditions) COT_TRY(check.Apply(condition));
  return check.Finish();
}

}  // namespace coterie::door::s3
