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

namespace coterie::sql {

namespace {

class ProgramScan final : public RowScan {
 public:
  bool Load(std::string_view bytes) {
    if (bytes.size() > kProgramBytesMax) return false;
    if (!program_.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return false;
    if (!evaluator_.SetColumns(program_)) return false;
    for (const std::uint32_t column : program_.outputs()) {
      if (column < output_end_ || std::cmp_greater_equal(column, program_.columns_size()))
        return false;
      output_end_ = column + 1;
    }
    if (program_.has_filter()) {
      filter_ = evaluator_.CompileCondition(program_.filter());
      if (filter_ == nullptr) return false;
    }
    if (!program_.has_fold()) return true;
    fold_ = RowFold::Open(program_.fold(), evaluator_);
    return fold_ != nullptr && !program_.keys();
  }

  void Add(std::string_view row, const std::function<std::string()>& key) override {
    ++head_.rows_read;
    if (program_.sample_rate() > 0) {
      if (IsDrawn(row)) Send(ScanRecord::kWhole, row, key);
      return;
    }
    if (!evaluator_.Begin(row)) return Send(ScanRecord::kWhole, row, key);
    if (filter_ != nullptr) {
      const ScanValue holds = evaluator_.Evaluate(*filter_);
      if (holds.is_failed()) return Send(ScanRecord::kWhole, row, key);
      if (!holds.is_true()) return;
    }
    if (fold_ != nullptr && fold_->Compute()) {
      if (fold_->AddToGroup()) return;
      if (fold_->HasRoom() || fold_->sorted()) return Send(ScanRecord::kGroup, row, key);
    }
    Send(program_.whole_rows() ? ScanRecord::kWhole : ScanRecord::kPassed, row, key);
  }

  bool IsFull(std::size_t records_max, std::size_t bytes_max) const override {
    static constexpr Knob kPageWork("sql.scan_page_work", 4'000'000, 1000);
    return head_.records >= records_max || evaluator_.work() >= kPageWork.value() ||
           records_.size() + (fold_ == nullptr ? 0 : fold_->bytes()) >= bytes_max;
  }

  std::string Take() override {
    std::string out;
    PutVarint(out, head_.rows_read);
    PutVarint(out, head_.records);
    PutVarint(out, head_.row_bytes_max);
    // Groups that are not sorted began before the rows that found no room among them.
    if (fold_ != nullptr) fold_->Flush(fold_->sorted() ? records_ : out);
    out += records_;
    return out;
  }

 private:
  /// A retry draws the same rows, and another page other positions.
  bool IsDrawn(std::string_view row) {
    if (head_.rows_read == 1) draw_ = program_.sample_seed() ^ bloom::HashOf(row);
    const std::uint64_t random = bloom::HashOf(static_cast<std::int64_t>(++draw_));
    return static_cast<double>(random >> 11) * 0x1p-53 < program_.sample_rate();
  }

  void Send(ScanRecord kind, std::string_view row, const std::function<std::string()>& key) {
    if (kind != ScanRecord::kWhole && !evaluator_.Reach(output_end_)) kind = ScanRecord::kWhole;
    if (fold_ != nullptr && fold_->sorted()) fold_->Flush(records_);
    ++head_.records;
    head_.row_bytes_max = std::max<std::uint64_t>(head_.row_bytes_max, row.size());
    const std::size_t begin = records_.size();
    records_ += static_cast<char>(kind);
    if (program_.keys()) PutLengthPrefixed(records_, key());
    if (kind == ScanRecord::kWhole) return PutLengthPrefixed(records_, row);
    AppendOutputs();
    if (kind != ScanRecord::kGroup) return;
    fold_->BeginGroup(std::string_view(records_).substr(begin));
    records_.resize(begin);
  }

  /// Neighbouring values are copied together.
  void AppendOutputs() {
    std::string_view run;
    for (const std::uint32_t column : program_.outputs()) {
      const std::string_view stored = evaluator_.StoredOf(column);
      if (run.data() + run.size() == stored.data()) {
        run = {run.data(), run.size() + stored.size()};
      } else {
        records_ += std::exchange(run, stored);
      }
    }
    records_ += run;
  }

  pushdown::Program program_;
  ScanEvaluator evaluator_;
  ScanExpression* filter_ = nullptr;
  std::unique_ptr<RowFold> fold_;
  std::size_t output_end_ = 0;  // all outputs are before this column
  ScanPageHead head_;
  std::string records_;
  std::uint64_t draw_ = 0;
};

}  // namespace

std::unique_ptr<RowScan> RowScan::Open(std::string_view program) {
  auto scan = std::make_unique<ProgramScan>();
  if (!scan->Load(program)) return nullptr;
  return scan;
}

}  // namespace coterie::sql
