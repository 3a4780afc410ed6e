#include "sql/testing/memory_ranges.h"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "node/kind/ranges.h"
#include "sql/catalog/layout.h"
#include "sql/scoped_assign.h"
#include "sql/types/scan/row_scan.h"
#include "txn/departures.h"
#include "txn/fixed_time.h"
#include "txn/only_values.h"

namespace coterie::sql::testing {

using runtime::Task;

class MemoryRanges::Open final : public node::OpenTransaction {
 public:
  Open(MemoryRanges& all, txn::Isolation isolation, std::uint64_t as_of = 0)
      : all_(all), isolation_(isolation), began_(all.now_), at_(as_of) {}
  ~Open() override { Unlock(); }

  Task<Result<std::vector<txn::Item>>> Scan(std::string begin, std::string end,
                                            std::uint32_t limit) override {
    ++all_.scans;
    if (at_ == 0) at_ = all_.now_;
    if (begin <= VersionKey() && VersionKey() < end) ++all_.version_requests;
    const bool reads_entry = begin.starts_with(EntryKey(0).substr(0, 2));
    if ((limit != 1 || reads_entry) && all_.next_scan_delay != Duration()) {
      co_await runtime::Sleep(*all_.executor, std::exchange(all_.next_scan_delay, {}));
      if (fixed_ == nullptr && ReadsHaveChanged()) co_return Fail(ErrorCode::kContended);
      if (fixed_ == nullptr) at_ = all_.now_;
    }
    std::vector<txn::Item> out;
    auto stored = all_.versions_.lower_bound(begin);
    auto written = writes_.lower_bound(begin);
    std::string last = end;
    for (;;) {
      const bool more_stored =
          stored != all_.versions_.end() && (end.empty() || stored->first < end);
      const bool more_written = written != writes_.end() && (end.empty() || written->first < end);
      if (!more_stored && !more_written) break;
      const bool own = more_written && (!more_stored || written->first <= stored->first);
      const std::string key = own ? written->first : stored->first;
      const bool is_stored = more_stored && stored->first == key;
      const OwnWrite* const seen = own ? Seen(written->second) : nullptr;
      std::optional<std::string> value;
      if (seen != nullptr || is_stored) value = seen != nullptr ? seen->value : At(stored->second);
      if (is_stored) ++stored;
      if (own) ++written;
      if (!value) ++all_.passed;
      if (!value) continue;
      txn::Item& item = out.emplace_back();
      item.set_key(key);
      item.set_value(*value);
      if (out.size() != limit) continue;
      last = key + '\0';
      break;
    }
    if (isolation_ == txn::Isolation::kSerializable && !view_.is_private)
      reads_.emplace_back(std::move(begin), std::move(last));
    co_return out;
  }

