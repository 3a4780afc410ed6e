#include "sql/run/spill/entry_sorter.h"

#include <algorithm>
#include <array>
#include <bit>
#include <iterator>
#include <numeric>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"
#include "sql/state/database.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Knob kSortArenaBytes("sql.sort_arena_bytes", 3U << 19, 512);
constexpr Knob kSortedBlockBytes("sql.sorted_block_bytes", 32U << 10, 64);
constexpr Knob kMergedRunsMax("sql.merged_runs", 512, 2);
constexpr std::size_t kMergedRunsUnderPressure = 16;
/// Also where SpillFile sets no bound, because the node has no temporary files.
constexpr std::size_t kSorterBytesMax = 64U << 20;
/// More than SpillFile leaves to the log and the tables.
constexpr std::uint64_t kSorterSpareDiskBytes = 768U << 20;

/// A radix sort by `high`, with one pass for each of its bytes in which the slots differ.
template <class Slot>
void SortByHighWord(std::vector<Slot>& slots) {
  std::uint64_t differing = 0;
  for (const Slot& slot : slots) differing |= slot.high ^ slots.front().high;
  std::vector<Slot> sorted(slots.size());
  for (unsigned shift = 0; shift < 64; shift += 8) {
    if (static_cast<std::uint8_t>(differing >> shift) == 0) continue;
    std::array<std::uint32_t, 256> places{};
    for (const Slot& slot : slots) ++places[static_cast<std::uint8_t>(slot.high >> shift)];
    std::exclusive_scan(places.begin(), places.end(), places.begin(), 0U);
    for (const Slot& slot : slots)
      sorted[places[static_cast<std::uint8_t>(slot.high >> shift)]++] = slot;
    slots.swap(sorted);
  }
}

}  // namespace

// -- merging -----------------------------------------------------------------------------

RunMerger::RunMerger(Execution& execution, SpillFile& file, std::vector<SortedRun> runs)
    : x_(execution), file_(file) {
  for (SortedRun& run : runs) {
    sources_.push_back({.run = std::move(run)});
    starved_.push_back(&sources_.back());
  }
}

bool RunMerger::Next() {
  Source* const source = heap_.front();
  if (!source->reader.Next()) {
    std::ranges::pop_heap(heap_, IsAfter);
    heap_.pop_back();
    starved_.push_back(source);
    return false;
  }
  // One pass down the heap, where popping and pushing would take two.
  std::size_t at = 0;
  for (std::size_t child = 1; child < heap_.size(); child = (2 * at) + 1) {
    if (child + 1 < heap_.size() && IsAfter(heap_[child], heap_[child + 1])) ++child;
    if (!IsAfter(source, heap_[child])) break;
    heap_[std::exchange(at, child)] = heap_[child];
  }
  heap_[at] = source;
  return true;
}

Task<SqlStatus> RunMerger::Resume() {
  for (; !starved_.empty(); starved_.pop_back()) {
    Source& source = *starved_.back();
    source.block = std::string();
    if (source.run.blocks.empty()) continue;
    SortedRun::Block next = std::move(source.run.blocks.front());
    source.run.blocks.pop_front();
    if (next.bytes.empty()) {
      COT_CO_ASSIGN(next.bytes, co_await file_.Get(next.place));
    }
    source.block = std::move(next.bytes);
    source.reader = txn::BlockReader(source.block);
    if (!source.reader.Next()) co_return Refuse("58030", "a temporary file is damaged");
    heap_.push_back(&source);
    std::ranges::push_heap(heap_, IsAfter);
    x_.Spend(8 * source.block.size());
  }
  if (x_.Count(0)) COT_CO_TRY(co_await x_.Rest());
  co_return SqlStatus();
}

// -- sorting -----------------------------------------------------------------------------

EntrySorter::EntrySorter(Execution& execution, std::size_t streams)
    : x_(execution), file_(execution), memory_(execution), streams_(streams) {}

void EntrySorter::Append(Stream& stream, std::string_view key, std::string_view value) {
  stream.open.Add(key, value);
  if (stream.open.size() >= kSortedBlockBytes.value()) CloseBlock(stream);
}

void EntrySorter::CloseBlock(Stream& stream) {
  if (stream.open.empty()) return;
  if (stream.runs.empty()) stream.runs.emplace_back();
  std::string block = stream.open.Take();
  block.shrink_to_fit();
  stream.held_bytes += block.size();
  stream.runs.back().blocks.push_back({.bytes = std::move(block)});
}

void EntrySorter::Add(std::size_t number, std::string_view key, std::string_view value) {
  Stream& stream = streams_[number];
  added_bytes_ += sizeof(Slot) + key.size() + value.size();
  if (stream.ordered && key >= stream.last_key) {
    stream.last_key = key;
    return Append(stream, key, value);
  }
  if (std::exchange(stream.ordered, false)) CloseBlock(stream);
  stream.slots.push_back({.offset = static_cast<std::uint32_t>(arena_.size()),
                          .key_bytes = static_cast<std::uint32_t>(key.size()),
                          .value_bytes = static_cast<std::uint32_t>(value.size())});
  arena_.append(key).append(value);
}

bool EntrySorter::is_unsettled() const { return added_bytes_ >= kSortArenaBytes.value(); }

