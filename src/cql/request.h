#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cql/binder.h"
#include "cql/schema/define.h"

// What the front end gives to a session, and gets back.
namespace coterie::cql {

class Trace;

struct QueryOptions {
  Consistency consistency = Consistency::kOne;
  Consistency serial_consistency = Consistency::kSerial;
  std::int32_t page_size = 0;  ///< 0 or less: no paging
  Value paging_state;
  std::optional<std::int64_t> timestamp;
  std::optional<std::string> keyspace;
  std::optional<std::uint64_t> now_s;
  Trace* trace = nullptr;           ///< null: the request is not traced
  RequestMemory* memory = nullptr;  ///< null: the node's own small request
};

struct Response {
  /// The numbers are those of the native protocol.
  enum class Kind : std::uint8_t { kVoid = 1, kRows = 2, kSetKeyspace = 3, kSchemaChange = 5 };
  Kind kind = Kind::kVoid;
  std::shared_ptr<const ColumnSpecs> columns{};
  std::vector<Values> rows{};
  Value paging_state{};
  SchemaChange change{};  ///< its keyspace is also that of kSetKeyspace
  std::vector<std::string> warnings{};
};

inline Response RowsOf(ColumnSpecs columns, std::vector<Values> rows) {
  return {Response::Kind::kRows, std::make_shared<ColumnSpecs>(std::move(columns)),
          std::move(rows)};
}

}  // namespace coterie::cql
