#pragma once

#include <string>
#include <vector>

#include "cql/engine.h"

namespace coterie::cql {

/// The steps of one request on the node that received it, for a client that asked for them.
class Trace {
 public:
  /// `engine` outlives it.
  explicit Trace(Engine& engine);
  const std::string& id() const { return id_; }
  void Note(std::string activity);
  /// Writes it to the keyspace system_traces, which it creates if there is none. `client` is an IP
  /// address.
  runtime::Task<CqlStatus> Store(std::string client, std::string statement);

 private:
  std::int64_t ElapsedUs() const;

  Engine& engine_;
  const std::string id_;
  const Instant began_;
  const std::string source_;  // as a term
  std::vector<std::string> inserts_;
};

}  // namespace coterie::cql
