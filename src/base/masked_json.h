#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace coterie {

/// Carries the numbers of a JSON text through simdjson, which rounds decimals to doubles and
/// refuses integers over 64 bits. Parse `text()` instead of the original, and `Restore` what is
/// printed from it:
///
///     const MaskedJson json(body);
///     parser.parse(json.text()).get(root);
///     std::string exact = json.Restore(simdjson::minify(root["payload"]));
class MaskedJson {
 public:
  explicit MaskedJson(std::string_view json);

  /// The JSON with a placeholder for each number that is not a 64-bit integer. Placeholders are
  /// fractions, so they are never read as integers. Malformed JSON stays malformed.
  const std::string& text() const { return text_; }
  /// The original spelling of the number that the parser read as the double `placeholder`.
  std::string_view Spelling(double placeholder) const;
  /// `part`, JSON printed from `text()`, with its numbers spelled as in the original.
  std::string Restore(std::string_view part) const;

 private:
  std::vector<std::string> spellings_;
  std::string text_;
};

}  // namespace coterie
