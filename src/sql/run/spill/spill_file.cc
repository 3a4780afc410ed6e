#include "sql/run/spill/spill_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <charconv>
#include <functional>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"
#include "sql/state/database.h"
#include "sql/state/session_state.h"
#include "storage/temporary_files.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Knob kStepBytesMax("sql.spill_bytes", 64u << 20, 2048);
constexpr Knob kSpillWriteBytes("sql.spill_write_bytes", 256u << 10, 1024);
constexpr Knob kSpillBlockBytesMin("sql.spill_block_bytes", 4096, 128);
/// A step does not spill less than this for lack of memory on the node.
constexpr Knob kSpillRunBytesMin("sql.spill_run_bytes", 1U << 20, 1024);
constexpr std::size_t kSmallSpillBlockBytes = 16U << 10;
constexpr std::uint64_t kSpillGrowthBytes = 32u << 20;  // between two looks at the disk's space
constexpr std::uint64_t kSpillSpareBytes = 512u << 20;  // that are left to the log and the tables

enum class SpillTag : std::uint8_t { kNull, kBoolean, kInteger, kReal, kText, kInterval, kArray };

void PutSpilled(const Row& row, std::string& out);

void PutSpilled(const Array& array, std::string& out) {
  PutVarint(out, array.element);
  PutVarint(out, array.dimensions.size());
  for (const Array::Dimension& dimension : array.dimensions) {
    PutVarint(out, static_cast<std::uint32_t>(dimension.length));
    PutVarint(out, static_cast<std::uint32_t>(dimension.lower));
  }
  PutVarint(out, array.fields.size());
  for (const Oid field : array.fields) PutVarint(out, field);
  PutVarint(out, array.names == nullptr ? 0 : array.names->size() + 1);
  if (array.names != nullptr) {
    for (const std::string& name : *array.names) PutLengthPrefixed(out, name);
  }
  PutSpilled(array.elements, out);
}

void PutSpilled(const Row& row, std::string& out) {
  PutVarint(out, row.size());
  for (const Datum& value : row) AppendSpilled(value, out);
}

/// Reads what PutSpilled wrote. Requires: the block's checksum is right.
class SpillReader {
 public:
  explicit SpillReader(std::string_view block) : in_(block) {}

  Batch TakeRows() {
    Batch rows;
    while (!in_.empty()) rows.push_back(TakeRow());
    return rows;
  }

 private:
  Row TakeRow() {
    Row row(Number());
    for (Datum& value : row) value = TakeDatum();
    return row;
  }

  std::uint64_t Number() { return GetVarint(in_).value_or(0); }
  std::int32_t Int32() { return static_cast<std::int32_t>(Number()); }
  std::string_view Text() { return GetLengthPrefixed(in_).value_or(""); }

  Datum TakeDatum() {
    switch (static_cast<SpillTag>(Number())) {
      case SpillTag::kNull:
        break;
      case SpillTag::kBoolean:
        return Datum(Number() != 0);
      case SpillTag::kInteger:
        return Datum(static_cast<std::int64_t>(Number()));
      case SpillTag::kReal:
        return Datum(std::bit_cast<double>(Number()));
      case SpillTag::kText:
        return Datum::Text(Text());
      case SpillTag::kInterval:
        return Datum(Interval{static_cast<std::int64_t>(Number()), Int32(), Int32()});
      case SpillTag::kArray:
        return Datum(TakeArray());
    }
    return {};
  }

  Array TakeArray() {
    Array array{.element = static_cast<Oid>(Number())};
    for (std::uint64_t n = Number(); n > 0; --n) array.dimensions.push_back({Int32(), Int32()});
    for (std::uint64_t n = Number(); n > 0; --n) array.fields.push_back(static_cast<Oid>(Number()));
    if (const std::uint64_t count = Number(); count > 0) {
      std::vector<std::string> names(count - 1);
      for (std::string& name : names) name = Text();
      array.names = std::make_shared<const std::vector<std::string>>(std::move(names));
    }
    array.elements = TakeRow();
    return array;
  }

  std::string_view in_;
};

