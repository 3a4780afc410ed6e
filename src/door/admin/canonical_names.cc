#include "door/admin/canonical_names.h"

#include <simdjson.h>

#include <algorithm>

#include "base/json_quote.h"
#include "base/masked_json.h"
#include "base/user_text.h"

namespace coterie::door::admin {
namespace {

struct CanonicalPrinter {
  void Append(const simdjson::dom::element& value, const std::string& path, bool in_array) {
    const bool on_path = std::ranges::any_of(
        rules, [&](const NameCase& rule) { return rule.path.starts_with(path); });
    const auto* const rule = std::ranges::find(rules, path, &NameCase::path);
    std::string_view text;
    if (on_path && value.is_object()) {
      out += '{';
      for (const auto& [name, member] : simdjson::dom::object(value)) {
        if (out.back() != '{') out += ',';
        out.append(Quote(name)).append(":");
        Append(member, std::string(path).append("/").append(name), /*in_array=*/false);
      }
      out += '}';
    } else if (on_path && value.is_array() && !in_array) {
      out += '[';
      for (const simdjson::dom::element item : simdjson::dom::array(value)) {
        if (out.back() != '[') out += ',';
        Append(item, path, /*in_array=*/true);
      }
      out += ']';
    } else if (rule != rules.end() && value.get(text) == simdjson::SUCCESS &&
               !text.contains("${")) {
      const std::string name =
          rule->uppercase ? user_text::Uppercase(text) : user_text::Lowercase(text);
      changed = changed || name != text;
      out += Quote(name);
    } else {
      out += simdjson::minify(value);
    }
  }

  std::initializer_list<NameCase> rules;
  std::string out{};
  bool changed = false;
};

}  // namespace

std::string WithCanonicalNames(std::string_view text, std::initializer_list<NameCase> rules) {
  text = user_text::WithoutBom(text);
  const MaskedJson masked(text);
  simdjson::dom::parser parser;
  simdjson::dom::element root;
  if (parser.parse(masked.text()).get(root) != simdjson::SUCCESS) return std::string(text);
  CanonicalPrinter printer{.rules = rules};
  printer.Append(root, "", /*in_array=*/false);
  return printer.changed ? masked.Restore(printer.out) : std::string(text);
}

}  // namespace coterie::door::admin
