#include <gtest/gtest.h>

#include <set>

#include "door/etcd/door_fixture.h"

namespace coterie::door::etcd {
namespace {

using net::GrpcCode;

class MaintenanceDoor : public DoorTest {
 protected:
  using DoorTest::DoorTest;
  template <class Response, class Request>
  auto Ask(std::string method, const Request& request) {
    return Call<Response>("/etcdserverpb.Maintenance/" + method, request);
  }
  net::HttpResponse Page(std::string path, std::string query = "", std::string method = "GET") {
    std::optional<net::HttpResponse> page;
    runtime::Scope scope;
    scope.Spawn(Fetch(door.pages(), {method, std::move(path), std::move(query), {}, ""}, &page));
    world.executor().Settle();
    EXPECT_TRUE(page.has_value());
    return page ? std::move(*page) : net::HttpResponse();
  }
  static runtime::Task<void> Fetch(net::HttpHandler handler, net::HttpRequest request,
                                   std::optional<net::HttpResponse>* into) {
    into->emplace(co_await handler(std::move(request)));
  }
};

TEST_F(MaintenanceDoor, Status) {
  Put("a", "1");
  auto status = Ask<etcdserverpb::StatusResponse>("Status", etcdserverpb::StatusRequest());
  ASSERT_TRUE(status);
  EXPECT_EQ(status->version(), "3.6.0");
  EXPECT_EQ(status->leader(), 1u);
  EXPECT_EQ(status->raftterm(), 3u);
  EXPECT_EQ(status->raftindex(), 1u);
  EXPECT_EQ(status->raftappliedindex(), 1u);
  EXPECT_EQ(status->header().revision(), 2);
  EXPECT_GT(status->dbsize(), 0);
  EXPECT_FALSE(status->islearner());
  EXPECT_EQ(status->errors_size(), 0);
  EXPECT_EQ(status->storageversion(), "3.6.0");
  EXPECT_TRUE(status->has_downgradeinfo());

  node.mutable_status().leader = NodeId(0);
  node.mutable_status().learner = true;
  status = Ask<etcdserverpb::StatusResponse>("Status", etcdserverpb::StatusRequest());
  ASSERT_TRUE(status) << "a learner without a leader says so";
  EXPECT_TRUE(status->islearner());
  ASSERT_EQ(status->errors_size(), 1);
  EXPECT_EQ(status->errors(0), "etcdserver: no leader");
}

// Claim: a node that cannot know whether it still belongs to the cluster says so wherever a client
// or a load balancer looks, but is not restarted for it.
TEST_F(MaintenanceDoor, CriticalConditionsShowInStatusAndHealth) {
  world.Raise(ConditionKind::kNoControl, "", "for 40 s");
  const auto status = Ask<etcdserverpb::StatusResponse>("Status", etcdserverpb::StatusRequest());
  ASSERT_TRUE(status);
  ASSERT_EQ(status->errors_size(), 1);
  EXPECT_TRUE(status->errors(0).starts_with("no_control: ")) << status->errors(0);
  EXPECT_EQ(Page("/health").status, 503);
  EXPECT_NE(Page("/health").body.find("no_control"), std::string::npos);
  EXPECT_NE(Page("/readyz").body.find("[-]node_conditions failed: no_control"), std::string::npos);
  EXPECT_EQ(Page("/livez").status, 200);

  // Whoever is refused for want of a leader is told, too; not who asked for what cannot be.
  node.propose_error = node.barrier_error = Error{ErrorCode::kNoLeader, Outcome::kNotApplied, ""};
  etcdserverpb::RangeRequest read;
  read.set_key("a");
  const auto refusal = [&] {
    const auto response = Call<etcdserverpb::RangeResponse>("/etcdserverpb.KV/Range", read);
    return response ? net::GrpcStatus() : response.error();
  };
  EXPECT_EQ(refusal().code, GrpcCode::kUnavailable);
  EXPECT_TRUE(refusal().message.starts_with("etcdserver: no leader (no_control: This node"))
      << refusal().message;
  read.set_key("");
  EXPECT_EQ(refusal().message, "etcdserver: key is not provided");
  read.set_key("a");
  world.Clear(ConditionKind::kNoControl);
  EXPECT_EQ(refusal().message, "etcdserver: no leader");
  node.propose_error = node.barrier_error = std::nullopt;
  EXPECT_EQ(Page("/health").status, 200);
  EXPECT_EQ(Page("/readyz").status, 200);
}

// Claim: the hash depends on the history up to the revision asked for, and on nothing else.
TEST_F(MaintenanceDoor, Hashes) {
  Put("a", "1");
  const auto hash = [&](std::int64_t revision) {
    etcdserverpb::HashKVRequest request;
    request.set_revision(revision);
    return Ask<etcdserverpb::HashKVResponse>("HashKV", request);
  };
  const auto before = hash(0);
  ASSERT_TRUE(before);
  EXPECT_EQ(before->hash_revision(), 2);
  Put("a", "2");
  EXPECT_NE(hash(0)->hash(), before->hash());
  EXPECT_EQ(hash(2)->hash(), before->hash());
  EXPECT_EQ(Ask<etcdserverpb::HashResponse>("Hash", etcdserverpb::HashRequest())->hash(),
            hash(3)->hash());
  const auto future = hash(100);
  ASSERT_FALSE(future);
  EXPECT_EQ(future.error().code, GrpcCode::kOutOfRange);
  EXPECT_EQ(future.error().message, "etcdserver: mvcc: required revision is a future revision");
}

TEST_F(MaintenanceDoor, HashOfAnEmptyStore) {
  const auto kv = Ask<etcdserverpb::HashKVResponse>("HashKV", etcdserverpb::HashKVRequest());
  ASSERT_TRUE(kv);
  EXPECT_NE(kv->hash(), 0u);
  EXPECT_EQ(Ask<etcdserverpb::HashResponse>("Hash", etcdserverpb::HashRequest())->hash(),
            kv->hash());
}

// Claim: these two have no header in etcd either.
TEST_F(MaintenanceDoor, DefragmentAndMovingToTheLeaderSucceed) {
  EXPECT_EQ(CallBytes("/etcdserverpb.Maintenance/Defragment", ""), "");
  EXPECT_EQ(node.reclaimed, 1);
  etcdserverpb::MoveLeaderRequest request;
  request.set_targetid(1);
  EXPECT_EQ(CallBytes("/etcdserverpb.Maintenance/MoveLeader", request.SerializeAsString()), "");
  EXPECT_FALSE(node.transferred_to.has_value());
}

// Claim: authentication is off, which clients with a configured user ask first.
TEST_F(MaintenanceDoor, AuthenticationIsOff) {
  const auto call = [&](const std::string& method) {
    return CallBytes("/etcdserverpb.Auth/" + method, "");
  };
  for (const char* method : {"AuthDisable", "UserList", "RoleList"}) {
    const auto reply = call(method);
    ASSERT_TRUE(reply.has_value()) << method;
    etcdserverpb::AuthDisableResponse response;
    ASSERT_TRUE(response.ParseFromString(*reply));
    EXPECT_EQ(response.header().revision(), 1);
  }
  etcdserverpb::AuthStatusResponse status;
  ASSERT_TRUE(status.ParseFromString(call("AuthStatus").value()));
  EXPECT_FALSE(status.enabled());
  EXPECT_EQ(status.authrevision(), 1u);
  EXPECT_EQ(call("Authenticate").error().code, GrpcCode::kFailedPrecondition);
  EXPECT_EQ(call("Authenticate").error().message, "etcdserver: authentication is not enabled");
  EXPECT_EQ(call("AuthEnable").error().message, "etcdserver: root user does not exist");
  EXPECT_EQ(call("UserGet").error().message, "etcdserver: user name not found");
  EXPECT_EQ(call("RoleDelete").error().message, "etcdserver: role name not found");
  EXPECT_EQ(call("UserAdd").error().message, "etcdserver: user name is empty");
}

// Claim: the server itself is serving; no other service has a status.
TEST_F(MaintenanceDoor, GrpcHealth) {
  constexpr std::string_view kCheck = "/grpc.health.v1.Health/Check";
  EXPECT_EQ(CallBytes(kCheck, ""), std::string("\x08\x01", 2));
  EXPECT_EQ(CallBytes(kCheck, std::string("\x0a\x00", 2)), std::string("\x08\x01", 2));
  EXPECT_EQ(CallBytes(kCheck, "\x0a\x01x").error().code, GrpcCode::kNotFound);
  EXPECT_EQ(CallBytes(kCheck, "\x0a\x09x").error().code, GrpcCode::kInternal);
  OpenStream watch(world, methods, "/grpc.health.v1.Health/Watch");
  watch.stream.ClientSend("");
  world.executor().Settle();
  EXPECT_EQ(watch.stream.ClientTake(), std::string("\x08\x01", 2));
  EXPECT_FALSE(watch.ended.has_value());
}

TEST_F(MaintenanceDoor, Alarms) {
  etcdserverpb::AlarmRequest request;
  const auto list = Ask<etcdserverpb::AlarmResponse>("Alarm", request);
  ASSERT_TRUE(list);
  EXPECT_EQ(list->alarms_size(), 0);
  request.set_action(etcdserverpb::AlarmRequest::DEACTIVATE);
  EXPECT_TRUE(Ask<etcdserverpb::AlarmResponse>("Alarm", request));
  request.set_action(etcdserverpb::AlarmRequest::ACTIVATE);
  const auto raised = Ask<etcdserverpb::AlarmResponse>("Alarm", request);
  ASSERT_FALSE(raised);
  EXPECT_EQ(raised.error().code, GrpcCode::kUnimplemented);
}

// Claim: leadership moves only from the leader, and only to a voting member.
TEST_F(MaintenanceDoor, MoveLeader) {
  node.member_list.push_back({NodeId(2), "second", "p", {}, false});
  node.member_list.push_back({NodeId(3), "learner", "p", {}, true});
  etcdserverpb::MoveLeaderRequest request;
  for (const std::uint64_t target : {3u, 9u}) {
    request.set_targetid(target);
    const auto refused = Ask<etcdserverpb::MoveLeaderResponse>("MoveLeader", request);
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code, GrpcCode::kFailedPrecondition);
    EXPECT_EQ(refused.error().message, "etcdserver: bad leader transferee");
  }
  request.set_targetid(2);
  EXPECT_TRUE(Ask<etcdserverpb::MoveLeaderResponse>("MoveLeader", request));
  EXPECT_EQ(node.transferred_to, NodeId(2));
  node.mutable_status().leading = false;
  const auto follower = Ask<etcdserverpb::MoveLeaderResponse>("MoveLeader", request);
  ASSERT_FALSE(follower);
  EXPECT_EQ(follower.error().message, "etcdserver: not leader");
}

TEST_F(MaintenanceDoor, WhatIsNotServedSaysSo) {
  etcdserverpb::MemberAddRequest one_more;
  one_more.add_peerurls("http://10.0.0.4:7071");
  for (const auto& [path, request] :
       {std::pair{"/etcdserverpb.Maintenance/Downgrade", std::string()},
        std::pair{"/etcdserverpb.Cluster/MemberAdd", one_more.SerializeAsString()}}) {
    const auto reply = CallBytes(path, request);
    ASSERT_FALSE(reply.has_value());
    EXPECT_EQ(reply.error().code, GrpcCode::kUnimplemented);
  }
}

// Claim: what a node knows of its disk and its state is what etcd has alarms for.
TEST_F(MaintenanceDoor, ConditionsAreAlarms) {
  world.Raise(ConditionKind::kDiskFull, "", "");
  world.Raise(ConditionKind::kStateDamaged, "shard 1", "");
  world.Raise(ConditionKind::kStateDamaged, "shard 2", "");
  world.Raise(ConditionKind::kClockSkew, "", "");
  etcdserverpb::AlarmRequest request;
  auto list = Ask<etcdserverpb::AlarmResponse>("Alarm", request);
  ASSERT_EQ(list->alarms_size(), 2);
  EXPECT_EQ(list->alarms(0).alarm(), etcdserverpb::NOSPACE);
  EXPECT_EQ(list->alarms(0).memberid(), 1u);
  EXPECT_EQ(list->alarms(1).alarm(), etcdserverpb::CORRUPT);
  request.set_alarm(etcdserverpb::CORRUPT);
  EXPECT_EQ(Ask<etcdserverpb::AlarmResponse>("Alarm", request)->alarms_size(), 1);
  EXPECT_EQ(Page("/health", "exclude=NOSPACE").status, 503);
  world.Clear(ConditionKind::kStateDamaged, "shard 1");
  world.Clear(ConditionKind::kStateDamaged, "shard 2");
  EXPECT_EQ(Page("/health").status, 503);
  EXPECT_EQ(Page("/health", "exclude=NOSPACE").status, 200);
}

// Claim: a snapshot is whole pages and their digest, and only one is made at a time. That etcd
// reads it shows in etcdctl_test.cc.
TEST_F(MaintenanceDoor, Snapshot) {
  for (int i = 0; i < 300; ++i) Put("key" + std::to_string(i), std::string(1000 + 40 * i, 'v'));
  OpenStream open(world, methods, "/etcdserverpb.Maintenance/Snapshot");
  OpenStream second(world, methods, "/etcdserverpb.Maintenance/Snapshot");
  ASSERT_TRUE(second.ended.has_value());
  EXPECT_EQ(second.ended->code, GrpcCode::kResourceExhausted);
  std::uint64_t remaining = 0;
  std::string file;
  while (const auto message = open.stream.ClientTake()) {
    etcdserverpb::SnapshotResponse response;
    ASSERT_TRUE(response.ParseFromString(*message));
    if (!file.empty() && response.blob().size() != 32) {
      EXPECT_EQ(response.remaining_bytes() + response.blob().size(), remaining);
    }
    remaining = response.remaining_bytes();
    file += response.blob();
    world.executor().Advance(1us);
  }
  EXPECT_EQ(file.size() % 4096, 32u);
  EXPECT_GT(file.size(), 2'000'000u);
  EXPECT_EQ(remaining, 0u);
  ASSERT_TRUE(open.ended.has_value());
  EXPECT_EQ(open.ended->code, GrpcCode::kOk) << open.ended->message;
  EXPECT_FALSE(OpenStream(world, methods, "/etcdserverpb.Maintenance/Snapshot").ended.has_value());
}

class RemovingDoor : public DoorTest {
 protected:
  RemovingDoor() : DoorTest(Options(&refusal_, &removed_)) {
    node.member_list.push_back({NodeId(2), "second", "127.0.0.2:7071", {}, true});
  }
  template <class Request>
  net::GrpcReply Member(const std::string& verb, std::uint64_t id) {
    Request request;
    request.set_id(id);
    return CallBytes("/etcdserverpb.Cluster/Member" + verb, request.SerializeAsString());
  }

