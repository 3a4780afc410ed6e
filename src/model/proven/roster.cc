#include "model/proven/roster.h"

#include <algorithm>

#include "base/assert.h"
#include "base/coding.h"
#include "consensus/pbft/codec.h"
#include "model/proven/state.h"

namespace coterie::proven {
namespace {

constexpr std::string_view kFounding = "coterie bft roster 1";
constexpr std::string_view kLater = "coterie bft roster 2";
constexpr std::string_view kRequest = "coterie bft succession 1";
constexpr std::size_t kHashBytes = 32;
constexpr std::size_t kProvenMax = 16;

std::unexpected<Error> Unproven(std::string_view why) {
  return Fail(ErrorCode::kUnproven, std::string(why));
}

bool GetText(std::string_view& in, std::string& text) {
  const auto read = GetLengthPrefixed(in);
  if (read) text = *read;
  return read.has_value();
}

void Put(std::string& out, const Succession& succession) {
  PutLengthPrefixed(out, pbft::Encode(succession.proof));
  PutVarint(out, succession.time_ms);
  PutLengthPrefixed(out, succession.next);
  Put(out, succession.path);
}

bool Get(std::string_view& in, Succession& succession) {
  std::string proof;
  if (!GetText(in, proof)) return false;
  auto certificate = pbft::DecodeCertificate(proof);
  const auto time_ms = GetVarint(in);
  if (!certificate || !time_ms || !GetText(in, succession.next)) return false;
  succession.proof = std::move(*certificate);
  succession.time_ms = *time_ms;
  return Get(in, succession.path);
}

}  // namespace

void Put(std::string& out, const Path& path) {
  PutVarint(out, path.beside.size());
  for (const std::string& hash : path.beside) PutLengthPrefixed(out, hash);
  PutVarint(out, path.other ? 1 : 0);
  if (!path.other) return;
  PutLengthPrefixed(out, path.other->first);
  PutLengthPrefixed(out, path.other->second);
}

bool Get(std::string_view& in, Path& path) {
  const auto count = GetVarint(in);
  if (!count || *count > 8 * kHashBytes) return false;
  for (std::uint64_t i = 0; i < *count; ++i) {
    if (!GetText(in, path.beside.emplace_back())) return false;
  }
  const auto other = GetVarint(in);
  if (!other) return false;
  if (*other == 0) return true;
  path.other.emplace();
  return GetText(in, path.other->first) && GetText(in, path.other->second);
}

std::string Encode(const Roster& roster) {
  std::string out;
  PutLengthPrefixed(out, roster.number == 0 ? kFounding : kLater);
  PutLengthPrefixed(out, roster.keyspace);
  PutVarint(out, roster.shard.value);
  PutVarint(out, roster.keys.size());
  for (const auto& [replica, key] : roster.keys) {
    PutVarint(out, replica.value);
    PutLengthPrefixed(out, key);
  }
  if (roster.number == 0) return out;
  PutVarint(out, roster.number);
  PutLengthPrefixed(out, roster.founding);
  return out;
}

std::optional<Roster> DecodeRoster(std::string_view bytes) {
  Roster roster;
  std::string what;
  if (!GetText(bytes, what) || (what != kFounding && what != kLater)) return std::nullopt;
  if (!GetText(bytes, roster.keyspace)) return std::nullopt;
  const auto shard = GetVarint(bytes);
  const auto count = shard ? GetVarint(bytes) : std::nullopt;
  if (!count || *count < 4 || *count > 100 || *count % 3 != 1) return std::nullopt;
  roster.shard = ShardId(*shard);
  for (std::uint64_t i = 0; i < *count; ++i) {
    const auto replica = GetVarint(bytes);
    std::string key;
    if (!replica || !GetText(bytes, key)) return std::nullopt;
    const bool ascending = roster.keys.empty() || roster.keys.back().first < NodeId(*replica);
    if (!ascending || key.size() != security::kPublicKeyBytes) return std::nullopt;
    roster.keys.emplace_back(*replica, std::move(key));
  }
  if (what == kLater) {
    const auto number = GetVarint(bytes);
    if (!number || *number == 0 || !GetText(bytes, roster.founding)) return std::nullopt;
    if (roster.founding.size() != kHashBytes) return std::nullopt;
    roster.number = *number;
  }
  return bytes.empty() ? std::optional(std::move(roster)) : std::nullopt;
}

std::string Roster::Id() const { return security::HashOf(Encode(*this)); }

pbft::Group Roster::group() const {
  pbft::Group group{.id = Id(), .replicas = {}};
  for (const auto& [replica, key] : keys) group.replicas.push_back(replica);
  return group;
}

bool Roster::Has(NodeId replica) const {
  return std::ranges::find(keys, replica, &std::pair<NodeId, std::string>::first) != keys.end();
}

bool MayFollow(const Roster& roster, const Roster& next) {
  const auto others =
      static_cast<std::size_t>(std::ranges::count_if(next.keys, [&](const auto& entry) {
        return std::ranges::find(roster.keys, entry) == roster.keys.end();
      }));
  const std::size_t stay = next.keys.size() - others;
  const bool grows = next.keys.size() > roster.keys.size() && stay == roster.keys.size();
  const bool replaces = next.keys.size() == roster.keys.size() && others <= 1;
  return next.keyspace == roster.keyspace && next.shard == roster.shard &&
         next.number == roster.number + 1 && next.founding == roster.KeyspaceId() &&
         (grows || replaces);
}

std::string RequestFor(const Roster& next) {
  std::string out;
  PutLengthPrefixed(out, kRequest);
  return out + Encode(next);
}

std::optional<Roster> DecodeRosterRequest(std::string_view bytes) {
  const auto what = GetLengthPrefixed(bytes);
  return what == kRequest ? DecodeRoster(bytes) : std::nullopt;
}

RosterKeys::RosterKeys(const Roster& roster, const security::SigningKey* own)
    : keys_(roster.keys), own_(own) {}

bool RosterKeys::IsSigned(NodeId by, std::string_view bytes, std::string_view signature) const {
  const auto key = std::ranges::find(keys_, by, &std::pair<NodeId, std::string>::first);
  return key != keys_.end() && security::IsSignedBy(key->second, bytes, signature);
}

Succession SuccessionFrom(const State& last, pbft::Certificate proof) {
  const std::string* const next = last.trie().Find(kRosterRow);
  COT_ASSERT(next != nullptr);
  return {std::move(proof), last.time_ms(), *next, last.trie().PathOf(kRosterRow)};
}

pbft::Statement Lineage::origin() const {
  return successions_.empty() ? pbft::Statement() : successions_.back().proof.statement;
}

std::uint64_t Lineage::since_ms() const {
  return successions_.empty() ? 0 : successions_.back().time_ms;
}

Status Lineage::Add(Succession succession) {
  const pbft::Statement& said = succession.proof.statement;
  const auto root = RootOf(kRosterRow, succession.next, succession.path);
  const bool named = said.phase == pbft::Phase::kCheckpoint && root &&
                     StateHash(*root, succession.time_ms) == said.digest;
  if (!named) return Unproven("the state that was signed names another successor");
  if (!pbft::IsProven(current().group(), RosterKeys(current()), succession.proof)) {
    return Unproven("no quorum of a roster has named its successor");
  }
  auto next = DecodeRoster(succession.next);
  if (!next || !MayFollow(current(), *next)) return Unproven("a successor that cannot be one");
  rosters_.push_back(std::move(*next));
  successions_.push_back(std::move(succession));
  proven_.clear();  // whoever signed that may have been replaced before
  if (rosters_.size() > kRostersMax) {
    rosters_.erase(rosters_.begin());
    successions_.erase(successions_.begin());
  }
  return Ok();
}

Status Lineage::Follow(const Lineage& told) {
  const auto known = std::ranges::find(told.rosters_, current());
  if (known == told.rosters_.end()) {
    return Unproven("who orders the keyspace has changed too often since it was last asked");
  }
  const auto from = static_cast<std::size_t>(known - told.rosters_.begin());
  for (std::size_t i = from; i < told.successions_.size(); ++i) COT_TRY(Add(told.successions_[i]));
  return Ok();
}

bool Lineage::IsProven(const pbft::Certificate& certificate) {
  const pbft::Statement& said = certificate.statement;
  if (std::ranges::find(proven_, said) != proven_.end()) return true;
  bool proven = false;
  for (std::size_t i = rosters_.size(); i > 0 && !proven; --i) {
    // Who has been replaced has no say in what came later, whoever has its keys by now.
    const bool over =
        i <= successions_.size() && said.sequence > successions_[i - 1].proof.statement.sequence;
    const Roster& one = rosters_[i - 1];
    proven = !over && pbft::IsProven(one.group(), RosterKeys(one), certificate);
  }
  if (!proven) return false;
  if (proven_.size() == kProvenMax) proven_.erase(proven_.begin());
  proven_.push_back(said);
  return true;
}

std::string Encode(const Lineage& lineage) {
  std::string out;
  PutLengthPrefixed(out, Encode(lineage.rosters_.front()));
  for (const Succession& succession : lineage.successions_) Put(out, succession);
  return out;
}

std::optional<Lineage> DecodeLineage(std::string_view bytes) {
  const auto first = GetLengthPrefixed(bytes);
  auto roster = first ? DecodeRoster(*first) : std::nullopt;
  if (!roster) return std::nullopt;
  Lineage lineage(std::move(*roster));
  while (!bytes.empty()) {
    Succession succession;
    if (!Get(bytes, succession)) return std::nullopt;
    auto next = DecodeRoster(succession.next);
    if (!next || lineage.rosters_.size() == Lineage::kRostersMax) return std::nullopt;
    lineage.rosters_.push_back(std::move(*next));
    lineage.successions_.push_back(std::move(succession));
  }
  return lineage;
}

}  // namespace coterie::proven
