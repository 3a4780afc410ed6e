#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "runtime/task.h"
#include "sql/catalog/session_function.h"
#include "sql/types/collation/collatable.h"
#include "sql/types/function.h"

namespace coterie::sql {

struct Plan;
struct RoutineCall;
struct TypeChecks;
namespace logical {
struct Query;
}

enum class Comparison : std::uint8_t {
  kEqual,
  kNotEqual,
  kLess,
  kLessEqual,
  kGreater,
  kGreaterEqual,
};

/// Whether the comparison holds of two values whose `order` is < 0, 0 or > 0.
inline bool Holds(Comparison comparison, int order) {
  switch (comparison) {
    case Comparison::kEqual:
      return order == 0;
    case Comparison::kNotEqual:
      return order != 0;
    case Comparison::kLess:
      return order < 0;
    case Comparison::kLessEqual:
      return order <= 0;
    case Comparison::kGreater:
      return order > 0;
    case Comparison::kGreaterEqual:
      return order >= 0;
  }
  std::unreachable();
}

/// The collation of a query's column whose values come from conflicting ones.
inline constexpr Oid kIndeterminateCollation = 1;

/// The collation of a text, and how firmly it has that [PG15 §24.2.2].
struct Derivation {
  /// When operands are combined, the later one wins.
  enum class Strength : std::uint8_t {
    kNone,           ///< the default collation
    kIndeterminate,  ///< a subquery's column with a conflict: any other operand decides
    kImplicit,
    kConflict,  ///< of two implicit collations
    kExplicit,
    kLocale,  ///< not a value: the constant that tells a function which ICU locale to use
  };
  Oid oid = 0;  ///< 0: the default, or none
  Strength strength = Strength::kNone;
  bool is_set = false;  ///< in an Expr: even kNone holds, whatever the arguments have

  /// That of a column or a domain; 0: the default.
  static Derivation Implicit(Oid collation) {
    if (collation == kIndeterminateCollation) return {.strength = Strength::kIndeterminate};
    return {.oid = collation, .strength = collation == 0 ? Strength::kNone : Strength::kImplicit};
  }
  bool is_unknown() const {
    return strength == Strength::kConflict || strength == Strength::kIndeterminate;
  }
  /// As a column of a query has it.
  Oid stored() const { return is_unknown() ? kIndeterminateCollation : oid; }
  bool operator==(const Derivation& other) const {
    return oid == other.oid && strength == other.strength;
  }
};

/// A place in the row of the query that is `depth` further out. Until its statement is planned,
/// `slot` is a ColumnId (catalog/column_set.h).
struct Place {
  int depth;
  int slot;
  friend auto operator<=>(const Place&, const Place&) = default;
};

struct Expr;
using ExprPtr = std::shared_ptr<Expr>;

/// A checked expression; its arguments have the types that it needs. Not changed any more once its
/// statement is planned.
struct Expr {
  enum class Kind : std::uint8_t {
    kConstant,   ///< value
    kParameter,  ///< place.slot, from 0
    kSlot,       ///< place
    kCall,       ///< call
    kSession,    ///< session; routine, if it is a function of a user
    kCompare,    ///< comparison, of two of the type `compared`
    kCast,       ///< of the only argument, whose type is `compared`
    kAnd,
    kOr,
    kNot,
    kIsNull,  ///< `joined`: of each field of a record
    kIsNotNull,
    kIsTrue,
    kIsNotTrue,
    kIsFalse,
    kIsNotFalse,
    kIsDistinct,     ///< two of the type `compared`
    kIsNotDistinct,  ///< the same
    /// condition, value, condition, value, ..., what else. `joined`: the only value is a whole row,
    /// and the condition tells whether an outer join found it.
    kCase,
    kCoalesce,
    kGreatest,
    kLeast,
    kArray,      ///< of its arguments; `joined`: they are arrays of one dimension less
    kRecord,     ///< of its arguments
    kSubscript,  ///< of the array that comes first
    kField,      ///< place.slot, from 0, of a record
    kAny,        ///< the first argument and each element of the second, by call or comparison
    kAll,        ///< the same
    kSubquery,   ///< see there; opened with the row that is place.depth queries further out
    kLet,        ///< the last argument, in which kBound stands for the others: see Let
    kBound,      ///< argument place.slot of the nearest kLet around it
    kCheck,      ///< the only argument, if it passes the `checks` of the type `compared`
  };
  enum class Subquery : std::uint8_t { kValue, kExists, kArray };

