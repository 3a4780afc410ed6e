// The shape of a jsonpath's nodes: checking it, printing it, and estimating its cost.
#include "sql/types/jsonpath/jsonpath.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <utility>

#include "sql/types/json.h"
#include "sql/types/json_walk.h"
#include "sql/types/texts.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {
namespace {

constexpr int kAnyNumberOfOperands = INT32_MAX, kPrimaryPrecedence = 6;

struct JsonpathShape {
  JsonpathKind kind;
  std::string_view name;
  int least = 0, most = 0;  ///< operands
  int precedence = kPrimaryPrecedence;
};

constexpr auto kJsonpathShapes = [] {
  using enum JsonpathKind;
  return std::to_array<JsonpathShape>({
      {kLiteral, ""},
      {kRoot, "$"},
      {kCurrent, "@"},
      {kVariable, ""},
      {kLast, "last"},
      {kPath, "", 2, kAnyNumberOfOperands},
      {kPlus, "+", 1, 1, 5},
      {kMinus, "-", 1, 1, 5},
      {kAdd, "+", 2, 2, 3},
      {kSubtract, "-", 2, 2, 3},
      {kMultiply, "*", 2, 2, 4},
      {kDivide, "/", 2, 2, 4},
      {kModulo, "%", 2, 2, 4},
      {kEqual, "==", 2, 2, 2},
      {kUnequal, "!=", 2, 2, 2},
      {kLess, "<", 2, 2, 2},
      {kLessOrEqual, "<=", 2, 2, 2},
      {kGreater, ">", 2, 2, 2},
      {kGreaterOrEqual, ">=", 2, 2, 2},
      {kStartsWith, "starts with", 2, 2, 2},
      {kLikeRegex, "like_regex", 1, 1},
      {kAnd, "&&", 2, kAnyNumberOfOperands, 1},
      {kOr, "||", 2, kAnyNumberOfOperands, 0},
      {kNot, "!", 1, 1},
      {kIsUnknown, "", 1, 1},
      {kExists, "exists ", 1, 1},
      {kKey, ""},
      {kMembers, ".*"},
      {kElements, "[*]"},
      {kSubscripts, "", 1, kAnyNumberOfOperands},
      {kDescendants, ""},
      {kFilter, "?", 1, 1},
      {kType, "type"},
      {kSize, "size"},
      {kDouble, "double"},
      {kAbs, "abs"},
      {kFloor, "floor"},
      {kCeiling, "ceiling"},
      {kKeyValue, "keyvalue"},
      {kDateTime, "datetime", 0, 1},
      {kRange, "", 1, 2},
  });
}();

/// Null: there is no such kind.
const JsonpathShape* JsonpathShapeOf(JsonpathKind kind) {
  const auto* const shape =
      std::ranges::lower_bound(kJsonpathShapes, kind, {}, &JsonpathShape::kind);
  return shape != kJsonpathShapes.end() && shape->kind == kind ? shape : nullptr;
}

bool MayBeJsonpathOperand(JsonpathKind parent, int position, JsonpathNode operand) {
  using enum JsonpathKind;
  const JsonpathKind kind = operand.kind();
  switch (parent) {
    case kPath:
      return position == 0 ? kind < kKey && kind != kPath : kind >= kKey && kind < kRange;
    case kSubscripts:
      return kind == kRange;
    case kDateTime:
      return kind == kLiteral && operand.text().starts_with('"');
    case kAnd:
    case kOr:
    case kNot:
    case kIsUnknown:
    case kFilter:
      return IsPredicate(kind);
    default:
      return kind < kEqual;
  }
}

bool IsJsonpathText(JsonpathKind kind, std::string_view text) {
  using enum JsonpathKind;
  if (kind == kDescendants) return text.size() == 8;
  if (kind == kLikeRegex) return !text.empty() && IsText(text.substr(1));
  if (kind != kLiteral && kind != kKey && kind != kVariable) return text.empty();
  if (!IsText(text) || !CheckJson(text)) return false;
  if (text.starts_with('"')) return text.ends_with('"');
  return kind == kLiteral && text.find_first_of("[{\" \t\r\n") == std::string_view::npos;
}

bool IsJsonpathNode(JsonpathNode node, int depth) {
  const JsonpathShape* const shape = JsonpathShapeOf(node.kind());
  if (shape == nullptr || depth > kJsonpathDepthMax) return false;
  int count = 0;
  for (JsonpathNode operand = node.first(); operand; operand = operand.next()) {
    if (!operand.is_whole() || !MayBeJsonpathOperand(node.kind(), count++, operand) ||
        !IsJsonpathNode(operand, depth + 1)) {
      return false;
    }
  }
  return count >= shape->least && count <= shape->most && IsJsonpathText(node.kind(), node.text());
}

class JsonpathPrinter {
 public:
  /// `enclosed`: an operator gets parentheses.
  void Print(JsonpathNode node, bool enclosed);
  std::string out;

