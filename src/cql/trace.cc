#include "cql/trace.h"

#include <utility>

#include "base/utf8.h"
#include "cql/session.h"
#include "cql/topology.h"

namespace coterie::cql {
namespace {

constexpr std::size_t kTraceEventsMax = 200;
constexpr std::size_t kTracedTextBytesMax = 4096;
constexpr char kTraceKeyspace[] =
    "CREATE KEYSPACE IF NOT EXISTS system_traces WITH replication = {'class': 'SimpleStrategy', "
    "'replication_factor': 2}";
constexpr char kTraceEvents[] =
    "CREATE TABLE IF NOT EXISTS system_traces.events (session_id uuid, event_id timeuuid, activity "
    "text, source inet, source_elapsed int, source_port int, thread text, PRIMARY KEY (session_id, "
    "event_id)) WITH default_time_to_live = 86400 AND gc_grace_seconds = 0";
constexpr char kTraceSessions[] =
    "CREATE TABLE IF NOT EXISTS system_traces.sessions (session_id uuid PRIMARY KEY, client inet, "
    "command text, coordinator inet, coordinator_port int, duration int, parameters map<text, "
    "text>, request text, started_at timestamp) WITH default_time_to_live = 86400 AND "
    "gc_grace_seconds = 0";

std::string OwnAddressTerm(const node::Directory& directory) {
  for (const Peer& peer : PeersOf(*directory.map())) {
    if (peer.id == directory.self() && peer.native)
      return fmt::format("blobAsInet(0x{})", Hex(peer.native->address));
  }
  return "null";
}

runtime::Task<CqlResult<Response>> RunTrusted(Engine* engine, std::string text, Consistency level) {
  Session session(*engine, "");
  session.Trust();
  Request request{.statements = {{.text = std::move(text)}}, .options = {.consistency = level}};
  co_return co_await session.Run(&request);
}

}  // namespace

Trace::Trace(Engine& engine)
    : engine_(engine),
      id_(engine.new_uuid()(true)),
      began_(engine.world().BootNow()),
      source_(OwnAddressTerm(engine.tables().directory())) {}

std::int64_t Trace::ElapsedUs() const {
  return std::min<std::int64_t>((engine_.world().BootNow() - began_) / 1us, INT32_MAX);
}

void Trace::Note(std::string activity) {
  if (inserts_.size() == kTraceEventsMax) return;
  if (inserts_.size() + 1 == kTraceEventsMax) activity = "Further steps are not recorded";
  const node::ShardLocator* const locator = engine_.tables().directory().locator();
  inserts_.push_back(fmt::format(
      "INSERT INTO system_traces.events (session_id, event_id, activity, source, source_elapsed, "
      "thread) VALUES (blobAsUuid(0x{}), blobAsTimeuuid(0x{}), {}, {}, {}, 'reactor-{}');",
      Hex(id_), Hex(engine_.new_uuid()(true)), QuoteText(activity), source_, ElapsedUs(),
      locator == nullptr ? 0 : locator->index()));
}

runtime::Task<CqlStatus> Trace::Store(std::string client, std::string statement) {
  const std::string batch = fmt::format(
      "BEGIN UNLOGGED BATCH {0} INSERT INTO system_traces.sessions (session_id, client, command, "
      "coordinator, duration, parameters, request, started_at) VALUES (blobAsUuid(0x{1}), {2}, "
      "'QUERY', {3}, {4}, {{'query': {5}}}, 'Execute CQL3 query', "
      "toTimestamp(blobAsTimeuuid(0x{1}))); APPLY BATCH",
      fmt::join(inserts_, " "), Hex(id_), QuoteText(client), source_, ElapsedUs(),
      QuoteText(utf8::Repaired(statement, kTracedTextBytesMax)));
  const KeyspacePtr keyspace = engine_.catalog()->Find("system_traces");
  if (keyspace == nullptr || !keyspace->tables.contains("sessions")) {
    for (const char* const text : {kTraceKeyspace, kTraceEvents, kTraceSessions})
      COT_CO_TRY(co_await RunTrusted(&engine_, text, Consistency::kOne));
  }
  // Drivers read it at once, from any one replica.
  if (const auto stored = co_await RunTrusted(&engine_, batch, Consistency::kAll))
    co_return CqlStatus();
  COT_CO_TRY(co_await RunTrusted(&engine_, batch, Consistency::kOne));
  co_return CqlStatus();
}

}  // namespace coterie::cql
