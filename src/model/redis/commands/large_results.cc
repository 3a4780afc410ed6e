// How the STORE commands and COPY build a collection of any size in bounded memory: they read their
// sources in pages, and prewrite the result.
#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "model/redis/commands/objects.h"
#include "model/redis/commands/prewriter.h"

namespace coterie::redis::ordered {
namespace {

constexpr Knob kSourcePageMin{"redis.source_page_min", 16};
constexpr Knob kSourcePageMax{"redis.source_page", 512, 2};
constexpr std::size_t kSourcePageBytes = 256U << 10;
// A result below both limits stays in the transaction.
constexpr Knob kHeldResultItemsMax{"redis.held_result", 4096, 4};
constexpr std::size_t kHeldResultBytesMax = 1U << 20;

/// Chooses the sizes of consecutive pages. A large transaction is charged only for the last one.
class SourcePager {
 public:
  explicit SourcePager(KvTransaction& kv) : kv_(&kv) {}

  /// `read` takes a number, and returns so many items unless the source has fewer.
  template <class Read>
  auto Next(const Read& read) {
    kv_->Refund(std::exchange(charged_, {}));
    decltype(read(size_)) page;
    if (done_) return page;
    const KvTransaction::Charges before = kv_->charges();
    page = read(size_);
    const KvTransaction::Charges after = kv_->charges();
    charged_ = {.small = after.small - before.small, .other = after.other - before.other};
    done_ = page.size() < size_;
    const bool grows = charged_.small + charged_.other < kSourcePageBytes;
    size_ = grows ? std::min(2 * size_, kSourcePageMax.value()) : (size_ + 1) / 2;
    return page;
  }