  std::optional<ErrorCode> refusal_;
  std::vector<NodeId> removed_;

 private:
  static runtime::Task<Status> Remove(std::optional<ErrorCode>* refusal,
                                      std::vector<NodeId>* removed, NodeId node) {
    if (*refusal) co_return Fail(**refusal);
    removed->push_back(node);
    co_return Ok();
  }
  static runtime::Task<Status> Change(std::set<std::string>* expected, std::string peer, bool add) {
    if (add) expected->insert(std::move(peer));
    if (!add) expected->erase(peer);
    co_return Ok();
  }
  static EtcdDoorOptions Options(std::optional<ErrorCode>* refusal, std::vector<NodeId>* removed) {
    EtcdDoorOptions options;
    const auto expected = std::make_shared<std::set<std::string>>();
    options.membership = Membership{
        .remove = [=](NodeId node, Instant) { return Remove(refusal, removed, node); },
        .announce = [=](std::string peer,
                        Instant) { return Change(expected.get(), std::move(peer), true); },
        .forget = [=](std::string peer,
                      Instant) { return Change(expected.get(), std::move(peer), false); },
        .expected = [=] { return std::vector<std::string>(expected->begin(), expected->end()); }};
    return options;
  }
};

// Claim: a member is taken out of the real cluster, or etcd's words say why not.
TEST_F(RemovingDoor, Members) {
  using etcdserverpb::MemberRemoveRequest;
  EXPECT_EQ(Member<MemberRemoveRequest>("Remove", 9).error().message,
            "etcdserver: member not found");
  refusal_ = ErrorCode::kTooFewNodes;
  EXPECT_EQ(Member<MemberRemoveRequest>("Remove", 2).error().message,
            "etcdserver: re-configuration failed due to not enough started members");
  refusal_.reset();
  etcdserverpb::MemberRemoveResponse left;
  ASSERT_TRUE(left.ParseFromString(Member<MemberRemoveRequest>("Remove", 2).value()));
  EXPECT_EQ(removed_, std::vector{NodeId(2)});
  ASSERT_EQ(left.members_size(), 1);
  EXPECT_EQ(left.members(0).id(), 1u);
  using etcdserverpb::MemberPromoteRequest;
  EXPECT_EQ(Member<MemberPromoteRequest>("Promote", 1).error().message,
            "etcdserver: can only promote a learner member");
  EXPECT_EQ(Member<MemberPromoteRequest>("Promote", 2).error().message,
            "etcdserver: can only promote a learner member which is in sync with leader");
  EXPECT_EQ(Member<etcdserverpb::MemberUpdateRequest>("Update", 1).error().code,
            GrpcCode::kUnimplemented);
}

// Claim: a machine is announced by one address; until it comes it is a member without a name.
TEST_F(RemovingDoor, MembersAreAnnounced) {
  const auto add = [this](std::vector<std::string> urls) {
    etcdserverpb::MemberAddRequest request;
    for (std::string& url : urls) request.add_peerurls(std::move(url));
    return CallBytes("/etcdserverpb.Cluster/MemberAdd", request.SerializeAsString());
  };
  for (const std::vector<std::string>& bad : {std::vector<std::string>{},
                                              {"10.0.0.4:7071"},
                                              {"http://10.0.0.4"},
                                              {"http://a:1", "http://b:1"}}) {
    EXPECT_EQ(add(bad).error().message, "etcdserver: given member URLs are invalid");
  }
  EXPECT_EQ(add({"http://127.0.0.2:7071"}).error().message, "etcdserver: Peer URLs already exists");
  etcdserverpb::MemberAddResponse added;
  ASSERT_TRUE(added.ParseFromString(add({"https://10.0.0.4:7071"}).value()));
  EXPECT_EQ(added.members_size(), 3);
  EXPECT_EQ(added.members(2).peerurls(0), "http://10.0.0.4:7071");
  EXPECT_EQ(add({"http://10.0.0.4:7071"}).error().message, "etcdserver: Peer URLs already exists");
  using etcdserverpb::MemberRemoveRequest;
  ASSERT_TRUE(Member<MemberRemoveRequest>("Remove", added.member().id()).has_value());
  EXPECT_EQ(Member<MemberRemoveRequest>("Remove", added.member().id()).error().message,
            "etcdserver: member not found");
}

class MeasuredDoor : public MaintenanceDoor {
 protected:
  MeasuredDoor() : MaintenanceDoor(Options()) {}

