#include "node/shards/lost_state.h"

#include <gtest/gtest.h>
#include <stdlib.h>

#include "backup/files.h"
#include "client/admin_session.h"
#include "client/keyspace_view.h"
#include "coterie/command.pb.h"
#include "model/kv/store.h"
#include "node/host/config.h"
#include "placement/cluster_map.h"
#include "runtime/real/real_world.h"
#include "storage/engine.h"

namespace coterie::cli {
namespace {

// Claim: what a node keeps of a group that is lost is a whole backup, as `coterie backup` reads it.
TEST(LostStateTest, IsABackup) {
  std::string dir = "/tmp/coterie-lost-XXXXXX";
  ASSERT_NE(mkdtemp(dir.data()), nullptr);
  const auto session = AdminSession::Open();
  ASSERT_TRUE(session);
  runtime::RealWorld& world = (*session)->world();
  BackupPlaces places(world);
  const auto engine = BlockOn(world, storage::MemoryEngineFactory()(world, dir));
  ASSERT_TRUE(engine);
  kv::Store store(world.executor(), {});
  ASSERT_TRUE(store.Load(**engine));
  constexpr int kKeys = 3000;
  for (int i = 0; i < kKeys; ++i) {
    kv::Command put;
    put.mutable_put()->set_key("key" + std::to_string(i));
    put.mutable_put()->set_value(std::string(400, 'v'));
    const std::string bytes = put.SerializeAsString();
    const model::StateMachine::Command command{LogIndex(i + 1), Term(1), bytes};
    ASSERT_TRUE(store.Apply(std::span(&command, 1), LogIndex(i + 1), Term(1)));
  }
  placement::Keyspace keyspace;
  keyspace.promise = {.name = "ledger", .replicas = 3, .redis_database = 7};
  node::NodeConfig config;
  config.data_dir = dir;
  for (int again = 0; again < 2; ++again) {
    const Status kept = BlockOn(
        world, node::KeepAsBackup(&world, &config, &store, &keyspace, /*authentication=*/true));
    ASSERT_TRUE(kept) << kept.error().message;
  }
  const std::string at = dir + "/lost/ledger";
  const Result<BackupManifest> manifest = ReadManifest(places, at);
  ASSERT_TRUE(manifest) << manifest.error().message;
  EXPECT_TRUE(manifest->complete);
  EXPECT_TRUE(manifest->authentication);
  const BackedUpKeyspace* const found = manifest->Find("ledger");
  ASSERT_NE(found, nullptr);
  EXPECT_EQ(found->digest().records, kKeys);
  EXPECT_EQ(found->parts.front().revision, kKeys + 1);
  OpenBackup backup(places, at, {}, *manifest);
  EXPECT_TRUE(DamageOf(backup, "ledger", found->parts.front())->empty());
  const Result<keyspace::Promise> promise = PromiseFromJson(found->declared);
  ASSERT_TRUE(promise) << promise.error().message;
  EXPECT_EQ(promise->redis_database, 7U);
  (void)BlockOn(world, world.disk().Remove(dir));
}

}  // namespace
}  // namespace coterie::cli
