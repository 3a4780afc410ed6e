#include "node/ordered/raft_codec.h"

#include <array>

#include "base/assert.h"
#include "base/coding.h"
#include "coterie/peer.pb.h"
#include "node/ordered/proposals.h"
#include "storage/wal_format.h"

namespace coterie::node {
namespace {

constexpr char kHardStateVersion = 1;
// The first byte of a message that is not protobuf: there a field's number is never 0.
constexpr char kAppendWithRecords = 0;
enum AppendFlags : std::uint8_t { kQuiesce = 1, kHasClock = 2, kPassedOn = 4, kUnawaited = 8 };

void ToProto(const raft::AppendEntries& m, peer::AppendEntries* to) {
  to->set_prev_log_index(m.prev_log_index.value);
  to->set_prev_log_term(m.prev_log_term.value);
  to->set_leader_commit(m.leader_commit.value);
  to->set_read_round(m.read_round);
  to->set_quiesce(m.quiesce);
  to->set_leader(m.leader.value);
  to->mutable_entries()->Reserve(static_cast<int>(m.entries.size()));
  for (const raft::EntryPtr& entry : m.entries) {
    auto* e = to->add_entries();
    e->set_term(entry->term.value);
    e->set_index(entry->index.value);
    e->set_kind(static_cast<std::uint32_t>(entry->kind));
    e->set_payload(entry->payload.data(), entry->payload.size());
  }
}

struct Encoder {
  peer::Raft& out;

