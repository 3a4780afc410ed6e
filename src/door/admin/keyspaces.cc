#include <fmt/format.h>

#include "base/more_errors.h"
#include "clock/wall_interval.h"
#include "door/admin/admin_door.h"
#include "door/admin/cluster_json.h"
#include "door/admin/declarations.h"
#include "door/admin/feeds.h"
#include "door/admin/key_operations.h"
#include "door/admin/proven.h"
#include "door/admin/query.h"
#include "door/admin/range_operations.h"
#include "door/admin/removals.h"
#include "door/admin/reply.h"
#include "door/admin/sagas.h"
#include "door/admin/shards.h"
#include "keyspace/traits.h"
#include "node/commit/commits.h"
#include "node/control/apply_alter.h"
#include "node/control/operator_control.h"
#include "node/kind/cells.h"
#include "node/kind/proven.h"

namespace coterie::door::admin {

using placement::ClusterMapPtr;
using placement::Keyspace;

namespace {
net::HttpResponse DropReply(const Status& dropped, std::string_view name) {
  if (!dropped) return Refuse(dropped.error());
  return JsonReply(fmt::format("{{\"dropped\":{}}}\n", Quote(name)));
}

runtime::Task<net::HttpResponse> DropKeepingGrants(node::OperatorControl* operators,
                                                   std::string name, Instant deadline) {
  node::SettingName drop{name, node::kDropKeepingGrantsSetting};
  const Status dropped = co_await operators->Set(std::move(drop), "yes", deadline);
  co_return DropReply(dropped, name);
}
}  // namespace

runtime::Task<net::HttpResponse> AdminDoor::Keyspaces(net::HttpRequest request) {
  const bool reads = request.method == "GET" || request.method == "HEAD";
  std::string_view rest =
      std::string_view(request.path).substr(std::string_view("/keyspaces").size());
  if (rest.empty()) {
    if (reads) co_return JsonReply(KeyspacesJson(*parts_.control->map()));
    if (request.method != "POST") co_return WrongMethod("GET, POST");
    net::HttpResponse created = co_await CreateKeyspace(std::move(request.body));
    co_return created;
  }
  const Declarer by{&node_, parts_.control, parts_.directory, Deadline()};
  rest.remove_prefix(1);
  const std::size_t slash = rest.find('/');
  std::string name(rest.substr(0, slash));
  const std::string_view what = slash == std::string_view::npos ? "" : rest.substr(slash + 1);
  const ClusterMapPtr map = parts_.control->map();
  const Keyspace* const keyspace = map->Find(name);
  if (slash == std::string_view::npos) {
    if (reads) {
      if (keyspace == nullptr) co_return Refuse(ErrorCode::kNoKeyspace, std::move(name));
      co_return JsonReply(DeclaredJson(by, *map, *keyspace) + "\n");
    }
    if (request.method == "POST") {
      net::HttpResponse altered =
          co_await DeclareAnew(by, std::move(name), std::move(request.body));
      co_return altered;
    }
    if (request.method != "DELETE") co_return WrongMethod("GET, POST, DELETE");
    // Before that version every drop keeps them.
    const bool keeps_grants = Parameter(request.query, "keep_grants") == "1" &&
                              parts_.control->map()->active_version >= node::kDropRevokesSince;
    auto drop = keeps_grants ? DropKeepingGrants(&node_.operators(), std::move(name), Deadline())
                             : DropKeyspace(std::move(name));
    net::HttpResponse dropped = co_await std::move(drop);
    co_return dropped;
  }
  if (what == "feed" || what == "follow") {
    if (!reads) co_return WrongMethod("GET");
    const FeedsHost host{parts_.feeds, &node_.world(), parts_.access};
    net::HttpResponse told = co_await ServeFeed(host, std::move(name), std::move(request));
    co_return told;
  }
  if ((what == "txn" || what == "remove") && request.method == "POST" && keyspace != nullptr &&
      parts_.directory != nullptr && IsServedByKeyOperations(keyspace->promise)) {
    const KeysHost host{&node_.world(), parts_.directory, parts_.doors, Deadline()};
    const bool removes = what == "remove";
    auto done = co_await ServeKeys(host, keyspace->promise, removes, std::move(request));
    co_return done;
  }
  std::string part(what);
  net::HttpResponse answer =
      co_await PartOfKeyspace(std::move(name), std::move(part), std::move(request));
  co_return answer;
}

runtime::Task<net::HttpResponse> AdminDoor::PartOfKeyspace(std::string name, std::string what,
                                                           net::HttpRequest request) {
  const bool reads = request.method == "GET" || request.method == "HEAD";
  node::Ranges* const ranges = parts_.directory == nullptr ? nullptr : parts_.directory->ranges();
  if (what == "txn" || what == "remove") {
    if (request.method != "POST") co_return WrongMethod("POST");
    std::string id(Parameter(request.query, "id").value_or(""));
    auto task = what == "txn" ? Transact(std::move(name), std::move(request.body), std::move(id))
                              : RemoveKeys(&node_.world(), ranges, std::move(name),
                                           std::move(request.body), Deadline());
    net::HttpResponse done = co_await std::move(task);
    co_return done;
  }
  const bool changes = what == "split" || what == "merge" || what == "scatter" || what == "limits";
  if (changes || what == "heat") {
    if (reads == changes) co_return WrongMethod(changes ? "POST" : "GET");
    net::HttpResponse heat =
        co_await AskShards({ranges, parts_.control, Deadline()}, std::move(name), std::move(what),
                           std::move(request.body));
    co_return heat;
  }
  constexpr std::string_view kTransactions = "transactions";
  if (what == kTransactions || what.starts_with("transactions/")) {
    std::string id(what.substr(std::min(kTransactions.size() + 1, what.size())));
    net::HttpResponse answer =
        co_await Transactions(std::move(name), std::move(id), std::move(request));
    co_return answer;
  }
  if (what == "sagas" || what.starts_with("sagas/") || what.starts_with("saga-")) {
    const SagasHost host{parts_.sagas, node_.world().Now(), node_.config().request_timeout};
    net::HttpResponse answer =
        co_await ServeSagas(host, std::move(name), std::move(what), std::move(request));
    co_return answer;
  }
  if (what == "lead") {
    if (request.method != "POST") co_return WrongMethod("POST");
    net::HttpResponse led =
        co_await HandOver({&node_, parts_.control, parts_.directory, Deadline()}, std::move(name),
                          std::move(request.body));
    co_return led;
  }
  if (what == "bft") {
    net::HttpResponse proven =
        co_await ServeProven(parts_.directory, std::move(name), std::move(request), Deadline());
    co_return proven;
  }
  if (what == "backup" || what == "restore") {
    if (request.method != "POST") co_return WrongMethod("POST");
    auto task = what == "backup" ? Backup(std::move(name), std::move(request.query))
                                 : Restore(std::move(name), std::move(request));
    net::HttpResponse answer = co_await std::move(task);
    co_return answer;
  }
  if (what != "digest" && what != "conflicts" && what != "lost") {
    co_return net::HttpResponse{
        .status = 404,
        .body =
            "/keyspaces/NAME/digest, /conflicts, /lost, /lead, /backup, /restore, "
            "/feed, /follow, /txn, /remove, /transactions, /sagas, /saga-definitions, /saga-tasks, "
            "/heat, /split, /merge, /scatter, /limits, /bft\n"};
  }
  if (!reads) co_return WrongMethod("GET");
  if (what == "lost") {
    net::HttpResponse lost = co_await Lost(std::move(name));
    co_return lost;
  }
  if (what == "conflicts") co_return Conflicts(name);
  net::HttpResponse digest = co_await Digest(std::move(name));
  co_return digest;
}

runtime::Task<net::HttpResponse> AdminDoor::CreateKeyspace(std::string body) {
  return DeclareKeyspace({&node_, parts_.control, parts_.directory, Deadline()}, std::move(body));
}

runtime::Task<net::HttpResponse> AdminDoor::DropKeyspace(std::string name) {
  const Status dropped = co_await parts_.control->DropKeyspace(name, Deadline());
  co_return DropReply(dropped, name);
}

Result<const Keyspace*> AdminDoor::MergingKeyspace(const placement::ClusterMap& map,
                                                   std::string_view name) const {
  const Keyspace* const keyspace = map.Find(name);
  if (keyspace == nullptr) return Fail(ErrorCode::kNoKeyspace, std::string(name));
  const keyspace::Traits& traits = keyspace::TraitsOf(keyspace->promise);
  if (traits.model != keyspace::Model::kCells) {
    return Fail(
        ErrorCode::kUnimplemented,
        fmt::format("Keyspace '{}' is {}: digests and conflicts are of those whose replicas "
                    "merge.",
                    name, traits.name));
  }
  if (parts_.directory == nullptr || parts_.directory->cells() == nullptr) {
    return Fail(ErrorCode::kUnimplemented, "This node serves no such keyspaces.");
  }
  return keyspace;
}

runtime::Task<net::HttpResponse> AdminDoor::Digest(std::string name) {
  const ClusterMapPtr map = parts_.control->map();  // holds the keyspace while others answer
  const auto keyspace = MergingKeyspace(*map, name);
  if (!keyspace) co_return Refuse(keyspace.error());
  auto digests = co_await parts_.directory->cells()->Digests(**keyspace, Deadline());
  if (!digests) co_return Refuse(digests.error());
  co_return JsonReply(DigestJson(*map, **keyspace, *digests));
}

namespace {
/// A transaction that has a name is done once: `before` is what has become of it then.
struct Named {
  std::string id;  // "": it has none
  std::uint64_t now_ms = 0;
  std::optional<commit::Record> before{};
};

runtime::Task<Status> RunNamed(node::RangeTransaction* transaction, Named* named,
                               const std::vector<RangeOperation>* operations,
                               RangeResults* results) {
  if (!named->id.empty()) {
    COT_CO_ASSIGN(named->before, co_await node::NoteCommit(*transaction, named->id, named->now_ms));
    if (named->before) co_return Ok();
  }
  Status done = co_await RunOperations(transaction, operations, results);
  co_return done;
}

net::HttpResponse DoneBefore(const commit::Record& record) {
  if (record.participants_size() > 0) {
    return Refuse(errors::kTransactionExists, record.id());
  }
  const bool committed = node::DecisionOf(record) == atomic_commit::Decision::kCommit;
  return JsonReply(fmt::format("{{\"committed\":{},\"before\":true,\"results\":[]}}\n", committed));
}
}  // namespace

runtime::Task<net::HttpResponse> AdminDoor::Transact(std::string name, std::string body,
                                                     std::string id) {
  node::Ranges* const ranges = parts_.directory == nullptr ? nullptr : parts_.directory->ranges();
  if (ranges == nullptr) {
    co_return Refuse(ErrorCode::kUnimplemented, "This node serves no such keyspaces.");
  }
  const auto operations = ParseOperations(body);
  if (!operations) co_return Refuse(operations.error());
  node::ProvenRegisters* const proven = node::ProvenOf(parts_.directory->registers(name));
  if (proven != nullptr) {
    net::HttpResponse done = co_await TransactProven(proven, *operations, Deadline());
    co_return done;
  }
  const ClusterMapPtr map = parts_.control->map();
  const Keyspace* const keyspace = map->Find(name);
  if (keyspace != nullptr &&
      keyspace::TraitsOf(keyspace->promise).model == keyspace::Model::kRegisters &&
      !parts_.directory->Serves(*keyspace, keyspace->shards.front())) {
    co_return Refuse(ErrorCode::kNotReplica, std::move(name));
  }
  const Status good_id = id.empty() ? Ok() : node::CheckTransactionId(id);
  if (!good_id) co_return Refuse(good_id.error());
  const auto at_ms = ParseAtMs(body);
  if (!at_ms) co_return Refuse(at_ms.error());
  RangeResults results;
  if (*at_ms != 0) {
    const auto past =
        ranges->Begin(name, {.as_of = clock::MakeHybridTime(*at_ms, UINT16_MAX)}, Deadline());
    if (!past) co_return Refuse(past.error());
    const Status read = co_await RunOperations(past->get(), &*operations, &results);
    if (!read) co_return Refuse(read.error());
    co_return JsonReply(fmt::format("{{\"committed\":true,\"time_ms\":{},\"results\":[{}]}}\n",
                                    *at_ms, results.json));
  }
  Named named{.id = std::move(id), .now_ms = clock::MiddleMs(node_.world().DateNow())};
  const auto run = [&operations, &results, &named](node::RangeTransaction& transaction) {
    return RunNamed(&transaction, &named, &*operations, &results);
  };
  const auto at = co_await ranges->Run(std::move(name), run, Deadline());
  if (!at && !results.unexpected.empty() && at.error().code == ErrorCode::kCancelled) {
    co_return JsonReply(
        fmt::format("{{\"committed\":false,\"unexpected\":{}}}\n", Quote(results.unexpected)));
  }
  if (!at) co_return Refuse(at.error());
  if (named.before) co_return DoneBefore(*named.before);
  co_return JsonReply(fmt::format("{{\"committed\":true,\"time_ms\":{},\"results\":[{}]}}\n",
                                  clock::PhysicalMs(*at), results.json));
}

runtime::Task<net::HttpResponse> AdminDoor::Lost(std::string name) {
  if (parts_.directory == nullptr) {
    co_return Refuse(ErrorCode::kUnimplemented, "This node serves no such keyspaces.");
  }
  auto lost = co_await parts_.directory->Lost(name);
  if (!lost && lost.error().code == ErrorCode::kUnimplemented) {
    lost.error().message = fmt::format(
        "Keyspace '{}' has no primary: nothing that it acknowledged is lost with one.", name);
  }
  if (!lost) co_return Refuse(lost.error());
  co_return JsonReply(LostJson(node_.config().name, name, *lost));
}

net::HttpResponse AdminDoor::Conflicts(std::string_view name) const {
  const ClusterMapPtr map = parts_.control->map();
  const auto keyspace = MergingKeyspace(*map, name);
  if (!keyspace) return Refuse(keyspace.error());
  return JsonReply(ConflictsJson(node_.config().name, **keyspace,
                                 parts_.directory->cells()->conflicts(**keyspace)));
}

}  // namespace coterie::door::admin
