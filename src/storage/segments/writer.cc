#include "storage/segments/writer.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"
#include "storage/durable_dir.h"
#include "storage/segments/mutants.h"
#include "storage/space.h"

namespace coterie::storage::segments {
namespace {

/// Checksums and encryption run on the reactor, for one block at a time.
constexpr std::size_t kIndexBlockBytes = 1u << 20;
constexpr Knob kIndexBlockEntries("storage.segment_block_entries", 64);
constexpr Duration kDescriptorRetryPause = 100ms;

}  // namespace

Writer::Writer(runtime::World& world, std::string dir, std::uint64_t last_file,
               std::uint64_t file_bytes)
    : world_(world), dir_(std::move(dir)), file_bytes_(file_bytes), number_(last_file) {}

Writer::~Writer() { world_.Clear(ConditionKind::kDiskFull, dir_); }

void Writer::Seal(std::uint64_t file) {
  if (file == number_) file_.reset();
}

runtime::Task<Result<std::vector<IndexBlock>>> Writer::Append(const PendingChanges* changes) {
  const auto is_small = [](const auto& entry) { return entry.second->rest.empty(); };
  if (std::ranges::all_of(changes->values(), is_small)) co_return std::vector<IndexBlock>();
  for (;;) {
    const std::uint64_t before = number_;
    auto blocks = co_await TryAppend(changes);
    if (!blocks || end_ >= file_bytes_) file_.reset();
    if (blocks) {
      world_.Clear(ConditionKind::kDiskFull, dir_);
      co_return blocks;
    }
    // If this fails too, the file is an orphan until the next start.
    if (number_ != before) std::ignore = co_await world_.disk().Remove(FilePath(dir_, number_));
    if (IsForSpace(blocks.error().code)) {
      co_await AwaitSpace(world_, dir_, blocks.error());
    } else if (blocks.error().code == ErrorCode::kNoDescriptors) {
      co_await runtime::Sleep(world_.executor(), kDescriptorRetryPause);
    } else {
      co_return blocks;
    }
  }
}

runtime::Task<Result<std::vector<IndexBlock>>> Writer::TryAppend(const PendingChanges* changes) {
  BufferChain bytes;
  if (file_ == nullptr) {
    COT_CO_ASSIGN(file_, co_await Create());
    bytes.inline_bytes() = FileHeader();
  }
  const std::shared_ptr<runtime::File> file = file_;  // it may be sealed meanwhile
  std::vector<IndexBlock> blocks(1);
  for (const auto& [key, value] : changes->values()) {
    const Buffer& rest = value->rest;
    if (rest.empty()) continue;
    if (bytes.size() >= kIndexBlockBytes || blocks.back().size() >= kIndexBlockEntries.value()) {
      COT_CO_TRY(co_await Write(file.get(), std::exchange(bytes, {})));
      blocks.emplace_back();
    }
    const auto size = static_cast<std::uint32_t>(rest.size());
    blocks.back().push_back({key, {number_, end_ + bytes.size(), size, Crc32c(rest.view())}});
    bytes.AppendReference(rest);
  }
  bytes.inline_bytes().append(PaddingAfter(end_ + bytes.size()), '\0');
  COT_CO_TRY(co_await Write(file.get(), std::move(bytes)));
  if (!COT_SEGMENT_MUTANT(kNoSync)) COT_CO_TRY(co_await file->Sync());
  co_return blocks;
}

runtime::Task<Result<std::shared_ptr<runtime::File>>> Writer::Create() {
  runtime::Disk& disk = world_.disk();
  if (unit_ == 0) {
    COT_CO_TRY(co_await MakeDirDurable(disk, dir_));
    COT_CO_ASSIGN(unit_, co_await disk.WriteUnit(dir_));
  }
  ++number_;
  end_ = 0;
  COT_CO_ASSIGN(std::shared_ptr<runtime::File> file,
                co_await disk.Open(FilePath(dir_, number_), runtime::Disk::Mode::kCreate));
  if (!COT_SEGMENT_MUTANT(kNoDirectorySync)) COT_CO_TRY(co_await disk.SyncDir(dir_));
  co_return file;
}

runtime::Task<Status> Writer::Write(runtime::File* file, BufferChain bytes) {
  const std::uint64_t offset = std::exchange(end_, end_ + bytes.size());
  world_.metrics().counter(Metric::kSegmentWritten).Add(bytes.size());
  return file->WriteChain(offset, std::move(bytes));
}

// A torn write may destroy the whole unit in which it begins, so that must hold no synced value.
std::uint64_t Writer::PaddingAfter(std::uint64_t end) const {
  if (COT_SEGMENT_MUTANT(kAppendsShareUnits)) return 0;
  // Encryption shifts a file by 4 KiB, so the boundaries of a larger unit are unknown.
  if (unit_ > kFileHeaderBytes) return unit_;
  return (unit_ - end % unit_) % unit_;
}

}  // namespace coterie::storage::segments
