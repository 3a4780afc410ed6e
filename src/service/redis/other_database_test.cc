// COPY and MOVE between two keyspaces.
#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>

#include "service/redis/testing/fixture.h"

namespace coterie::redis {
namespace {

class OtherDatabase : public OrderedTest {
 protected:
  OtherDatabase() {
    auto made = std::make_shared<placement::ClusterMap>(*map);
    made->keyspaces["main"].promise.redis_database = 1;
    made->keyspaces["other"].promise.name = "other";
    made->keyspaces["other"].promise.redis_database = 2;
    made->keyspaces["slots"].promise.redis_database = 3;
    both_ = made;
    for (Client* client : {here_.get(), there_.get()}) client->context.map = both_;
    here_->context.keyspace = both_->Find("main");
    there_->context.keyspace = both_->Find("other");
  }
  std::string At(Client& client, std::string_view line) {
    BeginOn(commands_, client, Split(line));
    world.executor().Settle();
    return client.reply ? ReplyText::Of(*client.reply) : std::string("(none)");
  }
  std::string Here(std::string_view line) { return At(*here_, line); }
  std::string There(std::string_view line) { return At(*there_, line); }

  FakeNode second{world};
  placement::ClusterMapPtr both_;
  OrderedCommands commands_{world,
                            {[this](std::string_view name) -> node::KvKeyspace* {
                               return name == "other" ? &second : &node;
                             },
                             {},
                             {}}};
  std::unique_ptr<Client> here_ = Connect(), there_ = Connect();
};

TEST_F(OtherDatabase, KeysMoveWhole) {
  Here("RPUSH l a b c");
  Here("PEXPIREAT l 4000000000000");
  EXPECT_EQ(Here("MOVE l 2"), "1");
  EXPECT_EQ(Here("EXISTS l"), "0");
  EXPECT_EQ(There("LRANGE l 0 -1"), R"(["a" "b" "c"])");
  EXPECT_EQ(There("PEXPIRETIME l"), "4000000000000");
  EXPECT_EQ(Here("MOVE l 2"), "0");
  Here("SET l other");
  EXPECT_EQ(Here("MOVE l 2"), "0") << "it is there already";
  EXPECT_EQ(Here("GET l"), "\"other\"");
  EXPECT_EQ(There("MOVE l 2"), "-ERR source and destination objects are the same");
  EXPECT_EQ(Here("MOVE l 9"), "-ERR DB index is out of range");
  EXPECT_EQ(Here("MOVE l 3").substr(0, 37), "-ERR database 3 is a paxos keyspace: ");
}

TEST_F(OtherDatabase, KeysAreCopied) {
  Here("HSET h f v");
  EXPECT_EQ(Here("COPY h copy DB 2"), "1");
  EXPECT_EQ(Here("COPY h copy DB 2"), "0");
  Here("HSET h f w");
  EXPECT_EQ(Here("COPY h copy DB 2 REPLACE"), "1");
  EXPECT_EQ(There("HGETALL copy"), R"(["f" "w"])");
  EXPECT_EQ(Here("EXISTS h copy"), "1");
  EXPECT_EQ(Here("COPY none copy DB 2"), "0");
  EXPECT_EQ(Here("MULTI"), "OK");
  EXPECT_EQ(Here("MOVE h 2"), "QUEUED");
  EXPECT_EQ(Here("EXEC").substr(0, 14), "[-ERR MOVE is ");
}

TEST_F(OtherDatabase, WritersOfTheKeyWaitForTheMove) {
  Here("SADD k old");
  second.hold_proposals = true;
  Here("MOVE k 2");
  const auto writer = Connect();
  EXPECT_EQ(At(*writer, "SADD unrelated new"), "1");
  EXPECT_EQ(At(*writer, "SMOVE unrelated k new"), "(none)");
  second.Release();
  world.executor().Settle();
  EXPECT_EQ(here_->reply.value_or(""), ":1\r\n");
  EXPECT_EQ(writer->reply.value_or(""), ":1\r\n");
  EXPECT_EQ(There("SMEMBERS k"), R"(["old"])");
  EXPECT_EQ(Here("SMEMBERS k"), R"(["new"])");
}

TEST_F(OtherDatabase, OppositeMovesDoNotWaitForEachOther) {
  Here("SET k 1");
  There("SET k 2");
  BeginOn(commands_, *here_, {"MOVE", "k", "2"});
  EXPECT_EQ(There("MOVE k 1"), "0");
  EXPECT_EQ(here_->reply.value_or(""), ":0\r\n");
  EXPECT_EQ(Here("INCR k"), "2");
  EXPECT_EQ(There("INCR k"), "3");
}

TEST_F(OtherDatabase, ACopyThatAClientHasSeenStays) {
  Here("SET k old");
  node.hold_proposals = true;
  Here("MOVE k 2");
  EXPECT_EQ(There("SETNX k other"), "0");
  PutAsEtcd("k", "new");
  node.Release();
  world.executor().Settle();
  EXPECT_TRUE(here_->reply.value_or("").contains("outcome unknown")) << here_->reply.value_or("");
  EXPECT_EQ(There("GET k"), "\"old\"");
  EXPECT_EQ(Here("GETDEL k"), "\"new\"");
}

TEST_F(OtherDatabase, Resp3ClientsGetTheSameReplies) {
  here_->context.protocol = 3;
  EXPECT_EQ(Here("MOVE none 2"), "0");
  Here("SET k old");
  second.hold_proposals = true;
  Here("MOVE k 2");
  PutAsEtcd("k", "new");
  second.Release();
  world.executor().Settle();
  EXPECT_TRUE(here_->reply.value_or("").contains("outcome unknown")) << here_->reply.value_or("");
  EXPECT_EQ(There("GET k"), "\"old\"");
}

TEST_F(OtherDatabase, WritesInBothDatabasesStayAndFailTheMove) {
  Here("SET k old");
  node.hold_proposals = true;
  Here("MOVE k 2");
  EXPECT_EQ(There("PEXPIREAT k 4000000000000"), "1");
  PutAsEtcd("k", "new");
  node.Release();
  world.executor().Settle();
  EXPECT_TRUE(here_->reply.value_or("").contains("outcome unknown")) << here_->reply.value_or("");
  EXPECT_EQ(Here("GET k"), "\"new\"");
  EXPECT_EQ(There("PEXPIRETIME k"), "4000000000000");
}

TEST_F(OtherDatabase, AWriteOfTheSameValueIsNotTakenBack) {
  Here("SET k old");
  node.hold_proposals = true;
  Here("MOVE k 2");
  EXPECT_EQ(There("SET k old"), "OK");
  PutAsEtcd("k", "new");
  node.Release();
  world.executor().Settle();
  EXPECT_TRUE(here_->reply.value_or("").contains("outcome unknown")) << here_->reply.value_or("");
  EXPECT_EQ(Here("GET k"), "\"new\"");
  EXPECT_EQ(There("GET k"), "\"old\"");
}

TEST_F(OtherDatabase, AWriteDirectlyAfterTheCopyIsNotTakenBack) {
  Here("SET k old");
  second.hold_proposals = true;
  Here("MOVE k 2");
  OrderedCommands other_node(world, {[this](std::string_view) { return &second; }, {}, {}});
  BeginOn(other_node, *there_, {"SET", "k", "old"});
  world.executor().Settle();
  PutAsEtcd("k", "new");
  second.Release();
  world.executor().Settle();
  EXPECT_EQ(there_->reply.value_or(""), "+OK\r\n");
  EXPECT_TRUE(here_->reply.value_or("").contains("outcome unknown")) << here_->reply.value_or("");
  EXPECT_EQ(Here("GET k"), "\"new\"");
  EXPECT_EQ(There("GET k"), "\"old\"");
}

TEST_F(OtherDatabase, AKeyConsumedInBothDatabasesFailsTheMove) {
  Here("SET k token");
  node.hold_proposals = true;
  Here("MOVE k 2");
  EXPECT_EQ(There("GETDEL k"), "\"token\"");
  node.hold_proposals = false;  // the removal by MOVE still waits
  EXPECT_EQ(Do("GETDEL k"), "\"token\"");
  node.Release();
  world.executor().Settle();
  EXPECT_TRUE(here_->reply.value_or("").contains("outcome unknown")) << here_->reply.value_or("");
}

}  // namespace
}  // namespace coterie::redis
