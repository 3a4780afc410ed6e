#include "sql/plan/expression_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include "runtime/reactor_local.h"
#include "sql/catalog/names.h"
#include "sql/guard.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/regex/variants.h"
#include "sql/types/texts.h"

namespace coterie::sql {
namespace {

/// Of the innermost DisplayScope; null: there is none.
const DisplayScope::Names*& DisplayNames() {
  return runtime::reactor_local<const DisplayScope::Names>;
}

const ShownFrame* ShownFrameAt(int depth) {
  const ShownFrame* frame = DisplayNames() == nullptr ? nullptr : &DisplayNames()->frame;
  for (; frame != nullptr && depth > 0; --depth) frame = frame->outer;
  return frame;
}

std::string DisplayColumn(const Expr& e) {
  const ShownFrame* const frame = ShownFrameAt(e.place.depth);
  if (frame == nullptr || !frame->row->contains(e.place.slot))
    return e.name.empty() ? "?column?" : Quoted(e.name);
  ShownColumn column = frame->row->at(e.place.slot);
  if (column.renamed) {
    if (e.name.empty() || e.name == "?column?") return column.text;
    column = {.text = Quoted(e.name), .table = column.table};
  }
  return DisplayText(column, DisplayNames()->qualifies || e.place.depth > 0);
}

std::string DisplayConstant(const Expr& e) {
  if (e.value.is_null()) return "NULL::" + FormatType(e.type, e.modifier);
  if (e.type == type_oid::kBool) return e.value.boolean() ? "true" : "false";
  const bool styled = DisplayNames() != nullptr && DisplayNames()->style != nullptr;
  std::string text = ToText(e.type, e.value, styled ? *DisplayNames()->style : TextStyle());
  if (e.type == type_oid::kInt4) return text;
  std::string out = "'";
  for (const char c : text) out.append(c == '\'' ? 2 : 1, c);
  return out + "'::" + FormatType(e.type, e.modifier);
}

std::string DisplaySubquery(const Expr& e) {
  const ShownFrame* const frame = ShownFrameAt(e.place.depth);
  const bool named = frame != nullptr && e.plan != nullptr && DisplayNames()->subplan;
  const std::string name = named ? DisplayNames()->subplan(e, *frame) : "SubPlan";
  return fmt::format("{}({})", e.subquery == Expr::Subquery::kExists ? "EXISTS" : "", name);
}

/// "": the function is no operator's.
std::string_view OperatorSignOf(const Function& function) {
  if (const ExtensionDefinition* const extension = ExtensionOfMember(function.oid)) {
    const auto member =
        std::ranges::find(extension->operators, function.oid, &ExtensionOperator::function);
    return member == extension->operators.end() ? "" : member->name;
  }
  const std::span<const Operator> all = AllOperators();
  const auto found = std::ranges::find(all, function.oid % kVariantOidStep, &Operator::function);
  return found == all.end() || function.oid == 0 ? "" : found->name;
}

std::string_view ComparisonSignOf(const Expr& e) {
  constexpr std::string_view kSigns[] = {"=", "<>", "<", "<=", ">", ">="};
  if (e.call.function == nullptr) return kSigns[static_cast<std::size_t>(e.comparison)];
  const std::string_view sign = OperatorSignOf(*e.call.function);
  return sign.empty() ? e.call.function->name : sign;
}

using DisplayedTexts = std::vector<std::string>;

std::string DisplayCall(const Expr& e, const DisplayedTexts& arguments) {
  const std::string_view sign = e.session != nullptr ? "" : OperatorSignOf(*e.call.function);
  if (!sign.empty() && arguments.size() == 1) return fmt::format("({} {})", sign, arguments[0]);
  if (!sign.empty() && arguments.size() == 2)
    return fmt::format("({} {} {})", arguments[0], sign, arguments[1]);
  return fmt::format("{}({})", e.session != nullptr ? e.session->name : e.call.function->name,
                     fmt::join(arguments, ", "));
}

/// PostgreSQL compares integers of different widths without a cast.
std::string DisplayCast(const Expr& e, const std::string& argument) {
  const auto is_integer = [](Oid type) {
    return type == type_oid::kInt2 || type == type_oid::kInt4 || type == type_oid::kInt8;
  };
  if (e.context == CastContext::kImplicit && is_integer(e.type) && is_integer(e.arguments[0]->type))
    return argument;
  return fmt::format("({})::{}", argument, FormatType(e.type, e.modifier));
}

std::string DisplayCase(const DisplayedTexts& arguments) {
  std::string out = "CASE";
  std::size_t i = 0;
  for (; i + 1 < arguments.size(); i += 2)
    out += fmt::format(" WHEN {} THEN {}", arguments[i], arguments[i + 1]);
  if (i < arguments.size()) out += " ELSE " + arguments[i];
  return out + " END";
}

std::string DisplayField(const Expr& e, const std::string& record) {
  const auto field = static_cast<std::size_t>(e.place.slot);
  const auto& names = e.arguments[0]->names;
  if (names != nullptr && field < names->size())
    return fmt::format("({}).{}", record, Quoted((*names)[field]));
  return fmt::format("({}).f{}", record, field + 1);
}

/// The arguments stand between `before` and `after`, and `between` each other.
struct DisplayPattern {
  Expr::Kind kind;
  std::string_view before;
  std::string_view between;
  std::string_view after;
};
constexpr DisplayPattern kDisplayPatterns[] = {
    {Expr::Kind::kAnd, "(", " AND ", ")"},
    {Expr::Kind::kOr, "(", " OR ", ")"},
    {Expr::Kind::kNot, "(NOT ", "", ")"},
    {Expr::Kind::kIsNull, "(", "", " IS NULL)"},
    {Expr::Kind::kIsNotNull, "(", "", " IS NOT NULL)"},
    {Expr::Kind::kIsTrue, "(", "", " IS TRUE)"},
    {Expr::Kind::kIsNotTrue, "(", "", " IS NOT TRUE)"},
    {Expr::Kind::kIsFalse, "(", "", " IS FALSE)"},
    {Expr::Kind::kIsNotFalse, "(", "", " IS NOT FALSE)"},
    {Expr::Kind::kIsDistinct, "(", " IS DISTINCT FROM ", ")"},
    {Expr::Kind::kIsNotDistinct, "(", " IS NOT DISTINCT FROM ", ")"},
    {Expr::Kind::kCoalesce, "COALESCE(", ", ", ")"},
    {Expr::Kind::kGreatest, "GREATEST(", ", ", ")"},
    {Expr::Kind::kLeast, "LEAST(", ", ", ")"},
    {Expr::Kind::kArray, "ARRAY[", ", ", "]"},
    {Expr::Kind::kRecord, "ROW(", ", ", ")"},
};

std::string DisplayWithArguments(const Expr& e, const DisplayedTexts& arguments) {
  switch (e.kind) {
    case Expr::Kind::kCall:
    case Expr::Kind::kSession:
      return DisplayCall(e, arguments);
    case Expr::Kind::kCompare:
      return fmt::format("({} {} {})", arguments[0], ComparisonSignOf(e), arguments[1]);
    case Expr::Kind::kAny:
    case Expr::Kind::kAll: {
      const bool enclosed = e.arguments[1]->kind == Expr::Kind::kSubquery;
      return fmt::format("({} {} {} {})", arguments[0], ComparisonSignOf(e),
                         e.kind == Expr::Kind::kAny ? "ANY" : "ALL",
                         enclosed ? arguments[1] : "(" + arguments[1] + ")");
    }
    case Expr::Kind::kCheck:
    case Expr::Kind::kCast:
      return DisplayCast(e, arguments[0]);
    case Expr::Kind::kCase:
      return DisplayCase(arguments);
    case Expr::Kind::kField:
      return DisplayField(e, arguments[0]);
    case Expr::Kind::kSubscript:
      return fmt::format("({})[{}]", arguments[0],
                         fmt::join(arguments.begin() + 1, arguments.end(), "]["));
    default:
      break;
  }
  const auto* const pattern = std::ranges::find(kDisplayPatterns, e.kind, &DisplayPattern::kind);
  if (pattern == std::end(kDisplayPatterns)) return "?";
  return fmt::format("{}{}{}", pattern->before, fmt::join(arguments, pattern->between),
                     pattern->after);
}

/// `bound`: the operands of the nearest kLet.
std::string DisplayWithin(const Expr& e, std::span<const std::string> bound) {
  if (!HasStack()) return "...";
  switch (e.kind) {
    case Expr::Kind::kConstant:
      return DisplayConstant(e);
    case Expr::Kind::kParameter:
      return fmt::format("${}", e.place.slot + 1);
    case Expr::Kind::kSlot:
      return DisplayColumn(e);
    case Expr::Kind::kSubquery:
      return DisplaySubquery(e);
    case Expr::Kind::kBound:
      return std::cmp_less(e.place.slot, bound.size())
                 ? bound[static_cast<std::size_t>(e.place.slot)]
                 : "?";
    default:
      break;
  }
  const bool lets = e.kind == Expr::Kind::kLet;
  DisplayedTexts arguments;
  for (std::size_t i = 0; i + (lets ? 1 : 0) < e.arguments.size(); ++i) {
    std::string text = DisplayWithin(*e.arguments[i], bound);
    arguments.push_back(lets ? Abbreviated(std::move(text)) : std::move(text));
  }
  return lets ? DisplayWithin(*e.arguments.back(), arguments) : DisplayWithArguments(e, arguments);
}

}  // namespace

std::string DisplayText(const Expr& expression) { return DisplayWithin(expression, {}); }

std::string DisplayText(const ShownColumn& column, bool qualified) {
  const bool bare = !qualified || column.table.empty() || column.renamed;
  return bare ? column.text : column.table + "." + column.text;
}

DisplayScope::DisplayScope(Names names)
    : names_(std::move(names)), outer_(std::exchange(DisplayNames(), &names_)) {}

DisplayScope::~DisplayScope() { DisplayNames() = outer_; }

std::string Abbreviated(std::string text) {
  constexpr std::size_t kBytesMax = 1000;
  if (text.size() <= kBytesMax) return text;
  return std::string(Clipped(text, kBytesMax)) + "...";
}

}  // namespace coterie::sql
