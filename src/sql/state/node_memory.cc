#include "sql/state/node_memory.h"

#include <algorithm>
#include <optional>
#include <tuple>

#include "runtime/scope.h"
#include "runtime/sync.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

using runtime::MemoryConsumer;
using runtime::Task;

namespace {

constexpr Duration kMemoryTimeout = 30s;
constexpr Duration kMemoryCancelCheckInterval = 100ms;
constexpr std::size_t kWaitingSessionBytesMax = 512U << 10;

Task<void> AdmitAndNotify(runtime::Reservation* memory, std::size_t more, Instant deadline,
                          std::optional<Status>* result, runtime::Notification* done) {
  *result = co_await memory->Admit(more, deadline);
  done->NotifyAll();
}

std::size_t KeptStatementBytesMax(const runtime::MemoryPool& pool) {
  return std::max<std::size_t>(pool.limit() / 2, 128U << 20);
}

bool ChargeStatementBelow(runtime::World& world, const Prepared& statement, std::size_t limit) {
  if (statement.charge.bytes() > 0) return true;
  if (world.memory().pool()->charged(MemoryConsumer::kCatalogs) >= limit) return false;
  statement.charge =
      world.memory().Charge(MemoryConsumer::kCatalogs, EstimatePlanBytes(statement.text));
  return true;
}

bool ContinuesSqlWord(char c) {
  const auto byte = static_cast<unsigned char>(c);
  return byte >= 0x80 || c == '_' || (c >= '0' && c <= '9') ||
         ((byte | 0x20) >= 'a' && (byte | 0x20) <= 'z');
}

/// The length of the quoted text or comment that `text` begins with, or 1.
std::size_t OpaqueLength(std::string_view text) {
  std::string_view closing;
  std::size_t opening = 2;
  if (text[0] == '\'' || text[0] == '"') {
    opening = 1;
    closing = text.substr(0, 1);
  } else if (text.starts_with("--")) {
    closing = "\n";
  } else if (text.starts_with("/*")) {
    closing = "*/";
  } else if (text[0] == '$') {
    opening = 1;
    while (opening < text.size() && ContinuesSqlWord(text[opening])) ++opening;
    if (!text.substr(opening).starts_with('$')) return 1;
    closing = text.substr(0, ++opening);
  } else {
    return 1;
  }
  const std::size_t end = text.find(closing, opening);
  return end == std::string_view::npos ? 1 : end + closing.size();
}

}  // namespace

SqlError OutOfNodeMemory(const runtime::Reservation& refused) {
  return ErrorOf(refused.Refuse().error());
}

bool MayWaitForMemory(const SessionState& session, std::size_t own) {
  return session.memory.bytes() <= own + kWaitingSessionBytesMax;
}

Task<SqlStatus> AwaitMemory(SessionState* session, runtime::Reservation* memory, std::size_t more) {
  if (!MayWaitForMemory(*session)) {
    if (memory->TryGrow(more)) co_return SqlStatus();
    co_return std::unexpected(OutOfNodeMemory(*memory));
  }
  if (memory->TryAdmit(more)) co_return SqlStatus();
  // The wait is a task of its own, so that it keeps its place while this looks for a cancellation.
  runtime::World& world = session->database.world();
  const WaitScope shown(session->activity, {.event = WaitEvent::kMemory});
  std::optional<Status> result;
  runtime::Notification done(world.executor());
  runtime::Scope waiting;
  waiting.Spawn(AdmitAndNotify(memory, more, world.Now() + kMemoryTimeout, &result, &done));
  while (!result) {
    std::ignore = co_await done.WaitUntil(world.Now() + kMemoryCancelCheckInterval);
    COT_CO_TRY(session->CheckRunning());
  }
  if (!*result) co_return std::unexpected(ErrorOf(result->error()));
  co_return SqlStatus();
}

std::size_t EstimatePlanBytes(std::string_view text) {
  constexpr std::size_t kStatementBytes = 2048;
  constexpr std::size_t kTokenBytes = 320;
  constexpr std::size_t kTextCopies = 3;
  std::size_t tokens = 0;
  for (std::size_t at = 0; at < text.size();) {
    const char c = text[at];
    if (c > ' ' ? c != ',' && c != ')' : ContinuesSqlWord(c)) ++tokens;
    if (!ContinuesSqlWord(c)) at += OpaqueLength(text.substr(at));
    while (ContinuesSqlWord(c) && at < text.size() && ContinuesSqlWord(text[at])) ++at;
  }
  return kStatementBytes + (kTextCopies * text.size()) + (kTokenBytes * tokens);
}

SqlStatus ChargePrepared(runtime::World& world, const Prepared& statement, std::size_t kept) {
  // What other clients keep must not stop one that prepares a few ordinary statements.
  constexpr std::size_t kGuaranteedStatements = 256;
  constexpr std::size_t kOrdinaryTextBytes = 4096;
  const bool guaranteed =
      kept < kGuaranteedStatements && statement.text.size() <= kOrdinaryTextBytes;
  const std::size_t limit = guaranteed ? SIZE_MAX : KeptStatementBytesMax(*world.memory().pool());
  if (ChargeStatementBelow(world, statement, limit)) return {};
  SqlError error = OutOfNodeMemory(runtime::Reservation(world, MemoryConsumer::kCatalogs));
  error.hint = "Close prepared statements that are not needed.";
  return std::unexpected(std::move(error));
}

bool TryChargeCached(runtime::World& world, const Prepared& statement) {
  return ChargeStatementBelow(world, statement, KeptStatementBytesMax(*world.memory().pool()) / 2);
}

}  // namespace coterie::sql
