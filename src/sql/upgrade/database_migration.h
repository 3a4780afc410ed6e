#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "node/route/directory.h"
#include "runtime/task.h"
#include "runtime/world.h"
#include "service/migration/migrations.h"
#include "sql/serve/sql_session.h"

namespace coterie::sql {

class Definer;
class Server;

/// One database, for the time of one step of a migration.
class MigratedDatabase {
 public:
  MigratedDatabase(std::shared_ptr<Database> database, std::string name, CatalogPtr catalog,
                   std::int32_t process);

  const std::string& name() const { return name_; }
  Database& database() const { return *database_; }
  /// The committed catalog when the step began.
  const CatalogPtr& catalog() const { return catalog_; }
  /// A superuser's session without the settings of any role or database. It shows in the statistics
  /// views, so it is opened at the first call: decide from `catalog` whether there is work.
  SqlSession& session();

  /// Runs one statement as a transaction of its own, and returns its rows.
  runtime::Task<SqlResult<std::vector<Row>>> Query(std::string text);
  /// Runs a schema change as a transaction of its own, with the table locks that its effect needs
  /// and without checks of privileges. `change` may run more than once, so it decides from
  /// Definer::current. Errors: its own; 40001; 55006, a prepared transaction has written the table;
  /// 55P03, a lock was not free for some seconds.
  runtime::Task<SqlStatus> Change(std::function<runtime::Task<SqlStatus>(Definer*)> change);

 private:
  const std::shared_ptr<Database> database_;
  const std::string name_;
  const CatalogPtr catalog_;
  const std::int32_t process_;
  std::unique_ptr<SqlSession> session_;
};

/// As node::Migration::step.
using DatabaseStep = std::function<runtime::Task<SqlResult<node::MigrationStep>>(
    MigratedDatabase* database, std::string from)>;

/// The first reactor's. All of it outlives the migrations.
struct MigrationHost {
  runtime::World* world = nullptr;
  const node::Directory* directory = nullptr;
  /// Called only for a keyspace that has a catalog.
  std::function<Server&()> server;
};

/// A migration of all SQL databases. A range keyspace without a catalog costs one read, and `step`
/// is not called for it.
node::Migration DatabaseMigration(std::string_view name, MigrationHost host, DatabaseStep step);

}  // namespace coterie::sql
