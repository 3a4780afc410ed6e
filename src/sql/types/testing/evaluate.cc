#include "sql/types/testing/evaluate.h"

#include <algorithm>

#include "sql/types/arrays.h"
#include "sql/types/calls.h"

namespace coterie::sql::testing {
namespace {

std::string Refused(const SqlError& error) { return "!" + std::string(error.state); }

std::string Shown(Oid type, const Datum& value) {
  const std::string name = FormatType(type, -1) + ":";
  if (value.is_null()) return name + "NULL";
  const auto text =
      Cast(value, type, type_oid::kText, -1, CastContext::kExplicit, ContextForTests());
  return text ? name + text->text() : Refused(text.error());
}

SqlResult<std::vector<Datum>> Values(const std::vector<Literal>& literals) {
  std::vector<Datum> values;
  for (const Literal& literal : literals) {
    if (literal.null) {
      values.emplace_back();
      continue;
    }
    auto value = Cast(Datum::Text(literal.text), type_oid::kUnknown, literal.type, -1,
                      CastContext::kExplicit, ContextForTests());
    if (!value) return std::unexpected(std::move(value.error()));
    values.push_back(std::move(*value));
  }
  return values;
}

std::string Run(const SqlResult<FunctionCall>& call, const std::vector<Literal>& literals) {
  // A literal that is none of its type is refused before it is known what is called.
  auto values = Values(literals);
  if (!values) return Refused(values.error());
  if (!call) return Refused(call.error());
  if (call->cast) return CallCast(literals[0], call->result);
  for (std::size_t i = 0; i < values->size(); ++i) {
    auto turned = Cast((*values)[i], literals[i].type, call->arguments[i], -1,
                       CastContext::kImplicit, ContextForTests());
    if (!turned) return Refused(turned.error());
    (*values)[i] = std::move(*turned);
  }
  if (call->gather_last) {
    const std::size_t first = call->function->arguments.size() - 1;
    std::vector<Datum> last(values->begin() + static_cast<std::ptrdiff_t>(first), values->end());
    const Oid element = call->arguments[first];
    values->resize(first);
    values->push_back(ArrayOf(element, std::move(last)));
  }
  const auto is_null = [](const Datum& value) { return value.is_null(); };
  if (call->function->strict && std::ranges::any_of(*values, is_null)) {
    return Shown(call->result, {});
  }
  const auto result = call->function->call(*values, call->arguments, ContextForTests());
  return result ? Shown(call->result, *result) : Refused(result.error());
}

std::vector<Oid> TypesOf(const std::vector<Literal>& literals) {
  std::vector<Oid> types;
  for (const Literal& literal : literals) types.push_back(literal.type);
  return types;
}

}  // namespace

const CallContext& ContextForTests() {
  static auto* const kPatterns = new PatternCache;
  static const auto* const kContext = [] {
    auto* const context = new CallContext;
    constexpr std::int64_t kNoon = (7364 * std::int64_t{24} + 12) * 3600 * 1'000'000;
    context->style.now = kNoon;
    context->statement_time = kNoon;
    context->clock = [] { return kNoon; };
    context->random = [] { return std::uint64_t{0x0123456789abcdef}; };
    context->patterns = kPatterns;
    return context;
  }();
  return *kContext;
}

std::string CallFunction(std::string_view name, const std::vector<Literal>& arguments) {
  return Run(ResolveFunction(name, TypesOf(arguments)), arguments);
}

std::string CallFunction(const Function& function, const std::vector<Literal>& arguments) {
  return Run(
      FunctionCall{
          .function = &function, .arguments = TypesOf(arguments), .result = function.result},
      arguments);
}

std::string CallOperator(std::string_view name, const std::vector<Literal>& arguments) {
  const bool prefix = arguments.size() == 1;
  return Run(ResolveOperator(name, prefix ? 0 : arguments[0].type, arguments.back().type),
             arguments);
}

std::string CallCast(const Literal& value, Oid to, std::int32_t modifier) {
  const auto values = Values({value});
  if (!values) return Refused(values.error());
  if (!CanCast(value.type, to, CastContext::kExplicit)) return "!42846";
  const auto turned =
      Cast((*values)[0], value.type, to, modifier, CastContext::kExplicit, ContextForTests());
  return turned ? Shown(to, *turned) : Refused(turned.error());
}

}  // namespace coterie::sql::testing
