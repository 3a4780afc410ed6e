// libyaml reads the syntax; the core schema [YAML 1.2 §10.3] is applied here. Its events are used
// rather than its documents, which do not tell `!!str 1` from `1`.
#include "cli/data/yaml.h"

#include <fmt/format.h>
#include <yaml.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/user_text.h"

namespace coterie::cli {

namespace {

constexpr int kYamlDepthMax = 64;
constexpr std::size_t kYamlValuesMax = 100'000;
constexpr std::size_t kYamlBytesMax = 16u << 20;
constexpr std::string_view kCoreTagPrefix = "tag:yaml.org,2002:";

std::unexpected<Error> WrongYaml(std::size_t line, std::string_view why) {
  return Fail(ErrorCode::kInvalidArgument, fmt::format("line {}: {}", line + 1, why));
}

std::string_view YamlText(const yaml_char_t* text) {
  return text == nullptr ? "" : reinterpret_cast<const char*>(text);
}

struct YamlParser {
  explicit YamlParser(std::string_view text) {
    yaml_parser_initialize(&state);
    yaml_parser_set_input_string(&state, reinterpret_cast<const unsigned char*>(text.data()),
                                 text.size());
  }
  YamlParser(const YamlParser&) = delete;
  ~YamlParser() { yaml_parser_delete(&state); }

  yaml_parser_t state{};
};

/// Refuses text that libyaml, a YAML 1.1 parser, splits into other tokens than YAML 1.2 does.
Status CheckYamlSyntax(std::string_view text) {
  for (const std::string_view old_break : {"\u0085", "\u2028", "\u2029"}) {
    const std::size_t at = text.find(old_break);
    if (at == text.npos) continue;
    return WrongYaml(static_cast<std::size_t>(std::ranges::count(text.substr(0, at), '\n')),
                     R"(write U+0085, U+2028 and U+2029 as \N, \L and \P in double quotes)");
  }
  YamlParser parser(text);
  std::size_t needs_space_at = SIZE_MAX;
  // The events report a syntax error, so it only ends the scan here.
  for (yaml_token_t token; yaml_parser_scan(&parser.state, &token) != 0;) {
    const yaml_token_type_t type = token.type;
    const yaml_mark_t begin = token.start_mark, end = token.end_mark;
    const bool old_version =
        type == YAML_VERSION_DIRECTIVE_TOKEN && token.data.version_directive.minor < 2;
    yaml_token_delete(&token);
    if (type == YAML_STREAM_END_TOKEN) break;
    if (old_version) return WrongYaml(begin.line, "only YAML 1.2 is supported");
    const bool content =
        type == YAML_SCALAR_TOKEN || type == YAML_KEY_TOKEN || type == YAML_VALUE_TOKEN;
    if (content && begin.index == needs_space_at) {
      return WrongYaml(begin.line,
                       "a space must follow '?', an anchor or an alias; quote a string");
    }
    const bool question_mark = type == YAML_KEY_TOKEN && end.index > begin.index;
    if (question_mark || type == YAML_ANCHOR_TOKEN || type == YAML_ALIAS_TOKEN) {
      needs_space_at = end.index;
    }
  }
  return Ok();
}

/// A scalar in the core schema: the name of its tag, and its JSON unless it is a string. The JSON
/// is empty if there is none for the value.
struct CoreScalar {
  std::string_view type = "str";
  std::string json{};
};

/// [-+]? ( \. [0-9]+ | [0-9]+ ( \. [0-9]* )? ) ( [eE] [-+]? [0-9]+ )?, with all its digits kept.
CoreScalar ResolveDecimal(std::string_view text) {
  const auto take = [&text](std::string_view characters, std::size_t most = SIZE_MAX) {
    const std::string_view taken =
        text.substr(0, std::min(text.find_first_not_of(characters), most));
    text.remove_prefix(taken.size());
    return taken;
  };
  constexpr std::string_view kDigits = "0123456789";
  std::string json = take("+-", 1) == "-" ? "-" : "";
  const bool zeros = !take("0").empty();
  const std::string_view whole = take(kDigits);
  json += whole.empty() ? "0" : whole;
  const bool point = !take(".", 1).empty();
  const std::string_view fraction = take(kDigits);
  if (!zeros && whole.empty() && fraction.empty()) return {};
  if (point) json.append(".").append(fraction.empty() ? "0" : fraction);
  const std::string_view exponent = text;
  if (!take("eE", 1).empty()) {
    take("+-", 1);
    if (take(kDigits).empty()) return {};
  }
  if (!text.empty()) return {};
  return {point || !exponent.empty() ? "float" : "int", json.append(exponent)};
}

CoreScalar ResolvePlain(std::string_view text) {
  const auto among = [](std::string_view word, std::initializer_list<std::string_view> words) {
    return std::ranges::find(words, word) != words.end();
  };
  if (among(text, {"", "~", "null", "Null", "NULL"})) return {"null", "null"};
  if (among(text, {"true", "True", "TRUE"})) return {"bool", "true"};
  if (among(text, {"false", "False", "FALSE"})) return {"bool", "false"};
  const std::string_view magnitude = text.substr(text[0] == '+' || text[0] == '-' ? 1 : 0);
  if (among(magnitude, {".inf", ".Inf", ".INF"}) || among(text, {".nan", ".NaN", ".NAN"})) {
    return {"float"};
  }
  if (!text.starts_with("0x") && !text.starts_with("0o")) return ResolveDecimal(text);
  std::uint64_t value = 0;
  const auto [end, error] =
      std::from_chars(text.begin() + 2, text.end(), value, text[1] == 'x' ? 16 : 8);
  if (end != text.end() || error == std::errc::invalid_argument) return {};
  return {"int", error == std::errc() ? std::to_string(value) : ""};
}

class YamlReader {
 public:
  explicit YamlReader(std::string_view text) : parser_(text) {}
  ~YamlReader() { yaml_event_delete(&event_); }