  Task<Result<std::optional<std::string>>> Get(std::string key) override {
    const std::string end = key + '\0';
    COT_CO_ASSIGN(const auto found, co_await Scan(std::move(key), end, 1));
    co_return found.empty() ? std::nullopt : std::optional(found.front().value());
  }
  Task<Result<std::vector<std::optional<std::string>>>> GetMany(
      std::vector<std::string> keys) override {
    const std::size_t asked = all_.scans;
    std::vector<std::optional<std::string>> values;
    for (std::string& key : keys) {
      COT_CO_ASSIGN(std::optional<std::string> value, co_await Get(std::move(key)));
      values.push_back(std::move(value));
    }
    all_.scans = asked + 1;
    co_return values;
  }
  Task<Result<std::vector<node::ScanPage>>> ScanMany(std::vector<node::ScanPart> parts) override {
    const std::size_t asked = all_.scans;
    std::vector<node::ScanPage> pages;
    for (node::ScanPart& part : parts) {
      COT_CO_ASSIGN(node::ScanPage page, co_await ScanSome(std::move(part)));
      pages.push_back(std::move(page));
    }
    all_.scans = asked + 1;
    co_return pages;
  }
  std::vector<std::string> BordersIn(const std::string& begin,
                                     const std::string& end) const override {
    std::vector<std::string> between;
    for (const std::string& border : all_.borders) {
      if (border > begin && (end.empty() || border < end)) between.push_back(border);
    }
    return between;
  }
  Task<Result<node::ScanPage>> ScanSome(node::ScanPart part) override {
    COT_CO_ASSIGN(std::vector<txn::Item> all,
                  co_await Scan(part.begin, part.end, part.reverse ? 0 : part.limit));
    if (part.reverse) std::ranges::reverse(all);
    const bool more = part.limit != 0 && all.size() >= part.limit;
    if (more) all.resize(part.limit);
    node::ScanPage page{.items = std::move(all)};
    if (more) page.next = part.reverse ? page.items.back().key() : page.items.back().key() + '\0';
    if (!writes_.empty() || page.items.empty()) co_return page;
    if (part.program != nullptr) {
      const auto scan = all_.runs_programs
                            ? RowScan::Open(*part.program, {.work_factor = page.items.size()})
                            : nullptr;
      if (scan == nullptr) co_return page;
      for (const txn::Item& item : page.items) {
        if (scan->wants_keys()) scan->AddKey(item.key());
        scan->Add(item.value());
      }
      ++all_.programs;
      page.items.resize(1);
      page.items[0].set_key(std::string(txn::kScanned));
      page.items[0].set_value(scan->Take());
      co_return page;
    }
    if (part.limit != txn::kOnlyValues) co_return page;
    txn::Item together;
    for (const txn::Item& item : page.items)
      PutLengthPrefixed(*together.mutable_value(), item.value());
    page.items = {std::move(together)};
    co_return page;
  }
  Task<Result<std::vector<Locked>>> Lock(std::vector<std::string> keys, txn::LockMode mode,
                                         txn::IfLocked if_locked) override {
    ++all_.locks;
    if (defers_ && isolation_ == txn::Isolation::kReadCommitted &&
        if_locked == txn::IfLocked::kWait && mode >= txn::LockMode::kNoKeyUpdate) {
      unconfirmed_ = true;
      ++all_.unconfirmed_locks;
    }
    std::ranges::sort(keys);
    if (std::ranges::binary_search(keys, VersionKey())) ++all_.version_requests;
    std::vector<Locked> out;
    const txn::LockPolicy policy = std::exchange(policy_, {});
    for (std::string& key : keys) {
      if (HasDeparted(key)) continue;
      if (policy.only_absent && !writes_.contains(key)) {
        COT_CO_ASSIGN(std::optional<std::string> value, co_await Probe(key));
        if (value) out.push_back({.key = key, .value = value, .unlocked = true});
        if (value) continue;
      }
      if (IsHeld(key, mode) && if_locked == txn::IfLocked::kSkip) continue;
      if (IsHeld(key, mode) && if_locked == txn::IfLocked::kFail)
        co_return Fail(ErrorCode::kLocked);
      COT_CO_TRY(co_await WaitFor(key, mode));
      if (HasDeparted(key)) continue;
      auto [held, first] = all_.holders_[key].try_emplace(this, mode);
      held->second = std::max(held->second, mode);
      const Versions& versions = all_.versions_[key];
      const std::uint64_t since = versions.empty() ? 0 : versions.rbegin()->first;
      const bool sees_one_moment =
          isolation_ != txn::Isolation::kReadCommitted && !view_.is_private;
      if (sees_one_moment && at_ == 0) at_ = all_.now_;
      if (sees_one_moment && since > at_) co_return Fail(ErrorCode::kContended);
      if (mode != txn::LockMode::kKeyShare) locked_.try_emplace(key, since);
      std::optional<std::string> value =
          versions.empty() ? std::nullopt : versions.rbegin()->second;
      if (const auto own = writes_.find(key); own != writes_.end())
        value = own->second.back().value;
      out.push_back({.key = std::move(key), .value = std::move(value), .since = since});
    }
    co_return out;
  }
  Task<Result<bool>> SameSince(std::vector<txn::Span> spans, clock::HybridTime since) override {
    for (const txn::Span& span : spans) {
      for (auto i = all_.versions_.lower_bound(span.begin());
           i != all_.versions_.end() && (span.end().empty() || i->first < span.end()); ++i) {
        const auto next = i->second.upper_bound(since.value);
        if (next != i->second.end() && next->first <= at_) co_return false;
      }
    }
    co_return true;
  }
  void BeginStatement() override {
    if (isolation_ != txn::Isolation::kReadCommitted) return;
    at_ = 0;
    fixed_.reset();
  }
  Task<Status> FixSnapshot(node::SnapshotOptions /*options*/) override {
    if (fixed_ != nullptr) co_return Ok();
    ++all_.snapshots;
    if (ReadsHaveChanged()) co_return Fail(ErrorCode::kContended);
    if (at_ == 0 || isolation_ != txn::Isolation::kSnapshot) at_ = all_.now_;
    fixed_ = std::make_shared<txn::FixedTime>(txn::FixedTime{.at = at_});
    co_return Ok();
  }
  // It keeps all versions of its writes, pinned or not.
  std::uint64_t Pin(std::uint64_t pinned) override { return pinned != 0 ? pinned : ++number_; }
  void Unpin(std::uint64_t /*number*/) override {}
  void SetReadView(txn::ReadView view) override { view_ = view; }
  void SwapReadTime(txn::ReadTime& other) override {
    std::swap(at_, other.at);
    fixed_.swap(other.fixed);
  }
  void SetWriter(std::uint64_t writer) override { writer_ = writer; }
  Task<Result<std::uint64_t>> WriterOf(std::string key, std::uint64_t from) override {
    const auto own = writes_.find(key);
    co_return own != writes_.end() && own->second.back().number >= from ? own->second.back().writer
                                                                        : 0;
  }
  Task<Status> AdvanceTo(clock::HybridTime at) override {
    if (ReadsHaveChanged()) co_return Fail(ErrorCode::kContended);
    at_ = all_.now_ = std::max(all_.now_, at.value);
    co_return Ok();
  }
  void Guard(txn::Span span, clock::HybridTime upto) override {
    guards_.emplace_back(std::move(span), upto.value);
  }
  Savepoint Mark() override {
    marks_.push_back({++number_, OwnLocks()});
    return marks_.size();
  }
  Task<Status> RollBackTo(Savepoint savepoint) override {
    marks_.resize(savepoint);
    for (auto& [key, versions] : writes_)
      std::erase_if(versions,
                    [&](const OwnWrite& one) { return one.number >= marks_.back().number; });
    for (auto& [key, list] : departures_) txn::UndoDepartures(marks_.back().number, list);
    std::erase_if(writes_, [](const auto& one) { return one.second.empty(); });
    std::erase_if(since_, [this](const auto& one) { return !writes_.contains(one.first); });
    for (const auto& [key, since] : locked_) {
      if (isolation_ == txn::Isolation::kSerializable) reads_.emplace_back(key, key + '\0');
    }
    Unlock();
    for (const auto& [key, mode] : marks_.back().locks) all_.holders_[key][this] = mode;
    std::erase_if(locked_,
                  [&](const auto& one) { return !marks_.back().locks.contains(one.first); });
    co_return Ok();
  }
  void Release(Savepoint savepoint) override { marks_.resize(savepoint - 1); }
  clock::HybridTime began() const override { return clock::HybridTime(began_); }

