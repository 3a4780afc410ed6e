#include "cli/config/etcd_flags.h"

#include <gtest/gtest.h>

#include <map>

namespace coterie::cli {
namespace {

using Settings = std::map<std::string, std::string>;

Settings Of(const std::vector<std::string>& words, const NamedTexts& environment = {}) {
  const auto flags = FromEtcd(words, environment);
  EXPECT_TRUE(flags.has_value()) << (flags ? "" : flags.error().message);
  return flags ? Settings(flags->settings.begin(), flags->settings.end()) : Settings();
}

constexpr const char* kThree =
    "--initial-cluster=infra2=http://10.0.0.2:2380,infra1=http://10.0.0.1:2380,infra0=http://"
    "10.0.0.9:2380";

// Each founder numbers all of them alike, whatever the order in which they are named.
TEST(EtcdFlags, Founders) {
  const Settings all =
      Of({"--name", "infra1", kThree, "--listen-peer-urls", "http://0.0.0.0:2380",
          "--initial-advertise-peer-urls", "http://10.0.0.1:2380", "--listen-client-urls",
          "http://127.0.0.1:2379,http://10.0.0.1:2379", "-heartbeat-interval=250"});
  EXPECT_EQ(all.at("id"), "2");
  EXPECT_EQ(all.at("members"),
            "1/infra0/10.0.0.9:2380/,2/infra1/10.0.0.1:2380/10.0.0.1:2379,3/infra2/10.0.0.2:2380/");
  EXPECT_EQ(all.at("peer_listen"), "10.0.0.1:2380");
  EXPECT_EQ(all.at("etcd_listen"), "10.0.0.1:2379");
  EXPECT_EQ(all.at("admin_listen"), "10.0.0.1:7070");
  EXPECT_EQ(all.at("redis_listen"), "none");
  EXPECT_EQ(all.at("heartbeat_interval"), "250ms");
  EXPECT_EQ(all.at("data_dir"), "infra1.etcd");
}

// As `etcdctl member add` says it, in variables; a flag wins.
TEST(EtcdFlags, WhoJoins) {
  const Settings all =
      Of({"--data-dir=/x", "--redis-listen", "127.0.0.1:6379"},
         {{"ETCD_NAME", "b"},
          {"ETCD_DATA_DIR", "/y"},
          {"ETCD_INITIAL_CLUSTER", "a=http://10.0.0.1:2380,b=http://10.0.0.2:2380"},
          {"ETCD_INITIAL_CLUSTER_STATE", "existing"}});
  EXPECT_EQ(all.at("join"), "10.0.0.1:2380");
  EXPECT_EQ(all.at("data_dir"), "/x");
  EXPECT_EQ(all.at("redis_listen"), "127.0.0.1:6379");
  EXPECT_FALSE(all.contains("members") || all.contains("id"));
}

TEST(EtcdFlags, AdvertisedClientUrl) {
  EXPECT_EQ(Of({"--advertise-client-urls=http://db1:12379"}).at("etcd_advertise"), "db1:12379");
  EXPECT_FALSE(Of({"--advertise-client-urls=http://0.0.0.0:2379"}).contains("etcd_advertise"));
}

TEST(EtcdFlags, WhatIsSaidAndWhatIsRefused) {
  const auto flags = FromEtcd({"--snapshot-count=10000", "--enable-v2"}, {});
  ASSERT_TRUE(flags.has_value());
  EXPECT_EQ(flags->heedless.size(), 2U);
  const auto service = FromEtcd({}, {{"ETCD_PORT", "tcp://10.96.0.7:2379"}});
  ASSERT_TRUE(service.has_value()) << "Kubernetes has set it";
  EXPECT_EQ(service->heedless.size(), 1U);
  const auto refused = [](std::vector<std::string> words) {
    const auto bad = FromEtcd(words, {});
    return bad ? std::string() : bad.error().message;
  };
  EXPECT_NE(refused({"--force-new-cluster"}).find("coterie recover"), std::string::npos);
  EXPECT_NE(refused({"--no-such-flag=1"}).find("--no-such-flag"), std::string::npos);
  EXPECT_NE(refused({"--listen-client-urls", "10.0.0.1:2379"}).find("no URL"), std::string::npos);
  EXPECT_NE(refused({"--name", "x", "--initial-cluster", "y=http://10.0.0.1:2380"}).find("'x'"),
            std::string::npos);
  EXPECT_NE(refused({"--cert-file=/a/tls.crt", "--key-file=/b/tls.key"}).find("--certs"),
            std::string::npos);
  EXPECT_EQ(Of({"--cert-file=/a/tls.crt", "--key-file=/a/tls.key"}).at("certs"), "/a/");
}

}  // namespace
}  // namespace coterie::cli