 private:
  void PrintEnclosed(JsonpathNode node) {
    out += '(';
    Print(node, false);
    out += ')';
  }
  void PrintOperand(JsonpathNode operand, JsonpathKind of) {
    Print(operand, JsonpathShapeOf(operand.kind())->precedence <= JsonpathShapeOf(of)->precedence);
  }
  void PrintOperator(JsonpathNode node);
  void PrintPath(JsonpathNode path);
  void PrintAccessor(JsonpathNode node);
  void PrintLevels(std::string_view levels);

  int groups_ = 0;  ///< parentheses within the chains that are being printed
};

void JsonpathPrinter::Print(JsonpathNode node, bool enclosed) {
  using enum JsonpathKind;
  switch (node.kind()) {
    case kVariable:
      out += '$';
      [[fallthrough]];
    case kLiteral:
    case kRoot:
    case kCurrent:
    case kLast:
      out.append(JsonpathNameOf(node.kind())).append(node.text());
      return;
    case kPath:
      PrintPath(node);
      return;
    case kNot:
    case kExists:
    case kIsUnknown:
      out += JsonpathNameOf(node.kind());
      PrintEnclosed(node.first());
      if (node.kind() == kIsUnknown) out += " is unknown";
      return;
    default:
      if (enclosed) out += '(';
      PrintOperator(node);
      if (enclosed) out += ')';
  }
}

void JsonpathPrinter::PrintOperator(JsonpathNode node) {
  const JsonpathKind kind = node.kind();
  const std::string_view name = JsonpathNameOf(kind);
  if (kind == JsonpathKind::kPlus || kind == JsonpathKind::kMinus) out += name;
  // PostgreSQL writes a && b && c as (a && b) && c. A long chain would then be too deep to read.
  int count = 0;
  for (JsonpathNode operand = node.first(); operand; operand = operand.next()) ++count;
  const int groups = count > 2 && groups_ + count < kJsonpathDepthMax / 2 ? count - 2 : 0;
  groups_ += groups;
  out.append(static_cast<std::size_t>(groups), '(');
  PrintOperand(node.first(), kind);
  for (JsonpathNode operand = node.first().next(); operand; operand = operand.next()) {
    out += fmt::format(" {} ", name);
    PrintOperand(operand, kind);
    if (groups > 0 && operand.next()) out += ')';
  }
  groups_ -= groups;
  if (kind != JsonpathKind::kLikeRegex) return;
  out += " like_regex ";
  AppendJsonString(node.text().substr(1), out);
  std::string flags;
  for (unsigned i = 0; i < kJsonpathRegexFlags.size(); ++i) {
    if ((static_cast<std::uint8_t>(node.text()[0]) & (1U << i)) != 0)
      flags += kJsonpathRegexFlags[i];
  }
  if (!flags.empty()) out += fmt::format(" flag \"{}\"", flags);
}

/// PostgreSQL leaves out some of these parentheses, and then cannot read its own text back.
void JsonpathPrinter::PrintPath(JsonpathNode path) {
  const JsonpathNode head = path.first();
  const bool is_number = head.kind() == JsonpathKind::kLiteral && KindOfJson(head.text()) == '-';
  if (is_number || head.kind() > JsonpathKind::kPath) {
    PrintEnclosed(head);
  } else {
    Print(head, false);
  }
  for (JsonpathNode step = head.next(); step; step = step.next()) PrintAccessor(step);
}

void JsonpathPrinter::PrintAccessor(JsonpathNode node) {
  using enum JsonpathKind;
  switch (node.kind()) {
    case kKey:
      out.append(".").append(node.text());
      return;
    case kMembers:
    case kElements:
    case kFilter:
      out += JsonpathNameOf(node.kind());
      if (node.first()) PrintEnclosed(node.first());
      return;
    case kDescendants:
      PrintLevels(node.text());
      return;
    case kSubscripts:
      out += '[';
      for (JsonpathNode range = node.first(); range; range = range.next()) {
        Print(range.first(), false);
        if (const JsonpathNode end = range.first().next()) {
          out += " to ";
          Print(end, false);
        }
        out += range.next() ? ',' : ']';
      }
      return;
    default:
      out += fmt::format(".{}({})", JsonpathNameOf(node.kind()),
                         node.first() ? node.first().text() : "");
  }
}

void JsonpathPrinter::PrintLevels(std::string_view levels) {
  WireReader in(levels);
  const std::uint64_t first = in.BigEndian(4), last = in.BigEndian(4);
  const auto text = [](std::uint64_t level) {
    return level == kJsonpathLastLevel ? std::string("last") : fmt::format_int(level).str();
  };
  out += ".**";
  if (first == last) {
    out += fmt::format("{{{}}}", text(first));
  } else if (first != 0 || last != kJsonpathLastLevel) {
    out += fmt::format("{{{} to {}}}", text(first), text(last));
  }
}

/// The work of a path is at most about `factor` times the document's size to the power of `degree`.
struct JsonpathCost {
  double factor = 1;
  int degree = 1;
  bool descends = false;

