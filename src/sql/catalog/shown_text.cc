// Stored texts come from the deparser, which writes keywords in capitals, other words in small
// letters or quotes, and no blank within a qualified name. So they can be split without a parser.
#include "sql/catalog/shown_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "sql/catalog/building.h"
#include "sql/catalog/definitions.h"
#include "sql/catalog/inferred_bindings.h"
#include "sql/catalog/object_names.h"
#include "sql/catalog/routines.h"
#include "sql/catalog/search_objects.h"
#include "sql/types/enums.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/forms.h"
#include "sql/types/names.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

bool IsInWord(char c) {
  const auto byte = static_cast<unsigned char>(c);
  return std::isalnum(byte) != 0 || c == '_' || c == '$' || byte >= 0x80;
}

/// Behind the string literal, the qualified name, the operator or the single character at `at`.
std::size_t EndOfToken(std::string_view text, std::size_t at) {
  const bool literal = text[at] == '\'';
  constexpr std::string_view kSigns = "+-*/<>=~!@#%^&|`?";
  if (kSigns.contains(text[at])) return std::min(text.find_first_not_of(kSigns, at), text.size());
  if (text[at] == '.') return at + 1;
  std::size_t end = at;
  while (end < text.size()) {
    if (text[end] == (literal ? '\'' : '"')) {
      end = std::min(text.find(text[end], end + 1), text.size() - 1) + 1;
    } else if (!literal && (IsInWord(text[end]) || text[end] == '.')) {
      ++end;
    } else {
      break;
    }
  }
  return std::max(end, at + 1);
}

struct TextToken {
  std::string_view before;
  std::string_view text;
  std::string_view after;
};

bool IsAliased(const TextToken& token) {
  if (token.after.size() < 2 || token.after[0] != ' ') return false;
  const char next = token.after[1];
  return token.after.starts_with(" AS ") || next == '"' ||
         (IsInWord(next) && std::isupper(static_cast<unsigned char>(next)) == 0);
}

/// A relation whose columns would now be read otherwise is shown as a subquery with the old ones.
std::string ShownRelation(const TextToken& token, const catalog::Bindings::Name& name,
                          const Table& table, const CatalogNames& names) {
  const auto& now = table.stored.columns();
  const bool has_star = token.before.contains('*') || token.after.contains('*');
  bool differs = has_star && now.size() > name.columns_size();
  std::vector<std::string> columns;
  for (int i = 0; i < name.columns_size(); ++i) {
    if (now[i].dropped()) continue;
    const bool renamed = now[i].name() != name.columns(i);
    differs = differs || renamed;
    columns.push_back(Quoted(now[i].name()) + (renamed ? " AS " + Quoted(name.columns(i)) : ""));
  }
  const std::vector<std::string> words(name.words().begin(), name.words().end());
  if (!differs && names.FindRelation(words) == table.oid()) return std::string(token.text);
  std::string out = names.NameOf(type_oid::kRegclass, table.oid());
  if (differs) out = fmt::format("(SELECT {} FROM {})", fmt::join(columns, ", "), out);
  if (IsAliased(token) || (!differs && table.name() == words.back())) return out;
  return out + " " + Quoted(words.back());
}

/// The date or timestamp type that the text after a literal casts it to; 0: none.
Oid TimeCastIn(std::string_view after) {
  constexpr std::pair<std::string_view, Oid> kCasts[] = {
      {"::timestamp with time zone", type_oid::kTimestamptz},
      {"::timestamptz", type_oid::kTimestamptz},
      {"::timestamp", type_oid::kTimestamp},
      {"::date", type_oid::kDate}};
  for (const auto& [cast, type] : kCasts) {
    if (!after.starts_with(cast)) continue;
    const std::string_view rest = after.substr(cast.size());
    const bool longer = !rest.empty() && (IsInWord(rest[0]) || rest[0] == '.' || rest[0] == '(');
    return longer || rest.starts_with(" (") ? 0 : type;
  }
  return 0;
}

/// A date or timestamp was read with the settings of the session that wrote it. It is shown in a
/// form that every session reads as the same value.
std::string ShownTime(const TextToken& token, const catalog::Bindings& bound) {
  const Oid type = bound.time_zone().empty() ? 0 : TimeCastIn(token.after);
  if (type == 0) return std::string(token.text);
  const TextStyle written{
      .time_zone = bound.time_zone(), .date_style = bound.date_style(), .now = bound.now()};
  const auto value = FromText(type, -1, token.text.substr(1, token.text.size() - 2), written);
  return value ? QuoteLiteral(ToText(type, *value, {})) : std::string(token.text);
}

