#include "sql/plpgsql/shortcuts.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

namespace coterie::sql::plpgsql {

namespace {

constexpr int kDirectDepthMax = 24;

enum class IntegerOperation : std::uint8_t { kNone, kAdd, kSubtract, kMultiply, kDivide, kModulo };

/// By the OIDs of pg_proc, for all pairs of int4 and int8.
IntegerOperation IntegerOperationOf(Oid function) {
  switch (function) {
    case 177:
    case 463:
    case 1274:
    case 1278:
      return IntegerOperation::kAdd;
    case 181:
    case 464:
    case 1275:
    case 1279:
      return IntegerOperation::kSubtract;
    case 141:
    case 465:
    case 1276:
    case 1280:
      return IntegerOperation::kMultiply;
    case 154:
    case 466:
    case 1277:
    case 1281:
      return IntegerOperation::kDivide;
    case 156:
    case 941:
    case 945:
    case 947:
      return IntegerOperation::kModulo;
    default:
      return IntegerOperation::kNone;
  }
}

bool IsIntegerType(Oid type) {
  return type == type_oid::kInt4 || type == type_oid::kInt8 || type == type_oid::kInt2;
}

bool FitsIntegerType(Oid type, std::int64_t value) {
  if (type == type_oid::kInt4) return std::in_range<std::int32_t>(value);
  return type == type_oid::kInt8 || std::in_range<std::int16_t>(value);
}

/// Assigning a Datum visits both variants, which costs more than the arithmetic. A number or a
/// Boolean has nothing to destroy.
template <class Scalar>
void Overwrite(Datum* target, Scalar value) {
  if (!target->is_integer() && !target->is_boolean() && !target->is_null()) std::destroy_at(target);
  std::construct_at(target, value);
}

class DirectEvaluator {
 public:
  explicit DirectEvaluator(const Row& variables) : variables_(variables) {}

  /// A value that exists already; null: it has to be computed.
  const Datum* Find(const Expr& e, int depth) const {
    if (e.kind == Expr::Kind::kParameter)
      return &variables_[static_cast<std::size_t>(e.place.slot)];
    if (e.kind == Expr::Kind::kConstant) return &e.value;
    const bool part = e.kind == Expr::Kind::kField || e.kind == Expr::Kind::kSubscript;
    return part && depth < kDirectDepthMax ? FindPart(e, depth + 1) : nullptr;
  }

  /// Most operands are variables and constants, which are read without a call.
  [[gnu::always_inline]] bool Integer(const Expr& e, int depth, std::int64_t* out) const {
    if (e.kind == Expr::Kind::kParameter)
      return ReadInteger(variables_[static_cast<std::size_t>(e.place.slot)], out);
    if (e.kind == Expr::Kind::kConstant) return ReadInteger(e.value, out);
    return depth < kDirectDepthMax && ComputeInteger(e, depth + 1, out);
  }

  bool Boolean(const Expr& e, int depth, bool* out) const {
    if (++depth > kDirectDepthMax) return false;
    switch (e.kind) {
      case Expr::Kind::kCompare:
        return Compare(e, depth, out);
      case Expr::Kind::kAnd:
      case Expr::Kind::kOr:
        *out = e.kind == Expr::Kind::kAnd;
        for (std::size_t i = 0; i < e.arguments.size() && *out == (e.kind == Expr::Kind::kAnd);
             ++i) {
          if (!Boolean(*e.arguments[i], depth, out)) return false;
        }
        return true;
      case Expr::Kind::kNot:
        if (!Boolean(*e.arguments[0], depth, out)) return false;
        *out = !*out;
        return true;
      case Expr::Kind::kIsNull:
      case Expr::Kind::kIsNotNull: {
        const Datum* const value = e.joined ? nullptr : Find(*e.arguments[0], depth);
        if (value != nullptr) *out = value->is_null() == (e.kind == Expr::Kind::kIsNull);
        return value != nullptr;
      }
      default: {
        const Datum* const value = Find(e, depth);
        if (value == nullptr || !value->is_boolean()) return false;
        *out = value->boolean();
        return true;
      }
    }
  }

