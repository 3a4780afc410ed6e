#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "access/grant.h"
#include "cql/engine.h"
#include "cql/request.h"
#include "cql/trace.h"
#include "node/access/access_control.h"

namespace coterie::cql {

/// The keyspace of a grant on ALL KEYSPACES. No real one has this name, so other protocols ignore
/// it.
inline constexpr std::string_view kEveryCqlKeyspace = "cql:*";
inline bool CoversAllKeyspaces(std::string_view granted) {
  return granted == kEveryCqlKeyspace || granted == access::kEveryKeyspace;
}

inline bool IsSerial(Consistency level) {
  return level == Consistency::kSerial || level == Consistency::kLocalSerial;
}

/// One request while it runs. What it refers to outlives it.
struct Call {
  Engine& engine;
  const std::optional<node::Identity>& identity;
  std::string_view client;  ///< its address
  const QueryOptions& options;
  /// For names without one.
  std::string_view keyspace;
  /// It stays the same when the request is retried with a newer schema, so its writes do too.
  tables::Timestamp now_us = 0;
  bool trusted = false;  ///< the node itself has made the request

  /// Adds a step to the trace, if there is one.
  template <class... Arguments>
  void Note(fmt::format_string<const Arguments&...> format, const Arguments&... arguments) const {
    if (options.trace != nullptr) options.trace->Note(fmt::format(format, arguments...));
  }

  Context ContextOf(const Bindings& bindings) const {
    return {.bindings = &bindings,
            .now_us = now_us,
            .now_s = options.now_s.value_or(now_us / 1'000'000),
            .new_uuid = &engine.new_uuid(),
            .memory = options.memory};
  }
  std::string_view KeyspaceOf(const ast::Name& name) const {
    return name.keyspace.empty() ? keyspace : name.keyspace;
  }

  /// Error kUnauthorized. `table` "": the whole keyspace, given by its name in the cluster map.
  CqlStatus Authorize(access::Access access, std::string_view stored_keyspace,
                      std::string_view table) const;
  void Audit(std::string_view action, std::string_view object, bool refused = false) const;
  /// The replicas that `level` needs. Error kUnavailable: fewer than that can be reached.
  CqlResult<node::Quorums> Require(const Keyspace& of, std::string_view partition,
                                   Consistency level) const;
  /// `write_type` "": it was a read. Unavailable and Overloaded make drivers send a request again,
  /// so an error whose outcome is unknown always becomes a timeout.
  CqlError Translate(const Error& error, const Keyspace& of, Consistency level,
                     std::string_view write_type) const;
};

}  // namespace coterie::cql
