#pragma once

#include <simdjson.h>

#include <algorithm>
#include <cctype>
#include <initializer_list>
#include <string>
#include <string_view>

#include "base/json_quote.h"
#include "base/masked_json.h"
#include "base/user_text.h"

namespace coterie::door::admin {

/// Rewrites a definition into the one spelling that every release reads, so that it can be stored.
class CanonicalNames {
 public:
  /// Where a name is, as "/steps/http/method" (arrays add nothing to a path), and its letter case.
  struct Rule {
    std::string_view path;
    bool uppercase = false;
  };

  /// `text` without a BOM and with its names in the case of `rules`. Templates (`${...}`), numbers
  /// and malformed JSON are kept; if no name changes, so is the layout.
  static std::string Apply(std::string_view text, std::initializer_list<Rule> rules) {
    text = user_text::WithoutBom(text);
    const MaskedJson masked(text);
    simdjson::dom::parser parser;
    simdjson::dom::element root;
    if (parser.parse(masked.text()).get(root) != simdjson::SUCCESS) return std::string(text);
    CanonicalNames names;
    names.Append(root, "", rules);
    return names.changed_ ? masked.Restore(names.out_) : std::string(text);
  }

 private:
  void Append(const simdjson::dom::element& value, const std::string& path,
              std::initializer_list<Rule> rules, bool in_array = false) {
    const bool on_path =
        std::ranges::any_of(rules, [&](const Rule& rule) { return rule.path.starts_with(path); });
    const auto* const rule = std::ranges::find(rules, path, &Rule::path);
    std::string_view text;
    if (on_path && value.is_object()) {
      out_ += '{';
      for (const auto& [name, member] : simdjson::dom::object(value)) {
        out_ += (out_.back() == '{' ? "" : ",") + Quote(name) + ":";
        Append(member, path + "/" + std::string(name), rules);
      }
      out_ += '}';
    } else if (on_path && value.is_array() && !in_array) {
      out_ += '[';
      for (const simdjson::dom::element item : simdjson::dom::array(value)) {
        if (out_.back() != '[') out_ += ',';
        Append(item, path, rules, /*in_array=*/true);
      }
      out_ += ']';
    } else if (rule != rules.end() && value.get(text) == simdjson::SUCCESS &&
               !text.contains("${")) {
      std::string name = user_text::Lowercase(text);
      if (rule->uppercase) {
        for (char& c : name) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
      }
      changed_ = changed_ || name != text;
      out_ += Quote(name);
    } else {
      out_ += simdjson::minify(value);
    }
  }

  std::string out_;
  bool changed_ = false;
};

}  // namespace coterie::door::admin
