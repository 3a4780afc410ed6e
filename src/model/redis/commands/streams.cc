// Streams without their consumer groups: what adds, removes and reads entries by their ids.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/knob.h"
#include "model/redis/commands/stream.h"
#include "model/redis/commands/stream_deletes.h"
#include "model/redis/commands/stream_producers.h"
#include "model/redis/commands/stream_words.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

/// So many entries Redis keeps in one piece: MAXLEN ~ and MINID ~ remove whole pieces.
constexpr std::int64_t kPiece = 100;

/// "MAXLEN|MINID [=|~] threshold [LIMIT n]".
struct Trim {
  std::optional<std::int64_t> size;
  std::optional<StreamId> first;
  bool roughly = false;
  std::int64_t limit = 0;  ///< entries to remove at most; 0: all
  std::optional<DeletePolicy> policy;
  bool given() const { return size || first; }
};

/// What XADD and XTRIM have in front of an id.
struct Request {
  Trim trim;
  bool make = true;            ///< a stream, if there is none
  std::optional<StreamId> id;  ///< nullopt: "*"
  bool sequence = true;        ///< false: "ms-*"
  std::size_t fields = 0;      ///< among the words
  std::optional<std::int64_t> limit;
  std::string_view producer;       ///< of IDMP or IDMPAUTO; "": none
  std::string_view idempotent_id;  ///< of IDMP
};

/// The threshold at words[i]; moves `i` to its last word. False with the error written.
bool ParseThreshold(const Call& call, std::size_t& i, Trim& trim) {
  const bool by_size = IsWord(call[i], "maxlen");
  if (trim.given()) {
    call.reply.Error(
        "ERR syntax error, MAXLEN and MINID options at the same time are not compatible");
    return false;
  }
  const bool marked = i + 2 < call.size() && (call[i + 1] == "~" || call[i + 1] == "=");
  trim.roughly = marked && call[i + 1] == "~";
  i += marked ? 2 : 1;
  if (!by_size) {
    trim.first = ParseId(call, call[i]);
    return trim.first.has_value();
  }
  trim.size = ParseInteger(call[i]);
  if (!trim.size) return call.NotInteger(), false;
  if (*trim.size >= 0) return true;
  call.reply.Error("ERR The MAXLEN argument must be >= 0.");
  return false;
}

/// XADD's id; false with the error written.
bool ParseNewId(const Call& call, std::string_view text, Request& request) {
  constexpr std::string_view kAnySequence = "-*";
  request.sequence = !text.ends_with(kAnySequence) || text.find('-') + 2 != text.size();
  if (!request.sequence) text.remove_suffix(kAnySequence.size());
  request.id = ParseId(call, text);
  if (!request.id || request.producer.empty()) return request.id.has_value();
  call.reply.Error("ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs");
  return false;
}

/// IDMP or IDMPAUTO at words[i]; moves `i` to its last word. False with the error written.
bool ParseProducer(const Call& call, std::size_t& i, Request& request) {
  const bool automatic = IsWord(call[i], "idmpauto");
  const bool repeated = !request.producer.empty();
  request.producer = call[++i];
  if (!automatic) request.idempotent_id = call[++i];
  std::string error;
  if (repeated) {
    error = "IDMP/IDMPAUTO specified multiple times";
  } else if (request.producer.empty()) {
    error = std::string(automatic ? "IDMPAUTO" : "IDMP") + " requires a non-empty producer ID";
  } else if (!automatic && request.idempotent_id.empty()) {
    error = "IDMP requires a non-empty idempotent ID";
  }
  if (error.empty()) return true;
  call.reply.Error("ERR syntax error, " + error);
  return false;
}

/// False with the error written.
bool FinishTrim(const Call& call, Request& request, bool adds) {
  constexpr std::int64_t kRoughlyMax = 100 * kPiece;
  Trim& trim = request.trim;
  std::string_view error;
  if (request.limit.value_or(0) != 0 && !trim.given()) {
    error = "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy";
  } else if (!adds && !trim.given()) {
    error = "ERR syntax error, XTRIM must be called with a trimming strategy";
  } else if (request.limit && !trim.roughly) {
    error = "ERR syntax error, LIMIT cannot be used without the special ~ option";
  }
  if (!error.empty()) return call.reply.Error(error), false;
  trim.limit = request.limit.value_or(trim.roughly ? kRoughlyMax : 0);
  return true;
}

