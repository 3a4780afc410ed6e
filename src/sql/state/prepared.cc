#include "sql/state/prepared.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/prefix_end.h"
#include "node/kind/two_steps.h"
#include "sql/catalog/layout.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr std::array<Oid, 3> kNote = {type_oid::kText, type_oid::kText, type_oid::kTimestamptz};
constexpr std::uint32_t kAtOnce = 10;  // each may have a megabyte of keys

SqlResult<PreparedTransaction> Read(const txn::Item& item) {
  const auto found = node::TwoSteps::Prepared::Parse(item.key(), item.value());
  if (!found) return Refuse("XX001", "a prepared transaction cannot be read");
  std::array<Datum, kNote.size()> note;
  COT_ASSIGN(const std::size_t had, DecodeValues(kNote, found->note, note));
  if (had < note.size()) return Refuse("XX001", "a prepared transaction cannot be read");
  PreparedTransaction out{.key = item.key(),
                          .gid = std::string(note[0].text()),
                          .owner = std::string(note[1].text()),
                          .since = note[2].integer(),
                          .number = static_cast<std::uint32_t>(found->id.number()),
                          .storages = {}};
  for (const std::string& key : found->keys) out.storages.insert(StorageOf(key));
  out.storages.erase(0);
  return out;
}

}  // namespace

std::string EncodePrepared(const std::string& gid, const std::string& owner, std::int64_t since) {
  const std::array<Datum, kNote.size()> note = {Datum::Text(gid), Datum::Text(owner), Datum(since)};
  return EncodeValues(kNote, note);
}

Task<SqlResult<std::vector<PreparedTransaction>>> ListPrepared(Work* work, const std::string* gid) {
  std::vector<PreparedTransaction> out;
  std::string from = gid != nullptr ? PreparedKey(*gid) : PreparedKey("").substr(0, 2);
  const std::string end = PrefixEnd(from);
  for (bool more = true; more;) {
    COT_CO_ASSIGN(const std::vector<txn::Item> page, co_await work->Scan(from, end, kAtOnce));
    more = page.size() == kAtOnce;
    if (more) from = page.back().key() + '\0';
    for (const txn::Item& item : page) {
      COT_CO_ASSIGN(PreparedTransaction one, Read(item));
      out.push_back(std::move(one));
    }
  }
  co_return out;
}

SqlStatus CheckNotPrepared(const Table& table, const std::vector<PreparedTransaction>& prepared) {
  for (const PreparedTransaction& one : prepared) {
    const auto is_written = [&one](std::uint32_t storage) {
      return one.storages.contains(storage);
    };
    if (std::ranges::none_of(table.Storages(), is_written)) continue;
    SqlError error{.state = "55006"};
    error.message = fmt::format(
        "cannot change \"{}\" because it is being used by the prepared transaction \"{}\"",
        table.name(), one.gid);
    error.hint = "COMMIT PREPARED or ROLLBACK PREPARED ends it.";
    return std::unexpected(std::move(error));
  }
  return {};
}

}  // namespace coterie::sql