  Status Put(std::string key, std::string value) override {
    return Write(std::move(key), std::move(value));
  }
  Status Remove(std::string key) override { return Write(std::move(key), std::nullopt); }
  Status RemoveRow(std::string key, txn::Departure::Kind kind,
                   std::string_view destination) override {
    COT_TRY(Write(key, std::nullopt));
    txn::AppendDepartures(txn::EncodeDeparture(kind, number_++, destination), departures_[key]);
    return Ok();
  }
  void TrackRows(std::shared_ptr<txn::TrackedRows> rows) override { tracked_ = std::move(rows); }
  std::string_view BufferedDepartures(const std::string& key) const override {
    const auto list = departures_.find(key);
    return list == departures_.end() ? std::string_view() : list->second;
  }
  bool CanPutIfAbsent() const override { return true; }
  Status PutIfAbsent(std::string key, std::string value) override {
    absent_.insert(key);
    return Write(std::move(key), std::move(value));
  }
  void DeferLockConfirmation(bool defers) override { defers_ = defers; }
  bool has_unconfirmed_locks() const override { return unconfirmed_; }
  Task<Status> ConfirmLocks() override {
    ++all_.confirmations;
    if (unconfirmed_ && all_.deposed) co_return Fail(ErrorCode::kContended);
    unconfirmed_ = false;
    co_return Ok();
  }

