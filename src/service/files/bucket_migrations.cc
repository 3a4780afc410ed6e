#include "service/files/bucket_migrations.h"

#include <utility>
#include <vector>

#include "base/knob.h"
#include "base/prefix_end.h"
#include "keyspace/files.h"
#include "model/files/denied_roles.h"
#include "node/access/access_control.h"
#include "service/files/metadata.h"
#include "service/files/notifications.h"

namespace coterie::files {
namespace {

constexpr Knob kMigratedBucketsPerStep{"files.migrated_buckets", 32};

struct BucketConversion {
  bool (*is_old)(const Bucket&);
  bool (*convert)(Bucket&, node::AccessControl&);  ///< false: it has changed nothing
};

struct ConvertedBuckets {
  std::vector<Bucket> buckets;
  std::string next;
};

Task<FileResult<ConvertedBuckets>> ConvertBucketPage(Metadata* metadata,
                                                     BucketConversion conversion,
                                                     const std::string* from) {
  Service& service = metadata->service;
  const std::string all = RowKey(Table::kBuckets);
  const txn::ScanPart part{from->empty() ? all : *from, PrefixEnd(all),
                           static_cast<std::uint32_t>(kMigratedBucketsPerStep.value())};
  COT_CO_ASSIGN(txn::ScanPage page, co_await metadata->rows.ScanSome(part));
  ConvertedBuckets converted;
  if (page.next < part.end) converted.next = std::move(page.next);
  std::vector<Bucket> old;
  for (const txn::Item& row : page.items) {
    // A damaged row fails when it is used, and must not hold up the others.
    Result<Bucket> bucket = ParseRow<Bucket>(row.value());
    if (bucket && conversion.is_old(*bucket)) old.push_back(std::move(*bucket));
  }
  if (old.empty()) co_return converted;
  // An edit that changes nothing brings the users up to date. A restore stores them before their
  // buckets, perhaps through another node.
  const auto keep = [](access::Users&) { return access::Refusal::kNone; };
  const Instant deadline = service.world().Now() + service.config().request_timeout;
  COT_CO_TRY(co_await service.access_control().Change(keep, deadline));
  if (service.IsBeingRestored())
    co_return Fail(ErrorCode::kBeingRestored, keyspace::kFilesKeyspace);
  for (Bucket& bucket : old) {
    if (!conversion.convert(bucket, service.access_control())) continue;
    COT_CO_TRY(metadata->Put(RowKey(Table::kBuckets, bucket.name()), bucket));
    converted.buckets.push_back(std::move(bucket));
  }
  co_return converted;
}

Task<Result<ConvertedBuckets>> ConvertBuckets(Service* service, BucketConversion conversion,
                                              std::string from) {
  FileResult<ConvertedBuckets> converted =
      co_await Transact(service, ConvertBucketPage, conversion, &from);
  if (converted) co_return std::move(*converted);
  if (converted.error().cause) co_return std::unexpected(*converted.error().cause);
  co_return Fail(ErrorCode::kNoKeyspace, keyspace::kFilesKeyspace);
}

bool ConvertPolicy(Bucket& bucket, node::AccessControl& control) {
  return BindOldAllows(bucket, control.users());
}

}  // namespace

Task<Result<node::MigrationStep>> MigrateBucketPolicies(Service* service, std::string from) {
  const BucketConversion conversion{.is_old = HasOldAllows, .convert = ConvertPolicy};
  COT_CO_ASSIGN(ConvertedBuckets converted,
                co_await ConvertBuckets(service, conversion, std::move(from)));
  for (const Bucket& bucket : converted.buckets) {
    if (!HasAllowForNobody(bucket)) continue;
    service->world().log().Warn("migration",
                                "the policy of bucket {} has an Allow for a name that belongs to "
                                "no user; GetBucketPolicy shows it with \"(no such user)\"",
                                bucket.name());
  }
  co_return node::MigrationStep{.converted = converted.buckets.size(),
                                .next = std::move(converted.next)};
}

Task<Result<node::MigrationStep>> MigrateBucketNotifications(Service* service, std::string from) {
  const BucketConversion conversion{.is_old = HasOldNotifications, .convert = BindOldNotifications};
  COT_CO_ASSIGN(ConvertedBuckets converted,
                co_await ConvertBuckets(service, conversion, std::move(from)));
  co_return node::MigrationStep{.converted = converted.buckets.size(),
                                .next = std::move(converted.next)};
}

}  // namespace coterie::files
