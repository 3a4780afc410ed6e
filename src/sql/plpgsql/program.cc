#include "sql/plpgsql/program.h"

namespace coterie::sql::plpgsql {

Program::Match Program::Find(int scope, std::span<const std::string_view> words) const {
  int labeled = kNone;  // the second word's variable in the block that is being searched
  for (int at = scope; at != kNone;) {
    const Name& entry = names[static_cast<std::size_t>(at)];
    at = entry.previous;
    if (entry.variable == kNone) {
      if (labeled != kNone && entry.name == words[0]) return {.variable = labeled, .words = 2};
      labeled = kNone;
      continue;
    }
    const auto is_word = [&](std::size_t i) {
      return i < words.size() && entry.name == words[i] &&
             (i + 1 == words.size() || IsComposite(variable(entry.variable).type.type));
    };
    if (is_word(0)) return {.variable = entry.variable, .words = 1};
    if (labeled == kNone && is_word(1)) labeled = entry.variable;
  }
  return {};
}

}  // namespace coterie::sql::plpgsql
