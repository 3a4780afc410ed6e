// Any bytes as what clients and replicas are sent: refused, or read as something that encodes.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/testing/fuzzer.h"
#include "model/proven/answer.h"
#include "model/proven/ledger.h"

using namespace coterie::proven;

COT_FUZZER(model_proven_fuzz)(const std::uint8_t* bytes, std::size_t size) {
  const std::string_view in(reinterpret_cast<const char*>(bytes), size);
  if (const auto request = DecodeRequest(in)) Encode(*request);
  if (const auto roster = DecodeRoster(in)) Encode(*roster);
  if (const auto answer = DecodeAnswer(in)) Encode(*answer);
  if (const auto client = DecodeClient(in)) Encode(*client);
  if (const auto lineage = DecodeLineage(in)) Encode(*lineage);
  if (const auto listing = DecodeListing(in)) Encode(*listing);
  if (const auto changes = DecodeChanges(in)) Encode(*changes);
  // Whatever a quorum has ordered is executed.
  Ledger ledger;
  ledger.Execute({1, {std::string(in)}});
  return 0;
}
