#include "service/redis/user_registers.h"

#include <iterator>
#include <utility>

#include "service/commit/records.h"

namespace coterie::redis::ordered {
namespace {

using runtime::Task;

constexpr std::string_view kReserved(node::kRecordsBelow, sizeof node::kRecordsBelow);

}  // namespace

Task<Result<std::optional<UserRegisters::Value>>> UserRegisters::Read(std::string key,
                                                                      Instant deadline) {
  if (key.starts_with(kReserved)) co_return std::optional<Value>();
  auto read = co_await all_.Read(std::move(key), deadline);
  co_return read;
}

Task<Result<std::optional<UserRegisters::Value>>> UserRegisters::Update(std::string key,
                                                                        Decide decide,
                                                                        Instant deadline) {
  if (key.starts_with(kReserved)) {
    co_return Fail(ErrorCode::kInvalidArgument, "keys below \\0txn/ are the cluster's own");
  }
  auto updated = co_await all_.Update(std::move(key), std::move(decide), deadline);
  co_return updated;
}

Task<Result<std::vector<std::string>>> UserRegisters::Keys(std::string after, std::size_t max,
                                                           Instant deadline) {
  std::vector<std::string> found;
  while (found.size() < max) {
    const std::size_t wanted = max - found.size();
    auto page = co_await all_.Keys(std::move(after), wanted, deadline);
    if (!page) co_return std::unexpected(std::move(page.error()));
    const bool last = page->size() < wanted;
    after = page->empty() ? std::string() : page->back();
    // Their names go on in letters.
    if (after.starts_with(kReserved)) after = std::string(kReserved) + '\xff';
    std::erase_if(*page, [](const std::string& key) { return key.starts_with(kReserved); });
    std::ranges::move(*page, std::back_inserter(found));
    if (last) break;
  }
  co_return found;
}

}  // namespace coterie::redis::ordered
