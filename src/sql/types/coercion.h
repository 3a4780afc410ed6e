#pragma once

#include <optional>
#include <span>
#include <vector>

#include "sql/types/calls.h"

namespace coterie::sql {

/// A row of pg_cast.
struct CastRow {
  Oid source;
  Oid target;
  char context;  ///< 'i'mplicit, 'a'ssignment, 'e'xplicit
  Oid function;  ///< 0: they are held alike
  bool by_text;
};
/// Those between built-in types.
std::span<const CastRow> AllCasts();

/// How a value gets from one type to another.
struct Pathway {
  enum class Kind : std::uint8_t {
    kNone,
    kSame,      ///< held alike: nothing is done
    kFunction,  ///< `function` turns it
    kElements,  ///< an array, one by one
    kFields,    ///< a record, one by one
    kText,      ///< by what its text says
  };
  Kind kind = Kind::kNone;
  const Function* function = nullptr;
  explicit operator bool() const { return kind != Kind::kNone; }
};
/// `to` is no type that stands for any.
Pathway FindPathway(Oid from, Oid to, CastContext context, const ObjectNames* names = nullptr);
/// As CanCast in an implicit context, but also by a user's cast, which only the binder can apply.
bool ConvertsImplicitly(Oid from, Oid to, const ObjectNames* names);

/// Whether it stands for any type, and must be the same wherever it is declared: anyelement,
/// anycompatiblearray ... but not "any".
bool IsPolymorphic(Oid type);
/// Whether the arguments may be given where these are declared, without being asked for a cast.
bool MayBeGiven(std::span<const Oid> given, std::span<const Oid> declared,
                const ObjectNames* names = nullptr);
/// Puts the actual types in the place of those that stand for any; gives the result's. Errors:
/// 42804, 42P18.
SqlResult<Oid> SettleTypes(std::span<const Oid> given, std::vector<Oid>& declared, Oid result,
                           const ObjectNames* names = nullptr);

/// As CommonType; nothing instead of an error.
std::optional<Oid> FindCommonType(std::span<const Oid> types, const ObjectNames* names = nullptr);

}  // namespace coterie::sql