  /// `repeated`: the node is evaluated for each item of a sequence.
  void Add(JsonpathNode node, bool repeated) {
    using enum JsonpathKind;
    const JsonpathKind kind = node.kind();
    int count = 0, constants = 0;
    for (JsonpathNode operand = node.first(); operand; operand = operand.next()) {
      Add(operand, repeated || kind == kFilter || kind == kSubscripts);
      ++count;
      constants += static_cast<int>(operand.kind() == kLiteral || operand.kind() == kVariable);
    }
    const bool compares_sequences = kind >= kEqual && kind <= kGreaterOrEqual && constants == 0;
    const bool starts_again = repeated && kind == kPath && node.first().kind() != kCurrent;
    const bool descends_again = kind == kDescendants && std::exchange(descends, true);
    degree += static_cast<int>(compares_sequences || starts_again || descends_again);
    if (kind == kSubscripts) factor *= count;
    if (kind == kLikeRegex && node.text().contains('{')) factor *= 1000;  // a large program
    if (kind == kKeyValue) factor *= 3;  // the members of each pair
  }
};

}  // namespace

std::string_view JsonpathNameOf(JsonpathKind kind) { return JsonpathShapeOf(kind)->name; }

RegexOptions JsonpathRegexOptions(char flags) {
  const auto has = [&](char flag) {
    return (static_cast<std::uint8_t>(flags) & (1U << kJsonpathRegexFlags.find(flag))) != 0;
  };
  return {
      .fold = has('i'), .literal = has('q'), .line_anchors = has('m'), .line_classes = !has('s')};
}

bool IsJsonpath(std::string_view bytes) {
  if (!bytes.starts_with('s') && !bytes.starts_with('l')) return false;
  const JsonpathNode root = JsonpathNode::RootOf(bytes);
  return root.is_whole() && !root.next() && root.kind() < JsonpathKind::kKey &&
         IsJsonpathNode(root, 1);
}

std::string PrintJsonpath(std::string_view path) {
  JsonpathPrinter printer;
  if (IsStrictJsonpath(path)) printer.out = "strict ";
  printer.Print(JsonpathNode::RootOf(path), true);
  return std::move(printer.out);
}

bool IsCostlyJsonpath(std::string_view path, std::size_t document_bytes) {
  constexpr double kCostlySteps = 1U << 20, kBytesPerItem = 8;
  JsonpathCost cost;
  cost.Add(JsonpathNode::RootOf(path), false);
  const double items = 1 + (static_cast<double>(document_bytes) / kBytesPerItem);
  const double nodes = static_cast<double>(path.size()) / JsonpathNode::kHeaderBytes;
  return nodes * cost.factor * std::pow(items, cost.degree) >= kCostlySteps;
}

}  // namespace coterie::sql