std::optional<Request> Parse(const Call& call, bool adds) {
  Request request;
  std::size_t i = 2;
  for (; i < call.size(); ++i) {
    const bool more = i + 1 < call.size();
    if (adds && call[i] == "*") break;
    if (more && (IsWord(call[i], "maxlen") || IsWord(call[i], "minid"))) {
      if (!ParseThreshold(call, i, request.trim)) return std::nullopt;
    } else if (more && IsWord(call[i], "limit")) {
      request.limit = ParseInteger(call[++i]);
      if (!request.limit) return call.NotInteger(), std::nullopt;
      if (*request.limit < 0) {
        return call.reply.Error("ERR The LIMIT argument must be >= 0."), std::nullopt;
      }
    } else if (!request.trim.policy && DeletePolicyOf(call[i])) {
      request.trim.policy = DeletePolicyOf(call[i]);
    } else if (adds && ((more && IsWord(call[i], "idmpauto")) ||
                        (i + 2 < call.size() && IsWord(call[i], "idmp")))) {
      if (!ParseProducer(call, i, request)) return std::nullopt;
    } else if (adds && IsWord(call[i], "nomkstream")) {
      request.make = false;
    } else if (adds) {
      if (!ParseNewId(call, call[i], request)) return std::nullopt;
      break;
    } else {
      return call.SyntaxError(), std::nullopt;
    }
  }
  request.fields = i + 1;
  if (!FinishTrim(call, request, adds)) return std::nullopt;
  return request;
}

/// Trims with DELREF or ACKED, entry by entry, and returns how many went.
std::int64_t CutReferenced(const Call& call, Stream& stream, const Trim& trim,
                           DeletePolicy policy) {
  constexpr Knob kPage{"redis.trim_page", 1000};
  const std::int64_t size = stream.size();
  const std::int64_t excess = size - trim.size.value_or(0);
  const bool limited = trim.limit != 0 && size > trim.limit;
  const std::int64_t most = limited ? std::min(excess, trim.limit - (trim.limit % kPiece)) : excess;
  if (most <= 0 || trim.first == StreamId{}) return 0;
  GroupReferences references(call.objects(), call[1], policy);
  StreamId last = references.last_deletable();
  if (trim.first) last = std::min(last, Previous(*trim.first).value_or(last));
  std::int64_t leading = 0;         // released from the first entry on, without a gap
  std::vector<StreamId> scattered;  // released behind an entry that stays
  bool kept = false;
  std::int64_t left = most;
  for (std::optional<StreamId> from = StreamId{}; from && left > 0;) {
    const auto wanted = kept ? kPage.value() : std::min<std::size_t>(left, kPage.value());
    const auto page = stream.Between(*from, last, wanted);
    for (std::size_t i = 0; i < page.size() && left > 0; ++i) {
      if (!references.Release(page[i].id)) {
        kept = true;
        continue;
      }
      --left;
      kept ? scattered.push_back(page[i].id) : static_cast<void>(++leading);
    }
    from = page.size() < wanted ? std::nullopt : Next(page.back().id);
  }
  stream.DropFirst(leading);
  if (scattered.empty()) return leading;
  const StreamId deleted = stream.state().deleted;  // which trimming leaves alone
  for (const StreamId id : scattered) stream.Remove(id);
  StreamState state = stream.state();
  state.deleted = deleted;
  stream.SetState(state);
  return most - left;
}

/// How many entries go.
std::int64_t Cut(const Call& call, Stream& stream, const Trim& trim) {
  const DeletePolicy policy = trim.policy.value_or(DeletePolicy::kKeepReferences);
  if (policy != DeletePolicy::kKeepReferences) return CutReferenced(call, stream, trim, policy);
  const std::int64_t size = stream.size();
  std::int64_t n = trim.size ? size - *trim.size : 0;
  if (trim.first) n = stream.CountBefore(*trim.first, static_cast<std::size_t>(trim.limit));
  n = std::clamp<std::int64_t>(n, 0, size);
  if (trim.roughly && (n < size || (trim.limit != 0 && size > trim.limit))) {
    if (trim.limit != 0) n = std::min(n, trim.limit);
    n -= n % kPiece;
  }
  stream.DropFirst(n);
  return n;
}

/// nullopt: no greater one than the last can be made of it.
std::optional<StreamId> NewId(const Request& request, StreamId last, std::int64_t now_ms) {
  if (!request.id) {
    const auto now = static_cast<std::uint64_t>(now_ms);
    return now > last.ms ? StreamId{now, 0} : Next(last);
  }
  StreamId id = *request.id;
  if (!request.sequence && id.ms == last.ms) {
    if (last.sequence == kLastStreamId.sequence) return std::nullopt;
    id.sequence = last.sequence + 1;
  }
  if (id <= last) return std::nullopt;
  return id;
}

void XAdd(const Call& call) {
  const auto request = Parse(call, true);
  if (!request) return;
  if (call.size() < request->fields + 2 || (call.size() - request->fields) % 2 != 0) {
    return call.WrongArity();
  }
  if (request->id == StreamId{} && request->sequence) {
    return call.reply.Error("ERR The ID specified in XADD must be greater than 0-0");
  }
  const auto& object = call.view.Find(call[1]);
  if (!IsStream(call, object)) return;
  if (!request->make && object.type == ObjectType::kNone) return call.reply.Null();
  const Words fields = call.words.subspan(request->fields);
  std::string idempotent_id(request->idempotent_id);
  if (!request->producer.empty() && idempotent_id.empty()) idempotent_id = IdempotentIdOf(fields);
  if (!request->producer.empty() && object.type == ObjectType::kStream) {
    StreamProducers producers(call.objects(), call[1]);
    auto earlier = producers.Find(request->producer, idempotent_id);
    // An entry of format version 11 has another hash.
    if (!earlier && request->idempotent_id.empty())
      earlier = producers.Find(request->producer, LegacyIdempotentIdOf(fields));
    if (earlier) {
      producers.CountDuplicate();
      return call.reply.Bulk(ToText(*earlier));
    }
  }
  if (object.stream.last == kLastStreamId) {
    return call.reply.Error(
        "ERR The stream has exhausted the last possible ID, unable to add more items");
  }
  const auto id = NewId(*request, object.stream.last, call.view.now_ms());
  if (!id) {
    return call.reply.Error(
        "ERR The ID specified in XADD is equal or smaller than the target stream top item");
  }
  Stream stream(call.objects(), call[1]);
  stream.Append(*id, fields);
  if (!request->producer.empty()) {
    StreamProducers(call.objects(), call[1]).Remember(request->producer, idempotent_id, *id);
  }
  if (request->trim.given()) Cut(call, stream, request->trim);
  call.reply.Bulk(ToText(*id));
}