  Result<Json> ReadDocument() {
    COT_TRY(Advance());  // the stream's start
    COT_TRY(Advance());
    if (event_.type == YAML_STREAM_END_EVENT) return Json();
    COT_TRY(Advance());
    COT_ASSIGN(Json root, ReadNode(0));
    COT_TRY(Advance());  // the document's end
    COT_TRY(Advance());
    if (event_.type != YAML_STREAM_END_EVENT) return Wrong("more than one document");
    return root;
  }

 private:
  /// How large the JSON is, with aliases expanded.
  struct Extent {
    std::size_t values = 0, bytes = 0;
    int depth = 0;
  };
  struct Anchored {
    std::optional<Json> value;  ///< nullopt while it is being read
    Extent extent;
    std::size_t begun = 0;  ///< tells the nodes that have the same anchor apart
  };

  std::unexpected<Error> Wrong(std::string_view why) const {
    return WrongYaml(event_.start_mark.line, why);
  }

  Status Advance() {
    yaml_event_delete(&event_);
    if (yaml_parser_parse(&parser_.state, &event_) != 0) return Ok();
    const char* const problem = parser_.state.problem;
    return WrongYaml(parser_.state.problem_mark.line,
                     problem != nullptr ? problem : "invalid YAML");
  }

  Status Grow(Extent more, int depth) {
    total_ = {total_.values + more.values, total_.bytes + more.bytes,
              std::max(total_.depth, depth + more.depth)};
    const bool fits = total_.values <= kYamlValuesMax && total_.bytes <= kYamlBytesMax &&
                      total_.depth <= kYamlDepthMax;
    return fits ? Ok() : Status(Wrong("more than 64 levels, 100,000 values or 16 MiB"));
  }

  /// Reads the node that begins with the current event, and stops on its last one.
  Result<Json> ReadNode(int depth) {
    if (event_.type == YAML_ALIAS_EVENT) return ReadAlias(depth);
    const auto& data = event_.data;
    const bool scalar = event_.type == YAML_SCALAR_EVENT;
    const bool list = event_.type == YAML_SEQUENCE_START_EVENT;
    const std::string anchor(YamlText(scalar ? data.scalar.anchor
                                      : list ? data.sequence_start.anchor
                                             : data.mapping_start.anchor));
    std::string_view tag = YamlText(scalar ? data.scalar.tag
                                    : list ? data.sequence_start.tag
                                           : data.mapping_start.tag);
    const std::string_view usual = scalar ? "str" : list ? "seq" : "map";
    if (tag.starts_with(kCoreTagPrefix) && tag != kCoreTagPrefix) {
      tag.remove_prefix(kCoreTagPrefix.size());
    } else if (tag == "!") {
      tag = usual;
    } else if (!tag.empty()) {
      return Wrong(fmt::format("the tag {:.64} is not supported", tag));
    }
    if (!scalar && !tag.empty() && tag != usual) {
      return Wrong(fmt::format("a !!{} cannot be read as !!{:.64}", usual, tag));
    }
    const Extent before = total_;
    total_.depth = 0;
    if (!anchor.empty()) anchors_[anchor] = {{}, {}, before.values};
    COT_TRY(Grow({1, scalar ? data.scalar.length : 0}, depth));
    COT_ASSIGN(Json value, scalar ? ReadScalar(tag) : list ? ReadList(depth) : ReadMap(depth));
    if (!anchor.empty() && anchors_[anchor].begun == before.values) {
      anchors_[anchor] = {
          value,
          {total_.values - before.values, total_.bytes - before.bytes, total_.depth - depth}};
    }
    total_.depth = std::max(total_.depth, before.depth);
    return value;
  }

