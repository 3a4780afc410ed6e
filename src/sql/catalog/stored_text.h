#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sql/parse/fields.h"
#include "sql/parse/parser.h"

namespace coterie::sql {

/// The nodes of a stored query or expression. A text that cannot be parsed has none.
class ParsedText {
 public:
  explicit ParsedText(const std::string& text) {
    SqlResult<Parsed> parsed = Parse(text);
    if (!parsed) {
      parsed = ParseExpression(text);
      prefix_ = std::string_view("SELECT ").size();
    }
    if (!parsed || parsed->statement == nullptr) return;
    parsed_ = std::move(*parsed);
    nodes_ = NodesBelow(*parsed_.statement);
  }

  const std::vector<const ProtobufCMessage*>& nodes() const { return nodes_; }
  /// A node's location as an offset in the text; beyond its end if the node has none.
  std::size_t OffsetOf(int location) const { return static_cast<std::size_t>(location) - prefix_; }

 private:
  Parsed parsed_;
  std::vector<const ProtobufCMessage*> nodes_;
  std::size_t prefix_ = 0;
};

}  // namespace coterie::sql
