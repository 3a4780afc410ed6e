#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cql/call.h"
#include "cql/prepared.h"

namespace coterie::cql {

/// A statement of a request, as the client sent it.
struct Statement {
  std::string text;  ///< or the ID, if it `is_prepared`
  bool is_prepared = false;
  Bindings bindings;
  std::vector<std::string> names;  ///< of the values, if the client named them
  PreparedPtr prepared;            ///< set once it has been found or prepared
};

/// One QUERY, EXECUTE or BATCH message.
struct Request {
  std::vector<Statement> statements;
  std::optional<ast::BatchType> batch;
  QueryOptions options;
};

/// The state of one connection. Its requests may run concurrently. It outlives its tasks.
class Session {
 public:
  /// `engine` outlives it. `client` is its address.
  Session(Engine& engine, std::string client) : engine_(engine), client_(std::move(client)) {}

  /// Error kOverloaded: the user has too many connections.
  CqlStatus LogIn(node::Identity identity);
  /// For the node's own statements, which need no permission.
  void Trust() { trusted_ = true; }
  /// Error kUnauthorized: the client has not logged in, or its login no longer holds.
  CqlStatus CheckLogin() const;
  /// Error kOverloaded: the user exceeds its request rate.
  CqlStatus AdmitRequest() const;
  /// `memory` outlives the task.
  runtime::Task<CqlResult<PreparedPtr>> Prepare(std::string text,
                                                std::optional<std::string> keyspace,
                                                RequestMemory* memory);
  /// `request` outlives the task.
  runtime::Task<CqlResult<Response>> Run(Request* request);

 private:
  CqlStatus Resolve(Statement& statement, std::string_view keyspace);
  runtime::Task<CqlResult<Response>> Attempt(const Call* call, Request* request);
  runtime::Task<CqlResult<Response>> RunOther(Call call, PreparedPtr prepared);

  Engine& engine_;
  const std::string client_;
  std::string keyspace_;
  std::optional<node::Identity> identity_;
  node::UserConnection connection_;
  bool trusted_ = false;
};

}  // namespace coterie::cql
