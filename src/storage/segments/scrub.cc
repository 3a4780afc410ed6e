#include <utility>

#include "storage/segments/engine.h"

namespace coterie::storage::segments {

runtime::Task<Status> SegmentEngine::Scrub(ScrubPace pace) {
  const std::vector<std::uint64_t> files = FileNumbers();
  // A node that restarts more often than a pass takes still reaches every file in time.
  const std::size_t first = world_.random().Below(files.size() + 1);
  for (std::size_t i = 0; i < files.size(); ++i) {
    const std::uint64_t file = files[(first + i) % files.size()];
    if (!segments_->contains(file)) continue;
    const std::uint64_t size = segments_->at(file)->size;
    co_await pace(size, files.size() - i);
    for (std::uint64_t offset = 0; offset < size;) {
      const auto find = [&] { return FindBlock(file, offset, Search::kAtOrAfter); };
      COT_CO_ASSIGN(const IndexBlock block, co_await ReadWithoutBlocking(find));
      std::vector<Extent> extents;
      extents.reserve(block.size());
      for (const IndexEntry& entry : block) extents.push_back(entry.extent);
      const auto values = co_await reader_.Load(std::move(extents));
      if (block.empty() || !segments_->contains(file)) break;  // it was collected meanwhile
      for (const Result<Buffer>& value : values) {
        if (!value) co_return std::unexpected(value.error());
      }
      offset = block.back().extent.end();
    }
  }
  co_return Ok();
}

}  // namespace coterie::storage::segments
