#include "service/mesh/workload_ca.h"

#include <utility>
#include "base/coding.h"
#include "mesh/names.h"
#include "security/scram.h"
#include "security/seal.h"

namespace coterie::mesh {
namespace {

constexpr std::int64_t kYearSeconds = 365L * 86'400;
constexpr std::size_t kIssuedKeptMax = 10'000;
constexpr int kRetiredMax = 16;

security::Seal KeySeal(const std::string& secret) {
  return security::Seal(security::Sign(secret + "workload CA", "key"));
}

}  // namespace

const Record& WorkloadCa::stored() const {
  const Record* const record = mirror_.registry().Find(kAuthorityKey);
  return record == nullptr ? Record::default_instance() : *record;
}

/// nullopt: a new CA is needed.
std::optional<security::KeyPair> WorkloadCa::Decrypt() const {
  const Authority& authority = stored().authority();
  auto key = KeySeal(secret_()).Open(authority.encrypted_key(), authority.certificate());
  const auto certificate = security::ReadCertificate(authority.certificate());
  if (!key || !certificate || certificate->until_s < NowSeconds() + kYearSeconds)
    return std::nullopt;
  return security::KeyPair{authority.certificate(), std::move(*key)};
}

std::string WorkloadCa::Roots() const {
  std::string roots = stored().authority().certificate();
  for (const Authority::Retired& retired : stored().authority().retired()) {
    if (retired.trusted_until_s() > NowSeconds()) roots += retired.certificate();
  }
  return roots;
}

/// The secret is read last, so it is at least as new as the one that encrypted the stored key.
Task<Status> WorkloadCa::Refresh() {
  const Instant deadline = mirror_.world().Now() + kRegistryTimeout;
  COT_CO_TRY(co_await mirror_.Sync(deadline));
  co_return co_await mirror_.shards().directory().control().Newest(deadline);
}

Task<Status> WorkloadCa::Rotate(bool revoke) {
  COT_CO_TRY(co_await Refresh());
  co_return co_await Replace(revoke);
}

Task<Status> WorkloadCa::Replace(bool revoke) {
  const std::int64_t now = NowSeconds();
  COT_CO_ASSIGN(const security::KeyPair pair,
                security::MakeAuthority("Coterie workload CA " + Hex(security::RandomBytes(8)), now,
                                        now + (10 * kYearSeconds)));
  Command command;
  Authority& next = *command.mutable_authority();
  next.set_certificate(pair.certificate);
  next.set_encrypted_key(KeySeal(secret_()).Close(pair.key, pair.certificate));
  next.set_replaces(stored().modify_index());
  if (!revoke && stored().has_authority()) {
    Authority::Retired& last = *next.add_retired();
    last.set_certificate(stored().authority().certificate());
    last.set_trusted_until_s(now + mirror_.registry().settings().certificate_lifetime_s());
    for (const Authority::Retired& retired : stored().authority().retired()) {
      if (retired.trusted_until_s() > now && next.retired_size() < kRetiredMax)
        *next.add_retired() = retired;
    }
  }
  COT_CO_TRY(co_await writer_.Submit(std::move(command)));
  co_return Ok();
}

Task<Result<std::shared_ptr<const WorkloadCa::Identity>>> WorkloadCa::Issue(std::string service) {
  COT_CO_TRY(CheckServiceName(service));
  const std::uint32_t lifetime = mirror_.registry().settings().certificate_lifetime_s();
  if (const auto found = issued_.find(service); found != issued_.end()) {
    const Identity& identity = *found->second;
    if (identity.lifetime_s == lifetime && NowSeconds() < identity.issued_s + (lifetime / 2) &&
        Roots().contains(identity.issuer))
      co_return found->second;
  }
  std::optional<security::KeyPair> authority = Decrypt();
  for (int attempt = 0; !authority; ++attempt, authority = Decrypt()) {
    if (attempt == 3) co_return Fail(ErrorCode::kContended, "The workload CA is being replaced.");
    COT_CO_TRY(co_await Refresh());
    if (Decrypt()) continue;
    const Status replaced = co_await Replace(false);
    if (!replaced && replaced.error().code != ErrorCode::kContended)
      co_return std::unexpected(replaced.error());
  }
  const std::int64_t now = NowSeconds();
  const security::Certificate wanted{.name = service, .until_s = now + lifetime};
  COT_CO_ASSIGN(security::KeyPair pair,
                security::IssueForWorkload(*authority, wanted, SpiffeId(service), now));
  if (issued_.size() >= kIssuedKeptMax) issued_.clear();
  co_return issued_[service] =
      std::make_shared<Identity>(std::move(pair), authority->certificate, now, lifetime);
}

}  // namespace coterie::mesh
