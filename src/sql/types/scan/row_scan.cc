#include "sql/types/scan/row_scan.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "base/knob.h"
#include "coterie/pushdown.pb.h"
#include "sql/types/row_fold.h"
#include "sql/types/scan/bloom_filter.h"
#include "sql/types/scan/scan_expression.h"
#include "sql/types/scan/scan_page.h"
#include "sql/types/vectors/nearest_rows.h"

namespace coterie::sql {

namespace {

constexpr Knob kScanPageWork("sql.scan_page_work", 4'000'000, 1000);
constexpr Knob kScanBatchRows("sql.scan_batch_rows", kScanBatchRowsMax, 2);
constexpr std::size_t kScanBatchWork = 500'000;
constexpr std::size_t kFirstBatchRows = 8;  // what a row costs is not known yet

class ProgramScan final : public RowScan {
 public:
  explicit ProgramScan(RowScanOptions options)
      : options_(options), work_max_(kScanPageWork.value() * options.work_factor) {}

  bool Load(std::string_view bytes) {
    if (bytes.size() > kProgramBytesMax) return false;
    if (!program_.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return false;
    if (!evaluator_.SetColumns(program_)) return false;
    std::size_t output_end = 0;
    for (const std::uint32_t column : program_.outputs()) {
      if (column < output_end || std::cmp_greater_equal(column, program_.columns_size()))
        return false;
      output_end = column + 1;
    }
    if (program_.has_filter()) {
      filter_ = evaluator_.CompileCondition(program_.filter());
      if (filter_ == nullptr) return false;
    }
    if (program_.has_fold()) {
      fold_ = RowFold::Open(program_.fold(), evaluator_);
      if (fold_ == nullptr || program_.keys()) return false;
    }
    if (program_.has_nearest()) {
      const std::uint32_t column = program_.nearest().column();
      if (fold_ != nullptr || std::cmp_greater_equal(column, program_.columns_size())) return false;
      nearest_ =
          NearestRows::Open(program_.nearest(), program_.columns(static_cast<int>(column)).type());
      if (nearest_ == nullptr) return false;
    }
    Start(RoomUpTo(kFirstBatchRows), program_.keys());
    return true;
  }

  std::string Take() override {
    Flush();
    std::string out;
    AppendScanPageHead(head_, out);
    if (fold_ != nullptr) {
      fold_->Finish(records_, out);
    } else {
      out += records_;
    }
    return out;
  }

 private:
  std::size_t bytes() const { return records_.size() + (fold_ == nullptr ? 0 : fold_->bytes()); }

  /// A row gives one record at most, so a batch cannot exceed the limit on those.
  std::size_t RoomUpTo(std::size_t rows) const {
    return std::min({rows, kScanBatchRows.value(), evaluator_.rows_max(),
                     options_.records_max - head_.records});
  }

  std::size_t Run(std::span<const std::string_view> rows) override {
    const std::size_t work_before = evaluator_.work();
    stored_ = rows;
    if (program_.sample_rate() > 0) {
      Sample();
    } else {
      Evaluate();
    }
    head_.rows_read += rows.size();
    if (head_.records >= options_.records_max || evaluator_.work() >= work_max_ ||
        bytes() >= options_.bytes_max) {
      return 0;
    }
    const std::size_t row_work = (evaluator_.work() - work_before) / rows.size();
    return RoomUpTo(1 + kScanBatchWork / (1 + row_work));
  }

  void Evaluate() {
    RowBatch& batch = evaluator_.batch();
    SelectionBuffer buffer;
    Selection rows = evaluator_.Begin(stored_);
    whole_.clear();
    if (rows.size() < stored_.size()) {
      for (std::size_t row = 0; row < stored_.size(); ++row) {
        if (!std::ranges::binary_search(rows, row)) whole_.push_back(row);
      }
    }
    const auto keep_or_send_whole = [&](auto keeps) {
      rows = SelectRows(rows, buffer, [&](std::size_t row) {
        if (keeps(row)) [[likely]]
          return true;
        whole_.insert(std::ranges::upper_bound(whole_, row), row);
        return false;
      });
    };
    if (filter_ != nullptr) {
      rows = evaluator_.Filter(*filter_, rows, buffer);
      keep_or_send_whole([&](std::size_t row) { return !filter_->values[row].is_failed(); });
    }
    const std::size_t columns = batch.columns();
    batch.Reach(rows, columns);
    keep_or_send_whole([&](std::size_t row) { return batch.HasReached(row, columns); });
    if (nearest_ != nullptr) rows = KeepNearest(rows, buffer);
    evaluator_.Narrow(rows);
    if (fold_ != nullptr) fold_->Compute(rows);
    SendInOrder(rows);
    if (fold_ != nullptr) fold_->Accumulate();
  }

  Selection KeepNearest(Selection rows, SelectionBuffer& buffer) {
    std::array<double, kScanBatchRowsMax> distances{};
    for (const std::size_t row : rows) {
      const std::string_view stored = evaluator_.batch().StoredOf(row, program_.nearest().column());
      distances[row] = nearest_->Add(stored);
      std::ignore = evaluator_.Charge(stored.size() / 4);
    }
    return SelectRows(rows, buffer,
                      [&](std::size_t row) { return !nearest_->Excludes(distances[row]); });
  }

  void SendInOrder(Selection passed) {
    // Long defaults can make the outputs of a row far larger than the row.
    const std::size_t bytes_max = records_.size() + 4 * kBatchBytes;
    auto whole = whole_.begin();
    for (const std::size_t row : passed) {
      for (; whole != whole_.end() && *whole < row; ++whole) Send(ScanRecord::kWhole, *whole);
      const RowFold::Place place = fold_ == nullptr ? RowFold::Place::kNone : fold_->Assign(row);
      if (place == RowFold::Place::kGroup) continue;
      if (records_.size() > bytes_max) {
        Send(ScanRecord::kWhole, row);
      } else if (place == RowFold::Place::kNewGroup) {
        Send(ScanRecord::kGroup, row);
        fold_->BeginGroup(row, records_.size());
      } else {
        Send(program_.whole_rows() ? ScanRecord::kWhole : ScanRecord::kPassed, row);
      }
    }
    for (; whole != whole_.end(); ++whole) Send(ScanRecord::kWhole, *whole);
  }

  /// A retry draws the same rows, and another page other positions.
  void Sample() {
    if (head_.rows_read == 0) draw_ = program_.sample_seed() ^ bloom::HashOf(stored_.front());
    for (std::size_t row = 0; row < stored_.size(); ++row) {
      const std::uint64_t random = bloom::HashOf(static_cast<std::int64_t>(++draw_));
      if (static_cast<double>(random >> 11) * 0x1p-53 < program_.sample_rate())
        Send(ScanRecord::kWhole, row);
    }
  }

  void Send(ScanRecord kind, std::size_t row) {
    if (fold_ != nullptr) fold_->OnRecord();
    ++head_.records;
    head_.row_bytes_max = std::max<std::uint64_t>(head_.row_bytes_max, stored_[row].size());
    records_ += static_cast<char>(kind);
    if (wants_keys()) {
      PutLengthPrefixed(records_, KeyOf(row));
      if (options_.sent_keys != nullptr) options_.sent_keys->emplace_back(KeyOf(row));
    }
    if (kind == ScanRecord::kWhole) return PutLengthPrefixed(records_, stored_[row]);
    AppendOutputs(row);
  }

  /// Neighbouring values are copied together.
  void AppendOutputs(std::size_t row) {
    std::string_view run;
    for (const std::uint32_t column : program_.outputs()) {
      const std::string_view stored = evaluator_.batch().StoredOf(row, column);
      if (run.data() + run.size() == stored.data()) {
        run = {run.data(), run.size() + stored.size()};
      } else {
        if (!run.empty()) records_ += run;
        run = stored;
      }
    }
    records_ += run;
  }

  const RowScanOptions options_;
  const std::size_t work_max_;
  pushdown::Program program_;
  ScanEvaluator evaluator_;
  ScanExpression* filter_ = nullptr;
  std::unique_ptr<RowFold> fold_;
  std::unique_ptr<NearestRows> nearest_;
  std::span<const std::string_view> stored_;  // the batch
  std::vector<std::size_t> whole_;            // its rows that the session has to test, ascending
  ScanPageHead head_;
  std::string records_;  // without the aggregates of groups
  std::uint64_t draw_ = 0;
};

}  // namespace

std::unique_ptr<RowScan> RowScan::Open(std::string_view program, RowScanOptions options) {
  auto scan = std::make_unique<ProgramScan>(options);
  if (!scan->Load(program)) return nullptr;
  return scan;
}

bool RowScan::JoinsPages(std::string_view program) {
  pushdown::Program parsed;
  return program.size() <= kProgramBytesMax &&
         parsed.ParseFromArray(program.data(), static_cast<int>(program.size())) &&
         parsed.reads_all() && !parsed.keys();
}

void RowScan::AddKey(std::string_view key) {
  keys_ += key;
  key_ends_.push_back(keys_.size());
  bytes_ += key.size();
}

std::string_view RowScan::KeyOf(std::size_t row) const {
  const std::size_t begin = row == 0 ? 0 : key_ends_[row - 1];
  return std::string_view(keys_).substr(begin, key_ends_[row] - begin);
}

void RowScan::Add(std::string_view row) {
  constexpr std::size_t kFirstCopiesBytes = 2048;
  if (copies_.capacity() < kFirstCopiesBytes) copies_.reserve(kFirstCopiesBytes);
  if (const std::size_t begin = copies_.size(); row.size() <= copies_.capacity() - begin) {
    copies_ += row;
    return AddInPlace({copies_.data() + begin, row.size()});
  }
  AddInPlace(row);
  Flush();
  if (copies_.capacity() < kBatchBytes / 2) copies_.reserve(4 * copies_.capacity());
}

void RowScan::Flush() {
  if (count_ == 0) return;
  room_ = Run(std::span(rows_).first(count_));
  full_ = room_ == 0;
  count_ = bytes_ = 0;
  copies_.clear();
  keys_.clear();
  key_ends_.clear();
}

}  // namespace coterie::sql
