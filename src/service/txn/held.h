#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "node/kind/large_transaction.h"
#include "service/txn/session.h"

namespace coterie::node {

/// A session in somebody's hands: what it leaves behind is ended once those let go of it.
class Held final : public OpenTransaction, public LargeTransaction {
 public:
  Held(Transactions& owner, std::shared_ptr<Session> session)
      : owner_(owner), session_(std::move(session)) {}
  ~Held() override { owner_.LetGo(std::move(session_)); }

  // RangeTransaction
  runtime::Task<Result<std::optional<std::string>>> Get(std::string key) override {
    return session_->Get(std::move(key));
  }
  runtime::Task<Result<std::vector<std::optional<std::string>>>> GetMany(
      std::vector<std::string> keys) override {
    return session_->GetMany(std::move(keys));
  }
  runtime::Task<Result<ScanPage>> ScanSome(ScanPart part) override {
    return session_->ScanSome(std::move(part));
  }
  runtime::Task<Result<std::vector<ScanPage>>> ScanMany(std::vector<ScanPart> parts) override {
    return session_->ScanMany(std::move(parts));
  }
  std::vector<std::string> BordersIn(const std::string& begin,
                                     const std::string& end) const override {
    return session_->BordersIn(begin, end);
  }
  runtime::Task<Result<std::vector<txn::Item>>> Scan(std::string begin, std::string end,
                                                     std::uint32_t limit) override {
    return session_->Scan(std::move(begin), std::move(end), limit);
  }
  Status Put(std::string key, std::string value) override {
    return session_->Put(std::move(key), std::move(value));
  }
  Status Remove(std::string key) override { return session_->Remove(std::move(key)); }
  runtime::Task<Result<std::vector<Locked>>> Lock(std::vector<std::string> keys, txn::LockMode mode,
                                                  txn::IfLocked if_locked) override {
    return session_->Lock(std::move(keys), mode, if_locked);
  }
  void BeginStatement() override { session_->BeginStatement(); }
  Savepoint Mark() override { return session_->Mark(); }
  runtime::Task<Status> RollBackTo(Savepoint savepoint) override {
    return session_->RollBackTo(savepoint);
  }
  void Release(Savepoint savepoint) override { session_->Release(savepoint); }
  runtime::Task<Result<bool>> SameSince(std::vector<txn::Span> spans,
                                        clock::HybridTime since) override {
    return session_->SameSince(std::move(spans), since);
  }
  void AllowWhenFull(std::string_view prefix) override { session_->AllowWhenFull(prefix); }
  void ChargeTo(const runtime::MemoryAccount& account) override { session_->ChargeTo(account); }
  void AllowLargeValues() override { session_->AllowLargeValues(); }

  // OpenTransaction
  runtime::Task<Status> Commit() override { return session_->CommitAfterSnapshots(); }
  runtime::Task<Status> FixSnapshot(SnapshotOptions options) override {
    return session_->FixSnapshot(std::move(options));
  }
  void SetSnapshotOnDemand(SnapshotOnDemand when) override { session_->SetSnapshotOnDemand(when); }
  runtime::Task<Result<ExportedSnapshot>> ExportSnapshot() override {
    return session_->ExportSnapshot();
  }
  runtime::Task<Status> ImportSnapshot(ExportedSnapshot snapshot) override {
    return session_->ImportSnapshot(snapshot);
  }
  clock::HybridTime at() const override { return session_->at(); }
  clock::HybridTime began() const override { return session_->began(); }
  std::uint64_t keys_skipped() const override { return session_->keys_skipped(); }
  void SetDeadline(Instant deadline) override { session_->SetDeadline(deadline); }
  std::uint64_t Pin(std::uint64_t pinned) override { return session_->Pin(pinned); }
  void Unpin(std::uint64_t number) override { session_->Unpin(number); }
  void SetReadView(txn::ReadView view) override { session_->SetReadView(view); }
  void SwapReadTime(txn::ReadTime& other) override { session_->SwapReadTime(other); }
  void SetWriter(std::uint64_t writer) override { session_->SetWriter(writer); }
  runtime::Task<Result<std::uint64_t>> WriterOf(std::string key, std::uint64_t from) override {
    return session_->WriterOf(std::move(key), from);
  }
  runtime::Task<Status> AdvanceTo(clock::HybridTime at) override { return session_->AdvanceTo(at); }
  void Guard(txn::Span span, clock::HybridTime upto) override {
    session_->Guard(std::move(span), upto);
  }
  Status RemoveRow(std::string key, txn::Departure::Kind kind,
                   std::string_view destination) override {
    return session_->RemoveRow(std::move(key), kind, destination);
  }
  void TrackRows(std::shared_ptr<txn::TrackedRows> rows) override {
    session_->TrackRows(std::move(rows));
  }
  std::size_t late_commits() const override { return session_->late_commits(); }
  std::string_view BufferedDepartures(const std::string& key) const override {
    const auto write = session_->writes().find(key);
    return write == session_->writes().end() ? std::string_view() : write->second.departures;
  }
  bool CanPutIfAbsent() const override { return session_->CanPutIfAbsent(); }
  Status PutIfAbsent(std::string key, std::string value) override {
    return session_->PutIfAbsent(std::move(key), std::move(value));
  }
  std::string existing_key() const override { return session_->existing_key(); }
  void DeferLockConfirmation(bool defers) override { session_->DeferLockConfirmation(defers); }
  bool has_unconfirmed_locks() const override { return session_->has_unconfirmed_locks(); }
  runtime::Task<Status> ConfirmLocks() override { return session_->ConfirmLocks(); }
  void SetWatcher(WaitWatcher* watcher, bool in_session) override {
    session_->SetWatcher(watcher, in_session);
  }
  void SetLockPolicy(txn::LockPolicy policy) override { session_->SetLockPolicy(policy); }
  void UnlockAbsent(const std::vector<std::string>& keys) override { session_->UnlockAbsent(keys); }
  std::uint64_t number() const override { return session_->id().number(); }
  std::vector<txn::Blocker> Blockers() const override { return session_->Blockers(); }
  bool deadlocked() const override { return session_->deadlocked(); }
  LargeTransaction* large() override { return this; }

  // LargeTransaction
  bool IsFull(std::size_t bytes_max) const override { return session_->IsFull(bytes_max); }
  runtime::Task<Status> Flush(txn::Span span) override { return session_->Flush(std::move(span)); }
  bool streams() const override { return session_->streams(); }
  bool CanDeleteSpans(const std::vector<txn::Span>& spans) const override {
    return session_->CanDeleteSpans(spans);
  }
  runtime::Task<Result<bool>> DeleteSpans(std::vector<txn::Span> spans) override {
    return session_->DeleteSpans(std::move(spans));
  }
  void BeginLargeWrite(txn::Isolation isolation) override { session_->BeginLargeWrite(isolation); }
  bool UsePageLock(std::string_view key) override { return session_->UsePageLock(key); }
  runtime::Task<Result<std::vector<std::string>>> Ingest(std::vector<std::string> blocks) override {
    return session_->Ingest(std::move(blocks));
  }

  Session& session() { return *session_; }

 private:
  Transactions& owner_;
  std::shared_ptr<Session> session_;
};

}  // namespace coterie::node
