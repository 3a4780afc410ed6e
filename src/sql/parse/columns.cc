#include "sql/parse/columns.h"

#include <algorithm>
#include <cctype>
#include <functional>
#include <vector>

#include "base/status.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

using Visit = std::function<void(const PgQuery__ColumnRef&)>;

template <class T>
const T& At(const ProtobufCMessage& message, unsigned offset) {
  return *reinterpret_cast<const T*>(reinterpret_cast<const char*>(&message) + offset);
}

/// Every reference to a column below `message`, whatever it is inside of.
void ForEachColumn(const ProtobufCMessage& message, const Visit& visit) {
  if (message.descriptor == &pg_query__column_ref__descriptor) {
    visit(reinterpret_cast<const PgQuery__ColumnRef&>(message));
    return;
  }
  for (unsigned i = 0; i < message.descriptor->n_fields; ++i) {
    const ProtobufCFieldDescriptor& field = message.descriptor->fields[i];
    if (field.type != PROTOBUF_C_TYPE_MESSAGE) continue;
    if (field.label == PROTOBUF_C_LABEL_REPEATED) {
      const auto count = At<std::size_t>(message, field.quantifier_offset);
      const auto* const list = At<const ProtobufCMessage* const*>(message, field.offset);
      for (std::size_t n = 0; n < count; ++n) ForEachColumn(*list[n], visit);
      continue;
    }
    const bool chosen = (field.flags & PROTOBUF_C_FIELD_FLAG_ONEOF) == 0 ||
                        At<std::uint32_t>(message, field.quantifier_offset) == field.id;
    const auto* const one = chosen ? At<const ProtobufCMessage*>(message, field.offset) : nullptr;
    if (one != nullptr) ForEachColumn(*one, visit);
  }
}

/// Behind the name that begins at `at`.
std::size_t EndOfName(std::string_view text, std::size_t at) {
  if (text[at] != '"') {
    const auto is_word = [](char c) {
      return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '_' || c == '$' || c < 0;
    };
    while (at < text.size() && is_word(text[at])) ++at;
    return at;
  }
  for (++at; at < text.size(); ++at) {
    if (text[at] != '"') continue;
    if (at + 1 == text.size() || text[at + 1] != '"') return at + 1;
    ++at;
  }
  return at;
}

struct Mention {
  std::string name;
  std::size_t begin = 0;  // in the text, with the table's name if that is there
  std::size_t at = 0;     // the column's own
  std::size_t end = 0;
  bool is_star = false;  // t.*, where the name is that of the table
};

/// The last ones first.
std::vector<Mention> Mentions(const std::string& expression, bool with_stars = false) {
  constexpr std::size_t kBefore = std::string_view("SELECT ").size();  // ParseExpression's
  std::vector<Mention> out;
  const auto parsed = ParseExpression(expression);
  if (!parsed) return out;
  ForEachColumn(parsed->statement->base, [&](const PgQuery__ColumnRef& column) {
    const bool is_star = LastWord(COT_NODES(&column, fields)).empty();
    const Nodes names = COT_NODES(&column, fields).first(column.n_fields - (is_star ? 1 : 0));
    if (is_star && (!with_stars || names.empty())) return;
    Mention one{.name = std::string(LastWord(names)),
                .begin = static_cast<std::size_t>(column.location) - kBefore};
    one.at = one.begin;
    one.is_star = is_star;
    for (std::size_t i = 1; i < names.size(); ++i) one.at = EndOfName(expression, one.at) + 1;
    one.end = EndOfName(expression, one.at);
    out.push_back(std::move(one));
  });
  std::ranges::sort(out, std::greater(), &Mention::at);
  return out;
}

}  // namespace

SqlResult<std::string> TextOverTable(const Node* expression) {
  COT_ASSIGN(std::string text, TextOfExpression(expression));
  for (const Mention& one : Mentions(text)) text.erase(one.begin, one.at - one.begin);
  return text;
}

std::set<std::string> ColumnsIn(const std::string& expression) {
  std::set<std::string> out;
  for (const Mention& one : Mentions(expression)) out.insert(one.name);
  return out;
}

std::string WithColumnRenamed(std::string expression, std::string_view from, std::string_view to) {
  for (const Mention& one : Mentions(expression)) {
    if (one.name == from) expression.replace(one.at, one.end - one.at, QuoteIdentifier(to));
  }
  return expression;
}

std::string WithWholeRowRenamed(std::string expression, std::string_view from, std::string_view to,
                                bool is_column) {
  if (!expression.contains(QuoteIdentifier(from))) return expression;
  for (const Mention& one : Mentions(expression, /*with_stars=*/true)) {
    const bool is_bare = one.begin == one.at && !one.is_star;
    if (one.name != from || (!one.is_star && (is_column || !is_bare))) continue;
    expression.replace(one.begin, one.end - one.begin,
                       QuoteIdentifier(to) + (is_bare ? ".*::pg_catalog.record" : ""));
  }
  return expression;
}

}  // namespace coterie::sql