std::string ShownLiteral(const TextToken& token, const catalog::Bindings& bound,
                         const CatalogNames& names) {
  const bool names_object = token.after.starts_with("::reg") || token.before.ends_with("val(") ||
                            TakesSearchObjectFirst(token.before, token.after);
  for (const catalog::Bindings::Literal& literal : bound.literals()) {
    if (!names_object || token.text != QuoteLiteral(literal.text())) continue;
    const std::string now = names.NameOf(literal.type(), literal.oid());
    if (!now.empty()) return QuoteLiteral(now);
  }
  return ShownTime(token, bound);
}

/// Whether the token is a user's operator that the search path does not find. A sign that built-in
/// operators have too may mean one of those elsewhere in the text.
bool IsHiddenOperator(const TextToken& token, const catalog::Function& function,
                      const CatalogNames& names) {
  return KindOf(function) == RoutineKind::kOperator && token.text == function.name() &&
         !token.before.ends_with('.') && OperatorsNamed(function.name()).empty() &&
         !names.MayMean({function.name()}, function);
}

/// Whether the name may mean a built-in function elsewhere in the text, as min may beside citext's.
bool IsKnownByPlaces(const catalog::Function& function, const std::vector<std::string>& words) {
  return IsExtensionMember(function.oid()) && words.size() == 1 &&
         (!FunctionsNamed(words[0]).empty() || !AggregatesNamed(words[0]).empty());
}

std::string ShownToken(const TextToken& token, const catalog::Bindings& bound,
                       const Catalog& catalog, const CatalogNames& names) {
  if (token.text.starts_with('\'')) return ShownLiteral(token, bound, names);
  const std::vector<std::string> words = SplitName(token.text).value_or(std::vector<std::string>());
  for (const catalog::Bindings::Name& name : bound.names()) {
    if (name.kind() == "r" && std::ranges::count(name.offsets(), token.before.size()) > 0) {
      if (const TablePtr table = catalog.Find(name.oid()))
        return ShownRelation(token, name, *table, names);
    }
    const bool selects = token.before.ends_with(").") || token.before.ends_with("].");
    if (name.kind() == "a" && selects && words.size() == 1) {
      const TablePtr type = catalog.Find(name.oid());
      const auto field = std::ranges::find(name.columns(), words[0]);
      if (type != nullptr && field != name.columns().end())
        return Quoted(
            type->stored.columns(static_cast<int>(field - name.columns().begin())).name());
    }
    const FunctionPtr function = name.kind() == "f" ? catalog.FindFunction(name.oid()) : nullptr;
    if (function != nullptr && IsHiddenOperator(token, *function, names)) {
      return fmt::format("OPERATOR({}.{})", Quoted(catalog.SchemaName(function->schema())),
                         function->name());
    }
    if (!std::ranges::equal(name.words(), words)) continue;
    const bool casts = token.before.ends_with("::") ||
                       (token.before.ends_with(" AS ") && token.before.contains("CAST("));
    if (name.kind() == "t" && casts && names.FindType(words) != name.oid())
      return names.TypeName(name.oid());
    if (name.kind() == BindingKindOf(ObjectKind::kCollation) &&
        token.before.ends_with("COLLATE ")) {
      if (const ObjectPtr collation = catalog.FindObject(name.oid()))
        return ShownObjectName(names, *collation);
    }
    if (function == nullptr || !token.after.starts_with('(') || names.MayMean(words, *function) ||
        IsKnownByPlaces(*function, words)) {
      continue;
    }
    if (names.MayMean({function->name()}, *function)) return Quoted(function->name());
    return Quoted(catalog.SchemaName(function->schema())) + "." + Quoted(function->name());
  }
  return std::string(token.text);
}

/// The place of a text's first token, as Bindings.Name has it. Unlike an offset, it survives the
/// renaming of columns, and tells apart the several texts of an index.
std::uint64_t FirstPlaceOf(std::string_view text) {
  std::uint32_t hash = 2'166'136'261U;  // FNV-1a
  for (std::size_t at = 0, end = 0; at < text.size(); at = end) {
    end = EndOfToken(text, at);
    const auto first = static_cast<unsigned char>(text[at]);
    const bool is_name = first == '"' || (IsInWord(text[at]) && std::isupper(first) == 0);
    for (const char c : is_name ? "n" : text.substr(at, end - at))
      hash = (hash ^ static_cast<unsigned char>(c)) * 16'777'619U;
  }
  return std::uint64_t{hash} << 32U;
}

/// The offsets at which the tokens begin.
std::vector<std::size_t> TokenOffsets(std::string_view text) {
  std::vector<std::size_t> out;
  for (std::size_t at = 0; at < text.size(); at = EndOfToken(text, at)) out.push_back(at);
  return out;
}

