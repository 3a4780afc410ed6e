#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "access/sql_role.h"
#include "sql/catalog/column_set.h"
#include "sql/error.h"
#include "sql/types/datum.h"

namespace coterie::sql {

/// A set of privileges on an object [PG15 §5.7]. The catalog stores these bits.
using Privileges = std::uint32_t;

namespace privilege {

inline constexpr Privileges kInsert = 1, kSelect = 2, kUpdate = 4, kDelete = 8, kTruncate = 16,
                            kReferences = 32, kTrigger = 64, kExecute = 128, kUsage = 256,
                            kCreate = 512, kTemporaryTables = 1024, kConnect = 2048;
inline constexpr Privileges kChanges = kInsert | kUpdate | kDelete;
inline constexpr Privileges kAll = 127;  ///< of a table
inline constexpr Privileges kOfColumn = kInsert | kSelect | kUpdate | kReferences;
inline constexpr Privileges kOfSequence = kSelect | kUpdate | kUsage;

/// By bit: the letters of an ACL entry, and the words of GRANT.
inline constexpr std::string_view kLetters = "arwdDxtXUCTc";
inline constexpr std::array<std::string_view, 12> kWords = {
    "insert",  "select",  "update", "delete", "truncate",  "references",
    "trigger", "execute", "usage",  "create", "temporary", "connect"};

/// 0: there is none of that name, which is in lower case.
constexpr Privileges Named(std::string_view word) {
  for (std::size_t bit = 0; bit < kWords.size(); ++bit) {
    if (kWords[bit] == word) return 1U << bit;
  }
  return word == "temp" ? kTemporaryTables : 0;
}

}  // namespace privilege

using access::RoleId;
/// In an ACL or a policy: every role.
inline constexpr RoleId kPublicRoleId = 0;
/// In a statement's needs: whichever role runs it.
inline constexpr RoleId kCurrentRole = 0;
/// The superuser that every database has, shown as `postgres`. Nothing is checked for it.
inline constexpr RoleId kBootstrapRole = 10;

/// The names of roles, for regrole.
class RoleNames {
 public:
  virtual ~RoleNames() = default;
  /// "": no role has that OID.
  virtual std::string NameOfRole(Oid role) const = 0;
  /// Error: 42704.
  virtual SqlResult<Oid> OidOfRole(std::string_view name) const = 0;
};

/// What one role needs on a relation. A privilege that names no columns is satisfied by that
/// privilege on any column.
struct RelationNeeds {
  RoleId role = kCurrentRole;
  Privileges privileges = 0;
  // Columns, from 0.
  ColumnSet selected{};
  ColumnSet inserted{};
  ColumnSet updated{};

  /// Requires: `privilege` is kSelect, kInsert or kUpdate.
  void AddColumn(Privileges privilege, int column);
};

/// How a statement uses a relation, itself or through views.
struct TableUse {
  RelationNeeds own{};
  std::vector<RelationNeeds> of_owners{};  ///< of the views that it is reached through
  bool has_policies = false;               ///< the plan enforces row-level security on it
  /// Why its policies could not be bound. The statement fails only when it runs, so that a view or
  /// a function that names the table can still be created.
  std::shared_ptr<const SqlError> policy_error{};

  RelationNeeds& Of(RoleId role);
  /// What any role needs.
  operator Privileges() const;  // NOLINT(google-explicit-constructor)
  TableUse& operator|=(const TableUse& other);
  /// Adds to what the current role needs.
  TableUse& operator|=(Privileges needed) {
    own.privileges |= needed;
    return *this;
  }
};
using TableUses = std::map<Oid, TableUse>;

}  // namespace coterie::sql
