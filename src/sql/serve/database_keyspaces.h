#pragma once

#include <string>
#include <string_view>

#include "node/control/control.h"
#include "node/route/directory.h"
#include "runtime/scope.h"
#include "sql/state/database.h"

namespace coterie::sql {

/// `keyspace` may be null.
bool IsDatabase(const placement::Keyspace* keyspace);
/// A failed change of the cluster map as 42602, 40003 or 57P03. `what`: "create".
std::unexpected<SqlError> RefuseForControl(std::string_view what, const Error& error);

/// Creates and renames the keyspaces of databases. See Database::Host for the errors.
class DatabaseKeyspaces {
 public:
  /// All outlive it.
  DatabaseKeyspaces(runtime::World& world, const node::Directory& directory, node::Control& control,
                    Monitor& monitor)
      : world_(world), directory_(directory), control_(control), monitor_(monitor) {}

  /// It succeeds if the keyspace exists.
  runtime::Task<Status> CreateEmpty(std::string name);
  /// One with contents is filled under a temporary name, so it appears complete or not at all.
  runtime::Task<SqlStatus> Create(NewDatabase wanted);
  runtime::Task<SqlStatus> Rename(std::string from, std::string to);

 private:
  Instant Deadline() const;
  /// The keyspace's first shard, which no other keyspace ever has; 0: there is none of that name.
  ShardId IdentityOf(const std::string& name) const;
  runtime::Task<SqlStatus> CheckNameIsFree(std::string name);
  /// Errors: 0A000, the keyspace holds a view; 55006, it has a prepared transaction.
  runtime::Task<SqlStatus> CheckContents(std::string name);
  runtime::Task<SqlStatus> AwaitNoSessions(std::string name);
  runtime::Task<SqlStatus> CreateFilled(NewDatabase wanted);
  /// `setting`: one of those that rename a keyspace.
  runtime::Task<SqlStatus> ProposeName(std::string from, ShardId identity, std::string to,
                                       std::string_view setting);
  runtime::Task<void> DropUnfinished(std::string name);
  /// Those whose node failed before it could drop them.
  void DropAbandoned();

  runtime::World& world_;
  const node::Directory& directory_;
  node::Control& control_;
  Monitor& monitor_;
  runtime::Scope dropping_;
};

}  // namespace coterie::sql
