#include <fmt/format.h>

#include "door/admin/admin_door.h"
#include "door/admin/query.h"
#include "door/admin/reply.h"
#include "node/backup/backups.h"

namespace coterie::door::admin {
namespace {

constexpr Duration kPatience = 10s;  // of what waits for other nodes

/// "17,18,25". nullopt: not that.
std::optional<std::vector<ShardId>> Shards(std::optional<std::string_view> text) {
  std::vector<ShardId> shards;
  while (text && !text->empty()) {
    const std::size_t comma = text->find(',');
    const auto number = Number(text->substr(0, comma));
    if (!number) return std::nullopt;
    shards.emplace_back(*number);
    text = comma == std::string_view::npos ? std::string_view() : text->substr(comma + 1);
  }
  return shards;
}

net::HttpResponse BadQuery() {
  return Refuse(ErrorCode::kInvalidArgument, "The query is not one of a backup.");
}

}  // namespace

runtime::Task<net::HttpResponse> AdminDoor::Backup(std::string keyspace, std::string query) {
  if (backups_ == nullptr) co_return Refuse(ErrorCode::kUnimplemented, std::move(keyspace));
  if (const auto cut = Number(Parameter(query, "cut"))) {
    if (Parameter(query, "end")) {
      backups_->End(*cut);
      if (const auto age_s = Number(Parameter(query, "completed_age_s")))
        backups_->RecordCompleted(keyspace, *age_s);
      co_return net::HttpResponse{.body = "ok\n"};
    }
    const auto number = Number(Parameter(query, "block"));
    if (!number) co_return BadQuery();
    auto block = co_await backups_->Block(*cut, *number);
    if (!block) co_return Refuse(block.error());
    co_return net::HttpResponse{.content_type = "application/octet-stream",
                                .body = std::move(*block)};
  }
  auto shards = Shards(Parameter(query, "shards"));
  const auto revision = Number(Parameter(query, "revision"));
  const auto since = Number(Parameter(query, "since"));
  if (!shards || Parameter(query, "since").has_value() != since.has_value()) co_return BadQuery();
  const Instant deadline = node_.world().Now() + kPatience;
  node::Backups::What what{.keyspace = std::move(keyspace),
                           .shards = std::move(*shards),
                           .revision = static_cast<std::int64_t>(revision.value_or(0)),
                           .since = since,
                           .alone = Parameter(query, "alone").has_value(),
                           .prefix = std::string(Parameter(query, "prefix").value_or(""))};
  const auto begun = co_await backups_->Begin(std::move(what), deadline);
  if (!begun) co_return Refuse(begun.error());
  co_return JsonReply(fmt::format(
      R"({{"cut":"{}","moment":{},"revision":{},"at_ms":{},"since":{}}})"
      "\n",
      begun->cut, Quote(begun->moment), begun->revision, begun->at_ms, since.value_or(0)));
}

runtime::Task<net::HttpResponse> AdminDoor::Restore(std::string keyspace,
                                                    net::HttpRequest request) {
  if (backups_ == nullptr) co_return Refuse(ErrorCode::kUnimplemented, std::move(keyspace));
  const auto backup = Number(Parameter(request.query, "backup"));
  const auto revision = Number(Parameter(request.query, "revision"));
  auto shards = Shards(Parameter(request.query, "shards"));
  if (!backup || *backup == 0 || !shards) co_return BadQuery();
  node::Backups::Part part{.keyspace = std::move(keyspace),
                           .backup = *backup,
                           .revision = static_cast<std::int64_t>(revision.value_or(0)),
                           .last = Parameter(request.query, "last").has_value(),
                           .shards = std::move(*shards),
                           .prefix = std::string(Parameter(request.query, "prefix").value_or(""))};
  const Instant deadline = node_.world().Now() + kPatience;
  const Status done =
      co_await backups_->Restore(std::move(part), std::move(request.body), deadline);
  if (!done) co_return Refuse(done.error());
  co_return net::HttpResponse{.body = "ok\n"};
}

}  // namespace coterie::door::admin
