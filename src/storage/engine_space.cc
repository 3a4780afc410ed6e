#include "storage/engine_space.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "storage/durable_dir.h"

namespace coterie::storage {

using runtime::Task;
using runtime::World;

namespace {

constexpr std::size_t kRegionBytes = 4;
constexpr std::uint32_t kDirectory = 0;  // owner (8 bytes) -> the region that is current (varint)
constexpr std::uint32_t kRegionMax = 0xffff'fffe;

/// Big-endian, so that regions lie one after the other.
std::string PrefixOf(std::uint32_t region) {
  std::string prefix(kRegionBytes, '\0');
  for (std::size_t i = 0; i < kRegionBytes; ++i) {
    prefix[kRegionBytes - 1 - i] = static_cast<char>(region >> (8 * i));
  }
  return prefix;
}

std::uint64_t NumberOf(std::string_view big_endian) {
  std::uint64_t number = 0;
  for (const char byte : big_endian) number = number << 8 | static_cast<std::uint8_t>(byte);
  return number;
}

std::string DirectoryKey(std::uint64_t owner) {
  std::string key = PrefixOf(kDirectory);
  for (int shift = 56; shift >= 0; shift -= 8) key += static_cast<char>(owner >> shift);
  return key;
}

Batch Removal(std::uint32_t region) {
  Batch batch;
  batch.DeleteRange(PrefixOf(region), PrefixOf(region + 1));
  return batch;
}

class RegionIterator final : public Iterator {
 public:
  RegionIterator(const std::string& prefix, std::unique_ptr<Iterator> all)
      : prefix_(prefix), all_(std::move(all)) {}
  bool Valid() const override { return all_->Valid(); }
  void Seek(std::string_view key) override { all_->Seek(Full(key)); }
  void SeekForPrev(std::string_view key) override { all_->SeekForPrev(Full(key)); }
  void SeekToFirst() override { all_->SeekToFirst(); }
  void SeekToLast() override { all_->SeekToLast(); }
  void Next() override { all_->Next(); }
  void Prev() override { all_->Prev(); }
  std::string_view key() const override { return all_->key().substr(kRegionBytes); }
  std::string_view value() const override { return all_->value(); }
  std::size_t rest_size() const override { return all_->rest_size(); }
  Result<Buffer> ReadRest() override { return all_->ReadRest(); }
  Status status() const override { return all_->status(); }

 private:
  std::string Full(std::string_view key) const { return prefix_ + std::string(key); }

  const std::string prefix_;
  const std::unique_ptr<Iterator> all_;
};

/// Counts as a batch once it is done, so that the next Flush is not skipped.
class RegionIngestion final : public Ingestion {
 public:
  RegionIngestion(std::unique_ptr<Ingestion> all, std::uint64_t& batches)
      : all_(std::move(all)), batches_(batches) {}
  Result<bool> Poll() override {
    COT_ASSIGN(const bool done, all_->Poll());
    if (done) ++batches_;
    return done;
  }
  bool flushed_earlier_batches() const override { return all_->flushed_earlier_batches(); }

 private:
  const std::unique_ptr<Ingestion> all_;
  std::uint64_t& batches_;
};

}  // namespace

/// One region as an Engine of its own.
class RegionEngine final : public Engine {
 public:
  RegionEngine(EngineSpace& space, std::uint32_t region)
      : space_(space), region_(region), prefix_(PrefixOf(region)), end_(PrefixOf(region + 1)) {}

  std::uint32_t region() const { return region_; }

