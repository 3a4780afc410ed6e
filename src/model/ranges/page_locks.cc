#include "model/ranges/page_locks.h"

#include <algorithm>
#include <utility>

#include "txn/routes.h"

namespace coterie::ranges {

namespace {
constexpr std::size_t kPageLockedKeysMax = 1U << 18;
// Every request for a lock looks at all pages.
constexpr std::size_t kLockedPagesMax = 256;
}  // namespace

bool PageLocks::Page::Has(std::string_view key) const {
  return key >= keys.front() && key <= keys.back() && std::ranges::binary_search(keys, key);
}

bool PageLocks::HasRoom(std::size_t keys) const {
  return pages_.size() < kLockedPagesMax && keys_ + keys <= kPageLockedKeysMax;
}

void PageLocks::Take(const txn::PageLock& lock, std::vector<std::string> keys) {
  if (keys.empty()) return;
  keys_ += keys.size();
  pages_.push_back({.lock = lock, .keys = std::move(keys)});
}

void PageLocks::Release(const txn::Id& who, std::uint64_t before) {
  std::erase_if(pages_, [&](const Page& page) {
    const bool goes = page.lock.number() < before && txn::IsSame(page.lock.owner().id(), who);
    if (goes) keys_ -= page.keys.size();
    return goes;
  });
}

void PageLocks::Clear() {
  pages_.clear();
  keys_ = 0;
}

const txn::Owner* PageLocks::HolderBut(std::string_view key, const txn::Id& who,
                                       txn::LockMode mode) const {
  for (const Page& page : pages_) {
    if (!txn::IsSame(page.lock.owner().id(), who) &&
        txn::Exclude(mode, static_cast<txn::LockMode>(page.lock.mode())) && page.Has(key)) {
      return &page.lock.owner();
    }
  }
  return nullptr;
}

bool PageLocks::Holds(std::string_view key, const txn::Id& who) const {
  return std::ranges::any_of(pages_, [&](const Page& page) {
    return txn::IsSame(page.lock.owner().id(), who) && page.Has(key);
  });
}

bool PageLocks::HasOthersIn(const txn::Span& span, const txn::Id& who) const {
  return std::ranges::any_of(pages_, [&](const Page& page) {
    const auto first = std::ranges::lower_bound(page.keys, span.begin());
    return !txn::IsSame(page.lock.owner().id(), who) && first != page.keys.end() &&
           (span.end().empty() || *first < span.end());
  });
}

void PageLocks::Export(std::string_view from, std::size_t bytes_max, txn::Many& handover) const {
  if (pages_.empty()) return;
  std::size_t bytes = handover.ByteSizeLong();
  for (const Page& page : pages_) {
    txn::Lock lock;
    *lock.mutable_owner() = page.lock.owner();
    lock.set_lenient(static_cast<txn::LockMode>(page.lock.mode()) == txn::LockMode::kNoKeyUpdate);
    for (const std::string& key : page.keys) {
      if (key >= from) lock.add_keys(key);
    }
    bytes += lock.ByteSizeLong();
    if (bytes > bytes_max) return;
    if (!lock.keys().empty()) *handover.add_requests()->mutable_lock() = std::move(lock);
  }
}

}  // namespace coterie::ranges
