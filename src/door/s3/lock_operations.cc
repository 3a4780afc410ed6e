// Object lock: a bucket's configuration, and the retention and legal hold of versions.
#include <fmt/format.h>

#include <utility>

#include "base/user_text.h"
#include "door/s3/body.h"
#include "door/s3/operations.h"
#include "model/files/object_lock.h"

namespace coterie::door::s3 {
namespace {

constexpr char kLockModeHeader[] = "x-amz-object-lock-mode";
constexpr char kRetainUntilHeader[] = "x-amz-object-lock-retain-until-date";
constexpr char kLegalHoldHeader[] = "x-amz-object-lock-legal-hold";
constexpr std::uint64_t kRetentionYearsMax = 100;

RetentionMode ParseMode(std::string_view name) {
  if (name == "GOVERNANCE") return GOVERNANCE;
  return name == "COMPLIANCE" ? COMPLIANCE : NO_RETENTION;
}

FileResult<Retention> ParseRetention(std::string_view mode, std::string_view until,
                                     std::uint64_t now_ms) {
  Retention retention;
  retention.set_mode(ParseMode(mode));
  retention.set_until_ms(ParseIsoTime(until).value_or(0));
  if (retention.mode() != NO_RETENTION && retention.until_ms() > now_ms) return retention;
  return Refuse(kInvalidArgument,
                "A retention needs the mode GOVERNANCE or COMPLIANCE, and a date in the future.");
}

std::string RetainUntil(const Retention& retention) {
  const std::string seconds = IsoTime(retention.until_ms());
  return fmt::format("{}.{:03}Z", seconds.substr(0, seconds.find('.')),
                     retention.until_ms() % 1000);
}

FileResult<LockConfiguration> ParseLockConfiguration(std::string_view xml) {
  COT_ASSIGN(const pugi::xml_document document, ParseXml(xml, "ObjectLockConfiguration"));
  const pugi::xml_node root = document.first_child();
  if (root.child_value("ObjectLockEnabled") != std::string_view("Enabled")) return MalformedXml();
  LockConfiguration lock;
  if (root.child("Rule").empty()) return lock;
  const pugi::xml_node rule = root.child("Rule").child("DefaultRetention");
  const bool in_days = !rule.child("Days").empty();
  lock.set_mode(ParseMode(rule.child_value("Mode")));
  if (lock.mode() == NO_RETENTION || in_days != rule.child("Years").empty()) return MalformedXml();
  const auto period = text::ParseUnsigned(rule.child_value(in_days ? "Days" : "Years")).value_or(0);
  if (period == 0 || period > kRetentionYearsMax * (in_days ? 365 : 1))
    return Refuse({"InvalidRetentionPeriod"}, "The period must be from one day to 100 years.");
  lock.set_days(in_days ? period : 0);
  lock.set_years(in_days ? 0 : period);
  return lock;
}

std::unexpected<FileError> NoSuchLock() {
  return Refuse({"NoSuchObjectLockConfiguration", 404}, "The version has no such lock.");
}

}  // namespace

FileStatus ReadLockFields(const Request& request, Fields& fields, Object& object) {
  if (fields.contains(kLockModeHeader) || fields.contains(kRetainUntilHeader)) {
    COT_ASSIGN(*object.mutable_retention(),
               ParseRetention(fields[kLockModeHeader], fields[kRetainUntilHeader],
                              request.service->NowMs()));
  }
  if (!fields.contains(kLegalHoldHeader)) return {};
  const std::string& status = fields[kLegalHoldHeader];
  if (status != "ON" && status != "OFF")
    return Refuse(kInvalidArgument, "A legal hold is ON or OFF.");
  object.set_legal_hold(status == "ON");
  return {};
}

void AddLockHeaders(net::HttpExchange& http, const Object& object) {
  if (object.has_legal_hold()) http.Add(kLegalHoldHeader, object.legal_hold() ? "ON" : "OFF");
  if (!object.has_retention()) return;
  http.Add(kLockModeHeader, RetentionMode_Name(object.retention().mode()));
  http.Add(kRetainUntilHeader, RetainUntil(object.retention()));
}

FileStatus EnableLock(Bucket& bucket) {
  if (bucket.versioning() != Bucket::ENABLED)
    return Refuse({"InvalidBucketState", 409},
                  "Object lock needs a bucket with versioning enabled.");
  bucket.mutable_lock();
  return {};
}

bool GuardBypass(const Request& request, Path& path) {
  if (user_text::Lowercase(request.Header("x-amz-bypass-governance-retention")) != "true")
    return false;
  path.guard = [&request, key = path.key, guard = std::move(path.guard)](
                   const Bucket& bucket, const Object* object) -> FileStatus {
    COT_TRY(guard(bucket, object));
    if (object == nullptr || object->retention().mode() != GOVERNANCE) return {};
    return request.caller.Check({"BypassGovernanceRetention", access::kAdmin}, bucket, key, object);
  };
  return true;
}

AsyncReply OnGetLockConfiguration(Request* request) {
  COT_CO_ASSIGN(const Bucket bucket, co_await LoadRequested(request));
  if (!bucket.has_lock())
    co_return Refuse({"ObjectLockConfigurationNotFoundError", 404},
                     "The bucket has no object lock.");
  const LockConfiguration& lock = bucket.lock();
  std::string xml = Element("ObjectLockEnabled", "Enabled");
  if (lock.mode() != NO_RETENTION) {
    const std::string period =
        lock.days() > 0 ? Element("Days", lock.days()) : Element("Years", lock.years());
    xml += Wrap("Rule", Wrap("DefaultRetention",
                             Element("Mode", RetentionMode_Name(lock.mode())) + period));
  }
  co_return Reply{Document("ObjectLockConfiguration", xml)};
}

AsyncReply OnPutLockConfiguration(Request* request) {
  COT_CO_ASSIGN(const std::string xml, co_await ReadDocument(request));
  const auto edit = [&](Bucket& bucket) -> FileStatus {
    COT_TRY(EnableLock(bucket));
    COT_ASSIGN(*bucket.mutable_lock(), ParseLockConfiguration(xml));
    return {};
  };
  co_return co_await Reconfigure(request, 200, edit);
}

AsyncReply OnGetRetention(Request* request) {
  COT_CO_ASSIGN(const Entry entry, co_await FindRequested(request));
  COT_CO_TRY(CheckLockEnabled(entry.bucket));
  if (!entry.object->has_retention()) co_return NoSuchLock();
  const Retention& retention = entry.object->retention();
  co_return Reply{Document("Retention", Element("Mode", RetentionMode_Name(retention.mode())) +
                                            Element("RetainUntilDate", RetainUntil(retention)))};
}

AsyncReply OnPutRetention(Request* request) {
  COT_CO_ASSIGN(const std::string xml, co_await ReadDocument(request));
  COT_CO_ASSIGN(const pugi::xml_document document, ParseXml(xml, "Retention"));
  const std::string_view mode = document.first_child().child_value("Mode");
  const std::string_view until = document.first_child().child_value("RetainUntilDate");
  const bool removes = mode.empty() && until.empty();
  if (!removes && ParseMode(mode) == NO_RETENTION) co_return MalformedXml();
  const bool bypass = GuardBypass(*request, request->path);
  const auto edit = [&](const Bucket& bucket, Object& object) -> FileStatus {
    COT_TRY(CheckLockEnabled(bucket));
    const std::uint64_t now_ms = request->service->NowMs();
    COT_ASSIGN(const Retention wanted, removes ? Retention() : ParseRetention(mode, until, now_ms));
    COT_TRY(CheckRetentionChange(object.retention(), wanted, now_ms, bypass));
    object.clear_retention();
    if (!removes) *object.mutable_retention() = wanted;
    return {};
  };
  co_return co_await EditRequested(request, edit);
}

AsyncReply OnGetLegalHold(Request* request) {
  COT_CO_ASSIGN(const Entry entry, co_await FindRequested(request));
  COT_CO_TRY(CheckLockEnabled(entry.bucket));
  if (!entry.object->has_legal_hold()) co_return NoSuchLock();
  co_return Reply{
      Document("LegalHold", Element("Status", entry.object->legal_hold() ? "ON" : "OFF"))};
}

AsyncReply OnPutLegalHold(Request* request) {
  COT_CO_ASSIGN(const std::string xml, co_await ReadDocument(request));
  COT_CO_ASSIGN(const pugi::xml_document document, ParseXml(xml, "LegalHold"));
  const std::string_view status = document.first_child().child_value("Status");
  if (status != "ON" && status != "OFF") co_return MalformedXml();
  co_return co_await EditRequested(request, [status](const Bucket& bucket, Object& object) {
    object.set_legal_hold(status == "ON");
    return CheckLockEnabled(bucket);
  });
}

}  // namespace coterie::door::s3
