#include "consensus/pbft/codec.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "base/coding.h"
#include "base/varint_reader.h"

namespace coterie::pbft {
namespace {

constexpr std::uint64_t kChanging = 1;
constexpr std::uint64_t kComplains = 2;

// -- writing: Put for each type, in the order of its fields ---------------------------------------

void Put(std::string& out, const Batch& batch) {
  PutVarint(out, batch.time_ms);
  PutVarint(out, batch.requests.size());
  for (const std::string& request : batch.requests) PutLengthPrefixed(out, request);
}
void Put(std::string& out, const BatchPtr& batch) { Put(out, *batch); }
void Put(std::string& out, const Request& m) { PutLengthPrefixed(out, m.bytes); }
void Put(std::string& out, const PrePrepare& m) {
  pbft::Put(out, m.vote);
  Put(out, m.batch);
}
void Put(std::string& out, const ViewChange& m) {
  PutVarint(out, m.view.value);
  PutVarint(out, m.replica.value);
  pbft::Put(out, m.stable);
  PutVarint(out, m.prepared.size());
  for (const Certificate& prepared : m.prepared) pbft::Put(out, prepared);
  PutLengthPrefixed(out, m.signature);
}
void Put(std::string& out, const NewView& m) {
  PutVarint(out, m.view.value);
  PutVarint(out, m.changes.size());
  for (const ViewChange& change : m.changes) Put(out, change);
  PutLengthPrefixed(out, m.signature);
}
void Put(std::string& out, const Progress& m) {
  PutVarint(out, m.view.value);
  PutVarint(out, (m.changing ? kChanging : 0) | (m.complains ? kComplains : 0));
  PutVarint(out, m.executed.value);
  PutVarint(out, m.stable.value);
  PutVarint(out, m.missing.size());
  for (const Digest& digest : m.missing) PutLengthPrefixed(out, digest);
}
void Put(std::string& out, const Contents& m) { Put(out, m.batch); }
void Put(std::string& out, const Decided& m) {
  pbft::Put(out, m.commit);
  Put(out, m.batch);
}
void Put(std::string& out, const Offer& m) {
  pbft::Put(out, m.stable);
  PutVarint(out, m.forgotten ? 1 : 0);
}
void Put(std::string& out, const Kept& r) {
  PutVarint(out, r.sequence.value);
  PutLengthPrefixed(out, r.digest);
  Put(out, r.batch);
}
void Put(std::string& out, const Accepted& r) {
  PutVarint(out, r.view.value);
  PutVarint(out, r.sequence.value);
  PutLengthPrefixed(out, r.digest);
}
void Put(std::string& out, const Changing& r) { PutVarint(out, r.view.value); }
void Put(std::string& out, const Covered& r) { PutVarint(out, r.sequence.value); }

// -- reading: the same, and once something is wrong nothing more is read --------------------------

class Reader : public VarintReader {
 public:
  using VarintReader::VarintReader;

