// The collations of expressions [PG15 §24.2.2].
#include <utility>

#include "sql/expr/expression.h"
#include "sql/types/collation/builtin.h"
#include "sql/types/names.h"

namespace coterie::sql {

Derivation Combined(Derivation a, Derivation b) {
  using enum Derivation::Strength;
  if (a.strength == kIndeterminate || b.strength == kIndeterminate)
    return a.strength == kIndeterminate ? b : a;
  if (a.strength != b.strength) return a.strength > b.strength ? a : b;
  if (a.strength == kImplicit && AreInConflict(a.oid, b.oid)) return {.strength = kConflict};
  return a;
}

Derivation DerivationOf(std::span<const ExprPtr> operands) {
  Derivation out;
  bool first = true;
  for (const ExprPtr& operand : operands) {
    if (!IsCollatable(operand->type) ||
        operand->collation.strength == Derivation::Strength::kLocale) {
      continue;
    }
    const Derivation one = DerivationOf(*operand);
    out = std::exchange(first, false) ? one : Combined(out, one);
  }
  return out;
}

Derivation DerivationOf(const Expr& e) {
  const bool marked = e.collation.is_set || e.collation.strength != Derivation::Strength::kNone;
  if ((!marked && e.arguments.empty()) || !IsCollatable(e.type)) return {};
  if (marked) return e.collation;
  return e.kind == Expr::Kind::kLet ? DerivationOf(*e.arguments.back()) : DerivationOf(e.arguments);
}

ExprPtr SlotFor(int slot, const Expr& value) {
  ExprPtr out = Expr::Slot(slot, value.type, value.modifier, value.name);
  out->collation = DerivationOf(value);
  return out;
}

}  // namespace coterie::sql
