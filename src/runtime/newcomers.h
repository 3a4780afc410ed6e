#pragma once

#include <cstddef>
#include <memory>

#include "runtime/executor.h"
#include "runtime/network.h"

namespace coterie::runtime {

/// Connections of which it is not known yet who has made them, in order of arrival. Where there are
/// too many, the one that has taken the longest gives way: so those who do nothing keep nobody out.
class Newcomers {
 public:
  /// One of them, until it leaves, is sent away or destroyed. `all` and `stream` outlive it; what
  /// `stream` holds may be replaced meanwhile.
  class One final : ListNode {
   public:
    One(Newcomers& all, std::unique_ptr<Stream>& stream) : all_(all), stream_(stream) {
      all_.list_.PushBack(*this);
      ++all_.size_;
    }
    ~One() { Leave(); }
    /// It is known now.
    void Leave() {
      if (!linked()) return;
      Unlink();
      --all_.size_;
    }

   private:
    friend class Newcomers;
    Newcomers& all_;
    std::unique_ptr<Stream>& stream_;
  };

  std::size_t size() const { return size_; }

  /// Closes the stream of the one that came first. False: there is none.
  bool SendOldestAway() {
    auto* const oldest = static_cast<One*>(list_.front());
    if (oldest == nullptr) return false;
    oldest->Leave();
    oldest->stream_->Close();
    return true;
  }

 private:
  ListNode list_;
  std::size_t size_ = 0;
};

}  // namespace coterie::runtime
