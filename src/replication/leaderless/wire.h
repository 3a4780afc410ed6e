#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/coding.h"
#include "base/ids.h"
#include "base/varint_reader.h"
#include "clock/dot.h"
#include "replication/leaderless/messages.h"

// How the parts of messages are written; used by messages.cc and cells_messages.cc only.
namespace coterie::leaderless::wire {

class Reader : public VarintReader {
 public:
  using VarintReader::VarintReader;

  /// Only 0 and 1 are valid.
  bool Flag() {
    const std::uint64_t flag = Varint();
    if (flag > 1) Fail();
    return flag == 1;
  }
  ShardId Shard() { return ShardId(Varint()); }
  Epoch InEpoch() { return Epoch(Varint()); }
  Actor FromActor() {
    const std::uint64_t actor = Varint();
    if (actor > UINT32_MAX) Fail();
    return Actor(static_cast<std::uint32_t>(actor));
  }
  VersionVector Vector() {
    VersionVector vector;
    if (!clock::Get(rest(), vector)) Fail();
    return ok() ? vector : VersionVector();
  }
  Fingerprint Print() {
    Fingerprint print;
    print.count = Varint();
    print.sum = Id();
    return print;
  }
  ItemId Id() {
    ItemId id;
    id.high = LittleEndian(8);
    id.low = LittleEndian(8);
    return id;
  }
};

inline void Put(std::string& out, const ItemId& id) {
  PutFixed64(out, id.high);
  PutFixed64(out, id.low);
}
inline void Put(std::string& out, const Fingerprint& print) {
  PutVarint(out, print.count);
  Put(out, print.sum);
}

}  // namespace coterie::leaderless::wire
