#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "cli/common/cluster_command.h"
#include "cli/common/command.h"
#include "cli/common/exit_code.h"
#include "cli/common/output_format.h"
#include "cli/config/settings.h"
#include "cli/security/cert_files.h"
#include "client/cluster_nodes.h"
#include "client/json.h"
#include "client/listed.h"
#include "client/process.h"

namespace coterie::cli {
namespace {

using security::Certificate;
using security::Role;

struct CertOptions {
  std::string dir = "certs";
  std::string name = "coterie";
  std::vector<std::string> hosts;
  bool client = false;
  bool foreign = false;
  ClusterChoice cluster;
  std::string valid_for;
  OutputFormat format = OutputFormat::kText;
};

constexpr std::int64_t kDay = 86'400;

std::string LeftText(std::int64_t seconds) {
  if (seconds <= 0) return "expired";
  return seconds < 2 * kDay ? fmt::format("{} h left", seconds / 3600)
                            : fmt::format("{} days left", seconds / kDay);
}

Json ToJson(const Certificate& certificate) {
  Json hosts = Json::Array();
  for (const std::string& host : certificate.hosts) hosts.Push(host);
  Json item = Json::Object();
  item.Set("name", certificate.name)
      .Set("role", security::NameOf(certificate.role))
      .Set("hosts", std::move(hosts))
      .Set("issuer", certificate.issuer)
      .Set("valid_from_s", certificate.from_s)
      .Set("valid_until_s", certificate.until_s);
  return item;
}

int Init(const CertOptions& options) {
  const Result<Duration> valid_for = ParseDuration(options.valid_for);
  if (!valid_for) return Complain(valid_for.error());
  const Status made = InitAuthority(options.dir, options.name, *valid_for);
  if (!made) return Complain(made.error());
  fmt::print(
      "Created the certificate authority (CA) '{0}' in {1}. Anyone with {1}/ca.key can issue "
      "certificates: do not copy it to the nodes.\nNext, for each node: coterie cert issue n1 "
      "10.0.0.1 db1.example\n",
      options.name, options.dir);
  return kExitOk;
}

int IssueOne(const CertOptions& options) {
  const Result<Duration> valid_for = ParseDuration(options.valid_for);
  if (!valid_for) return Complain(valid_for.error());
  Certificate wanted{.name = options.name,
                     .role = options.client ? Role::kClient : Role::kNode,
                     .hosts = options.hosts};
  for (std::string& host : wanted.hosts) {  // an IPv6 address as URLs have it
    if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  }
  // Clients of the same machine find it, too.
  if (!options.client && !wanted.hosts.empty()) {
    for (const char* here : {"localhost", "127.0.0.1", "::1"}) {
      if (std::ranges::find(wanted.hosts, here) == wanted.hosts.end()) wanted.hosts.push_back(here);
    }
  }
  const Result<Certificate> made = IssueCertificate(options.dir, std::move(wanted), *valid_for);
  if (!made) return Complain(made.error());
  const std::string own = options.dir + "/" + made->name;
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", ToJson(*made).Set("directory", own).ToText());
    return kExitOk;
  }
  fmt::print("{}: a {}'s certificate, valid until {}.\n", own, security::NameOf(made->role),
             security::DateText(made->until_s));
  if (made->role == Role::kNode) {
    fmt::print(
        "Hosts of {}: {}. Copy the directory to that node and run: coterie start --certs "
        "DIRECTORY\n",
        made->name, made->hosts.empty() ? "none" : Listed(made->hosts));
  } else {
    fmt::print(
        "For etcdctl, curl and redis-cli --tls: --cacert {0}/ca.crt --cert {0}/tls.crt --key "
        "{0}/tls.key; for coterie: --certs {0}\n",
        own);
  }
  return kExitOk;
}

int ListIssued(const CertOptions& options) {
  const Result<std::vector<Certificate>> all = ListCertificates(options.dir);
  if (!all) return Complain(all.error());
  const std::int64_t now = DateNow();
  if (options.format == OutputFormat::kJson) {
    Json list = Json::Array();
    for (const Certificate& certificate : *all) list.Push(ToJson(certificate));
    fmt::print("{}\n", list.ToText(/*indented=*/true));
    return kExitOk;
  }
  fmt::print("{:<16} {:<10} {:<21} {:<14} {}\n", "name", "role", "valid until", "", "hosts");
  for (const Certificate& certificate : *all) {
    fmt::print("{:<16} {:<10} {:<21} {:<14} {}\n", certificate.name,
               security::NameOf(certificate.role), security::DateText(certificate.until_s),
               LeftText(certificate.until_s - now), Listed(certificate.hosts));
  }
  return kExitOk;
}

/// What `issue` makes begins an hour ago (security/authority.h).
constexpr std::int64_t kBackdated = 3600;

int RevokeAll(const CertOptions& options) {
  const std::int64_t before = DateNow() + 1 - (options.foreign ? 0 : kBackdated);
  Json body = Json::Object();
  body.Set("name", options.name).Set("before_s", fmt::to_string(before));
  AdminRequest request{.method = "POST", .path = "/certificates", .body = body.ToText()};
  const Result<Json> revoked = AskCluster(options.cluster, std::move(request), kChangePatience);
  if (!revoked) return Complain(revoked.error());
  fmt::print(
      "{}", options.format == OutputFormat::kJson
                ? revoked->ToText() + "\n"
                : fmt::format(
                      "Revoked all existing certificates of '{}', including on open connections.\n",
                      options.name));
  return kExitOk;
}

/// One subcommand, with what all of them take.
Command& AddCertAction(Command& parent, Run& run, const std::shared_ptr<CertOptions>& options,
                       const std::string& name, const std::string& help,
                       int (*perform)(const CertOptions&)) {
  Command* command = parent.AddSubcommand(name, help);
  command->AddOption("--dir", options->dir, "directory of the certificate authority (CA)")
      ->TypeName("DIR")
      ->ShowDefault();
  command->OnChosen(
      [&run, options, perform] { run = [options, perform] { return perform(*options); }; });
  return *command;
}

void AddValidFor(Command& command, CertOptions& options, const char* usual) {
  options.valid_for = usual;
  command.AddOption("--valid-for", options.valid_for, "validity period")
      ->TypeName("DURATION")
      ->ShowDefault();
}

}  // namespace

