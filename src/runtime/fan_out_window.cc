#include "runtime/fan_out_window.h"

#include <algorithm>

namespace coterie::runtime {
namespace {

constexpr std::size_t kFanOutWindowBytes = std::size_t{4} << 20;
constexpr std::size_t kUnknownCopyBytes = std::size_t{1} << 20;
constexpr std::size_t kUnpacedCopyBytes = std::size_t{16} << 10;

}  // namespace

FanOutWindow::Turn::Turn(FanOutWindow& window) : window_(window), admitted_(window.executor_) {
  if (window_.running_ == 0) window_.expected_bytes_ = kUnknownCopyBytes;
  window_.waiting_.PushBack(*this);
  window_.AdmitWaiting();
}

FanOutWindow::Turn::~Turn() {
  if (linked()) return;
  --window_.running_;
  window_.AdmitWaiting();
}

Task<void> FanOutWindow::Turn::Prepared(std::size_t bytes) {
  window_.expected_bytes_ = std::max(bytes, window_.expected_bytes_ / 4);
  if (bytes > kUnpacedCopyBytes) co_await Yield(window_.executor_);
}

void FanOutWindow::AdmitWaiting() {
  while (waiting_.linked() && running_ * expected_bytes_ < kFanOutWindowBytes) {
    auto* const turn = static_cast<Turn*>(waiting_.front());
    turn->Unlink();
    ++running_;
    turn->admitted_.Set({});
  }
}

}  // namespace coterie::runtime