  Kind kind;
  Oid type = 0;
  std::int32_t modifier = -1;
  /// Only where it does not follow from the arguments; see DerivationOf. It has no effect once the
  /// statement is bound.
  Derivation collation{};
  std::vector<ExprPtr> arguments{};
  Datum value{};
  Place place{};
  FunctionCall call{};
  const SessionFunction* session = nullptr;
  std::shared_ptr<const RoutineCall> routine{};  ///< owns `session`; null: that is built in
  Comparison comparison{};
  Oid compared = 0;
  CastContext context{};  ///< of a cast
  bool joined = false;
  std::shared_ptr<const TypeChecks> checks{};

  // Of a subquery.
  std::shared_ptr<const logical::Query> query{};  ///< until it is planned
  std::shared_ptr<const Plan> plan{};             ///< from then on
  Subquery subquery{};
  std::vector<Place> captures{};  ///< what it looks at of the rows around it
  bool constant = false;          ///< it, or a routine, has one answer for the whole statement
  bool is_volatile = false;       ///< it calls a volatile function, or writes
  /// Not 0: a constant kArray of IN, whose values are only looked up, as this type. If they are too
  /// many, its answer is no array, and they are in Execution::value_sets.
  Oid lookup_type = 0;

  std::shared_ptr<const std::vector<std::string>> names{};  ///< of a record's fields; null: none
  std::string name{};                                       ///< of a column, for people
  int location = -1;

  static ExprPtr Make(Kind kind, Oid type, std::vector<ExprPtr> arguments = {});
  static ExprPtr Constant(Oid type, Datum value);
  static ExprPtr Slot(int slot, Oid type, std::int32_t modifier = -1, std::string name = {});
};

/// Operands that a construct uses more than once (NULLIF, CASE x, BETWEEN), but computes once.
/// Repeating them would double the work at every level of nesting.
class Let {
 public:
  /// What stands for `value`. A small one without side effects stands for itself, so that an index
  /// can still be matched.
  ExprPtr Share(ExprPtr value);
  /// Requires: all that Share returned is in `body`, outside of any other Let.
  ExprPtr In(ExprPtr body) &&;

 private:
  std::vector<ExprPtr> values_;
};

/// Of its value. An explicit collation wins over an implicit one, and that over the default.
Derivation DerivationOf(const Expr& expression);
/// Of an operation on the values. Of two explicit collations, the first one is taken.
Derivation DerivationOf(std::span<const ExprPtr> operands);
/// The same for two operands.
Derivation Combined(Derivation a, Derivation b);
/// A slot in which `value` has been computed.
ExprPtr SlotFor(int slot, const Expr& value);

/// Text that is the same for expressions that mean the same, and that people can read.
std::string TextOf(const Expr& expression);
/// Whether they mean the same, whatever their columns are called.
bool IsSame(const Expr& a, const Expr& b);
/// The comparison with its sides exchanged.
Comparison Commuted(Comparison comparison);
/// Whether its value is the same for all rows of a statement: no column, nothing volatile.
bool IsFixed(const Expr& expression);
bool HasSubquery(const Expr& expression);
/// Whether it calls a user's function at run time, and so must be able to suspend.
bool HasRoutineCall(const Expr& expression);
/// Whether the expression itself is a call of a user's function that is declared IMMUTABLE.
bool IsImmutableRoutineCall(const Expr& expression);
/// Whether the expression itself is a call of a set-returning function.
bool ReturnsSet(const Expr& expression);
/// Whether it has at most 12 nodes and gives the same when it is repeated.
bool IsCheapToRepeat(const Expr& expression);
/// Whether it has side effects or may give another value each time, so that it matters for which
/// rows it is evaluated, and how often.
bool IsVolatile(const Expr& expression);
/// The same of a call itself, without its arguments.
bool IsVolatileCall(const Expr& expression);

/// The same about a row whose places begin so many further on.
ExprPtr Shifted(const ExprPtr& expression, int by);

/// Whether it is a call that is slow by design, as a password hash is. It must leave the reactor
/// even where an evaluation could not otherwise pause.
bool IsSlowCall(const Expr& expression);

bool HasSlowCall(const Expr& expression);

}  // namespace coterie::sql