 private:
  KvTransaction* kv_;
  KvTransaction::Charges charged_;
  std::size_t size_ = kSourcePageMin.value();
  bool done_ = false;
};

bool IsWorthPrewriting(std::size_t items, std::size_t bytes) {
  return items > kHeldResultItemsMax.value() || bytes > kHeldResultBytesMax;
}

}  // namespace

void Objects::Tick() {
  constexpr unsigned kTicksPerClockRead = 32;  // which costs more than a comparison
  if (++ticks_ % kTicksPerClockRead == 0) kv_.Tick();
}

void Objects::Hold(std::size_t bytes) {
  if (kv_.large()) kv_.Charge(bytes);  // any other is still charged for all that it has read
}

KeyView::MemberPages Objects::ReadByName(std::string_view key, ObjectType type) {
  // Long names are stored in the order of their digests.
  if (!kv_.on_store() || Find(key).long_names) return nullptr;
  return
      [this, key, type, pager = SourcePager(kv_), last = std::optional<std::string>()]() mutable {
        auto elements = pager.Next([&](std::size_t max) { return Elements(key, last, max); });
        std::vector<Scored> page;
        page.reserve(elements.size());
        for (auto& [name, value] : elements) {
          page.push_back({std::move(name), type == ObjectType::kSet ? 1 : DecodeScore(value)});
        }
        if (!page.empty()) last = page.back().member;
        return page;
      };
}

KeyView::MemberPages Objects::ReadWithin(std::string_view key, const SortedRange& range) {
  using From = KvTransaction::From;
  if (!kv_.large() || Find(key).long_names || !IsWorthPrewriting(Find(key).count, 0))
    return nullptr;
  if (range.by == SortedRange::By::kBytes) {
    // With different scores, the members of such a range need not be adjacent.
    const auto low = Scores(key, "", "", 1), high = Scores(key, "", "", 1, From::kLast);
    if (low.empty() || high.empty() || low.front().score != high.front().score) return nullptr;
  }
  return [this, key, rest = range, pager = SourcePager(kv_), last = std::string()]() mutable {
    const auto read = [&](std::size_t max) {
      if (rest.limit == 0) return std::vector<Scored>();
      if (rest.limit > 0) max = std::min(max, static_cast<std::size_t>(rest.limit));
      SortedRange first = rest;
      first.limit = static_cast<std::int64_t>(max);
      if (last.empty()) return Within(key, first);
      auto found = rest.reversed ? Scores(key, "", last, max, From::kLast)
                                 : Scores(key, last + '\0', "", max);
      std::erase_if(found, [&rest](const Scored& one) {
        return !rest.IsAboveMin(one.member, one.score) || !rest.IsBelowMax(one.member, one.score);
      });
      return found;
    };
    std::vector<Scored> page = pager.Next(read);
    if (rest.limit > 0) rest.limit -= std::ssize(page);
    if (!page.empty()) last = ScoreRecord(IdentityOf(key), page.back().score, page.back().member);
    return page;
  };
}

void Objects::AdoptPrewritten(std::string_view key, const Object& object) {
  prewriter->Finish();
  Remove(key);
  Object& blank = FindMutable(key);
  blank.identity = object.identity;
  blank.unstored = false;
  PutCollection(key, object);
}

std::optional<std::int64_t> Objects::StoreMembers(std::string_view key, ObjectType type,
                                                  const MemberProducer& produce) {
  if (prewriter == nullptr || !HasKeyRecord(key)) return View::StoreMembers(key, type, produce);
  Find(key);  // locks it
  Object result{.type = type, .identity = NewIdentity(key)};
  const bool sorted = type == ObjectType::kSortedSet;
  const auto prewrite = [&](std::string_view member, double score) {
    if (IsLongName(result.identity, member)) return false;
    if (result.count++ == 0) prewriter->Begin(result.identity);
    prewriter->Put(ElementRecord(result.identity, member), sorted ? EncodeScore(score) : "");
    if (sorted) prewriter->Put(ScoreRecord(result.identity, score, member), "");
    return true;
  };
  std::vector<Scored> held;
  std::size_t bytes = 0;
  produce([&](std::string_view member, double score) {
    if (IsWorthPrewriting(held.size(), bytes) && prewrite(member, score)) return;
    Hold(sizeof(Scored) + member.size());
    held.push_back({std::string(member), score});
    bytes += member.size();
  });
  if (result.count == 0) {
    Remove(key);
  } else {
    std::erase_if(held, [&](const Scored& one) { return prewrite(one.member, one.score); });
    AdoptPrewritten(key, result);
  }
  AddMembers(key, type, held);
  return result.count + std::ssize(held);
}

bool Objects::PrewriteCopy(std::string_view from, std::string_view to) {
  if (prewriter == nullptr || !HasKeyRecord(to)) return false;
  Object copy = Find(from);
  const Identity original = std::exchange(copy.identity, NewIdentity(to));
  const std::vector<KeyRange> sources = OwnedRanges(original), targets = OwnedRanges(copy.identity);
  std::vector<KvTransaction::Entry> held;
  std::size_t bytes = 0;
  bool begun = false;
  for (std::size_t i = 0; i < sources.size(); ++i) {
    SourcePager pager(kv_);
    KeyRange rest = sources[i];
    const auto read = [&](std::size_t max) { return kv_.Scan(rest, max); };
    for (auto page = pager.Next(read); !page.empty(); page = pager.Next(read)) {
      rest.begin = page.back().record + '\0';
      for (KvTransaction::Entry& entry : page) {
        // A converted collection stores long names whole, and the copy must not.
        if (!original.generated() && entry.record.size() > kLongNameBytes) return false;
        entry.record.replace(0, sources[i].begin.size(), targets[i].begin);
        bytes += entry.record.size() + entry.value.size();
        held.push_back(std::move(entry));
      }
      if (!begun && !IsWorthPrewriting(held.size(), bytes)) continue;
      if (!std::exchange(begun, true)) prewriter->Begin(copy.identity);
      for (auto& [record, value] : held) prewriter->Put(std::move(record), std::move(value));
      held.clear();
    }
  }
  if (begun) AdoptPrewritten(to, copy);
  return begun;
}

}  // namespace coterie::redis::ordered
