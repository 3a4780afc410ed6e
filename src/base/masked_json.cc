#include "base/masked_json.h"

#include <algorithm>
#include <charconv>
#include <cstdint>

#include "base/assert.h"

namespace coterie {
namespace {

/// The offset behind the string that begins at `quote`, or the end if it is not closed.
std::size_t EndOfJsonString(std::string_view json, std::size_t quote) {
  for (;;) {
    quote = json.find('"', quote + 1);
    if (quote == std::string_view::npos) return json.size();
    const std::size_t backslashes = quote - 1 - json.find_last_not_of('\\', quote - 1);
    if (backslashes % 2 == 0) return quote + 1;
  }
}

/// `json` with each token outside strings that begins like a number replaced by `replace(token)`.
template <class Replace>
std::string ReplaceNumbers(std::string_view json, const Replace& replace) {
  std::string out;
  out.reserve(json.size());
  std::size_t copied = 0;
  for (std::size_t at = 0; at < json.size();) {
    const char first = json[at];
    if (first == '-' || (first >= '0' && first <= '9')) {
      out += json.substr(copied, at - copied);
      copied = std::min(json.find_first_not_of("0123456789+-.eE", at), json.size());
      out += replace(json.substr(at, copied - at));
      at = copied;
    } else {
      at = first == '"' ? EndOfJsonString(json, at) : at + 1;
    }
  }
  out += json.substr(copied);
  return out;
}

/// [RFC 8259 §6]
bool IsJsonNumber(std::string_view text) {
  const auto one_of = [&text](std::string_view characters) {
    const bool found = !text.empty() && characters.contains(text[0]);
    if (found) text.remove_prefix(1);
    return found;
  };
  const auto digits = [&text] {
    const std::size_t count = std::min(text.find_first_not_of("0123456789"), text.size());
    text.remove_prefix(count);
    return count > 0;
  };
  one_of("-");
  if (!one_of("0") && !digits()) return false;
  if (one_of(".") && !digits()) return false;
  if (one_of("eE")) {
    one_of("+-");
    if (!digits()) return false;
  }
  return text.empty();
}

template <class Integer>
bool FitsIn(std::string_view text) {
  Integer value = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), value);
  return error == std::errc() && end == text.end();
}

}  // namespace

MaskedJson::MaskedJson(std::string_view json) {
  text_ = ReplaceNumbers(json, [this](std::string_view token) {
    const bool survives =
        token != "-0" && (FitsIn<std::int64_t>(token) || FitsIn<std::uint64_t>(token));
    if (survives || !IsJsonNumber(token)) return std::string(token);
    spellings_.emplace_back(token);
    return std::to_string(spellings_.size() - 1) + ".5";
  });
}

std::string_view MaskedJson::Spelling(double placeholder) const {
  // Every double that a parser accepts in text_ is a placeholder.
  COT_ASSERT(placeholder >= 0 && placeholder < static_cast<double>(spellings_.size()));
  return spellings_[static_cast<std::size_t>(placeholder)];
}

std::string MaskedJson::Restore(std::string_view part) const {
  if (spellings_.empty()) return std::string(part);
  return ReplaceNumbers(part, [this](std::string_view token) {
    if (!token.contains('.')) return token;
    double placeholder = 0;
    std::from_chars(token.begin(), token.end(), placeholder);
    return Spelling(placeholder);
  });
}

}  // namespace coterie