  Result<Json> ReadAlias(int depth) {
    const std::string name(YamlText(event_.data.alias.anchor));
    const auto found = anchors_.find(name);
    if (found == anchors_.end()) return Wrong(fmt::format("no anchor &{:.64}", name));
    if (!found->second.value) {
      return Wrong(fmt::format("*{:.64} is inside its own anchor: more than 64 levels", name));
    }
    COT_TRY(Grow(found->second.extent, depth));
    return *found->second.value;
  }

  std::string_view ScalarText() const {
    return {reinterpret_cast<const char*>(event_.data.scalar.value), event_.data.scalar.length};
  }
  bool IsPlainScalar() const {
    return event_.type == YAML_SCALAR_EVENT && event_.data.scalar.style == YAML_PLAIN_SCALAR_STYLE;
  }

  Result<Json> ReadScalar(std::string_view tag) const {
    const std::string_view text = ScalarText();
    if (tag == "str" || (tag.empty() && !IsPlainScalar())) return Json(text);
    const CoreScalar scalar = tag == "float" && ResolvePlain(text).type == "int"
                                  ? CoreScalar{tag, ResolveDecimal(text).json}
                                  : ResolvePlain(text);
    if (!tag.empty() && tag != scalar.type) {
      return Wrong(fmt::format("'{:.64}' cannot be read as !!{:.64}", text, tag));
    }
    if (scalar.type == "str") return Json(text);
    if (!scalar.json.empty()) return Json::Parse(scalar.json);
    return Wrong(fmt::format("{:.64} cannot be converted to a JSON number; quote a string", text));
  }

  Result<Json> ReadList(int depth) {
    Json list = Json::Array();
    for (;;) {
      COT_TRY(Advance());
      if (event_.type == YAML_SEQUENCE_END_EVENT) return list;
      COT_ASSIGN(Json item, ReadNode(depth + 1));
      list.Push(std::move(item));
    }
  }

  /// JSON's keys are strings. A number or boolean may stand for one that is spelled the same.
  Result<std::string> ReadKey(int depth) {
    const std::string plain(IsPlainScalar() ? ScalarText() : "");
    if (plain == "<<") return Wrong("merge keys (<<) are not part of YAML 1.2");
    COT_ASSIGN(const Json key, ReadNode(depth + 1));
    if (key.kind() == Json::Kind::kText) return key.Text();
    if (key.ToText() == plain) return plain;
    return Wrong("a key must be a string: quote it");
  }

  Result<Json> ReadMap(int depth) {
    Json object = Json::Object();
    for (std::set<std::string> keys;;) {
      COT_TRY(Advance());
      if (event_.type == YAML_MAPPING_END_EVENT) return object;
      COT_ASSIGN(std::string key, ReadKey(depth));
      if (!keys.insert(key).second) return Wrong(fmt::format("duplicate key '{:.64}'", key));
      COT_TRY(Advance());
      COT_ASSIGN(Json value, ReadNode(depth + 1));
      object.Set(std::move(key), std::move(value));
    }
  }

  YamlParser parser_;
  yaml_event_t event_{};
  std::map<std::string, Anchored> anchors_;
  Extent total_;
};

}  // namespace

Result<Json> ParseYaml(std::string_view text) {
  text = user_text::WithoutBom(text);
  COT_TRY(CheckYamlSyntax(text));
  return YamlReader(text).ReadDocument();
}

}  // namespace coterie::cli
