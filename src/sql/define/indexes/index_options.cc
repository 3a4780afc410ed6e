#include "sql/define/indexes/index_options.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <span>

#include "sql/types/inverted/key_scheme.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

struct IndexOptionRule {
  enum class Kind : std::uint8_t { kInteger, kReal, kBoolean, kBooleanOrAuto };
  std::string_view name;
  Kind kind = Kind::kInteger;
  double min = 0;
  double max = 0;
  int multiple = 1;
};

SqlStatus CheckIndexOptionValue(const IndexOptionRule& rule, std::string_view value) {
  using enum IndexOptionRule::Kind;
  const bool is_number = rule.kind == kInteger || rule.kind == kReal;
  if (rule.kind == kBooleanOrAuto && ToLower(value) == "auto") return {};
  const SqlResult<Datum> read =
      FromText(is_number ? type_oid::kFloat8 : type_oid::kBool, -1, value, {});
  if (!read || (is_number && std::isnan(read->real()))) {
    constexpr std::string_view kKinds[] = {"integer", "floating point", "boolean", "enum"};
    return Refuse("22023", fmt::format("invalid value for {} option \"{}\": {}",
                                       kKinds[static_cast<int>(rule.kind)], rule.name, value));
  }
  if (!is_number) return {};
  const double number = rule.kind == kInteger ? std::rint(read->real()) : read->real();
  if (number < rule.min || number > rule.max) {
    SqlError error{.state = "22023"};
    error.message = fmt::format("value {} out of bounds for option \"{}\"", value, rule.name);
    error.detail = fmt::format("Valid values are between \"{}\" and \"{}\".", rule.min, rule.max);
    return std::unexpected(std::move(error));
  }
  if (static_cast<int>(number) % rule.multiple == 0) return {};
  return Refuse("22023",
                fmt::format("{} value must be a multiple of {}", rule.name, rule.multiple));
}

SqlStatus CheckIndexOption(std::span<const IndexOptionRule> rules, std::string_view option) {
  const std::size_t equals = option.find('=');
  const std::string_view name = option.substr(0, equals);
  const auto rule = std::ranges::find(rules, name, &IndexOptionRule::name);
  if (rule == rules.end())
    return Refuse("22023", fmt::format("unrecognized parameter \"{}\"", name));
  return CheckIndexOptionValue(*rule, option.substr(equals + 1));
}

}  // namespace

SqlStatus CheckMethodOption(Oid method, std::string_view option) {
  using enum IndexOptionRule::Kind;
  constexpr IndexOptionRule kFill = {"fillfactor", kInteger, 10, 100};
  constexpr IndexOptionRule kOfGist[] = {kFill, {"buffering", kBooleanOrAuto}};
  constexpr IndexOptionRule kOfGin[] = {{"fastupdate", kBoolean},
                                        {"gin_pending_list_limit", kInteger, 64, INT32_MAX}};
  constexpr IndexOptionRule kOfBrin[] = {{"autosummarize", kBoolean},
                                         {"pages_per_range", kInteger, 1, 131072}};
  constexpr IndexOptionRule kOfHnsw[] = {{"m", kInteger, 2, 100},
                                         {"ef_construction", kInteger, 4, 1000}};
  constexpr IndexOptionRule kOfIvfflat[] = {{"lists", kInteger, 1, 32768}};
  if (method == method_oid::kHnsw) return CheckIndexOption(kOfHnsw, option);
  if (method == method_oid::kIvfflat) return CheckIndexOption(kOfIvfflat, option);
  if (method == method_oid::kGist) return CheckIndexOption(kOfGist, option);
  if (method == method_oid::kGin) return CheckIndexOption(kOfGin, option);
  if (method == method_oid::kBrin) return CheckIndexOption(kOfBrin, option);
  return CheckIndexOption({&kFill, 1}, option);
}

// The options of hnsw have no effect, but a dump must restore into pgvector.
SqlStatus CheckOptionsTogether(const catalog::Index& index) {
  if (index.method() != method_oid::kHnsw) return {};
  double links = 16;
  double candidates = 64;
  for (const std::string& option : index.options()) {
    const double value = std::strtod(option.c_str() + option.find('=') + 1, nullptr);
    (option.starts_with("m=") ? links : candidates) = value;
  }
  if (candidates >= 2 * links) return {};
  return Refuse("22023", "ef_construction must be greater than or equal to 2 * m");
}

SqlStatus CheckIndexedDimensions(const catalog::Index& index, Oid type, std::int32_t modifier) {
  const std::string_view method = index.method() == method_oid::kHnsw ? "hnsw" : "ivfflat";
  if (type == type_oid::kVarbit)
    return Refuse("0A000", fmt::format("type not supported for {} index", method));
  if (modifier < 0) return Refuse("22023", "column does not have dimensions");
  const std::int32_t most = type == type_oid::kVector    ? 2000
                            : type == type_oid::kHalfvec ? 4000
                                                         : 64'000;
  if (type == type_oid::kSparsevec || modifier <= most) return {};
  return Refuse("54000", fmt::format("column cannot have more than {} dimensions for {} index",
                                     most, method));
}

SqlStatus CheckClassOption(const OperatorClass& operator_class, std::string_view option) {
  using enum IndexOptionRule::Kind;
  constexpr IndexOptionRule kOfBloom[] = {{"n_distinct_per_range", kReal, -1, INT32_MAX},
                                          {"false_positive_rate", kReal, 0.0001, 0.25}};
  constexpr IndexOptionRule kOfMulti[] = {{"values_per_range", kInteger, 8, 256}};
  constexpr IndexOptionRule kOfSignature[] = {{"siglen", kInteger, 1, 2024}};
  constexpr IndexOptionRule kOfLtree[] = {{"siglen", kInteger, 4, 2024, 4}};
  if (operator_class.name.ends_with("_bloom_ops")) return CheckIndexOption(kOfBloom, option);
  if (operator_class.name.ends_with("_multi_ops")) return CheckIndexOption(kOfMulti, option);
  if (operator_class.method == method_oid::kGist) {
    const KeyScheme* const keys = operator_class.keys;
    if (keys == &kLtreeKeys) return CheckIndexOption(kOfLtree, option);
    if (keys == &kTsvectorKeys || keys == &kTrigramKeys || keys == &kHstoreKeys ||
        keys == &kLtreeArrayKeys) {
      return CheckIndexOption(kOfSignature, option);
    }
  }
  return Refuse("22023", fmt::format("operator class {} has no options", operator_class.name));
}

}  // namespace coterie::sql