void XTrim(const Call& call) {
  const auto request = Parse(call, false);
  if (!request) return;
  const auto& object = call.view.Find(call[1]);
  if (object.type == ObjectType::kNone) return call.reply.Integer(0);
  if (!IsStream(call, object)) return;
  Stream stream(call.objects(), call[1]);
  call.reply.Integer(Cut(call, stream, request->trim));
}

void XDel(const Call& call) {
  const auto& object = call.view.Find(call[1]);
  if (object.type == ObjectType::kNone) return call.reply.Integer(0);
  if (!IsStream(call, object)) return;
  const auto ids = ParseIds(call, call.words.subspan(2));
  if (!ids) return;
  Stream stream(call.objects(), call[1]);
  call.reply.Integer(
      std::ranges::count_if(*ids, [&](const StreamId id) { return stream.Remove(id); }));
}

void XRange(const Call& call) {
  const bool reversed = call.command.id == CommandId::kXrevrange;
  const auto range = ParseIdRange(call, call[reversed ? 3 : 2], call[reversed ? 2 : 3]);
  if (!range) return;
  std::optional<std::int64_t> count;
  for (std::size_t i = 4; i < call.size(); i += 2) {
    if (!IsWord(call[i], "count") || i + 1 == call.size()) return call.SyntaxError();
    count = ParseInteger(call[i + 1]);
    if (!count) return call.NotInteger();
  }
  const auto& object = call.view.Find(call[1]);
  if (object.type == ObjectType::kNone) return call.reply.Array(0);
  if (!IsStream(call, object)) return;
  if (count && *count <= 0) return call.reply.NullArray();
  ReplyEntries(call.reply,
               Stream(call.objects(), call[1])
                   .Between(range->first, range->last, static_cast<std::size_t>(count.value_or(0)),
                            reversed ? Stream::Order::kNewestFirst : Stream::Order::kOldestFirst));
}

void XSetId(const Call& call) {
  const auto id = ParseId(call, call[2]);
  if (!id) return;
  std::optional<std::int64_t> added;
  StreamId deleted;
  for (std::size_t i = 3; i < call.size(); i += 2) {
    const bool more = i + 1 < call.size();
    if (more && IsWord(call[i], "entriesadded")) {
      added = ParseInteger(call[i + 1]);
      if (!added) return call.NotInteger();
      if (*added < 0) return call.reply.Error("ERR entries_added must be positive");
    } else if (more && IsWord(call[i], "maxdeletedid")) {
      const auto given = ParseId(call, call[i + 1]);
      if (!given) return;
      deleted = *given;
      if (*id < deleted) {
        return call.reply.Error(
            "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id");
      }
    } else {
      return call.SyntaxError();
    }
  }
  const auto& object = call.view.Find(call[1]);
  if (object.type == ObjectType::kNone) return call.reply.Error("ERR no such key");
  if (!IsStream(call, object)) return;
  if (*id < object.stream.deleted) {
    return call.reply.Error(
        "ERR The ID specified in XSETID is smaller than current max_deleted_entry_id");
  }
  Stream stream(call.objects(), call[1]);
  const auto last = stream.Between({}, kLastStreamId, 1, Stream::Order::kNewestFirst);
  if (!last.empty() && *id < last.front().id) {
    return call.reply.Error(
        "ERR The ID specified in XSETID is smaller than the target stream top item");
  }
  if (!last.empty() && added && *added < object.count) {
    return call.reply.Error(
        "ERR The entries_added specified in XSETID is smaller than the target stream length");
  }
  StreamState state = object.stream;
  state.last = *id;
  if (added) state.added = static_cast<std::uint64_t>(*added);
  if (deleted != StreamId{}) state.deleted = deleted;
  stream.SetState(state);
  call.reply.Ok();
}

}  // namespace

Handler StreamHandler(CommandId id) {
  switch (id) {
    case CommandId::kXadd:
      return XAdd;
    case CommandId::kXtrim:
      return XTrim;
    case CommandId::kXdel:
      return XDel;
    case CommandId::kXrange:
    case CommandId::kXrevrange:
      return XRange;
    case CommandId::kXsetid:
      return XSetId;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::ordered