  void operator()(const raft::RequestVote& m) const {
    out.set_term(m.term.value);
    auto* to = out.mutable_request_vote();
    to->set_last_log_index(m.last_log_index.value);
    to->set_last_log_term(m.last_log_term.value);
    to->set_pre_vote(m.pre_vote);
    to->set_leadership_transfer(m.leadership_transfer);
  }
  void operator()(const raft::RequestVoteReply& m) const {
    out.set_term(m.term.value);
    auto* to = out.mutable_request_vote_reply();
    to->set_pre_vote(m.pre_vote);
    to->set_granted(m.granted);
  }
  void operator()(const raft::AppendEntries& m) const {
    out.set_term(m.term.value);
    ToProto(m, out.mutable_append_entries());
  }
  void operator()(const raft::AppendEntriesReply& m) const {
    out.set_term(m.term.value);
    auto* to = out.mutable_append_entries_reply();
    to->set_success(m.success);
    to->set_match_index(m.match_index.value);
    to->set_rejected_index(m.rejected_index.value);
    to->set_hint_index(m.hint_index.value);
    to->set_hint_term(m.hint_term.value);
    to->set_read_round(m.read_round);
    to->set_recovering(m.recovering);
  }
  void operator()(const raft::TimeoutNow& m) const {
    out.set_term(m.term.value);
    out.mutable_timeout_now();
  }
  void operator()(const raft::Relay& m) const {
    out.set_term(m.term.value);
    auto* to = out.mutable_relay();
    for (const NodeId node : m.to) to->add_to(node.value);
    ToProto(m.words, to->mutable_words());
    to->set_last_index(m.last.value);
    to->set_last_term(m.last_term.value);
  }
  void operator()(const raft::InstallSnapshot&) const { COT_ASSERT(false); }
};

/// What could never be applied must not get into the log.
bool MayFollow(LogIndex last, LogIndex index, std::uint64_t kind, std::string_view payload) {
  if (index != last + 1 || kind > 2) return false;
  return static_cast<raft::EntryKind>(kind) != raft::EntryKind::kCommand || Split(payload);
}

std::optional<raft::AppendEntries> Convert(Term term, peer::AppendEntries& m) {
  raft::AppendEntries out{term,
                          LogIndex(m.prev_log_index()),
                          Term(m.prev_log_term()),
                          LogIndex(m.leader_commit()),
                          m.read_round(),
                          {},
                          m.quiesce(),
                          NodeId(m.leader())};
  out.entries.reserve(static_cast<std::size_t>(m.entries_size()));
  LogIndex last = out.prev_log_index;
  for (auto& e : *m.mutable_entries()) {
    if (!MayFollow(last, LogIndex(e.index()), e.kind(), e.payload())) return std::nullopt;
    out.entries.push_back(std::make_shared<const raft::Entry>(
        raft::Entry{Term(e.term()), LogIndex(e.index()), static_cast<raft::EntryKind>(e.kind()),
                    Buffer(std::move(*e.mutable_payload()))}));
    last = LogIndex(e.index());
  }
  return out;
}

std::optional<raft::Message> Convert(peer::Raft& in) {
  const Term term(in.term());
  switch (in.message_case()) {
    case peer::Raft::kRequestVote: {
      const auto& m = in.request_vote();
      return raft::RequestVote{term, LogIndex(m.last_log_index()), Term(m.last_log_term()),
                               m.pre_vote(), m.leadership_transfer()};
    }
    case peer::Raft::kRequestVoteReply:
      return raft::RequestVoteReply{term, in.request_vote_reply().pre_vote(),
                                    in.request_vote_reply().granted()};
    case peer::Raft::kAppendEntries:
      return Convert(term, *in.mutable_append_entries());
    case peer::Raft::kAppendEntriesReply: {
      const auto& m = in.append_entries_reply();
      return raft::AppendEntriesReply{term,
                                      m.success(),
                                      LogIndex(m.match_index()),
                                      LogIndex(m.rejected_index()),
                                      LogIndex(m.hint_index()),
                                      Term(m.hint_term()),
                                      m.read_round(),
                                      m.recovering()};
    }
    case peer::Raft::kTimeoutNow:
      return raft::TimeoutNow{term};
    case peer::Raft::kRelay: {
      auto& m = *in.mutable_relay();
      auto words = Convert(term, *m.mutable_words());
      if (!words || !words->entries.empty()) return std::nullopt;
      raft::Relay out{.term = term,
                      .to = {},
                      .words = std::move(*words),
                      .last = LogIndex(m.last_index()),
                      .last_term = Term(m.last_term())};
      for (const std::uint64_t node : m.to()) out.to.push_back(NodeId(node));
      return out;
    }
    case peer::Raft::MESSAGE_NOT_SET:
      return std::nullopt;
  }
  return std::nullopt;
}

/// `owner` holds `in`, or is empty.
std::optional<DecodedRaft> DecodeAppend(std::string_view in, const Buffer& owner) {
  std::array<std::uint64_t, 7> head{};
  for (std::uint64_t& field : head) {
    const auto value = GetVarint(in);
    if (!value) return std::nullopt;
    field = *value;
  }
  const auto [shard, term, prev_index, prev_term, commit, round, flags] = head;
  raft::AppendEntries message{.term = Term(term),
                              .prev_log_index = LogIndex(prev_index),
                              .prev_log_term = Term(prev_term),
                              .leader_commit = LogIndex(commit),
                              .read_round = round,
                              .entries = {},
                              .quiesce = (flags & kQuiesce) != 0};
  const auto present = [&](AppendFlags flag) {
    return (flags & flag) != 0 ? GetVarint(in) : std::optional<std::uint64_t>(std::uint64_t{0});
  };
  const auto clock = present(kHasClock);
  const auto leader = clock ? present(kPassedOn) : std::nullopt;
  if (!leader) return std::nullopt;
  message.leader = NodeId(*leader);
  LogIndex last = message.prev_log_index;
  while (!in.empty()) {
    const auto record = storage::wal::GetRecord(in);
    if (!record || record->type != storage::wal::RecordType::kEntry) return std::nullopt;
    if (record->shard != ShardId(shard)) return std::nullopt;
    if (!MayFollow(last, record->index, record->kind, record->bytes)) return std::nullopt;
    message.entries.push_back(std::make_shared<const raft::Entry>(
        raft::Entry{record->term, record->index, static_cast<raft::EntryKind>(record->kind),
                    PayloadFrom(owner, record->bytes)}));
    last = record->index;
  }
  return DecodedRaft{ShardId(shard), std::move(message), clock::HybridTime(*clock),
                     (flags & kUnawaited) == 0};
}

}  // namespace

std::string EncodeAppendHead(ShardId shard, const raft::AppendEntries& message,
                             clock::HybridTime clock, bool awaited) {
  const bool has_clock = clock != clock::HybridTime();
  const bool passed_on = message.leader != NodeId();
  const std::uint64_t flags = (message.quiesce ? kQuiesce : 0) | (has_clock ? kHasClock : 0) |
                              (passed_on ? kPassedOn : 0) | (awaited ? 0 : kUnawaited);
  std::string out(1, kAppendWithRecords);
  for (const std::uint64_t field :
       {shard.value, message.term.value, message.prev_log_index.value, message.prev_log_term.value,
        message.leader_commit.value, message.read_round, flags}) {
    PutVarint(out, field);
  }
  if (has_clock) PutVarint(out, clock.value);
  if (passed_on) PutVarint(out, message.leader.value);
  return out;
}

BufferChain RecordsOf(ShardId shard, std::span<const raft::EntryPtr> entries) {
  BufferChain out;
  for (const raft::EntryPtr& entry : entries) {
    storage::wal::PutEntryHead(out.inline_bytes(), shard, entry->index, entry->term,
                               static_cast<std::uint8_t>(entry->kind), entry->payload.size());
    out.Append(entry->payload);
  }
  return out;
}

std::string EncodeRaft(ShardId shard, const raft::Message& message, clock::HybridTime clock) {
  peer::Raft out;
  out.set_shard(shard.value);
  out.set_clock(clock.value);
  std::visit(Encoder{out}, message);
  return out.SerializeAsString();
}

std::optional<DecodedRaft> DecodeRaft(std::string_view body) {
  if (body.starts_with(kAppendWithRecords)) return DecodeAppend(body.substr(1), {});
  peer::Raft in;
  if (!in.ParseFromArray(body.data(), static_cast<int>(body.size()))) return std::nullopt;
  auto message = Convert(in);
  if (!message) return std::nullopt;
  return DecodedRaft{ShardId(in.shard()), std::move(*message), clock::HybridTime(in.clock())};
}

std::optional<DecodedRaft> DecodeRaft(const Buffer& body) {
  const std::string_view bytes = body.view();
  return bytes.starts_with(kAppendWithRecords) ? DecodeAppend(bytes.substr(1), body)
                                               : DecodeRaft(bytes);
}

std::string EncodeHardState(const StoredHardState& state) {
  std::string out(1, kHardStateVersion);
  PutVarint(out, state.raft.term.value);
  PutVarint(out, state.raft.vote.value);
  PutVarint(out, state.raft.commit.value);
  PutLengthPrefixed(out, raft::Encode(state.compacted_configuration));
  return out;
}

std::optional<StoredHardState> DecodeHardState(std::string_view bytes) {
  if (bytes.empty() || bytes.front() != kHardStateVersion) return std::nullopt;
  bytes.remove_prefix(1);
  const auto term = GetVarint(bytes);
  const auto vote = GetVarint(bytes);
  const auto commit = GetVarint(bytes);
  const auto encoded = GetLengthPrefixed(bytes);
  if (!term || !vote || !commit || !encoded) return std::nullopt;
  auto configuration = raft::DecodeConfiguration(*encoded);
  if (!configuration) return std::nullopt;
  return StoredHardState{{Term(*term), NodeId(*vote), LogIndex(*commit)},
                         std::move(*configuration)};
}

}  // namespace coterie::node