std::unexpected<SqlError> SpillFailure(const Error& error) {
  return std::unexpected(SqlError{.state = error.code == ErrorCode::kDiskFull ? "53100" : "58030",
                                  .message = "could not use a temporary file",
                                  .detail = Describe(error)});
}

}  // namespace

void AppendSpilled(const Datum& value, std::string& out) {
  const auto tag = [&out](SpillTag one) { out.push_back(static_cast<char>(one)); };
  if (value.is_null()) {
    tag(SpillTag::kNull);
  } else if (value.is_integer()) {
    tag(SpillTag::kInteger);
    PutVarint(out, static_cast<std::uint64_t>(value.integer()));
  } else if (value.is_text()) {
    tag(SpillTag::kText);
    PutLengthPrefixed(out, value.text());
  } else if (value.is_boolean()) {
    tag(SpillTag::kBoolean);
    PutVarint(out, value.boolean() ? 1 : 0);
  } else if (value.is_real()) {
    tag(SpillTag::kReal);
    PutVarint(out, std::bit_cast<std::uint64_t>(value.real()));
  } else if (value.is_array()) {
    tag(SpillTag::kArray);
    PutSpilled(value.array(), out);
  } else {
    tag(SpillTag::kInterval);
    PutVarint(out, static_cast<std::uint64_t>(value.interval().microseconds));
    PutVarint(out, static_cast<std::uint32_t>(value.interval().days));
    PutVarint(out, static_cast<std::uint32_t>(value.interval().months));
  }
}

std::size_t WorkMemory(const SessionState& session) {
  const std::string& text = session.settings.Get("work_mem");  // a number and kB, MB, GB or TB
  std::size_t count = 0;
  const char* const unit = std::from_chars(text.data(), text.data() + text.size(), count).ptr;
  const std::size_t power = std::string_view("kMGT").find(*unit);
  const std::size_t shift = power == std::string_view::npos ? 10 : 10 * (power + 1);
  return std::max<std::size_t>(std::min(count, SIZE_MAX >> shift) << shift, 64u << 10);
}

std::size_t SpillFile::Budget() {
  if (budget_ != 0) return budget_;
  const bool spills = !x_.session.database.host.temp_dir.empty();
  return budget_ = spills ? std::min(WorkMemory(x_.session), kStepBytesMax.value()) : SIZE_MAX;
}

bool SpillFile::LowerBudget(std::size_t bytes) {
  // There must be room for the next batch, which comes before the step asks again.
  constexpr std::size_t kNextBatchBytes = 1U << 20;
  if (bytes < kSpillRunBytesMin.value() || budget_ == SIZE_MAX || x_.HasRoom(kNextBatchBytes))
    return false;
  budget_ = bytes;
  small_blocks_ = true;
  return true;
}

std::size_t SpillFile::PartitionOf(std::string_view key, int level) {
  std::uint64_t hash = std::hash<std::string_view>()(key);
  for (int n = 0; n <= level; ++n) hash = (hash ^ (hash >> 29)) * 0x9E3779B97F4A7C15;
  return (hash >> 32) % kPartitions;
}

void SpillFile::Add(const Row& row, Run* run) {
  const std::size_t before = run->open.size();
  PutSpilled(row, run->open);
  x_.Spend(run->open.size() - before);
  run->open_bytes += run->open.size() - before + sizeof(Row) + row.size() * sizeof(Datum);
  open_bytes_ += run->open.size() - before;
  // A block of each of 256 runs fits in the budget.
  const std::size_t block_bytes =
      small_blocks_ ? kSmallSpillBlockBytes : std::max(Budget() / 256, kSpillBlockBytesMin.value());
  if (run->open_bytes >= block_bytes) Close(run);
}

void SpillFile::Close(Run* run) {
  if (run->open.empty()) return;
  open_bytes_ -= run->open.size();
  run->blocks.push_back(Put(std::exchange(run->open, {})));
  run->open_bytes = 0;
  ++unread_;
}

SpillFile::Run::Block SpillFile::Put(std::string_view bytes) {
  const Run::Block block{size_ + buffer_.size(), 4 + bytes.size()};
  PutFixed32(buffer_, Crc32c(bytes));
  buffer_ += bytes;
  return block;
}

