#pragma once

#include <memory>

#include "door/common/door.h"
#include "door/postgres/client_style.h"
#include "door/postgres/limits.h"
#include "sql/session.h"

namespace coterie::node {
class AccessControl;
}

namespace coterie::door::postgres {

/// What the door stands on. It outlives the door.
struct PostgresDoorOptions {
  sql::NewSession new_session;
  /// What texts of values depend on: settings, and names that the session sees.
  ClientStyle::Of style_of{};
  node::AccessControl* access = nullptr;  ///< who a client is; null: there are no users
  PostgresDoorLimits limits;
  /// What its process IDs count from (sql/activity/process_ids.h).
  std::int32_t process_base = 0;
  /// Of so many reactors that serve this protocol, which share the node's process IDs.
  std::size_t reactor = 0;
  std::size_t reactors = 1;
  /// Obeys a CancelRequest for a connection of another reactor or node; empty: there are none.
  std::function<runtime::Task<void>(std::int32_t process, std::int32_t key)> forward_cancel{};
};

/// Serves PostgreSQL's protocol 3 [PG15 §55]: sessions have the language, the door the
/// conversation. README.md says what of it there is.
class PostgresDoor final : public Door {
 public:
  PostgresDoor(runtime::World& world, PostgresDoorOptions options, sql::Server* server = nullptr);
  ~PostgresDoor() override;

  Acceptor& acceptor() override;
  sql::Server* sql_server() override { return server_; }

 private:
  const std::unique_ptr<struct DoorState> state_;
  sql::Server* const server_;
};

}  // namespace coterie::door::postgres
