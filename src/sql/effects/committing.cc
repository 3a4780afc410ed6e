#include "sql/effects/committing.h"

#include <utility>

#include "base/feature.h"
#include "service/relay/effect_buffer.h"
#include "service/relay/relay_client.h"
#include "sql/state/cluster_services.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

namespace {
constexpr Duration kAwaitDeliveryTimeout = 10s;
}  // namespace

runtime::Task<void> AwaitEffects(SessionState* session,
                                 std::shared_ptr<const relay::EffectBuffer> effects) {
  if (effects->commit_key().empty()) co_return;
  const Database& database = session->database;
  const Result<bool> delivered = co_await database.host.services->relay->AwaitDelivery(
      database.keyspace(), effects->commit_key(), effects->destinations(),
      database.world().Now() + kAwaitDeliveryTimeout);
  if (delivered && *delivered) co_return;
  SqlError warning{.state = "01000"};
  if (delivered) {
    warning.message =
        "the transaction is committed, but a destination may have refused its effects";
    warning.hint = "coterie.undelivered() lists what was refused.";
  } else {
    warning.message = "the transaction is committed, but its effects are not yet delivered";
    warning.hint = "They are delivered later. \"coterie jobs\" shows the backlog.";
  }
  session->Notice("WARNING", std::move(warning));
}

void NotePreparedCommit(Database& database) {
  const ClusterServices* const services = database.host.services;
  if (services == nullptr || services->relay == nullptr || database.keyspace().empty()) return;
  services->relay->NoteCommit(database.keyspace(), 0);
}

}  // namespace coterie::sql
