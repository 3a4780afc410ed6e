#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "door/etcd/service.h"

namespace coterie::door::etcd {

// The door's services. Each adds its methods to a table; a handler is a task that refers to
// `shared`, which must outlive it.

void RegisterRange(Shared& shared, net::GrpcMethods& methods);
void RegisterKv(Shared& shared, net::GrpcMethods& methods);
void RegisterWatch(Shared& shared, net::GrpcMethods& methods);
void RegisterLease(Shared& shared, net::GrpcMethods& methods);
void RegisterCluster(Shared& shared, net::GrpcMethods& methods);
void RegisterMaintenance(Shared& shared, net::GrpcMethods& methods);
void RegisterSnapshot(Shared& shared, net::GrpcMethods& methods);
void RegisterAuth(Shared& shared, net::GrpcMethods& methods);
void RegisterHealth(Shared& shared, net::GrpcMethods& methods);
void RegisterLock(Shared& shared, net::GrpcMethods& methods);
void RegisterElection(Shared& shared, net::GrpcMethods& methods);

/// The alarm that says of an etcd what the condition says of this node; NONE: there is none.
etcdserverpb::AlarmType AlarmOf(const Conditions::Key& condition);
/// "no_control: what it means": why this node cannot keep what it promises; nullopt: it can. Alarms
/// that `query` excludes ("exclude=NOSPACE") do not count.
std::optional<std::string> CriticalCondition(Shared& shared, std::string_view query = {});
/// The JSON gateway: the same methods under paths of their own ("/v3/kv/range").
bool IsGatewayPath(std::string_view path);
runtime::Task<net::HttpResponse> ServeGateway(Shared* shared, net::HttpRequest request);
/// 503 with Retry-After, and "too many requests" in the gateway's JSON.
net::HttpResponse GatewayOverloaded(const Error& why);
/// Figures of `own`, a page of this node's metrics, under the names that etcd has for them.
std::string EtcdMetrics(Shared& shared, std::string_view own);
/// The plain HTTP pages, the gateway's among them.
net::HttpHandler HealthPages(Shared& shared);

}  // namespace coterie::door::etcd
