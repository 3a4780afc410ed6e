#include "cql/session.h"

#include <algorithm>
#include <utility>

#include "cql/definitions.h"
#include "cql/describe.h"
#include "cql/roles.h"

namespace coterie::cql {
namespace {

using runtime::Task;

constexpr int kAttemptsMax = 4;
constexpr std::size_t kPreparedTextBytesMax = 1u << 20;

/// Puts named values in the order of the markers, and checks all against their types.
CqlStatus CheckValues(Statement& statement) {
  const ColumnSpecs& variables = statement.prepared->variables;
  Bindings& bindings = statement.bindings;
  if (!statement.names.empty()) {
    std::map<std::string_view, std::size_t> places;
    for (std::size_t i = 0; i < statement.names.size(); ++i) places[statement.names[i]] = i;
    Bindings ordered;
    for (const ColumnSpec& variable : variables) {
      const auto place = places.find(variable.name);
      if (place == places.end())
        return Invalid("No value was given for the marker {}", variable.name);
      ordered.values.push_back(bindings.values[place->second]);
      ordered.unset.push_back(bindings.unset[place->second]);
    }
    bindings = std::move(ordered);
    statement.names.clear();
  }
  if (bindings.values.size() != variables.size()) {
    return Invalid("There were {} markers(?) in CQL but {} bound variables", variables.size(),
                   bindings.values.size());
  }
  for (std::size_t i = 0; i < variables.size(); ++i) {
    Value& value = bindings.values[i];
    if (!value) continue;
    CqlResult<std::string> normal = Normalize(variables[i].type, std::move(*value));
    if (!normal)
      return Invalid("Invalid value for {}: {}", variables[i].name, normal.error().message);
    *value = std::move(*normal);
  }
  return {};
}

CqlResult<WriteBatch> BatchOf(const Call& call, const Request& request) {
  WriteBatch batch{.type = request.batch};
  for (const Statement& statement : request.statements) {
    const auto* const inner = std::get_if<BatchPlan>(&statement.prepared->plan);
    if (const auto* const modify = std::get_if<ModifyPlan>(&statement.prepared->plan)) {
      batch.statements.push_back({modify, &statement.bindings});
      continue;
    }
    if (inner == nullptr || request.batch)
      return Invalid(
          "Invalid statement in batch: only UPDATE, INSERT and DELETE statements are allowed");
    batch.type = inner->type;
    for (const ModifyPlan& modify : inner->statements)
      batch.statements.push_back({&modify, &statement.bindings});
    const Context context = call.ContextOf(statement.bindings);
    if (!inner->timestamp || inner->timestamp->IsUnset(context)) continue;
    COT_ASSIGN(const Value timestamp, inner->timestamp->Evaluate(context));
    if (!timestamp) return Invalid("Invalid null value of timestamp");
    batch.timestamp = DecodeInteger(*timestamp);
  }
  return batch;
}

/// Reserves for the statements' plans and values, which the size of the request does not tell.
CqlStatus ReserveStatements(const Request& request) {
  if (request.options.memory == nullptr) return {};
  std::size_t bytes = 0;
  for (const Statement& statement : request.statements) {
    bytes += sizeof statement + (statement.bindings.values.size() * sizeof(Value));
    if (!statement.is_prepared) bytes += PlanBytesOf(statement.text);
  }
  return request.options.memory->Take(bytes);
}

}  // namespace

CqlStatus Session::LogIn(node::Identity identity) {
  Result<node::UserConnection> connection = engine_.host().access->Connect(identity);
  if (!connection) return Refuse(Code::kOverloaded, "{}", Describe(connection.error()));
  connection_ = std::move(*connection);
  identity_ = std::move(identity);
  return {};
}

CqlStatus Session::AdmitRequest() const {
  node::AccessControl* const control = engine_.host().access;
  if (!identity_ || !control->on()) return {};
  const Status admitted = control->AdmitRequest(*identity_);
  if (!admitted) return Refuse(Code::kOverloaded, "{}", Describe(admitted.error()));
  return {};
}

CqlStatus Session::CheckLogin() const {
  node::AccessControl* const control = engine_.host().access;
  if (control == nullptr || !control->on() || trusted_) return {};
  if (identity_ && control->RightsOf(*identity_) != nullptr &&
      control->RedisRulesOf(*identity_).empty()) {
    return {};
  }
  return Refuse(Code::kUnauthorized, "You have not logged in, or must log in again");
}

Task<CqlResult<PreparedPtr>> Session::Prepare(std::string text, std::optional<std::string> keyspace,
                                              RequestMemory* memory) {
  COT_CO_TRY(CheckLogin());
  if (text.size() > kPreparedTextBytesMax)
    co_return Invalid("A prepared statement may have at most 1 MiB");
  const std::string in = keyspace.value_or(keyspace_);
  const std::size_t plan_bytes = PlanBytesOf(text);
  CqlStatus reserved = memory->Take(plan_bytes);
  if (!reserved && reserved.error().lacks_memory) {
    reserved = co_await memory->AwaitRetry(memory->used(), engine_.Deadline());
  }
  COT_CO_TRY(std::move(reserved));
  // Clients cache the column metadata, so it must come from the newest schema.
  co_await engine_.RefreshSchema();
  COT_CO_ASSIGN(std::shared_ptr<Prepared> prepared,
                PrepareStatement(*engine_.catalog(), in, std::move(text)));
  Identify(*prepared);
  engine_.KeepPrepared(prepared);
  if (engine_.host().share_prepared) engine_.host().share_prepared(in, prepared->text);
  co_return prepared;
}

CqlStatus Session::Resolve(Statement& statement, std::string_view keyspace) {
  const std::shared_ptr<const Catalog> catalog = engine_.catalog();
  if (!statement.is_prepared) {
    COT_ASSIGN(statement.prepared, PrepareStatement(*catalog, keyspace, statement.text));
    return CheckValues(statement);
  }
  PreparedPtr& known = statement.prepared = engine_.FindPrepared(statement.text);
  if (known != nullptr && !known->IsCurrent(*catalog)) {
    const auto again = PrepareStatement(*catalog, known->keyspace, known->text);
    if (again) Identify(**again);
    // If its markers or columns have changed, the client must learn the new ones.
    const bool same = again && (*again)->variables == known->variables &&
                      (*again)->columns_id == known->columns_id;
    known = same ? *again : nullptr;
    if (same) engine_.KeepPrepared(known);
  }
  if (known != nullptr) return CheckValues(statement);
  return std::unexpected(CqlError{.code = Code::kUnprepared,
                                  .message = fmt::format("Prepared query with ID {} not found",
                                                         Hex(statement.text.substr(0, 64))),
                                  .subject = statement.text});
}

Task<CqlResult<Response>> Session::RunOther(Call call, PreparedPtr prepared) {
  call.keyspace = prepared->keyspace;
  if (const auto* const use = std::get_if<ast::Use>(&prepared->plan)) {
    COT_CO_TRY(engine_.catalog()->Get(use->keyspace));
    keyspace_ = use->keyspace;
    co_return Response{.kind = Response::Kind::kSetKeyspace, .change = {.keyspace = keyspace_}};
  }
  if (const auto* const definition = std::get_if<ast::Definition>(&prepared->plan)) {
    co_return co_await RunDefinition(&call, definition);
  }
  if (const auto* const access = std::get_if<ast::Access>(&prepared->plan))
    co_return co_await RunAccess(&call, access);
  co_await engine_.RefreshSchema();
  co_return RunDescribe(call, std::get<ast::Describe>(prepared->plan));
}

Task<CqlResult<Response>> Session::Attempt(const Call* call, Request* request) {
  COT_CO_TRY(ReserveStatements(*request));
  for (Statement& statement : request->statements) COT_CO_TRY(Resolve(statement, call->keyspace));
  call->Note("Bound {} statements to the schema", request->statements.size());
  if (!request->batch) {
    const Statement& statement = request->statements.front();
    const auto& plan = statement.prepared->plan;
    if (const auto* const select = std::get_if<SelectPlan>(&plan))
      co_return co_await RunSelect(call, select, &statement.bindings);
    if (statement.prepared->verb() == "other")
      co_return co_await RunOther(*call, statement.prepared);
  }
  COT_CO_ASSIGN(const WriteBatch batch, BatchOf(*call, *request));
  co_return co_await RunWrites(call, &batch);
}

Task<CqlResult<Response>> Session::Run(Request* request) {
  const std::string keyspace = request->options.keyspace.value_or(keyspace_);
  const Call call{engine_,          identity_, client_,
                  request->options, keyspace,  engine_.tables().NextTimestamp(),
                  trusted_};
  COT_CO_TRY(CheckLogin());
  RequestMemory* const memory = request->options.memory;
  const std::size_t used = memory == nullptr ? 0 : memory->used();
  const Instant deadline = engine_.Deadline();
  for (int attempt = 1;;) {
    const std::shared_ptr<const Catalog> catalog = engine_.catalog();
    CqlResult<Response> response = co_await Attempt(&call, request);
    if (!response && response.error().lacks_memory && engine_.world().Now() < deadline) {
      for (Statement& statement : request->statements) statement.prepared = nullptr;
      COT_CO_TRY(co_await memory->AwaitRetry(used, deadline));
      continue;
    }
    if (response || !response.error().stale_schema || attempt++ == kAttemptsMax) co_return response;
    if (memory != nullptr) memory->Rewind(used);
    if (engine_.catalog() == catalog) co_await engine_.RefreshSchema();
    if (engine_.catalog() == catalog) co_return response;
  }
}

}  // namespace coterie::cql
