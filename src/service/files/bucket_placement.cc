#include "service/files/bucket_placement.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/prefix_end.h"
#include "keyspace/files.h"
#include "keyspace/placement_rules.h"
#include "model/files/confinement.h"
#include "model/files/redundancy.h"
#include "placement/confinement.h"

namespace coterie::files {
namespace {

constexpr Duration kPlaceRowsTimeout = 30s;

std::vector<txn::Span> SpansOfBucketRows(const Bucket& bucket, bool both_layouts) {
  std::vector<txn::Span> spans;
  const auto add = [&spans](std::string begin, std::string end) {
    spans.emplace_back().set_begin(std::move(begin));
    spans.back().set_end(std::move(end));
  };
  const auto add_prefix = [&add](const std::string& prefix) { add(prefix, PrefixEnd(prefix)); };
  const std::string row = RowKey(Table::kBuckets, bucket.name());
  add(row, row + '\0');
  if (both_layouts || !bucket.root().empty())
    add_prefix(RowKey(Table::kObjects, bucket.name()) + ':');
  if (both_layouts || bucket.root().empty()) {
    add_prefix(BucketPrefix(Table::kObjects, bucket.name()));
    add_prefix(BucketPrefix(Table::kVersions, bucket.name()));
  }
  return spans;
}

}  // namespace

FileStatus SetConfinedTo(Bucket& bucket, std::string_view text) {
  keyspace::Placement placement;
  if (const Status parsed = keyspace::SetConfinedTo(placement, text); !parsed)
    return Refuse(kInvalidArgument, parsed.error().message);
  bucket.mutable_confined_to()->Assign(placement.confined_to.begin(), placement.confined_to.end());
  return {};
}

FileStatus SetLeadersIn(Bucket& bucket, std::string_view text) {
  keyspace::Placement placement;
  if (const Status parsed = keyspace::SetLeadersIn(placement, text); !parsed)
    return Refuse(kInvalidArgument, parsed.error().message);
  bucket.set_leaders_in(placement.leaders_in);
  return {};
}

std::string ConfinedToText(const Bucket& bucket) {
  return fmt::format("{}", fmt::join(bucket.confined_to(), ","));
}

FileStatus CheckBucketPlacement(const Service& service, const Bucket& bucket) {
  if (bucket.confined_to().empty() && bucket.leaders_in().empty()) return {};
  const placement::ClusterMapPtr map = service.directory().map();
  const keyspace::Placement bytes{
      .confined_to = {bucket.confined_to().begin(), bucket.confined_to().end()}};
  Status possible = placement::CheckCapacity(*map, bytes, 0);
  const placement::Keyspace* const metadata = map->Find(keyspace::kFilesKeyspace);
  if (possible && metadata != nullptr && !bucket.leaders_in().empty()) {
    const auto rows =
        placement::SpanPlacement(*map, *metadata, {.leaders_in = bucket.leaders_in()});
    if (!rows) possible = std::unexpected(rows.error());
  }
  if (!possible) return Refuse(kInvalidArgument, possible.error().message);
  const std::uint32_t nodes = CountNodesFor(*map, bucket);
  const std::uint32_t needed = std::max(WidthOf(bucket.redundancy()), 1U);
  if (bucket.confined_to().empty() || needed <= nodes) return {};
  return Refuse(kInvalidArgument,
                fmt::format("Redundancy {} needs {} nodes, and the bucket's data centers ({}) have "
                            "{}.",
                            ToText(bucket.redundancy()), needed, ConfinedToText(bucket), nodes));
}

Task<FileStatus> PlaceBucketRows(Service* service, Bucket bucket) {
  keyspace::Placement placement{.leaders_in = bucket.leaders_in()};
  const Status placed = co_await service->directory().ranges()->PlaceSpans(
      keyspace::kFilesKeyspace, SpansOfBucketRows(bucket, bucket.leaders_in().empty()),
      std::move(placement), service->world().Now() + kPlaceRowsTimeout);
  if (placed) co_return FileStatus();
  co_return Refuse(
      kUnavailable,
      fmt::format("The bucket exists, but its preferred leaders are not set yet; repeat "
                  "that with `coterie fs alter --leaders-in`. {}",
                  Describe(placed.error())));
}

Task<FileStatus> CheckBlobPlacement(Metadata* metadata, const Bucket* bucket, const Blob* blob) {
  if (bucket->confined_to().empty() || blob->size() == 0) co_return FileStatus();
  constexpr const char* kReplaced = "The bucket was replaced during the upload.";
  if (blob->chunk_bytes() == 0) co_return Refuse(kNeedsChunks, kReplaced);
  COT_CO_ASSIGN(const auto first,
                co_await metadata->Get<Chunk>(RowKey(Table::kChunks, Numbered(blob->id(), 0))));
  // Without the row, the upload's lease is over, which CommitBlob reports.
  if (!first || std::ranges::equal(first->confined_to(), bucket->confined_to()))
    co_return FileStatus();
  co_return Refuse(kUnavailable, kReplaced);
}

}  // namespace coterie::files
