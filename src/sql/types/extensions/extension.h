#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "sql/types/calls.h"

// The extensions that are built in, and their members. A member has the same OID in every database,
// so code without a catalog finds it by that. Its name exists only where the extension is
// installed: the catalog then has an entry for it in the extension's schema.

namespace coterie::sql {

/// Stored definitions and values contain these OIDs, so a member keeps its OID for good. Drivers
/// expect a codec of their own for types below 10,000, and users' objects begin at 16,384.
inline constexpr Oid kFirstExtensionMember = 14000, kLastExtensionMember = 16383;
/// The first OID of each extension's block.
inline constexpr Oid kCitextOids = 14000, kHstoreOids = 14200, kLtreeOids = 14400,
                     kPgcryptoOids = 14700, kTrigramOids = 14800, kUnaccentOids = 14900,
                     kStatStatementsOids = 14950, kBtreeGinOids = 15000, kBtreeGistOids = 15100,
                     kAmcheckOids = 15400, kVectorOids = 15500;

constexpr bool IsExtensionMember(Oid object) {
  return object >= kFirstExtensionMember && object <= kLastExtensionMember;
}

/// Each is even, and its array type is the next OID.
namespace type_oid {
inline constexpr Oid kCitext = kCitextOids, kHstore = kHstoreOids, kLtree = kLtreeOids,
                     kLquery = kLtreeOids + 2, kLtxtquery = kLtreeOids + 4;
inline constexpr Oid kVector = kVectorOids, kHalfvec = kVectorOids + 2,
                     kSparsevec = kVectorOids + 4;
}  // namespace type_oid

struct ExtensionFunction {
  Oid oid = 0;
  std::string_view name;
  std::vector<Oid> arguments;
  Oid result = 0;
  /// Null: it needs the session. FindExtensionSessionFunction (serve/hooks.cc) then finds one of
  /// the same name and arguments.
  decltype(Function::call) call = nullptr;
  char volatility = 'i';
  bool strict = true;
  bool set = false;  ///< as in Function
  bool variadic = false;
  std::vector<std::string_view> names{};     ///< of the arguments; may be empty
  std::vector<std::string_view> defaults{};  ///< of the last arguments, as SQL
  std::vector<Field> outputs{};              ///< OUT parameters; `result` is then `record`
  bool is_public = true;                     ///< false: calling it needs a grant
};

/// It has the operands and the result of its function.
struct ExtensionOperator {
  Oid oid = 0;
  std::string_view name;
  Oid function = 0;
};

/// An aggregate of one argument. Without `initial`, its state starts as the first value that is not
/// NULL.
struct ExtensionAggregate {
  Oid oid = 0;
  std::string_view name;
  Oid transition = 0;
  Oid final_function = 0;  ///< 0: the state is the result
  std::string_view initial{};
};

struct ExtensionCast {
  Oid oid = 0;
  Oid source = 0;
  Oid target = 0;
  char context = 'e';  ///< 'i'mplicit, 'a'ssignment, 'e'xplicit
  Oid function = 0;    ///< 0: both types are held alike
};

/// A member of which the catalog knows only the name. Its subject finds the rest by the OID.
struct ExtensionObject {
  enum class Kind : std::uint8_t { kOperatorClass, kDictionary, kTemplate };
  Oid oid = 0;
  Kind kind = Kind::kOperatorClass;
  std::string_view name;
};

/// Its query may name only what pg_catalog has. Everybody may read it.
struct ExtensionView {
  Oid oid = 0;
  std::string_view name;
  std::vector<Field> columns;
  std::string_view query;
};

struct ExtensionDefinition {
  std::string_view name;
  std::string_view version;
  std::string_view comment;
  /// Older versions that CREATE EXTENSION accepts. They have the same members.
  std::vector<std::string_view> older_versions{};
  bool trusted = true;        ///< CREATE on the database is enough to install it
  std::vector<Type> types{};  ///< each followed by its array type
  std::vector<ExtensionFunction> functions{};
  std::vector<ExtensionOperator> operators{};
  std::vector<ExtensionAggregate> aggregates{};
  std::vector<ExtensionCast> casts{};
  std::vector<ExtensionObject> objects{};
  std::vector<ExtensionView> views{};
};

// Each is defined with its subject, and called once. It must not look up types or functions.
ExtensionDefinition AmcheckExtension();
ExtensionDefinition BtreeGinExtension();
ExtensionDefinition BtreeGistExtension();
ExtensionDefinition CitextExtension();
ExtensionDefinition HstoreExtension();
ExtensionDefinition LtreeExtension();
ExtensionDefinition PgcryptoExtension();
ExtensionDefinition StatStatementsExtension();
ExtensionDefinition TrigramExtension();
ExtensionDefinition UnaccentExtension();
ExtensionDefinition VectorExtension();

/// Sorted by name. plpgsql is not among them.
std::span<const ExtensionDefinition> AvailableExtensions();
/// Null: there is none.
const ExtensionDefinition* FindAvailableExtension(std::string_view name);
/// The OIDs of all its members.
std::vector<Oid> MembersOf(const ExtensionDefinition& extension);
/// The extension that has this member; null: none has.
const ExtensionDefinition* ExtensionOfMember(Oid member);

// For FindType, FindFunction and FindPathway. Null: there is none.
const Type* FindExtensionType(Oid type);
/// Its `call` is null if it needs the session.
const Function* FindExtensionFunction(Oid function);
const ExtensionCast* FindExtensionCast(Oid source, Oid target);

}  // namespace coterie::sql