  Status Write(Batch batch) override { return WriteShared(std::move(batch), {}); }
  Status WriteShared(Batch batch, std::vector<ValueRest> rests) override {
    Batch out;
    for (Batch::Change& change : batch.TakeChanges()) {
      change.key.insert(0, prefix_);
      switch (change.kind) {
        case Batch::Kind::kPut:
          out.Put(std::move(change.key), std::move(change.value));
          break;
        case Batch::Kind::kDelete:
          out.Delete(std::move(change.key));
          break;
        case Batch::Kind::kDeleteRange:
          out.DeleteRange(std::move(change.key), prefix_ + change.value);
          break;
        case Batch::Kind::kMerge:
          out.Merge(std::move(change.key), std::move(change.value));
          break;
      }
    }
    return space_.Write(std::move(out), std::move(rests));
  }
  std::unique_ptr<Ingestion> Ingest(SortedRecords records) override {
    auto own = std::move(records.for_each);
    records.for_each = [prefix = prefix_,
                        own = std::move(own)](const SortedRecords::Visitor& visit) {
      std::string full = prefix;
      own([&](std::string_view key, std::optional<std::string_view> value) {
        full.resize(kRegionBytes);
        visit(full.append(key), value);
      });
    };
    return std::make_unique<RegionIngestion>(space_.engine_->Ingest(std::move(records)),
                                             space_.written_);
  }
  Result<std::optional<std::string>> Get(std::string_view key,
                                         const ReadView* view) const override {
    return all().Get(prefix_ + std::string(key), view);
  }
  std::unique_ptr<ReadView> View() const override { return all().View(); }
  std::unique_ptr<Iterator> Iterate(std::string lower, std::string upper,
                                    const ReadView* view) const override {
    std::string end = upper.empty() ? end_ : prefix_ + upper;
    return std::make_unique<RegionIterator>(prefix_,
                                            all().Iterate(prefix_ + lower, std::move(end), view));
  }
  std::unique_ptr<Iterator> IterateHeads(std::string lower, std::string upper,
                                         const ReadView* view) const override {
    std::string end = upper.empty() ? end_ : prefix_ + upper;
    return std::make_unique<RegionIterator>(
        prefix_, all().IterateHeads(prefix_ + lower, std::move(end), view));
  }
  Result<std::optional<Record>> FirstVersion(std::string_view prefix) const override {
    COT_ASSIGN(auto found, all().FirstVersion(prefix_ + std::string(prefix)));
    if (found) found->key.erase(0, kRegionBytes);
    return found;
  }
  Task<Status> Flush() override { return space_.Flush(); }
  void Reclaim(std::string_view lower, std::string_view upper) override {
    space_.engine_->Reclaim(prefix_ + std::string(lower),
                            upper.empty() ? end_ : prefix_ + std::string(upper));
  }
  std::uint64_t ApproximateBytes(std::string_view lower, std::string_view upper) const override {
    return all().ApproximateBytes(prefix_ + std::string(lower),
                                  upper.empty() ? end_ : prefix_ + std::string(upper));
  }

 private:
  const Engine& all() const { return *space_.engine_; }

  EngineSpace& space_;
  const std::uint32_t region_;
  const std::string prefix_;
  const std::string end_;
};

class RegionHome final : public EngineHome {
 public:
  RegionHome(EngineSpace& space, std::uint64_t owner) : space_(space), owner_(owner) {}

  Task<Result<std::unique_ptr<Engine>>> OpenCurrent() override {
    const auto found = space_.current_.find(owner_);
    const bool known = found != space_.current_.end();
    const EngineSpace::Region region = known ? found->second : space_.Begin(owner_);
    if (!known) COT_CO_TRY(space_.MakeCurrent(owner_, region));
    co_return std::make_unique<RegionEngine>(space_, region);
  }
  Task<Result<std::unique_ptr<Engine>>> BeginNew() override {
    COT_CO_TRY(space_.RemoveOthers(owner_));
    co_return std::make_unique<RegionEngine>(space_, space_.Begin(owner_));
  }
  Task<Status> Commit(Engine* fresh) override {
    COT_ASSERT(fresh != nullptr);
    // Behind all that is in the region: whoever finds the entry finds that, too.
    COT_CO_TRY(space_.MakeCurrent(owner_, static_cast<RegionEngine*>(fresh)->region()));
    Status flushed = co_await space_.Flush();
    co_return flushed;
  }
  Task<Status> RemoveOthers() override { co_return space_.RemoveOthers(owner_); }

 private:
  EngineSpace& space_;
  const std::uint64_t owner_;
};

EngineSpace::EngineSpace(World& world, std::unique_ptr<Engine> engine)
    : engine_(std::move(engine)), flushed_(world.executor()) {}
EngineSpace::~EngineSpace() = default;

Task<Result<std::unique_ptr<EngineSpace>>> EngineSpace::Open(World& world, EngineFactory factory,
                                                             std::string dir) {
  COT_CO_ASSIGN(auto engine, co_await factory(world, std::move(dir)));
  co_return Over(world, std::move(engine));
}

Result<std::unique_ptr<EngineSpace>> EngineSpace::Over(World& world,
                                                       std::unique_ptr<Engine> engine) {
  std::unique_ptr<EngineSpace> space(new EngineSpace(world, std::move(engine)));
  COT_TRY(space->LoadDirectory());
  COT_TRY(space->FindRegions());
  return space;
}

std::string_view EngineSpace::WithoutRegion(std::string_view key) {
  return key.substr(kRegionBytes);
}

Status EngineSpace::LoadDirectory() {
  std::set<Region> seen;
  const auto it = engine_->Iterate(PrefixOf(kDirectory), PrefixOf(kDirectory + 1));
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    const std::string_view owner = it->key().substr(kRegionBytes);
    std::string_view value = it->value();
    const auto region = GetVarint(value);
    const bool sound = owner.size() == 8 && region && *region > kDirectory &&
                       *region <= kRegionMax && value.empty();
    const auto number = static_cast<Region>(region.value_or(0));
    if (!sound || !seen.insert(number).second) {
      return Fail(ErrorCode::kCorruptState, "the directory of a shared engine");
    }
    current_[NumberOf(owner)] = number;
    regions_.emplace(NumberOf(owner), number);
    next_ = std::max(next_, number + 1);
  }
  return it->status();
}

