// How a collection of a keyspace of ranges goes that is too large for one transaction: it is said
// to have expired, so that nobody sees it any more, and then its elements are removed part by part.
#include <utility>

#include "base/knob.h"
#include "model/redis/commands/places.h"
#include "model/redis/types/gather.h"
#include "service/redis/range_jobs.h"

namespace coterie::redis::ordered {
namespace {

using node::RangeTransaction;
using runtime::Task;

constexpr Knob kPartMax{"redis.range_removal", 900, 2};  // records: what a shard takes by one write
constexpr Duration kPatience = 5s;                       // for each part

struct Part {
  bool found = false;  ///< there is such a collection
  bool more = false;
};

Task<Status> RemovePart(RangeTransaction* transaction, const std::string* key, bool live,
                        std::int64_t now_ms, Part* part) {
  *part = {};
  const KeyRange head = PlacesOfHead(*key);
  const std::string header = PlaceOf(HeaderRecord(*key)), expiry = PlaceOf(ExpiryRecord(*key));
  COT_CO_ASSIGN(const auto items, co_await transaction->Scan(head.begin, head.end, 0));
  bool collection = false, expired = false;
  for (const txn::Item& item : items) {
    if (item.key() == head.begin) co_return Ok();  // a string
    collection = collection || item.key() == header;
    const auto known = item.key() == expiry ? DecodeExpiry(item.value()) : std::nullopt;
    expired = known && known->at_ms != 0 && static_cast<std::int64_t>(known->at_ms) <= now_ms;
  }
  if (!collection || (!expired && !live)) co_return Ok();
  part->found = true;
  node::ScanPart rest{.begin = head.end,
                      .end = BehindKey(*key),
                      .limit = static_cast<std::uint32_t>(kPartMax.value())};
  COT_CO_ASSIGN(node::ScanPage page, co_await transaction->ScanSome(std::move(rest)));
  for (txn::Item& item : page.items) {
    COT_CO_TRY(transaction->Remove(std::move(*item.mutable_key())));
  }
  part->more = !page.next.empty();
  if (part->more && expired) co_return Ok();
  const Expiry past{.at_ms = 1, .belongs_to = Expiry::kCollection};
  if (part->more) co_return transaction->Put(expiry, EncodeExpiry(past));
  COT_CO_TRY(transaction->Remove(header));
  co_return transaction->Remove(expiry);
}

}  // namespace

Task<Result<bool>> RangeJobs::RemoveLarge(std::string key, bool live) {
  const std::int64_t now_ms = DateMilliseconds(world_);
  bool found = false;
  for (Part part{.more = true}; part.more; live = false) {
    const auto body = [&](RangeTransaction& transaction) {
      return RemovePart(&transaction, &key, live, now_ms, &part);
    };
    COT_CO_TRY(co_await Transact(body, world_.Now() + kPatience));
    found = found || part.found;
  }
  co_return found;
}

Task<std::string> RangeJobs::Delete(Job job, Error refused) {
  const auto [command, words] = std::move(job.commands.front());
  std::int64_t removed = 0;
  for (std::size_t i = 1; i < words.size(); ++i) {
    if (words.size() == 2) {
      const auto gone = co_await RemoveLarge(words[i], /*live=*/true);
      if (!gone || !*gone) co_return Encoded(gone ? refused : gone.error(), job.protocol);
      ++removed;
      continue;
    }
    std::vector<Job> one(1);
    one.front().protocol = job.protocol;
    one.front().deadline = world_.Now() + kPatience;
    one.front().commands.push_back({command, {words[0], words[i]}});
    const std::vector<std::string> reply = co_await RunAll(std::move(one));
    const auto count = IntegerOf(reply.front());
    if (!count) co_return reply.front();
    removed += *count;
  }
  std::string out;
  Reply(out, job.protocol).Integer(removed);
  co_return out;
}

}  // namespace coterie::redis::ordered
