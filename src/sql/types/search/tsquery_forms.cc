// The text, binary and key forms of tsquery.
#include <fmt/format.h>

#include <ranges>

#include "base/status.h"
#include "sql/types/search/characters.h"
#include "sql/types/search/query_syntax.h"
#include "sql/types/texts.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {
namespace fts {
namespace {

/// The tags of the binary format.
constexpr char kLexemeTag = 1, kOperatorTag = 2;

void AppendQueryLexeme(std::string_view text, LexemeFilter filter, std::string& out) {
  AppendQuotedLexeme(text, out);
  if (filter.bits != 0) out += filter.is_prefix() ? ":*" : ":";
  for (const unsigned weight : {3U, 2U, 1U, 0U}) {
    if (((filter.weights() >> weight) & 1U) != 0) out += kWeightLetters[weight];
  }
}

std::string SignOf(const QueryNode& node) {
  if (node.kind != NodeKind::kPhrase) return node.kind == NodeKind::kAnd ? " & " : " | ";
  return node.number == 1 ? " <-> " : fmt::format(" <{}> ", node.number);
}

/// A node of the binary format or of a key. Both list an operator, its right and its left operand.
struct ListedNode {
  NodeKind kind = NodeKind::kLexeme;
  LexemeFilter filter{};
  int distance = 0;
  std::string_view text{};
};

SqlResult<std::string> QueryOfListedNodes(const std::vector<ListedNode>& nodes) {
  const auto malformed = [] { return Refuse(state::kBadBinary, "malformed tsquery"); };
  TsqueryBuilder out;
  for (const ListedNode& node : std::views::reverse(nodes)) {
    if (node.kind == NodeKind::kLexeme) {
      COT_TRY(CheckText(node.text));
      if (node.text.empty()) return malformed();
      out.PushLexeme(node.text, node.filter);
      continue;
    }
    if (node.kind > NodeKind::kPhrase || out.depth() < (node.kind == NodeKind::kNot ? 1U : 2U))
      return malformed();
    out.Apply(node.kind, node.distance);
  }
  if (out.depth() > 1) return malformed();
  return out.Finish();
}

SqlResult<std::string> QueryOfText(Oid, std::string_view text, const TextStyle&) {
  return ParseQuery(text, [](std::string_view lexeme, LexemeFilter filter, TsqueryBuilder& out) {
    out.PushLexeme(lexeme, filter);
  });
}

std::string TextOfHeldQuery(Oid, std::string_view value, const TextStyle&) {
  return TextOfQuery(Tsquery(value));
}

SqlResult<std::string> QueryOfBinary(Oid, std::string_view bytes, const TextStyle&) {
  const auto invalid = [](std::string_view why) {
    return Refuse(state::kBadBinary, fmt::format("invalid tsquery: {}", why));
  };
  WireReader in(bytes);
  const std::uint64_t size = in.BigEndian(4);
  if (size > kQueryNodesMax) return invalid("too many nodes");
  std::vector<ListedNode> nodes;
  while (nodes.size() < size) {
    const std::uint64_t tag = in.BigEndian(1), detail = in.BigEndian(1);
    if (!in.ok()) break;
    ListedNode& node = nodes.emplace_back();
    if (tag == kLexemeTag && detail <= LexemeFilter::kWeights) {
      node.filter.bits = detail | (in.BigEndian(1) != 0 ? LexemeFilter::kPrefix : 0U);
      node.text = in.TakeUntilZero();
    } else if (tag == kOperatorTag && detail != 0) {
      node.kind = static_cast<NodeKind>(detail);
      if (node.kind == NodeKind::kPhrase) node.distance = static_cast<int>(in.BigEndian(2));
    } else {
      return invalid("unrecognized node");
    }
  }
  COT_TRY(in.Finish());
  return QueryOfListedNodes(nodes);
}

std::string BinaryOfQuery(Oid, std::string_view value) {
  const Tsquery query(value);
  std::string out;
  AppendBigEndian(query.size(), 4, out);
  for (std::size_t i = query.size(); i-- > 0;) {
    const QueryNode node = query[i];
    if (node.kind == NodeKind::kLexeme) {
      out += {kLexemeTag, static_cast<char>(node.filter.weights()),
              static_cast<char>(node.filter.is_prefix())};
      out.append(query.TextOf(node)).push_back('\0');
    } else {
      out += {kOperatorTag, static_cast<char>(node.kind)};
      if (node.kind == NodeKind::kPhrase) AppendBigEndian(node.number, 2, out);
    }
  }
  return out;
}

/// PostgreSQL orders by the number of nodes, then by the size of the lexemes, and then node by
/// node: kinds, signed checksums and distances descend, and a distance counts after both operands.
/// Weights and prefixes do not count.
std::string SortKeyOfQuery(Oid, std::string_view value) {
  const Tsquery query(value);
  std::string nodes;
  std::size_t lexemes = 0;
  std::vector<QueryNode> phrases;
  for (std::size_t i = query.size(); i-- > 0;) {
    const QueryNode node = query[i];
    AppendBigEndian(~static_cast<std::uint64_t>(node.kind), 1, nodes);
    if (node.kind == NodeKind::kPhrase) phrases.push_back(node);
    if (node.kind != NodeKind::kLexeme) continue;
    ++lexemes;
    AppendBigEndian(LegacyCrc32(query.TextOf(node)) ^ 0x7fff'ffffU, 4, nodes);
    nodes.append(query.TextOf(node)).push_back('\0');
    for (; !phrases.empty() && phrases.back().link == i; phrases.pop_back())
      AppendBigEndian(~std::uint64_t{phrases.back().number}, 2, nodes);
  }
  std::string out;
  AppendBigEndian(query.size(), 4, out);
  AppendBigEndian(query.text_bytes() + lexemes, 4, out);
  return out + nodes;
}

std::optional<std::string> QueryOfSortKey(Oid, std::string_view key) {
  WireReader in(key);
  const std::uint64_t size = in.BigEndian(4);
  in.Int4();
  if (size > kQueryNodesMax) return std::nullopt;
  std::vector<ListedNode> nodes;
  std::vector<std::pair<std::size_t, int>> open;  // operators, and how many operands they lack
  while (nodes.size() < size && in.ok()) {
    const auto kind = static_cast<NodeKind>(~in.BigEndian(1) & 0xffU);
    nodes.push_back({.kind = kind});
    if (kind != NodeKind::kLexeme) {
      open.emplace_back(nodes.size() - 1, kind == NodeKind::kNot ? 1 : 2);
      continue;
    }
    in.Int4();
    nodes.back().text = in.TakeUntilZero();
    for (; !open.empty() && --open.back().second == 0; open.pop_back()) {
      ListedNode& closed = nodes[open.back().first];
      if (closed.kind == NodeKind::kPhrase)
        closed.distance = static_cast<std::uint16_t>(~in.BigEndian(2));
    }
  }
  SqlResult<std::string> value = QueryOfListedNodes(nodes);
  if (!value || !in.Finish()) return std::nullopt;
  return std::move(*value);
}

bool IsValidQuery(Oid, std::string_view value) { return Tsquery::IsValid(value); }
bool IsQueryExactInKey(Oid) { return false; }

}  // namespace

std::string TextOfQuery(const Tsquery& query) {
  enum class Part : std::uint8_t { kSubtree, kSign, kClose };
  std::string out;
  std::vector<std::pair<Part, std::size_t>> todo;
  if (!query.empty()) todo.emplace_back(Part::kSubtree, query.size() - 1);
  // The operand is printed next, so its opening parenthesis can be written at once.
  const auto descend = [&](std::size_t operand, bool parenthesized) {
    if (parenthesized) {
      out += "( ";
      todo.emplace_back(Part::kClose, operand);
    }
    todo.emplace_back(Part::kSubtree, operand);
  };
  while (!todo.empty()) {
    const auto [part, i] = todo.back();
    todo.pop_back();
    const QueryNode node = query[i];
    const auto binds_weaker = [&](std::size_t operand) {
      return PrecedenceOf(query[operand].kind) < PrecedenceOf(node.kind);
    };
    if (part == Part::kClose) {
      out += " )";
    } else if (part == Part::kSign) {
      out += SignOf(node);
      const bool both_phrases = node.kind == NodeKind::kPhrase && query[i - 1].kind == node.kind;
      descend(i - 1, binds_weaker(i - 1) || both_phrases);
    } else if (node.kind == NodeKind::kLexeme) {
      AppendQueryLexeme(query.TextOf(node), node.filter, out);
    } else if (node.kind == NodeKind::kNot) {
      out += '!';
      descend(i - 1, binds_weaker(i - 1));
    } else {
      todo.emplace_back(Part::kSign, i);
      descend(query.LeftOf(i), binds_weaker(query.LeftOf(i)));
    }
  }
  return out;
}

}  // namespace fts

namespace functions {

COT_SQL_TYPE(kTsqueryMethods, "tsquery"){.from_text = fts::QueryOfText,
                                         .to_text = fts::TextOfHeldQuery,
                                         .from_binary = fts::QueryOfBinary,
                                         .to_binary = fts::BinaryOfQuery,
                                         .is_valid = fts::IsValidQuery,
                                         .sort_key = fts::SortKeyOfQuery,
                                         .from_sort_key = fts::QueryOfSortKey,
                                         .is_exact_in_key = fts::IsQueryExactInKey};

COT_SQL(TsqueryInput, "tsqueryin") { return FromText(type_oid::kTsquery, -1, a[0].text(), {}); }
COT_SQL(TsqueryOutput, "tsqueryout") { return Datum(ToText(type_oid::kTsquery, a[0], {})); }
COT_SQL(TsquerySend, "tsquerysend") { return Datum(fts::BinaryOfQuery(0, a[0].text())); }

}  // namespace functions
}  // namespace coterie::sql
