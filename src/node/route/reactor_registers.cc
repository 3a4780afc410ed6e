#include "node/route/reactor_registers.h"

#include <memory>

#include "node/route/shard_client.h"
#include "runtime/lane.h"

namespace coterie::node {

using runtime::Task;

namespace {

using MaybeValue = std::optional<Registers::Value>;

struct SwapResult {
  bool matched = false;
  MaybeValue value;
};

Task<Result<SwapResult>> CompareAndSwap(Registers* registers, std::string key, MaybeValue expected,
                                        Registers::Change change, Instant deadline) {
  const auto matched = std::make_shared<bool>(false);
  Registers::Decide swap = [matched, old = std::move(expected),
                            next = std::move(change)](const MaybeValue& current) {
    *matched = current == old;
    return *matched ? next : Registers::Change();
  };
  COT_CO_ASSIGN(MaybeValue value,
                co_await registers->Update(std::move(key), std::move(swap), deadline));
  co_return SwapResult{*matched, std::move(value)};
}

}  // namespace

template <class T, class Work>
Task<Result<T>> ReactorRegisters::RunAtOwner(Work work) const {
  const Reactor& here = locator_.reactor(locator_.index());
  const placement::ClusterMapPtr map = here.control->map();
  const placement::Keyspace* const keyspace = map->Find(keyspace_);
  if (keyspace == nullptr) return runtime::Ready<T>(Fail(ErrorCode::kNoKeyspace, keyspace_));
  return locator_.Ask<T>(locator_.ReactorOf(keyspace->shards.front().id), Instant::max(),
                         [name = keyspace_, work = std::move(work)](const Reactor& owner) {
                           Registers* const registers = owner.shards->directory().registers(name);
                           if (registers == nullptr)
                             return runtime::Ready<T>(Fail(ErrorCode::kNotReplica, name));
                           return work(*registers);
                         });
}

Task<Result<MaybeValue>> ReactorRegisters::Read(std::string key, Instant deadline) {
  return RunAtOwner<MaybeValue>(
      [key = std::move(key), deadline](Registers& there) { return there.Read(key, deadline); });
}

Task<Result<MaybeValue>> ReactorRegisters::Update(std::string key, Decide decide,
                                                  Instant deadline) {
  runtime::World& world = locator_.reactor(locator_.index()).lane->world();
  COT_CO_ASSIGN(MaybeValue expected, co_await Read(key, deadline));
  do {
    Change change = decide(expected);
    if (!change.write) co_return expected;
    auto swap = [key, expected, next = std::move(change), deadline](Registers& there) {
      return CompareAndSwap(&there, key, expected, next, deadline);
    };
    COT_CO_ASSIGN(SwapResult result, co_await RunAtOwner<SwapResult>(std::move(swap)));
    if (result.matched) co_return std::move(result.value);
    expected = std::move(result.value);
  } while (world.Now() < deadline);
  co_return Fail(ErrorCode::kContended, "other writers of the key were faster");
}

Task<Result<std::vector<std::string>>> ReactorRegisters::Keys(std::string after, std::size_t max,
                                                              Instant deadline) {
  return RunAtOwner<std::vector<std::string>>(
      [after = std::move(after), max, deadline](Registers& there) {
        return there.Keys(after, max, deadline);
      });
}

Task<Result<Registers::SalvagedPage>> ReactorRegisters::Salvage(ShardId shard,
                                                                std::optional<std::string> after,
                                                                Instant deadline) {
  return RunAtOwner<SalvagedPage>([shard, after = std::move(after), deadline](Registers& there) {
    return there.Salvage(shard, after, deadline);
  });
}

}  // namespace coterie::node