SpillFile::Run::Block SpillFile::PutRows(const Batch& rows) {
  std::string bytes;
  for (const Row& row : rows) PutSpilled(row, bytes);
  x_.Spend(bytes.size());
  return Put(bytes);
}

Task<SqlStatus> SpillFile::Write() {
  if (buffer_.size() >= kSpillWriteBytes.value()) COT_CO_TRY(co_await WriteAll());
  const bool reserved = memory_.Resize(open_bytes_ + buffer_.size());
  small_blocks_ = small_blocks_ || x_.IsPressed(open_bytes_);
  if (!reserved && open_bytes_ > 0) COT_CO_TRY(co_await x_.Reserve(0));
  co_return SqlStatus();
}

Task<SqlStatus> SpillFile::WriteAll() {
  runtime::Disk& disk = x_.world.disk();
  const std::string& directory = x_.session.database.host.temp_dir;
  if (size_ + buffer_.size() > reserved_) {
    const auto space = co_await disk.Space(directory);
    if (!space) co_return SpillFailure(space.error());
    if (space->free < kSpillSpareBytes + buffer_.size()) {
      co_return Refuse("53100", "could not write to a temporary file: less than 512 MiB are free");
    }
    reserved_ = size_ + buffer_.size() + kSpillGrowthBytes;
  }
  if (file_ == nullptr) {
    slot_ = storage::TemporaryFileSlot::Take(x_.world.DescriptorsMax());
    if (slot_ == nullptr) co_return Refuse("53000", "too many temporary files are open");
    const std::string path = fmt::format("{}/spill-{:016x}", directory, x_.world.random().Next());
    auto opened = co_await disk.Open(path, runtime::Disk::Mode::kCreate);
    if (!opened) co_return SpillFailure(opened.error());
    file_ = std::move(*opened);
    x_.session.database.usage().Add(DatabaseCounter::kTempFiles);
    const Status removed = co_await disk.Remove(path);
    if (!removed) co_return SpillFailure(removed.error());
  }
  const std::uint64_t offset = std::exchange(size_, size_ + buffer_.size());
  std::string bytes = std::exchange(buffer_, {});
  x_.session.database.usage().Add(DatabaseCounter::kTempBytes, bytes.size());
  const Status written = co_await file_->Write(offset, std::move(bytes));
  if (!written) co_return SpillFailure(written.error());
  co_return x_.session.CheckRunning();
}

Task<SqlResult<std::string>> SpillFile::Get(Run::Block block) {
  if (block.offset >= size_) COT_CO_TRY(co_await WriteAll());
  auto read = co_await file_->Read(block.offset, block.size);
  if (!read) co_return SpillFailure(read.error());
  std::string_view rest = *read;
  const auto checksum = GetFixed32(rest);
  if (checksum != Crc32c(rest)) co_return Refuse("58030", "a temporary file is damaged");
  read->erase(0, 4);
  co_return std::move(*read);
}

Task<SqlResult<Batch>> SpillFile::GetRows(Run::Block block) {
  COT_CO_ASSIGN(const std::string bytes, co_await Get(block));
  co_return SpillReader(bytes).TakeRows();
}

Task<SqlStatus> SpillFile::Clear() {
  buffer_.clear();
  if (std::exchange(size_, 0) == 0) co_return SqlStatus();
  const Status emptied = co_await file_->Truncate(0);
  if (!emptied) co_return SpillFailure(emptied.error());
  co_return SqlStatus();
}

Task<SqlResult<Batch>> SpillFile::Read(Run* run) {
  Batch rows;
  if (run->blocks.empty()) {
    open_bytes_ -= run->open.size();
    rows = SpillReader(std::exchange(run->open, {})).TakeRows();
    run->open_bytes = 0;
  } else {
    const Run::Block block = run->blocks.front();
    run->blocks.pop_front();
    COT_CO_ASSIGN(rows, co_await GetRows(block));
    // Closing a large file would free its space on the reactor.
    if (--unread_ == 0) COT_CO_TRY(co_await Clear());
  }
  if (x_.Count(rows.size())) COT_CO_TRY(co_await x_.Rest());
  co_return rows;
}

}  // namespace coterie::sql