  Task<Status> Commit() override {
    if (unconfirmed_ && all_.deposed) co_return Fail(ErrorCode::kContended);
    if (!writes_.empty()) {
      ++all_.commits;
      if (all_.contended > 0) {
        --all_.contended;
        co_return Fail(ErrorCode::kContended);
      }
      if (all_.next_commit_delay != Duration())
        co_await runtime::Sleep(*all_.executor, std::exchange(all_.next_commit_delay, {}));
      for (const auto& [key, own] : writes_) {
        const bool stays = own.back().value.has_value();
        COT_CO_TRY(
            co_await WaitFor(key, stays ? txn::LockMode::kNoKeyUpdate : txn::LockMode::kExclusive));
      }
      for (const auto& [span, upto] : guards_) {
        if (HasChanged(span.begin(), span.end(), upto)) co_return Fail(ErrorCode::kContended);
      }
      for (const auto& [key, since] : since_) {
        const auto versions = all_.versions_.find(key);
        if (versions != all_.versions_.end() && !versions->second.empty() &&
            versions->second.rbegin()->first > since) {
          co_return Fail(ErrorCode::kContended);
        }
      }
      for (const std::string& key : absent_) {
        const auto versions = all_.versions_.find(key);
        if (versions != all_.versions_.end() && !versions->second.empty() &&
            versions->second.rbegin()->second) {
          co_return Fail(ErrorCode::kContended);
        }
      }
      if (ReadsHaveChanged()) co_return Fail(ErrorCode::kContended);
      at_ = ++all_.now_;
      for (auto& [key, own] : writes_) all_.versions_[key][at_] = own.back().value;
      for (const auto& [key, list] : departures_) all_.departures_[{key, at_}] = list;
      if (std::exchange(all_.loses_next_commit_reply, false))
        co_return FailUnknown(ErrorCode::kTimedOut, "the reply is lost");
    }
    Unlock();
    co_return Ok();
  }
  clock::HybridTime at() const override { return clock::HybridTime(at_); }
  void SetDeadline(Instant) override {}
  void SetWatcher(node::WaitWatcher* watcher, bool /*in_session*/) override { watcher_ = watcher; }
  void SetLockPolicy(txn::LockPolicy policy) override { policy_ = policy; }
  std::vector<txn::Blocker> Blockers() const override { return blockers_; }

