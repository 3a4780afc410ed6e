#include "cli/security/cert_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "cli/config/settings.h"
#include "client/process.h"

namespace coterie::cli {
namespace {

using security::Certificate;
using security::KeyPair;
using security::Role;

std::int64_t SecondsOf(Duration duration) { return duration.count() / 1'000'000'000; }

/// A holder's name becomes a directory's.
Status CheckHolder(const std::string& name) {
  node::NodeConfig ignored;
  const Status good = FindSetting("name")->set(name, ignored);
  if (good && !name.starts_with('.')) return Ok();
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("Invalid certificate name '{}': {}.", name,
                          good ? "it may not begin with '.'" : good.error().message));
}

Result<KeyPair> ReadAuthority(const std::string& dir) {
  Result<std::string> certificate = ReadTextFile(dir + "/ca.crt");
  Result<std::string> key = ReadTextFile(dir + "/ca.key");
  if (certificate && key) return KeyPair{std::move(*certificate), std::move(*key)};
  return Fail(
      ErrorCode::kInvalidArgument,
      fmt::format("There is no certificate authority in {}. Create one with `coterie cert init`.",
                  dir));
}

}  // namespace

Status InitAuthority(const std::string& dir, const std::string& name, Duration valid_for) {
  if (ReadTextFile(dir + "/ca.key") || ReadTextFile(dir + "/ca.crt")) {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("A certificate authority already exists in {}. Replacing it would "
                            "invalidate every certificate that it issued.",
                            dir));
  }
  const std::int64_t now = DateNow();
  COT_ASSIGN(const KeyPair made, security::MakeAuthority(name, now, now + SecondsOf(valid_for)));
  COT_TRY(MakeDirectories(dir));
  COT_TRY(WriteTextFile(dir + "/ca.key", made.key));
  return WriteTextFile(dir + "/ca.crt", made.certificate);
}

Result<Certificate> IssueCertificate(const std::string& dir, Certificate wanted,
                                     Duration valid_for) {
  COT_TRY(CheckHolder(wanted.name));
  COT_ASSIGN(const KeyPair authority, ReadAuthority(dir));
  const std::string own = dir + "/" + wanted.name;
  const Result<std::string> before = ReadTextFile(own + "/tls.crt");
  if (const auto known = security::ReadCertificate(before.value_or("")); known) {
    if (wanted.role == Role::kClient && known->role != Role::kClient) {
      return Fail(ErrorCode::kInvalidArgument,
                  fmt::format("{} is already a node certificate. Choose another name.", own));
    }
    wanted.role = known->role;
    if (wanted.hosts.empty()) wanted.hosts = known->hosts;
  }
  const std::int64_t now = DateNow();
  wanted.until_s = now + SecondsOf(valid_for);
  COT_ASSIGN(const KeyPair made, security::Issue(authority, wanted, now));
  COT_TRY(MakeDirectories(own));
  COT_TRY(WriteTextFile(own + "/ca.crt", authority.certificate));
  COT_TRY(WriteTextFile(own + "/tls.key", made.key));
  COT_TRY(WriteTextFile(own + "/tls.crt", made.certificate));
  return security::ReadCertificate(made.certificate);
}

Result<std::vector<Certificate>> ListCertificates(const std::string& dir) {
  COT_ASSIGN(const KeyPair authority, ReadAuthority(dir));
  COT_ASSIGN(Certificate first, security::ReadCertificate(authority.certificate));
  std::vector<Certificate> all{std::move(first)};
  for (const std::string& holder : FilesIn(dir)) {
    const Result<std::string> text = ReadTextFile(holder + "/tls.crt");
    if (!text) continue;
    if (auto certificate = security::ReadCertificate(*text)) all.push_back(std::move(*certificate));
  }
  return all;
}

}  // namespace coterie::cli