/// Writes the schema before the functions and operators of extensions that the search path does not
/// find. Otherwise a restored `email = 'x'` would silently compare citext as text.
class HiddenMembers {
 public:
  struct Replacement {
    std::string text;
    std::size_t end;  ///< of what it replaces
  };

  HiddenMembers(std::string_view text, const catalog::Bindings& bound, const CatalogNames& names)
      : text_(text), names_(names) {
    std::vector<std::size_t> offsets;
    std::uint64_t first = 0;
    for (const catalog::Bindings::Name& name : bound.names()) {
      FunctionPtr member =
          name.places().empty() ? nullptr : names.objects().FindFunction(name.oid());
      if (member == nullptr || names.MayMean({name.words().begin(), name.words().end()}, *member))
        continue;
      if (offsets.empty()) {
        offsets = TokenOffsets(text);
        first = FirstPlaceOf(text);
      }
      for (const std::uint64_t place : name.places()) {
        if (place - first < offsets.size()) uses_[offsets[place - first]] = member;
      }
    }
  }

  /// For the token from `at` to `end`. Requires: the calls are in the order of the text.
  std::optional<Replacement> At(std::size_t at, std::size_t end) {
    if (const auto closer = closers_.find(at); closer != closers_.end())
      return Replacement{.text = closer->second, .end = end};
    const auto use = uses_.find(at);
    if (use == uses_.end()) return std::nullopt;
    const catalog::Function& member = *use->second;
    if (!IsRoutine(member)) return OfOperator(member, at, end);
    if (!text_.substr(end).starts_with('(')) return std::nullopt;
    return Replacement{.text = SchemaOf(member) + Quoted(member.name()), .end = end};
  }

 private:
  std::string SchemaOf(const catalog::Function& member) const {
    return Quoted(names_.objects().SchemaName(member.schema())) + ".";
  }

  std::optional<Replacement> OfOperator(const catalog::Function& member, std::size_t at,
                                        std::size_t end) {
    const std::string_view rest = text_.substr(at);
    const std::string written = fmt::format("OPERATOR({}{})", SchemaOf(member), member.name());
    if (text_.substr(at, end - at) == member.name()) return Replacement{written, end};
    if (rest.starts_with("OPERATOR(")) return Replacement{written, ClosingOffset(end) + 1};
    // Only citext has these. Its LIKE is the ILIKE of text, which keeps the precedence.
    if (rest.starts_with("LIKE ")) return Replacement{"ILIKE", end};
    constexpr std::string_view kNotLike = "NOT LIKE";
    if (rest.starts_with(kNotLike)) return Replacement{"NOT ILIKE", at + kNotLike.size()};
    const bool negated = rest.starts_with("NOT IN (");
    if (!negated && !rest.starts_with("IN (")) return std::nullopt;
    const std::size_t open = text_.find('(', at);
    const std::string quantified = written + (negated ? " ALL (" : " ANY (");
    std::string_view list = text_.substr(open);
    list.remove_prefix(std::min(list.find_first_not_of('('), list.size()));
    if (list.starts_with("SELECT ") || list.starts_with("WITH ") || list.starts_with("VALUES "))
      return Replacement{quantified, open + 1};
    closers_[ClosingOffset(open)] =
        fmt::format("]::{}[])", names_.TypeName(member.arguments(1).type()));
    return Replacement{quantified + "ARRAY[", open + 1};
  }

  /// Of the parenthesis that closes the one at `open`.
  std::size_t ClosingOffset(std::size_t open) const {
    int depth = 0;
    for (std::size_t at = open; at < text_.size(); at = EndOfToken(text_, at)) {
      if (text_[at] == '(') ++depth;
      if (text_[at] == ')' && --depth == 0) return at;
    }
    return text_.size() - 1;
  }

  const std::string_view text_;
  const CatalogNames& names_;
  std::map<std::size_t, FunctionPtr> uses_;     // by offset
  std::map<std::size_t, std::string> closers_;  // of IN lists that become arrays
};

/// A default that is one keyword or a bit string, in PostgreSQL's spelling, which ORMs look for.
/// Nullopt: it is something else.
std::optional<std::string> ShownSimpleDefault(const std::string& text) {
  constexpr std::string_view kKeywords[] = {"current_date", "current_time", "current_timestamp",
                                            "current_user", "localtime",    "localtimestamp"};
  const std::string_view word = std::string_view(text).substr(0, text.find('('));
  const bool is_alone = text.find_first_not_of("(0123456789)", word.size()) == std::string::npos;
  if (is_alone && std::ranges::count(kKeywords, word) > 0) return ToUpper(text);
  if ((!text.starts_with("b'") && !text.starts_with("x'")) || text.find('\'', 2) != text.size() - 1)
    return std::nullopt;
  const auto bits = FromText(type_oid::kBit, -1, text[0] + text.substr(2, text.size() - 3), {});
  if (!bits) return std::nullopt;
  return fmt::format("'{}'::\"bit\"", ToText(type_oid::kBit, *bits, {}));
}

