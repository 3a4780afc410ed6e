#include "node/control/map_store.h"

#include <utility>

#include "storage/engine_incremental.h"

namespace coterie::node {

runtime::Task<Result<std::unique_ptr<MapStore>>> MapStore::Open(runtime::World* world,
                                                                std::string dir,
                                                                std::uint32_t version) {
  std::unique_ptr<MapStore> store(new MapStore());
  const storage::EngineFactory engines = storage::IncrementalEngineFactory(
      [records = &store->records_] { return records->stores_deltas(); });
  COT_CO_ASSIGN(store->engine_, co_await engines(*world, std::move(dir)));
  COT_CO_TRY(store->records_.Load(*store->engine_, version));
  store->durable_ = std::make_shared<const ControlData>(store->records_.data());
  // The previous process may have ended between a rename and the sync of the directory.
  COT_CO_TRY(co_await store->engine_->Flush());
  co_return std::move(store);
}

runtime::Task<Status> MapStore::Save(std::shared_ptr<const ControlData> next) {
  if (next->map.version > records_.data().map.version) {
    storage::Batch batch;
    records_.Write(*next, batch);
    COT_CO_TRY(engine_->Write(std::move(batch)));
  }
  COT_CO_TRY(co_await engine_->Flush());
  if (next->map.version > durable_->map.version) durable_ = std::move(next);
  co_return Ok();
}

}  // namespace coterie::node