  template <class Id>
  void Get(Id& id)
    requires requires { id.value; }
  {
    id.value = Varint();
  }
  void Get(bool& flag) { flag = Varint() != 0; }
  void Get(std::string& text) { text = View(); }
  template <class Item>
  void Get(std::vector<Item>& list) {
    const std::uint64_t count = Varint();
    if (count > rest().size()) Fail();  // each takes a byte at least
    for (std::uint64_t i = 0; ok() && i < count; ++i) Get(list.emplace_back());
  }
  void Get(std::pair<NodeId, std::string>& signature) {
    Get(signature.first);
    Get(signature.second);
  }
  void Get(Statement& s) {
    const std::uint64_t phase = Varint();
    if (phase < 1 || phase > 3) Fail();
    s.phase = static_cast<Phase>(phase);
    Get(s.view);
    Get(s.sequence);
    Get(s.digest);
  }
  void Get(Vote& v) {
    Get(v.statement);
    Get(v.replica);
    Get(v.signature);
    Get(v.seconded);
  }
  void Get(Certificate& c) {
    Get(c.statement);
    Get(c.signatures);
  }
  void Get(BatchPtr& b) {
    Batch batch;
    batch.time_ms = Varint();
    Get(batch.requests);
    b = std::make_shared<const Batch>(std::move(batch));
  }
  void Get(Request& m) { Get(m.bytes); }
  void Get(PrePrepare& m) {
    Get(m.vote);
    Get(m.batch);
  }
  void Get(ViewChange& m) {
    Get(m.view);
    Get(m.replica);
    Get(m.stable);
    Get(m.prepared);
    Get(m.signature);
  }
  void Get(NewView& m) {
    Get(m.view);
    Get(m.changes);
    Get(m.signature);
    if (m.changes.empty()) Fail();
  }
  void Get(Progress& m) {
    Get(m.view);
    const std::uint64_t flags = Varint();
    m.changing = (flags & kChanging) != 0;
    m.complains = (flags & kComplains) != 0;
    Get(m.executed);
    Get(m.stable);
    Get(m.missing);
  }
  void Get(Contents& m) { Get(m.batch); }
  void Get(Decided& m) {
    Get(m.commit);
    Get(m.batch);
  }
  void Get(Offer& m) {
    Get(m.stable);
    Get(m.forgotten);
  }
  void Get(Kept& r) {
    Get(r.sequence);
    Get(r.digest);
    Get(r.batch);
  }
  void Get(Accepted& r) {
    Get(r.view);
    Get(r.sequence);
    Get(r.digest);
  }
  void Get(Changing& r) { Get(r.view); }
  void Get(Covered& r) { Get(r.sequence); }
};

template <class T>
std::optional<T> Whole(std::string_view bytes) {
  Reader reader(bytes);
  T value;
  reader.Get(value);
  if (!reader.Finished()) return std::nullopt;
  return value;
}

/// A variant is the number of its alternative, then that.
template <class Variant>
std::string EncodeVariant(const Variant& value) {
  std::string out(1, static_cast<char>(value.index()));
  std::visit([&out](const auto& one) { Put(out, one); }, value);
  return out;
}

template <class Variant, std::size_t kAt = 0>
std::optional<Variant> DecodeVariant(std::size_t index, std::string_view bytes) {
  if constexpr (kAt < std::variant_size_v<Variant>) {
    if (index != kAt) return DecodeVariant<Variant, kAt + 1>(index, bytes);
    return Whole<std::variant_alternative_t<kAt, Variant>>(bytes);
  }
  return std::nullopt;
}

template <class Variant>
std::optional<Variant> DecodeVariant(std::string_view bytes) {
  if (bytes.empty()) return std::nullopt;
  return DecodeVariant<Variant>(static_cast<unsigned char>(bytes.front()), bytes.substr(1));
}

}  // namespace

void Put(std::string& out, const Statement& statement) {
  PutVarint(out, static_cast<std::uint64_t>(statement.phase));
  PutVarint(out, statement.view.value);
  PutVarint(out, statement.sequence.value);
  PutLengthPrefixed(out, statement.digest);
}

void Put(std::string& out, const Vote& vote) {
  Put(out, vote.statement);
  PutVarint(out, vote.replica.value);
  PutLengthPrefixed(out, vote.signature);
  PutLengthPrefixed(out, vote.seconded);
}

void Put(std::string& out, const Certificate& certificate) {
  Put(out, certificate.statement);
  PutVarint(out, certificate.signatures.size());
  for (const auto& [replica, signature] : certificate.signatures) {
    PutVarint(out, replica.value);
    PutLengthPrefixed(out, signature);
  }
}

std::string Encode(const Batch& batch) {
  std::string out;
  Put(out, batch);
  return out;
}

std::string Encode(const Certificate& certificate) {
  std::string out;
  Put(out, certificate);
  return out;
}

std::string Encode(const Contradiction& contradiction) {
  std::string out;
  Put(out, contradiction.first);
  Put(out, contradiction.second);
  return out;
}

std::string Encode(const Message& message) { return EncodeVariant(message); }
std::string Encode(const Record& record) { return EncodeVariant(record); }

std::optional<Certificate> DecodeCertificate(std::string_view bytes) {
  return Whole<Certificate>(bytes);
}

std::optional<Contradiction> DecodeContradiction(std::string_view bytes) {
  Reader reader(bytes);
  Contradiction read;
  reader.Get(read.first);
  reader.Get(read.second);
  if (!reader.Finished()) return std::nullopt;
  return read;
}

std::optional<Message> DecodeMessage(std::string_view bytes) {
  return DecodeVariant<Message>(bytes);
}
std::optional<Record> DecodeRecord(std::string_view bytes) { return DecodeVariant<Record>(bytes); }

}  // namespace coterie::pbft
