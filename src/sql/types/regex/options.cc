// The letters that follow a regular expression.
#include <fmt/format.h>

#include "sql/types/patterns.h"
#include "sql/types/text_search.h"
#include "sql/types/texts.h"

namespace coterie::sql {

SqlResult<RegexOptions> RegexOptionsOf(std::string_view letters, RegexOptions options) {
  for (const char& letter : letters) {
    switch (letter) {
      case 'g':
        options.all = true;
        break;
      case 'i':
        options.fold = true;
        break;
      case 'c':
        options.fold = false;
        break;
      case 'm':
      case 'n':
      case 'p':
      case 's':
      case 'w':
        options.lines = letter == 'm' || letter == 'n';
        options.line_classes = letter == 'p';
        options.line_anchors = letter == 'w';
        break;
      case 'q':
        options.literal = true;
        options.syntax = RegexOptions::Syntax::kAdvanced;
        break;
      case 'b':
      case 'e':  // in PostgreSQL too, it means the extended syntax only within a pattern
        options.syntax = RegexOptions::Syntax::kBasic;
        break;
      case 't':
      case 'x':
        options.expanded = letter == 'x';
        break;
      default:
        return Refuse(state::kBadParameter,
                      fmt::format("invalid regular expression option: \"{}\"",
                                  FirstCharacterOf({&letter, letters.data() + letters.size()})));
    }
  }
  return options;
}

}  // namespace coterie::sql
