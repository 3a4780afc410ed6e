#include "service/backup/salvage.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/coding.h"
#include "model/files/redundancy.h"
#include "model/ranges/layout.h"
#include "model/ranges/run_view.h"
#include "model/ranges/span_intents.h"
#include "model/ranges/tombstones.h"
#include "node/kind/logged_shard.h"
#include "service/files/fragments.h"
#include "storage/chunks/erasure.h"

namespace coterie::node::backup {

using runtime::Task;

namespace {

// A page is read in one step of the reactor.
constexpr int kSalvagedKeysMax = 1000;
constexpr std::size_t kSalvagedBytesMax = 1u << 20;
constexpr std::size_t kSalvagedCellBytes = 4u << 20;

/// Runs `work` on the reactor of the shard. It is given the replica, if the shard has a log here.
template <class T, class Work>
Task<Result<T>> WithLoggedShard(const Survivor& survivor, ShardId shard, Work work) {
  auto there = [first = &survivor.ordered, shard, work = std::move(work)](const Directory& at) {
    const ShardLocator* const locator = at.locator();
    const std::size_t index = locator == nullptr ? 0 : locator->index();
    Kind& ordered = index == 0 ? *first : *locator->reactor(index).ordered;
    return runtime::Ready(Result<T>(work(LoggedShardOf(ordered, shard))));
  };
  return survivor.shards.RunAtReplica<T>(shard, survivor.deadline, std::move(there));
}

/// Lowers `end` to where the page is full.
Status AddNewestVersions(const storage::Engine& engine, const std::string& begin, std::string& end,
                         txn::Reply& reply) {
  ranges::RangeTombstones tombstones;
  COT_TRY(tombstones.Load(engine));
  ranges::SpanIntents span_intents;
  COT_TRY(span_intents.Load(engine));
  const auto at = engine.Iterate(kv::layout::KeyPrefix(begin), ranges::layout::VersionsEnd(end));
  std::size_t bytes = 0;
  std::string scratch;
  for (at->SeekToFirst(); at->Valid();) {
    const auto record = kv::layout::ParseKeyRecord(at->key());
    const auto key = record ? kv::layout::UserKey(record->prefix, scratch) : std::nullopt;
    const auto version = ranges::layout::ParseVersion(at->value());
    if (!key || !version) return Fail(ErrorCode::kCorruptState, "ranges: version");
    if (reply.items_size() >= kSalvagedKeysMax || bytes >= kSalvagedBytesMax) {
      end = *key;
      break;
    }
    const auto written = static_cast<std::uint64_t>(record->revision);
    txn::Item& item = *reply.add_items();
    item.set_key(std::string(*key));
    item.set_since(
        tombstones.LastWritten(*key, clock::HybridTime(written), !version->removed).value);
    item.set_absent(version->removed || item.since() > written);
    if (!item.absent()) item.set_value(std::string(version->value));
    bytes += item.key().size() + item.value().size();
    // It comes before the key's own intent, which replaces it if both are committed.
    const txn::DeleteSpan* const deletion =
        item.absent() ? nullptr : span_intents.Covering(*key, clock::HybridTime(written));
    if (deletion != nullptr) {
      txn::Item& intent = *reply.add_items();
      intent.set_key(std::string(*key));
      intent.set_value(ranges::SpanIntents::IntentOf(*deletion).SerializeAsString());
      intent.set_own(true);
    }
    const std::string after = kv::layout::AfterVersions(record->prefix);
    at->Next();
    if (at->Valid() && at->key() < after) at->Seek(after);
  }
  return at->status();
}

/// Lowers `end` in the same way.
Status AddIntentItems(const storage::Engine& engine, const std::string& begin, std::string& end,
                      txn::Reply& reply) {
  const auto at = engine.Iterate(ranges::layout::IntentKey(begin), ranges::layout::IntentsEnd(end));
  std::size_t bytes = 0;
  int count = 0;
  for (at->SeekToFirst(); at->Valid(); at->Next()) {
    if (count++ == kSalvagedKeysMax || bytes >= kSalvagedBytesMax) {
      end = at->key().substr(1);
      break;
    }
    txn::Item& item = *reply.add_items();
    item.set_key(std::string(at->key().substr(1)));
    item.set_value(std::string(at->value()));
    item.set_own(true);
    bytes += item.key().size() + item.value().size();
  }
  return at->status();
}

Result<txn::Reply> ReadAppliedState(const storage::Engine& engine, const txn::Request& request) {
  txn::Reply reply;
  txn::ShardMeta& meta = *reply.mutable_absorbed()->mutable_last();
  COT_ASSIGN(const auto stored, engine.Get(std::string(1, ranges::layout::kMeta)));
  // A replica that waits for its first snapshot must not pass for an empty shard.
  if (!stored) return Fail(ErrorCode::kNotReplica, "the replica has applied nothing");
  if (!meta.ParseFromString(*stored)) return Fail(ErrorCode::kCorruptState, "ranges: meta record");
  const txn::Span& span = request.read().span();
  const std::string& first = request.has_push() ? request.push().owner().anchor() : span.begin();
  if (first < meta.begin() || (!meta.end().empty() && first >= meta.end())) {
    reply.set_result(txn::Reply::MOVED);
  } else if (request.has_push()) {
    COT_ASSIGN(const auto bytes, engine.Get(ranges::layout::RecordKey(request.push().owner())));
    txn::Record record;
    if (bytes && !record.ParseFromString(*bytes))
      return Fail(ErrorCode::kCorruptState, "ranges: record");
    reply.set_state(record.state());
    reply.set_at(record.at());
    *reply.mutable_keys() = record.promised();
  } else if (request.has_read() && (span.end().empty() || first < span.end())) {
    // An unfinished merge leaves records behind the shard's end.
    std::string end = span.end();
    if (end.empty() || (!meta.end().empty() && meta.end() < end)) end = meta.end();
    ranges::RunView view;
    view.Attach(engine, meta);
    COT_TRY(AddNewestVersions(view, first, end, reply));
    COT_TRY(AddIntentItems(view, first, end, reply));
    if (end != span.end()) reply.set_next(end);
  }
  return reply;
}

/// By stripe, then by role; a cell that has not been read is empty.
using StripeCells = std::vector<std::vector<std::string>>;

bool IsDecodable(const files::Chunk& chunk, const std::vector<std::string>& stripe) {
  const auto read = std::ranges::count_if(stripe, [](const auto& cell) { return !cell.empty(); });
  return read >= chunk.redundancy().data();
}

/// Adds the cells of one fragment that are needed and intact.
Task<void> AddFragmentCells(files::Service* service, const files::Chunk* chunk,
                            files::FragmentRequest request, StripeCells* stripes) {
  const std::uint32_t first = request.first_frame();
  const auto end = static_cast<std::uint32_t>(first + stripes->size());
  std::optional<files::FragmentReader> reader;
  for (std::uint32_t number = first; number < end; ++number) {
    std::vector<std::string>& stripe = (*stripes)[number - first];
    if (IsDecodable(*chunk, stripe)) continue;
    if (!reader || reader->position() != number) {
      request.set_first_frame(number);
      request.set_frames(end - number);
      reader.emplace(*service, request);
    }
    Result<std::string> frame = co_await reader->Next();
    if (frame && chunks::DataBytesOf(*frame) == files::CellBytes(*chunk, number)) {
      frame->resize(files::CellBytes(*chunk, number));
      stripe[request.role()] = std::move(*frame);
    } else {
      reader.reset();
    }
  }
}

}  // namespace

Task<Result<std::vector<LocalReplica>>> ListLocalReplicas(Survivor survivor) {
  const Directory& directory = survivor.shards.directory();
  const View view = directory.Find(survivor.keyspace);
  if (view.keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, survivor.keyspace);
  const auto describe = [](const std::optional<LoggedShard>& here) {
    if (!here) return LocalReplica();
    here->replica->CatchUp();
    return LocalReplica{.status = here->replica->status(),
                        .unapplied_commands = CountUnappliedCommands(*here)};
  };
  std::vector<LocalReplica> replicas;
  for (const placement::Shard& shard : view.keyspace->shards) {
    COT_CO_ASSIGN(LocalReplica replica,
                  co_await WithLoggedShard<LocalReplica>(survivor, shard.id, describe));
    replica.shard = shard.id;
    if (replica.status.self != NodeId() || directory.IsOpen(*view.keyspace, shard))
      replicas.push_back(replica);
  }
  co_return replicas;
}

Task<Result<std::string>> ReadLocalRange(Survivor survivor, ShardId shard, std::string request) {
  // The client's permission covers only this keyspace.
  const placement::ClusterMapPtr map = survivor.shards.directory().map();
  const placement::Keyspace* const home = map->KeyspaceOf(shard);
  if (home == nullptr || home->promise.name != survivor.keyspace) {
    co_return Fail(ErrorCode::kNotReplica, survivor.keyspace);
  }
  txn::Request parsed;
  if (!parsed.ParseFromString(request))
    co_return Fail(ErrorCode::kMalformed, "a request to a range shard");
  const auto read = [parsed](const std::optional<LoggedShard>& here) -> Result<std::string> {
    if (!here) return Fail(ErrorCode::kNotReplica);
    COT_ASSIGN(const txn::Reply reply, ReadAppliedState(*here->engine, parsed));
    return reply.SerializeAsString();
  };
  co_return co_await WithLoggedShard<std::string>(survivor, shard, read);
}

// ChunkReader would look the chunk up again after a failure, which needs a quorum.
Task<Result<std::string>> ReadChunkCells(files::Service* service, std::string id, std::string row,
                                         std::uint64_t first) {
  COT_CO_ASSIGN(const files::Chunk chunk, files::ParseChunk(row));
  const std::uint32_t width = files::WidthOf(chunk.redundancy());
  if (id.size() != files::kIdBytes + sizeof(std::uint64_t) || first >= files::CountStripes(chunk) ||
      chunk.fragments_size() > static_cast<int>(4 * width)) {
    co_return Fail(ErrorCode::kInvalidArgument, "The request names no stripe of a chunk.");
  }
  const std::size_t data = chunk.redundancy().data();
  const std::uint64_t count = std::clamp<std::uint64_t>(
      kSalvagedCellBytes / (data * chunks::kFrameDataBytes), 1, files::CountStripes(chunk) - first);
  StripeCells stripes(count, std::vector<std::string>(width));
  // A fragment that a lagging row calls pending may be complete; its checksums decide.
  for (const bool local : {true, false}) {
    for (const files::Fragment& fragment : chunk.fragments()) {
      if (local != (fragment.node() == service->self().value)) continue;
      files::FragmentRequest request = files::RequestFor(*service, id, chunk, fragment);
      request.set_first_frame(static_cast<std::uint32_t>(first));
      co_await AddFragmentCells(service, &chunk, std::move(request), &stripes);
    }
  }
  std::string cells;
  for (std::vector<std::string>& stripe : stripes) {
    if (!IsDecodable(chunk, stripe))
      co_return Fail(ErrorCode::kTooFewReplicas, "too few intact fragments of the chunk are left");
    chunks::CompleteStripe(stripe, data, data);
    for (std::size_t i = 0; i < data; ++i) PutLengthPrefixed(cells, stripe[i]);
  }
  co_return cells;
}

}  // namespace coterie::node::backup