 private:
  static EtcdDoorOptions Options() {
    EtcdDoorOptions options;
    options.metrics = [] {
      return std::string(
          "# TYPE coterie_raft_commit_index gauge\n"
          "coterie_raft_commit_index 42\n"
          "coterie_wal_sync_duration_seconds_bucket{le=\"0.1\"} 7\n"
          "coterie_wal_sync_duration_seconds_sum 0.5\n"
          "coterie_peer_sent_bytes_total{peer=\"n2\"} 9\n"
          "coterie_request_duration_seconds_count{door=\"etcd\",method=\"Range\"} 5\n"
          "coterie_request_duration_seconds_count{door=\"etcd\",method=\"GET\"} 6\n"
          "coterie_request_duration_seconds_count{door=\"redis\",method=\"Range\"} 6\n"
          "coterie_wal_bytes_total_more 1\n");
    };
    return options;
  }
};

// Claim: dashboards made for etcd find their figures, beside the node's own.
TEST_F(MeasuredDoor, EtcdsNames) {
  const std::string page = Page("/metrics").body;
  for (const char* line :
       {"coterie_raft_commit_index 42\n", "etcd_server_has_leader 1\n",
        "# TYPE etcd_server_proposals_committed_total untyped\n"
        "etcd_server_proposals_committed_total 42\n",
        "# TYPE etcd_disk_wal_fsync_duration_seconds histogram\n"
        "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.1\"} 7\n"
        "etcd_disk_wal_fsync_duration_seconds_sum 0.5\n",
        "etcd_network_peer_sent_bytes_total{To=\"n2\"} 9\n",
        "# TYPE grpc_server_started_total counter\n"
        "grpc_server_started_total{grpc_method=\"Range\",grpc_service=\"etcdserverpb.KV\","
        "grpc_type=\"unary\"} 5\n",
        "etcd_server_version{server_version=\"3.6.0\"} 1\n",
        "etcd_cluster_version{cluster_version=\"3.6\"} 1\n"}) {
    EXPECT_NE(page.find(line), std::string::npos) << line << "in\n" << page;
  }
  EXPECT_EQ(page.find("etcd_disk_wal_write_bytes_total"), std::string::npos);
  EXPECT_TRUE(page.ends_with(" 5\n")) << page;
}

TEST_F(MaintenanceDoor, MemberList) {
  node.member_list.push_back(
      {NodeId(2), "second", "127.0.0.2:7071", {{"etcd", "127.0.0.2:2379"}}, true});
  node.member_list.push_back({NodeId(3), "without", "127.0.0.3:7071", {{"redis", "x"}}});
  const auto list = Call<etcdserverpb::MemberListResponse>("/etcdserverpb.Cluster/MemberList",
                                                           etcdserverpb::MemberListRequest());
  ASSERT_TRUE(list);
  EXPECT_EQ(node.barriers, 0);
  ASSERT_EQ(list->members_size(), 3);
  EXPECT_EQ(list->members(0).id(), 1u);
  EXPECT_EQ(list->members(0).name(), "solo");
  EXPECT_EQ(list->members(1).clienturls(0), "http://127.0.0.2:2379");
  EXPECT_EQ(list->members(1).peerurls(0), "http://127.0.0.2:7071");
  EXPECT_TRUE(list->members(1).islearner());
  EXPECT_EQ(list->members(2).clienturls_size(), 0) << "a node without this door has none";
  EXPECT_EQ(list->header().cluster_id(), node.cluster_id());
  etcdserverpb::MemberListRequest linearizable;
  linearizable.set_linearizable(true);
  ASSERT_TRUE(
      Call<etcdserverpb::MemberListResponse>("/etcdserverpb.Cluster/MemberList", linearizable));
  EXPECT_EQ(node.barriers, 1);
}

TEST_F(MaintenanceDoor, VersionPage) {
  const auto page = Page("/version");
  EXPECT_EQ(page.status, 200);
  EXPECT_EQ(page.content_type, "application/json");
  EXPECT_EQ(page.body, R"({"etcdserver":"3.6.0","etcdcluster":"3.6.0","storage":"3.6.0"})");
  EXPECT_EQ(Page("/version", "", "POST").status, 405);
  EXPECT_EQ(Page("/nothing").status, 404);
}

TEST_F(MaintenanceDoor, HealthPage) {
  EXPECT_EQ(Page("/health").body, R"({"health":"true","reason":""})");
  node.barrier_error = Error{ErrorCode::kTimedOut, Outcome::kNotApplied, ""};
  auto page = Page("/health");
  EXPECT_EQ(page.status, 503);
  EXPECT_EQ(page.body,
            "{\"health\":\"false\",\"reason\":\"RANGE ERROR:etcdserver: request timed out\"}\n");
  EXPECT_EQ(page.content_type, "text/plain; charset=utf-8");
  EXPECT_EQ(Page("/health", "serializable=true").status, 200);
  node.mutable_status().leader = NodeId(0);
  EXPECT_EQ(Page("/health", "serializable=true").status, 200);
  page = Page("/health");
  EXPECT_EQ(page.status, 503);
  EXPECT_EQ(page.body, "{\"health\":\"false\",\"reason\":\"RAFT NO LEADER\"}\n");
}

TEST_F(MaintenanceDoor, LiveAndReadyPages) {
  EXPECT_EQ(Page("/livez").body, "ok\n");
  EXPECT_EQ(Page("/readyz").body, "ok\n");
  EXPECT_EQ(
      Page("/readyz", "verbose").body,
      "[+]data_corruption ok\n[+]serializable_read ok\n[+]linearizable_read ok\n[+]non_learner ok\n"
      "[+]node_conditions ok\nok\n");
  EXPECT_EQ(Page("/readyz/linearizable_read", "verbose").body, "[+]linearizable_read ok\nok\n");
  EXPECT_EQ(Page("/readyz/other").status, 404);
  EXPECT_EQ(Page("/livezz").status, 404);
  node.barrier_error = Error{ErrorCode::kNoLeader, Outcome::kNotApplied, ""};
  const auto page = Page("/readyz");
  EXPECT_EQ(page.status, 503);
  EXPECT_NE(page.body.find("[-]linearizable_read failed: etcdserver: no leader\n"),
            std::string::npos);
  EXPECT_EQ(Page("/livez").status, 200);
  EXPECT_EQ(Page("/readyz", "exclude=other&exclude=linearizable_read").status, 200);
  EXPECT_NE(Page("/readyz", "verbose&exclude=linearizable_read")
                .body.find("[+]linearizable_read excluded: ok\n"),
            std::string::npos);
}

}  // namespace
}  // namespace coterie::door::etcd
