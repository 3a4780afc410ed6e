#include <cstddef>
#include <cstdint>
#include <string>

#include "base/assert.h"
#include "base/testing/fuzzer.h"
#include "cql/parse/parse.h"
#include "cql/prepared.h"

// Any bytes as a statement: it is parsed, bound to the system tables, and, if it is a definition,
// carried out on an empty keyspace whose schema must then survive being stored.
COT_FUZZER(cql_statement_fuzz)(const std::uint8_t* data, std::size_t size) {
  using namespace coterie;
  static const cql::Catalog catalog;
  const auto prepared = cql::PrepareStatement(catalog, "system_schema", {data, data + size});
  if (!prepared) return 0;
  cql::Identify(**prepared);
  const auto* const definition = std::get_if<cql::ast::Definition>(&(*prepared)->plan);
  if (definition == nullptr || definition->object == cql::ast::Definition::Object::kKeyspace)
    return 0;
  cql::Keyspace keyspace{.name = "k"};
  if (!cql::Define(keyspace, *definition)) return 0;
  const placement::SharedTableSchema schema(cql::EncodeSchema(keyspace));
  const auto decoded =
      cql::DecodeSchema({.promise = {.name = "k"}, .shards = {{}}, .schema = schema});
  COT_ASSERT(decoded ? decoded->tables.size() == keyspace.tables.size()
                     : decoded.error().code == cql::Code::kInvalid);
  return 0;
}
