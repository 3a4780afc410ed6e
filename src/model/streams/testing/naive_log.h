#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "coterie/streams.pb.h"

namespace coterie::streams::testing {

/// A partition as a list that is searched from end to end.
class NaiveLog {
 public:
  struct Batch {
    std::int64_t base = 0;
    std::vector<std::int64_t> times{};
    std::int64_t producer = -1;
    int epoch = -1;
    int sequence = -1;
    bool transactional = false;
    bool control = false;
    std::size_t bytes = 0;
    std::int64_t next() const { return base + static_cast<std::int64_t>(times.size()); }
  };
  struct Ended {
    std::int64_t producer, first, marker;
  };

  /// The offset it has, or why it has none.
  Result<std::int64_t> Append(Batch batch) {
    if (batch.producer >= 0) {
      Producer& producer = producers_[batch.producer];
      if (batch.epoch < producer.epoch) return Fail(ErrorCode::kProducerFenced);
      if (!producer.last.empty() && batch.epoch == producer.epoch) {
        for (const Batch& before : producer.last) {
          if (before.sequence == batch.sequence && before.times.size() == batch.times.size()) {
            return before.base;
          }
        }
        const Batch& last = producer.last.back();
        if (batch.sequence != last.sequence + static_cast<int>(last.times.size())) {
          return Fail(ErrorCode::kOutOfSequence);
        }
      } else if (!producer.last.empty() && batch.sequence != 0) {
        return Fail(ErrorCode::kOutOfSequence);
      }
      if (batch.epoch != producer.epoch) producer.last.clear();
      producer.epoch = batch.epoch;
      batch.base = end_;
      producer.last.push_back(batch);
      if (producer.last.size() > 5) producer.last.pop_front();
      if (batch.transactional) open_.try_emplace(batch.producer, end_);
    }
    batch.base = end_;
    end_ = batch.next();
    batches_.push_back(std::move(batch));
    return batches_.back().base;
  }

  /// False: a later epoch has been there. `decision` 0: it is not said.
  bool End(std::int64_t producer, int epoch, std::uint64_t decision, bool committed,
           std::int64_t now_ms, std::size_t bytes) {
    Producer& known = producers_[producer];
    if (decision != 0 && decision <= known.decision) return true;
    if (epoch < known.epoch) return false;
    known.decision = std::max(known.decision, decision);
    if (epoch != known.epoch) known.last.clear();
    known.epoch = epoch;
    const auto open = open_.find(producer);
    if (open == open_.end()) return true;
    if (!committed) aborted_.push_back({producer, open->second, end_});
    open_.erase(open);
    batches_.push_back({.base = end_, .times = {now_ms}, .control = true, .bytes = bytes});
    ++end_;
    return true;
  }

  void Trim(std::int64_t to) { start_ = std::max(start_, to < 0 ? end_ : to); }

  std::int64_t start() const { return start_; }
  std::int64_t end() const { return end_; }
  std::int64_t stable() const {
    std::int64_t stable = end_;
    for (const auto& [producer, first] : open_) stable = std::min(stable, first);
    return std::max(stable, start_);
  }

  std::vector<Batch> Read(std::int64_t from, std::size_t bytes_max, bool committed_only) const {
    std::vector<Batch> read;
    std::size_t bytes = 0;
    const std::int64_t end = committed_only ? stable() : end_;
    for (const Batch& batch : batches_) {
      if (batch.next() <= from) continue;
      if (from >= end || batch.base >= end) break;
      if (!read.empty() && bytes + batch.bytes > bytes_max) break;
      bytes += batch.bytes;
      read.push_back(batch);
    }
    return read;
  }
  /// Aborted transactions with records among [from, end).
  std::vector<Ended> Aborted(std::int64_t from, std::int64_t end) const {
    std::vector<Ended> aborted;
    for (const Ended& one : aborted_) {
      if (one.marker >= from && one.first < end) aborted.push_back(one);
    }
    std::ranges::sort(aborted, {}, &Ended::first);
    return aborted;
  }
  /// -1: there is none.
  std::int64_t Find(std::int64_t time_ms) const {
    for (const Batch& batch : batches_) {
      for (std::size_t i = 0; i < batch.times.size() && !batch.control; ++i) {
        const std::int64_t offset = batch.base + static_cast<std::int64_t>(i);
        if (offset >= start_ && batch.times[i] >= time_ms) return offset;
      }
    }
    return -1;
  }

 private:
  struct Producer {
    int epoch = 0;
    std::uint64_t decision = 0;
    std::deque<Batch> last;
  };
  std::int64_t start_ = 0;
  std::int64_t end_ = 0;
  std::vector<Batch> batches_;
  std::map<std::int64_t, Producer> producers_;
  std::map<std::int64_t, std::int64_t> open_;  // where each open transaction began
  std::vector<Ended> aborted_;
};

}  // namespace coterie::streams::testing
