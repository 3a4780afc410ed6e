#include "model/ranges/prefetch.h"

#include <algorithm>
#include <string>
#include <tuple>

#include "model/ranges/layout.h"
#include "storage/nonblocking_read.h"
#include "storage/packed/hints.h"

namespace coterie::ranges {
namespace {

void PrefetchKey(const Store& store, const std::string& key, bool with_version = true) {
  // An attempt that can start no more fetches would only waste CPU on the remaining keys.
  const storage::ReadAttempts* const attempts = storage::ReadAttempts::Current();
  if (attempts == nullptr || !attempts->may_fetch()) return;
  std::ignore = store.IntentOn(key);
  if (with_version) std::ignore = store.Newest(key);
}

void PrefetchRecord(const Store& store, const txn::Owner& owner) {
  std::ignore = store.engine().Get(layout::RecordKey(owner));
}

}  // namespace

void PrefetchRequest(const Store& store, const txn::Request& request) {
  // A batch cleans up what was written moments ago, and is still in memory.
  if (request.has_batch()) return;
  const Lookups::Batched batched = store.Batched(request);
  const bool is_blind = Lookups::IsBlindDeletion(request.write(), store.newest().value);
  for (const txn::Mutation& one : request.write().mutations())
    PrefetchKey(store, one.key(), !is_blind);
  const auto& mutations = request.write().mutations();
  for (const txn::Item& one : request.write().locked()) {
    if (is_blind || !std::ranges::binary_search(mutations, one.key(), {}, &txn::Mutation::key))
      PrefetchKey(store, one.key());
  }
  for (const std::string& key : request.lock().keys()) PrefetchKey(store, key);
  for (const std::string& key : request.resolve().keys()) PrefetchKey(store, key);
  for (const std::string& key : request.commit().keys()) PrefetchKey(store, key);
  if (request.has_commit()) PrefetchRecord(store, request.commit().owner());
  if (request.has_beat()) PrefetchRecord(store, request.beat().owner());
  if (request.has_push()) PrefetchRecord(store, request.push().owner());
}

void PrefetchCommand(const Store& store, std::string_view command) {
  const storage::LookupsForWrites for_writes;
  txn::Request request;
  if (request.ParseFromArray(command.data(), static_cast<int>(command.size()))) {
    PrefetchRequest(store, request);
  }
}

}  // namespace coterie::ranges