 private:
  struct OwnWrite {
    std::uint64_t number;
    std::uint64_t writer;
    std::optional<std::string> value;
  };
  /// Null: all are too new for the view.
  const OwnWrite* Seen(const std::vector<OwnWrite>& versions) const {
    for (auto one = versions.rbegin(); one != versions.rend(); ++one) {
      if (view_.before == 0 || one->number < view_.before) return &*one;
    }
    return nullptr;
  }
  bool HasChanged(const std::string& begin, const std::string& end, std::uint64_t after) const {
    for (auto i = all_.versions_.lower_bound(begin);
         i != all_.versions_.end() && (end.empty() || i->first < end); ++i) {
      if (!i->second.empty() && i->second.rbegin()->first > after) return true;
    }
    return false;
  }
  /// Whether the key is that of a tracked row that has left it, or directly follows such a key.
  bool HasDeparted(const std::string& key) {
    if (tracked_ == nullptr) return false;
    auto row = tracked_->rows.find(key);
    if (row == tracked_->rows.end()) {
      row = tracked_->rows.find(key.substr(0, key.size() - 1));
      return row != tracked_->rows.end() && row->second.departure;
    }
    auto& [origin, departure] = row->second;
    if (origin.at() == 0) origin.set_at(all_.now_);
    const Versions& versions = all_.versions_[key];
    auto version = versions.upper_bound(origin.at() - (origin.number() == 0 ? 0 : 1));
    if (origin.number() == 0 && (version == versions.begin() || !std::prev(version)->second)) {
      if (!writes_.contains(key)) departure.emplace().set_kind(txn::Departure::ABSENT);
      return departure.has_value();
    }
    for (; version != versions.end() && !departure; ++version) {
      const std::uint64_t at = version->first;
      departure =
          txn::FirstDeparture(all_.departures_[{key, at}], at == origin.at() ? origin.number() : 0);
      if (!departure && !version->second) departure.emplace().set_kind(txn::Departure::REMOVED);
      if (departure) departure->set_at(at);
    }
    return departure.has_value();
  }
  bool ReadsHaveChanged() const {
    return std::ranges::any_of(
        reads_, [this](const auto& span) { return HasChanged(span.first, span.second, at_); });
  }
  /// Whether somebody else has locked the key so that it cannot be had in `mode`.
  bool IsHeld(const std::string& key, txn::LockMode mode) const {
    const auto holders = all_.holders_.find(key);
    return holders != all_.holders_.end() &&
           std::ranges::any_of(holders->second, [&](const auto& one) {
             return one.first != this && txn::Exclude(mode, one.second);
           });
  }
  /// Who waits for a second waits for somebody who waits for it, as far as tests go.
  Task<Status> WaitWhile(std::string key, std::function<bool()> is_blocked) {
    if (!is_blocked()) co_return Ok();
    if (all_.executor == nullptr) co_return Fail(ErrorCode::kContended);
    const ScopedAssign shown(blockers_, {{.key = std::move(key)}});
    const Instant began = all_.executor->Now();
    for (int tries = 0; is_blocked(); ++tries) {
      if (tries == 1000) co_return Fail(ErrorCode::kContended);
      if (auto stop = watcher_ == nullptr ? std::nullopt : watcher_->Poll(began).stop)
        co_return std::unexpected(std::move(*stop));
      co_await runtime::Sleep(*all_.executor, 1ms);
    }
    co_return Ok();
  }
  Task<Status> WaitFor(const std::string& key, txn::LockMode mode) {
    return WaitWhile(key, [this, key, mode] { return IsHeld(key, mode); });
  }
  /// The newest value, once no holder is changing or inserting it.
  Task<Result<std::optional<std::string>>> Probe(std::string key) {
    const Versions& versions = all_.versions_[key];
    const auto is_absent = [&] { return versions.empty() || !versions.rbegin()->second; };
    const auto writes = [&](const auto& holder) { return holder.first->writes_.contains(key); };
    const auto is_blocked = [&] {
      return IsHeld(key, txn::LockMode::kExclusive) &&
             (is_absent() || std::ranges::any_of(all_.holders_.at(key), writes));
    };
    COT_CO_TRY(co_await WaitWhile(key, is_blocked));
    if (is_absent()) co_return std::nullopt;
    if (isolation_ == txn::Isolation::kReadCommitted) co_return versions.rbegin()->second;
    if (at_ == 0) at_ = all_.now_;
    if (versions.rbegin()->first > at_) co_return Fail(ErrorCode::kContended);
    if (isolation_ == txn::Isolation::kSerializable) reads_.emplace_back(key, key + '\0');
    co_return versions.rbegin()->second;
  }
  std::map<std::string, txn::LockMode> OwnLocks() const {
    std::map<std::string, txn::LockMode> own;
    for (const auto& [key, holders] : all_.holders_) {
      const auto held = holders.find(this);
      if (held != holders.end()) own.emplace(key, held->second);
    }
    return own;
  }
  void Unlock() {
    for (auto& [key, holders] : all_.holders_) holders.erase(this);
    std::erase_if(all_.holders_, [](const auto& key) { return key.second.empty(); });
  }
  std::optional<std::string> At(const Versions& versions) const {
    const auto behind = versions.upper_bound(at_);
    return behind == versions.begin() ? std::nullopt : std::prev(behind)->second;
  }
  Status Write(std::string key, std::optional<std::string> value) {
    if (isolation_ != txn::Isolation::kSerializable && !since_.contains(key)) {
      const auto locked = locked_.find(key);
      if (locked != locked_.end() || at_ != 0)
        since_[key] = locked == locked_.end() ? at_ : locked->second;
    }
    writes_[std::move(key)].push_back({number_, writer_, std::move(value)});
    return writes_.size() > all_.mutations_max ? Status(Fail(ErrorCode::kTooManyOperations)) : Ok();
  }