/// Schema tools parse a default that is an array literal, and expect it as PostgreSQL prints the
/// value. Nullopt: it is something else, or its text depends on settings.
std::optional<std::string> ShownArrayDefault(const catalog::Column& column,
                                             const CatalogNames& names) {
  const std::string_view text = column.default_text();
  const Oid element = IsDomain(column.type()) ? 0 : ElementOf(column.type());
  if (element == 0 || IsRegType(RepresentationOf(element)) ||
      !std::string_view("BENS").contains(CategoryOf(element)) || !text.starts_with("'{")) {
    return std::nullopt;
  }
  // character[] would mean a length of 1.
  const std::string cast =
      "::" + (element == type_oid::kBpchar ? "bpchar[]" : names.TypeName(column.type()));
  const std::size_t end = std::min(text.find('\'', 1), text.size() - 1);
  if (end + 1 < text.size() && text.substr(end + 1) != cast) return std::nullopt;
  const TextStyle style{.names = &names};
  const auto value = FromText(column.type(), -1, text.substr(1, end - 1), style);
  if (!value) return std::nullopt;
  return fmt::format("'{}'{}", ToText(column.type(), *value, style), cast);
}

}  // namespace

void NotePlaceOfUse(std::string_view text, int location, catalog::Bindings::Name* name) {
  // An expression is parsed behind "SELECT ", which its locations count.
  constexpr int kExpressionShift = 7;
  const std::string& word = name->words(name->words_size() - 1);
  const std::vector<std::size_t> offsets = TokenOffsets(text);
  const bool is_query = text.starts_with("SELECT ") || text.starts_with("WITH ");
  for (const int offset : {is_query ? location : location - kExpressionShift, location}) {
    const auto found = std::ranges::lower_bound(offsets, static_cast<std::size_t>(offset));
    if (found == offsets.end() || std::cmp_not_equal(*found, offset)) continue;
    const std::string_view token = text.substr(*found, EndOfToken(text, *found) - *found);
    if (token != word && token != Quoted(word) && token != "OPERATOR" && token != "LIKE" &&
        token != "NOT" && token != "IN") {
      continue;
    }
    const std::uint64_t place =
        FirstPlaceOf(text) + static_cast<std::uint64_t>(found - offsets.begin());
    if (std::ranges::count(name->places(), place) == 0) name->add_places(place);
    return;
  }
}

std::string ShownText(const std::string& text, const catalog::Bindings& bound,
                      const Catalog& catalog, const CatalogNames& names) {
  if (bound.names().empty() && bound.literals().empty() && bound.time_zone().empty()) return text;
  const std::string_view all = text;
  HiddenMembers members(all, bound, names);
  std::string out;
  for (std::size_t at = 0; at < all.size();) {
    const std::size_t end = EndOfToken(all, at);
    if (const auto replacement = members.At(at, end)) {
      out += replacement->text;
      at = replacement->end;
      continue;
    }
    const TextToken token{
        .before = all.substr(0, at), .text = all.substr(at, end - at), .after = all.substr(end)};
    out += ShownToken(token, bound, catalog, names);
    at = end;
  }
  return out;
}

std::string ShownDefault(const Table& table, const catalog::Column& column, const Catalog& catalog,
                         const CatalogNames& names) {
  if (IsSerial(catalog, column)) {
    return fmt::format("nextval({}::regclass)",
                       QuoteLiteral(names.NameOf(type_oid::kRegclass, column.sequence())));
  }
  if (const std::optional<std::string> array = ShownArrayDefault(column, names)) return *array;
  const std::string& text = column.default_text();
  if (const std::optional<std::string> simple = ShownSimpleDefault(text)) return *simple;
  return AsOperand(
      ShownText(text, ExpressionBindings(column, text, table, catalog, names), catalog, names));
}

catalog::Index ShownIndex(const Table& table, catalog::Index index, const Catalog& catalog,
                          const CatalogNames& names) {
  const auto shown = [&](const std::string& text) {
    if (text.empty()) return text;
    return ShownText(text, ExpressionBindings(index, text, table, catalog, names), catalog, names);
  };
  index.set_predicate(shown(PredicateOf(index)));
  for (catalog::IndexPart& part : *index.mutable_parts())
    part.set_expression(shown(part.expression()));
  return index;
}

}  // namespace coterie::sql
