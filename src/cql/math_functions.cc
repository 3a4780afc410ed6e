// abs(), exp(), log(), log10() and round(). Each returns the type of its argument.
#include <cmath>
#include <utility>

#include "cql/binder.h"
#include "cql/types/number.h"

namespace coterie::cql {
namespace {

constexpr std::int64_t kRoundedZerosMax = 100'000;

bool IsReal(const Type& type) { return type.id == TypeId::kFloat || type.id == TypeId::kDouble; }

CqlResult<std::string> AbsoluteValue(const Type& type, std::string bytes) {
  if (IsReal(type)) {
    bytes.front() &= 0x7f;
    return bytes;
  }
  if (type.id != TypeId::kDecimal)
    return ConvertNumber({TypeId::kVarint}, EncodeVarint(abs(DecodeVarint(bytes))), type);
  const Decimal number = DecodeDecimal(bytes);
  return EncodeDecimal({abs(number.unscaled), number.scale});
}

/// A half goes away from zero.
CqlResult<std::string> RoundDecimal(const Decimal& number) {
  if (-number.scale > kRoundedZerosMax) return Invalid("The decimal is too large to be rounded");
  if (std::cmp_greater(number.scale, mpz_sizeinbase(number.unscaled.get_mpz_t(), 10)))
    return EncodeDecimal({});
  mpz_class unit;
  mpz_ui_pow_ui(unit.get_mpz_t(), 10, std::abs(number.scale));
  if (number.scale <= 0) return EncodeDecimal({number.unscaled * unit});
  return EncodeDecimal({(number.unscaled + sgn(number.unscaled) * unit / 2) / unit});
}

CqlResult<std::string> RoundNumber(const Type& type, const std::string& bytes) {
  if (type.id == TypeId::kDecimal) return RoundDecimal(DecodeDecimal(bytes));
  if (!IsReal(type)) return bytes;
  // Java rounds a half up, to an integer of the same width.
  const double number = DecodeReal(bytes);
  const double rounded = std::floor(number) + (number - std::floor(number) >= 0.5 ? 1 : 0);
  const Type integer{type.id == TypeId::kFloat ? TypeId::kInt : TypeId::kBigint};
  COT_ASSIGN(const std::string whole,
             ConvertNumber({TypeId::kDouble}, EncodeDouble(rounded), integer));
  return ConvertNumber(integer, whole, type);
}

}  // namespace

CqlResult<Expression> Binder::BindMath(const ast::Term& call, const std::string& name,
                                       const Type* expected) {
  const Type* const hint = expected != nullptr && expected->is_number() ? expected : nullptr;
  COT_ASSIGN(Expression argument,
             BindAny(call.terms.front(), hint, fmt::format("arg0(system.{})", name)));
  const Type type = argument.type;
  if (!type.is_number())
    return Invalid("Function system.{} does not take a {}", name, ToText(type));
  if (name != "abs" && name != "round" &&
      (type.id == TypeId::kDecimal || type.id == TypeId::kVarint))
    return Invalid("Coterie does not support {}() of a {}; cast it to double", name, ToText(type));
  const auto compute = [type, name](Values& arguments) -> CqlResult<Value> {
    if (name == "abs") return AbsoluteValue(type, *arguments[0]);
    if (name == "round") return RoundNumber(type, *arguments[0]);
    COT_ASSIGN(const std::string real, ConvertNumber(type, *arguments[0], {TypeId::kDouble}));
    const double x = DecodeReal(real);
    const double y = name == "exp" ? std::exp(x) : name == "log" ? std::log(x) : std::log10(x);
    return ConvertNumber({TypeId::kDouble}, EncodeDouble(y), type);
  };
  return CallOf(type, Strict(compute), std::move(argument));
}

}  // namespace coterie::cql
