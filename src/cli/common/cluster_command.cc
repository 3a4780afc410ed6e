#include "cli/common/cluster_command.h"

#include <utility>

#include "cli/common/command_line.h"
#include "client/owner.h"

namespace coterie::cli {
namespace {

constexpr const char* kConnectionSection = "Connection options";

}  // namespace

void AddClusterChoice(Command& command, ClusterChoice& choice) {
  command.AddOption("--dir", choice.dir, "use the demo cluster in this directory")
      ->TypeName("DIR")
      ->Section(kConnectionSection);
  command
      .AddOption("--endpoints", choice.endpoints,
                 "admin addresses of one or more nodes (env: COTERIE_ENDPOINTS)")
      ->TypeName("HOST:PORT,...")
      ->Section(kConnectionSection)
      ->Delimiter(',')
      ->Excludes("--dir");
  command
      .AddOption("--context", choice.context,
                 "use a cluster saved with `coterie context add` (env: COTERIE_CONTEXT)")
      ->TypeName("NAME")
      ->Section(kConnectionSection)
      ->Excludes("--dir")
      ->Excludes("--endpoints");
  AddCertificates(command, choice.certs);
  command
      .AddOption("--user", choice.user,
                 "log in as this user; the password comes from --password-file, COTERIE_PASSWORD "
                 "or a prompt")
      ->TypeName("NAME")
      ->Section(kConnectionSection)
      ->FromEnvironment("COTERIE_USER");
  command
      .AddOption("--password-file", choice.password_file,
                 "read the user's password from this file, or from stdin with -")
      ->TypeName("FILE")
      ->Section(kConnectionSection)
      ->FromEnvironment("COTERIE_PASSWORD_FILE");
  command
      .AddOption("--owner-of", OwnedDirectory(),
                 "inspect the local node with this data directory without logging in; requires "
                 "read access to the directory")
      ->TypeName("DATA_DIR")
      ->Section(kConnectionSection);
}

void AddCertificates(Command& command, std::string& certs) {
  command
      .AddOption("--certs", certs,
                 "connect with TLS; the directory has ca.crt and, for a client certificate, "
                 "tls.crt and tls.key")
      ->TypeName("DIRECTORY")
      ->Section(kConnectionSection)
      ->FromEnvironment("COTERIE_CERTS");
}

void MakeClusterCommand(Command& command, Run& run, ClusterChoice& cluster, OutputFormat& format,
                        Run perform) {
  AddClusterChoice(command, cluster);
  AddOutput(command, format);
  command.OnChosen([&run, perform = std::move(perform)] { run = perform; });
}

}  // namespace coterie::cli