void AddCert(Command& app, Run& run) {
  Command* command =
      app.AddSubcommand("cert", "Issue and revoke TLS certificates for nodes and clients.");
  command->RequireSubcommand();
  command->SetFooter(
      "Typical use:\n  coterie cert init\n  coterie cert issue n1 10.0.0.1      # a node; run it "
      "again to renew\n  coterie cert issue alice --client   # a client");

  const auto init = std::make_shared<CertOptions>();
  Command& first = AddCertAction(*command, run, init, "init",
                                 "Create the cluster's certificate authority (CA).", Init);
  first.AddOption("--name", init->name, "name of the CA")->ShowDefault();
  AddValidFor(first, *init, "3650d");

  const auto issue = std::make_shared<CertOptions>();
  Command& one =
      AddCertAction(*command, run, issue, "issue", "Issue or renew a certificate.", IssueOne);
  one.AddOption("name", issue->name, "node name, or user name with --client")->Required();
  one.AddOption("hosts", issue->hosts,
                "host names and IP addresses at which clients reach the node");
  one.AddFlag("--client", issue->client,
              "issue a client certificate, which cannot be used by a node");
  AddValidFor(one, *issue, "365d");
  AddOutput(one, issue->format);

  const auto revoke = std::make_shared<CertOptions>();
  Command* const taken = command->AddSubcommand(
      "revoke", "Revoke all existing certificates with this name in a running cluster.");
  taken->AddOption("name", revoke->name, "node or client name")->Required();
  taken->AddFlag("--foreign", revoke->foreign,
                 "the certificates were not issued by `coterie cert issue`");
  AddClusterChoice(*taken, revoke->cluster);
  AddOutput(*taken, revoke->format);
  taken->OnChosen([&run, revoke] { run = [revoke] { return RevokeAll(*revoke); }; });

  const auto list = std::make_shared<CertOptions>();
  Command& all = AddCertAction(*command, run, list, "list",
                               "List the issued certificates and their expiry dates.", ListIssued);
  AddOutput(all, list->format);
}

}  // namespace coterie::cli