void EntrySorter::SortSlots(Stream& stream) {
  if (stream.slots.empty()) return;
  std::string_view common = KeyOf(stream.slots.front());
  for (const Slot& slot : stream.slots) {
    common = {common.begin(), std::ranges::mismatch(common, KeyOf(slot)).in1};
  }
  for (Slot& slot : stream.slots) {
    std::array<char, 16> head{};
    KeyOf(slot).copy(head.data(), head.size(), common.size());
    slot.high = std::byteswap(LoadFixed64(head.data()));
    slot.low = std::byteswap(LoadFixed64(head.data() + 8));
  }
  SortByHighWord(stream.slots);
  const auto is_before = [this](const Slot& a, const Slot& b) {
    return a.low != b.low ? a.low < b.low : KeyOf(a) < KeyOf(b);
  };
  for (auto first = stream.slots.begin(); first != stream.slots.end();) {
    const auto end = std::find_if(first + 1, stream.slots.end(),
                                  [first](const Slot& slot) { return slot.high != first->high; });
    if (end - first > 1) std::sort(first, end, is_before);
    first = end;
  }
  stream.runs.emplace_back();
  for (const Slot& slot : stream.slots) {
    Append(stream, KeyOf(slot),
           std::string_view(arena_).substr(slot.offset + slot.key_bytes, slot.value_bytes));
  }
  CloseBlock(stream);
  stream.slots = std::vector<Slot>();
}

std::size_t EntrySorter::held_bytes() const {
  std::size_t bytes = 0;
  for (const Stream& stream : streams_) bytes += stream.held_bytes;
  return bytes;
}

Task<SqlStatus> EntrySorter::Settle() {
  for (Stream& stream : streams_) SortSlots(stream);
  x_.Spend(8 * arena_.size());
  arena_.clear();
  added_bytes_ = 0;
  if (!memory_.Resize(held_bytes() + arena_.capacity())) COT_CO_TRY(co_await x_.Reserve(0));
  if (x_.Count(0)) COT_CO_TRY(co_await x_.Rest());
  co_return SqlStatus();
}

bool EntrySorter::IsDue() {
  const std::size_t bytes = held_bytes();
  return bytes >= kSorterBytesMax || file_.IsDue(bytes);
}

bool EntrySorter::IsLargeAndOrdered(std::size_t stream) const {
  return streams_[stream].ordered && 4 * streams_[stream].held_bytes >= held_bytes();
}

Task<bool> EntrySorter::CanSpill() {
  const std::string& directory = x_.session.database.host.temp_dir;
  if (directory.empty()) co_return false;
  const auto space = co_await x_.world.disk().Space(directory);
  co_return space && space->free >= kSorterSpareDiskBytes;
}

Task<SqlStatus> EntrySorter::Spill() {
  has_spilled_ = true;
  for (Stream& stream : streams_) {
    // The blocks in memory are the last ones.
    for (auto run = stream.runs.rbegin(); run != stream.runs.rend() && stream.held_bytes > 0;
         ++run) {
      for (SortedRun::Block& block : run->blocks) {
        if (block.bytes.empty()) continue;
        stream.held_bytes -= block.bytes.size();
        block.place = file_.Put(std::exchange(block.bytes, {}));
        COT_CO_TRY(co_await file_.Write());
      }
    }
    stream.held_bytes = 0;
  }
  memory_.Resize(arena_.capacity());
  co_return SqlStatus();
}

Task<SqlStatus> EntrySorter::MergeRuns(Stream* stream, std::size_t count) {
  const auto end = stream->runs.begin() + static_cast<std::ptrdiff_t>(count);
  std::vector<SortedRun> merged(std::make_move_iterator(stream->runs.begin()),
                                std::make_move_iterator(end));
  stream->runs.erase(stream->runs.begin(), end);
  SortedRun& run = stream->runs.emplace_back();
  RunMerger merger(x_, file_, std::move(merged));
  COT_CO_TRY(co_await merger.Resume());
  while (merger.valid()) {
    stream->open.Add(merger.key(), merger.value());
    if (!merger.Next()) COT_CO_TRY(co_await merger.Resume());
    if (merger.valid() && stream->open.size() < kSortedBlockBytes.value()) continue;
    SortedRun::Block& block = run.blocks.emplace_back();
    if (has_spilled_) {
      block.place = file_.Put(stream->open.Take());
      COT_CO_TRY(co_await file_.Write());
    } else {
      block.bytes = stream->open.Take();
    }
  }
  co_return SqlStatus();
}

Task<SqlResult<std::vector<SortedRun>>> EntrySorter::TakeRuns(std::size_t number) {
  Stream& stream = streams_[number];
  CloseBlock(stream);
  COT_CO_TRY(co_await Settle());
  // Each run has one block in memory while it is merged.
  std::size_t most = kMergedRunsMax.value();
  const std::size_t bytes = std::min(most, stream.runs.size()) * kSortedBlockBytes.value();
  if (has_spilled_ && !x_.HasRoom(bytes)) most = std::min(most, kMergedRunsUnderPressure);
  if (has_spilled_ && !memory_.Resize(held_bytes() + arena_.capacity() +
                                      std::min(bytes, most * kSortedBlockBytes.value()))) {
    COT_CO_TRY(co_await x_.Reserve(0));
  }
  while (stream.runs.size() > most) {
    COT_CO_TRY(co_await MergeRuns(&stream, std::min(most, stream.runs.size() - most + 1)));
  }
  co_return std::exchange(stream, {}).runs;
}

}  // namespace coterie::sql
