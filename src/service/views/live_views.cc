#include "service/views/live_views.h"

#include <optional>
#include <utility>

#include "node/control/needed_keyspace.h"

namespace coterie::node {

using runtime::Task;

namespace {

constexpr char kKeyspace[] = "live-views";

/// Behind a zero byte, as all that is the cluster's own.
std::string KeyOf(std::string_view name) { return std::string("\0live/", 6).append(name); }

Task<Status> Write(ViewHost host, std::string name, std::optional<std::string> text,
                   Instant deadline) {
  COT_CO_ASSIGN(const auto writer, host.directory->ranges()->Begin(kKeyspace, {}, deadline));
  COT_CO_TRY(text ? writer->Put(KeyOf(name), std::move(*text)) : writer->Remove(KeyOf(name)));
  Status committed = co_await writer->Commit();
  co_return committed;
}

}  // namespace

Task<Status> PutLiveView(ViewControl host, view::Definition definition, Instant deadline) {
  keyspace::Promise promise{.name = kKeyspace, .partition = keyspace::Partition::kRange};
  COT_CO_TRY(co_await MakeNeededKeyspace(&host.views.world->executor(), host.control,
                                         std::move(promise), deadline));
  Status written =
      co_await Write(host.views, definition.name(), definition.SerializeAsString(), deadline);
  co_return written;
}

Task<Result<std::vector<view::Definition>>> FindLiveViews(ViewHost host, std::string name,
                                                          Instant deadline) {
  std::vector<view::Definition> found;
  if (host.directory->map()->Find(kKeyspace) == nullptr) co_return found;
  COT_CO_ASSIGN(const auto reader, host.directory->ranges()->Begin(kKeyspace, {}, deadline));
  std::string end = KeyOf(name) + (name.empty() ? '\xff' : '\0');
  COT_CO_ASSIGN(const auto items, co_await reader->Scan(KeyOf(name), std::move(end), 0));
  for (const txn::Item& item : items) {
    const bool sound = found.emplace_back().ParseFromString(item.value());
    if (!sound || found.back().from().empty()) co_return Fail(ErrorCode::kCorruptState, "view");
  }
  co_return found;
}

Task<Status> DropLiveView(ViewHost host, std::string name, Instant deadline) {
  return Write(host, std::move(name), std::nullopt, deadline);
}

}  // namespace coterie::node