  MemoryRanges& all_;
  const txn::Isolation isolation_;
  const std::uint64_t began_;
  std::uint64_t at_ = 0;  // 0: the next read decides
  std::shared_ptr<const txn::FixedTime> fixed_;
  std::uint64_t number_ = 1;
  std::uint64_t writer_ = 1;
  txn::ReadView view_;
  node::WaitWatcher* watcher_ = nullptr;
  txn::LockPolicy policy_;
  std::vector<txn::Blocker> blockers_;
  bool defers_ = false;
  bool unconfirmed_ = false;
  std::set<std::string> absent_;  // of PutIfAbsent
  std::vector<std::pair<txn::Span, std::uint64_t>> guards_;
  std::map<std::string, std::uint64_t> locked_;  // when they had been written last
  std::map<std::string, std::uint64_t> since_;   // nobody may have written them later
  std::map<std::string, std::vector<OwnWrite>> writes_;
  std::map<std::string, std::string> departures_;
  std::shared_ptr<txn::TrackedRows> tracked_;
  struct Marked {
    std::uint64_t number;
    std::map<std::string, txn::LockMode> locks;
  };
  std::vector<Marked> marks_;
  std::vector<std::pair<std::string, std::string>> reads_;
};

Result<std::unique_ptr<node::OpenTransaction>> MemoryRanges::Begin(const std::string&,
                                                                   node::TransactionOptions options,
                                                                   Instant) {
  return std::make_unique<Open>(*this, options.isolation, options.as_of.value);
}

Task<Result<clock::HybridTime>> MemoryRanges::Run(std::string, Body body, Instant deadline,
                                                  txn::Isolation isolation) {
  if (down) {
    co_await runtime::SleepUntil(*executor, deadline);
    co_return FailUnknown(ErrorCode::kTimedOut);
  }
  for (;;) {
    Open transaction(*this, isolation);
    COT_CO_TRY(co_await body(transaction));
    const Status done = co_await transaction.Commit();
    if (done)
      co_return transaction.at() == clock::HybridTime() ? clock::HybridTime(now_)
                                                        : transaction.at();
    if (done.error().code != ErrorCode::kContended) co_return std::unexpected(done.error());
  }
}

Task<Result<node::Ranges::SingleRead>> MemoryRanges::ReadSingle(const std::string*,
                                                                std::string key) {
  ++single_reads;
  if (next_single_read_delay != Duration())
    co_await runtime::Sleep(*executor, std::exchange(next_single_read_delay, {}));
  Open transaction(*this, txn::Isolation::kSerializable);
  COT_CO_ASSIGN(std::optional<std::string> value, co_await transaction.Get(std::move(key)));
  co_return SingleRead{.value = std::move(value), .at = transaction.at()};
}

std::vector<std::string> MemoryRanges::Keys() const {
  std::vector<std::string> keys;
  for (const auto& [key, versions] : versions_) keys.push_back(key);
  return keys;
}

Task<Status> MemoryRanges::DeleteRange(std::string, std::string begin, std::string end, Instant) {
  ++now_;
  for (auto i = versions_.lower_bound(begin);
       i != versions_.end() && (end.empty() || i->first < end); ++i) {
    if (!i->second.empty() && i->second.rbegin()->second) i->second[now_] = std::nullopt;
  }
  co_return Ok();
}

Task<Result<std::uint64_t>> MemoryRanges::SizeOf(std::string, std::string begin, std::string end,
                                                 Instant) {
  std::uint64_t bytes = 0;
  for (auto i = versions_.lower_bound(begin);
       i != versions_.end() && (end.empty() || i->first < end); ++i) {
    for (const auto& [at, value] : i->second)
      bytes += i->first.size() + (value ? value->size() : 0);
  }
  co_return bytes;
}

std::size_t MemoryRanges::CountOf(const std::string& prefix) const {
  std::size_t count = 0;
  for (auto i = versions_.lower_bound(prefix); i != versions_.end() && i->first.starts_with(prefix);
       ++i) {
    if (!i->second.empty() && i->second.rbegin()->second) ++count;
  }
  return count;
}

}  // namespace coterie::sql::testing
