#include "node/kind/registers.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "service/backup/cut.h"

namespace coterie::node::backup {

using runtime::Task;
using storage::BackupKind;
using storage::BackupRecord;

namespace {

constexpr std::size_t kAtOnce = 128;
constexpr Duration kReadPatience = 5s;

// A record's bytes: key behind its length, when it expires in ms (varint; 0: never), value.
struct Known {
  std::string key;
  std::optional<Registers::Value> value;
};

std::string Encode(const Known& known) {
  std::string bytes;
  PutLengthPrefixed(bytes, known.key);
  PutVarint(bytes, known.value->expires_at_ms);
  bytes += known.value->bytes;
  return bytes;
}

std::optional<Known> Decode(const BackupRecord& record) {
  std::string_view in = record.bytes;
  const auto key = GetLengthPrefixed(in);
  const auto expires = key ? GetVarint(in) : std::nullopt;
  if (!expires || record.kind != BackupKind::kRegister) return std::nullopt;
  return Known{std::string(*key), Registers::Value{std::string(in), *expires}};
}

/// Some registers that are read, or written, all at the same time.
class Together {
 public:
  Together(runtime::World& world, Registers& registers, Instant deadline)
      : registers_(registers), deadline_(deadline), done_(world.executor()) {}

  Task<Status> ForEach(std::vector<Known>* all, bool write) {
    runtime::Scope scope;
    left_ = all->size();
    for (Known& known : *all) scope.Spawn(One(&known, write));
    while (left_ > 0) co_await done_.Wait();
    co_return std::move(result_);
  }

 private:
  Task<void> One(Known* known, bool write) {
    Registers::Decide put = [known](const auto&) { return Registers::Change{true, known->value}; };
    auto task = write ? registers_.Update(known->key, std::move(put), deadline_)
                      : registers_.Read(known->key, deadline_);
    auto value = co_await std::move(task);
    if (!value) {
      result_ = std::unexpected(std::move(value.error()));
    } else if (!write) {
      known->value = std::move(*value);
    }
    if (--left_ == 0) done_.NotifyAll();
  }

  Registers& registers_;
  const Instant deadline_;
  std::size_t left_ = 0;
  Status result_ = Ok();
  runtime::Notification done_;
};

class RegistersCut final : public Cut {
 public:
  explicit RegistersCut(Place place) : place_(std::move(place)) {}
  std::string moment() const override { return "each key as it was meanwhile"; }

  Task<Result<bool>> Read(storage::BackupBlockWriter* block) override {
    while (!block->full()) {
      Registers* const registers = place_.directory.registers(place_.keyspace);
      if (registers == nullptr) co_return Fail(ErrorCode::kNoKeyspace, place_.keyspace);
      const Instant deadline = place_.world.Now() + kReadPatience;
      COT_CO_ASSIGN(const auto keys, co_await registers->Keys(after_, kAtOnce, deadline));
      if (keys.empty()) co_return false;
      std::vector<Known> read;
      for (const std::string& key : keys) read.push_back({key, std::nullopt});
      Together together(place_.world, *registers, deadline);
      COT_CO_TRY(co_await together.ForEach(&read, /*write=*/false));
      for (const Known& known : read) {
        if (!known.value || known.value->other_type) continue;
        block->Add(known.key, {.kind = BackupKind::kRegister,
                               .passing = known.value->expires_at_ms != 0,
                               .bytes = Encode(known)});
      }
      after_ = keys.back();
      co_await NextStep(*place_.job);
    }
    co_return true;
  }

 private:
  const Place place_;
  std::string after_;
};

class SurvivingRegistersCut final : public Cut {
 public:
  SurvivingRegistersCut(Place place, std::vector<ShardId> shards)
      : place_(std::move(place)), shards_(std::move(shards)) {}
  std::string moment() const override { return "the newest value that a survivor accepted"; }

  Task<Result<bool>> Read(storage::BackupBlockWriter* block) override {
    while (!block->full()) {
      if (next_ == shards_.size()) co_return false;
      Registers* const registers = place_.directory.registers(place_.keyspace);
      if (registers == nullptr) co_return Fail(ErrorCode::kNoKeyspace, place_.keyspace);
      const Instant deadline = place_.world.Now() + kReadPatience;
      COT_CO_ASSIGN(Registers::SalvagedPage page,
                    co_await registers->Salvage(shards_[next_], after_, deadline));
      for (auto& [key, value] : page.values) {
        const bool expires = value.expires_at_ms != 0;
        const std::string bytes = Encode(Known{key, std::move(value)});
        block->Add(key, {.kind = BackupKind::kRegister, .passing = expires, .bytes = bytes});
      }
      after_ = std::move(page.resume_after);
      if (!after_) ++next_;
      co_await NextStep(*place_.job);
    }
    co_return true;
  }

 private:
  const Place place_;
  const std::vector<ShardId> shards_;
  std::size_t next_ = 0;
  std::optional<std::string> after_;
};

}  // namespace

CutPtr CutSurvivingRegisters(Place place, std::vector<ShardId> shards) {
  return std::make_unique<SurvivingRegistersCut>(std::move(place), std::move(shards));
}

Result<CutPtr> CutRegisters(Place place) {
  if (place.directory.registers(place.keyspace) == nullptr) {
    return Fail(ErrorCode::kNoKeyspace, place.keyspace);
  }
  return std::make_unique<RegistersCut>(std::move(place));
}

Task<Status> RestoreRegisters(const Place* place, const Returned* returned, Instant deadline) {
  Registers* const registers = place->directory.registers(place->keyspace);
  if (registers == nullptr) co_return Fail(ErrorCode::kNoKeyspace, place->keyspace);
  std::string_view rest = returned->block.records;
  while (!rest.empty()) {
    std::vector<Known> some;
    while (some.size() < kAtOnce) {
      const auto record = storage::NextRecord(rest);
      if (!record) break;
      auto known = Decode(*record);
      if (!known) co_return Fail(ErrorCode::kMalformed, "a record of another model");
      some.push_back(std::move(*known));
    }
    Together together(place->world, *registers, deadline);
    COT_CO_TRY(co_await together.ForEach(&some, /*write=*/true));
  }
  co_return Ok();
}

}  // namespace coterie::node::backup