 private:
  static bool ReadInteger(const Datum& value, std::int64_t* out) {
    if (!value.is_integer()) return false;
    *out = value.integer();
    return true;
  }

  bool ComputeInteger(const Expr& e, int depth, std::int64_t* out) const {
    if (e.kind == Expr::Kind::kCall) return Arithmetic(e, depth, out);
    if (e.kind == Expr::Kind::kCast) {
      return IsIntegerType(e.type) && IsIntegerType(e.compared) &&
             Integer(*e.arguments[0], depth, out) && FitsIntegerType(e.type, *out);
    }
    const Datum* const value = Find(e, depth);
    return value != nullptr && ReadInteger(*value, out);
  }

  const Datum* FindPart(const Expr& e, int depth) const {
    const Datum* const whole = Find(*e.arguments[0], depth);
    if (whole == nullptr || !whole->is_array()) return nullptr;
    const Array& array = whole->array();
    std::int64_t at = e.place.slot;
    if (e.kind == Expr::Kind::kSubscript) {
      if (e.arguments.size() != 2 || array.dimensions.size() != 1 ||
          !Integer(*e.arguments[1], depth, &at)) {
        return nullptr;
      }
      at -= array.dimensions[0].lower;
    }
    if (at < 0 || at >= std::ssize(array.elements)) return nullptr;
    return &array.elements[static_cast<std::size_t>(at)];
  }

  bool Arithmetic(const Expr& e, int depth, std::int64_t* out) const {
    const IntegerOperation operation = IntegerOperationOf(e.call.function->oid);
    std::int64_t a = 0;
    std::int64_t b = 0;
    if (operation == IntegerOperation::kNone || !Integer(*e.arguments[0], depth, &a) ||
        !Integer(*e.arguments[1], depth, &b)) {
      return false;
    }
    if (operation == IntegerOperation::kAdd) {
      if (__builtin_add_overflow(a, b, out)) return false;
    } else if (operation == IntegerOperation::kSubtract) {
      if (__builtin_sub_overflow(a, b, out)) return false;
    } else if (operation == IntegerOperation::kMultiply) {
      if (__builtin_mul_overflow(a, b, out)) return false;
    } else {
      if (b == 0 || b == -1) return false;
      *out = operation == IntegerOperation::kDivide ? a / b : a % b;
    }
    return FitsIntegerType(e.type, *out);
  }

  bool Compare(const Expr& e, int depth, bool* out) const {
    if (IsIntegerType(e.compared)) {
      std::int64_t a = 0;
      std::int64_t b = 0;
      if (!Integer(*e.arguments[0], depth, &a) || !Integer(*e.arguments[1], depth, &b))
        return false;
      *out = Holds(e.comparison, a < b ? -1 : static_cast<int>(a > b));
      return true;
    }
    if (e.compared != type_oid::kText) return false;
    const Datum* const a = Find(*e.arguments[0], depth);
    const Datum* const b = Find(*e.arguments[1], depth);
    // The time for long texts has to be counted.
    if (a == nullptr || b == nullptr || !a->is_text() || !b->is_text() || a->sharers() > 0)
      return false;
    *out = Holds(e.comparison, a->text().compare(b->text()));
    return true;
  }

  const Row& variables_;
};

}  // namespace

bool EvaluateDirectly(const Expr& expression, const Row& variables, Datum* out) {
  const DirectEvaluator evaluator(variables);
  bool holds = false;
  std::int64_t number = 0;
  if (expression.type == type_oid::kBool && evaluator.Boolean(expression, 0, &holds)) {
    Overwrite(out, holds);
    return true;
  }
  if (IsIntegerType(expression.type) && evaluator.Integer(expression, 0, &number)) {
    Overwrite(out, number);
    return true;
  }
  const Datum* const value = evaluator.Find(expression, 0);
  if (value != nullptr) *out = *value;
  return value != nullptr;
}

}  // namespace coterie::sql::plpgsql