/// One search for each region that has anything; those that nobody's entry names go.
Status EngineSpace::FindRegions() {
  std::vector<Region> leftovers;
  std::set<Region> named;
  for (const auto& [owner, region] : current_) named.insert(region);
  const auto it = engine_->IterateHeads(PrefixOf(kDirectory + 1), "");
  for (it->SeekToFirst(); it->Valid();) {
    if (it->key().size() < kRegionBytes) {
      return Fail(ErrorCode::kCorruptState, "a key of a shared engine");
    }
    const auto region = static_cast<Region>(NumberOf(it->key().substr(0, kRegionBytes)));
    next_ = std::max(next_, region + 1);
    if (!named.contains(region)) leftovers.push_back(region);
    it->Seek(PrefixOf(region + 1));
  }
  COT_TRY(it->status());
  for (const Region region : leftovers) COT_TRY(Write(Removal(region)));
  return Ok();
}

std::vector<std::uint64_t> EngineSpace::owners() const {
  std::vector<std::uint64_t> owners;
  for (const auto& [owner, region] : current_) owners.push_back(owner);
  return owners;
}

std::unique_ptr<EngineHome> EngineSpace::HomeOf(std::uint64_t owner) {
  return std::make_unique<RegionHome>(*this, owner);
}

std::unique_ptr<Engine> EngineSpace::Find(std::uint64_t owner) {
  const auto found = current_.find(owner);
  return found == current_.end() ? nullptr : std::make_unique<RegionEngine>(*this, found->second);
}

Result<std::unique_ptr<Engine>> EngineSpace::Replace(std::uint64_t owner) {
  const Region region = Begin(owner);
  COT_TRY(MakeCurrent(owner, region));
  COT_TRY(RemoveOthers(owner));
  return std::make_unique<RegionEngine>(*this, region);
}

Status EngineSpace::Write(Batch batch, std::vector<ValueRest> rests) {
  ++written_;
  return engine_->WriteShared(std::move(batch), std::move(rests));
}

Task<Status> EngineSpace::Flush() {
  const std::uint64_t wanted = written_;
  while (flushing_ && durable_ < wanted) co_await flushed_.Wait();
  if (durable_ >= wanted && durable_ > 0) co_return Ok();
  // The frame may end while it waits: the next one must not wait for it.
  struct Flushing {
    explicit Flushing(EngineSpace& s) : space(s) { space.flushing_ = true; }
    ~Flushing() {
      space.flushing_ = false;
      space.flushed_.NotifyAll();
    }
    EngineSpace& space;
  } flushing(*this);
  const std::uint64_t covered = written_;
  Status done = co_await engine_->Flush();
  if (done) durable_ = std::max(durable_, covered);
  co_return done;
}

EngineSpace::Region EngineSpace::Begin(std::uint64_t owner) {
  COT_ASSERT(next_ <= kRegionMax);
  regions_.emplace(owner, next_);
  return next_++;
}

std::vector<EngineSpace::Region> EngineSpace::RegionsOf(std::uint64_t owner) const {
  std::vector<Region> found;
  for (auto it = regions_.lower_bound({owner, 0}); it != regions_.end() && it->first == owner;
       ++it) {
    found.push_back(it->second);
  }
  return found;
}

Status EngineSpace::MakeCurrent(std::uint64_t owner, Region region) {
  Batch entry;
  std::string value;
  PutVarint(value, region);
  entry.Put(DirectoryKey(owner), std::move(value));
  COT_TRY(Write(std::move(entry)));
  current_[owner] = region;
  return Ok();
}

Status EngineSpace::RemoveOthers(std::uint64_t owner) {
  const Region kept = current_.at(owner);
  for (const Region region : RegionsOf(owner)) {
    if (region == kept) continue;
    COT_TRY(Write(Removal(region)));
    regions_.erase({owner, region});
  }
  return Ok();
}

Task<Status> EngineSpace::Remove(std::vector<std::uint64_t> owners) {
  std::vector<Region> gone;
  for (const std::uint64_t owner : owners) {
    std::ranges::copy(RegionsOf(owner), std::back_inserter(gone));
  }
  for (const std::uint64_t owner : owners) COT_CO_TRY(RemoveAll(owner));
  COT_CO_TRY(co_await Flush());
  // Files are merged as others are written, and perhaps nobody writes any more.
  for (const Region region : gone) engine_->Reclaim(PrefixOf(region), PrefixOf(region + 1));
  co_return Ok();
}

Status EngineSpace::RemoveAll(std::uint64_t owner) {
  const auto found = current_.find(owner);
  if (found == current_.end()) return Ok();
  COT_TRY(RemoveOthers(owner));
  Batch batch = Removal(found->second);
  batch.Delete(DirectoryKey(owner));
  COT_TRY(Write(std::move(batch)));
  regions_.erase({owner, found->second});
  current_.erase(found);
  return Ok();
}

}  // namespace coterie::storage
