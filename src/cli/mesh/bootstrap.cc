// The files with which Envoy and gRPC's xDS clients join the mesh.
#include <fmt/format.h>
#include <utility>
#include "cli/mesh/commands.h"
#include "client/admin_session.h"
#include "client/process.h"
#include "json/writer.h"
#include "mesh/xds/resource.h"

namespace coterie::cli {
namespace {

using Members = std::initializer_list<json::Object::Member>;

json::Array ListOfOne(Members members) { return json::Array().Add(members); }
json::Object Nested(std::string_view name, Members members) {
  return {{name, json::Object(members)}};
}

json::Object SocketJson(const runtime::Address& address) {
  return Nested("socket_address", {{"address", address.host}, {"port_value", address.port}});
}

/// Both clients also work without a certificate of their own.
bool HasClientCertificate(const std::string& directory) {
  return ReadTextFile(directory + "/tls.crt").has_value();
}

json::Object GrpcFiles(const std::string& directory, bool with_certificate) {
  json::Object files{{"ca_certificate_file", directory + "/ca.crt"}, {"refresh_interval", "2s"}};
  if (with_certificate)
    files.Add({{"certificate_file", directory + "/tls.crt"},
               {"private_key_file", directory + "/tls.key"}});
  return files;
}

Result<json::Object> BootstrapNode(MeshClient& client, const MeshOptions& options,
                                   std::map<std::string, std::string> metadata) {
  // What a node would refuse is reported here, and not only in the proxy's log.
  xds::Node node;
  node.set_cluster(options.service);
  node.set_user_agent_name("envoy");
  for (const auto& [name, value] : metadata) {
    xds::Struct::Field& field = *node.mutable_metadata()->add_fields();
    field.set_key(name);
    field.mutable_value()->set_string_value(value);
  }
  COT_TRY(xds::Workload::Parse(node));
  COT_ASSIGN(metadata["token"], client.CreateToken());
  const std::string id =
      options.listen.empty() ? options.service : options.service + '@' + options.listen;
  return json::Object{{"id", options.instance.id.empty() ? id : options.instance.id},
                      {"cluster", options.service},
                      {"locality", json::Object{{"zone", options.instance.site}}},
                      {"metadata", json::ObjectOf(metadata)}};
}

json::Object ControlTls(const std::string& directory) {
  const auto file = [&](const char* name) { return json::Object{{"filename", directory + name}}; };
  json::Object common{{"alpn_protocols", json::Array().Add("h2")},
                      {"validation_context", json::Object{{"trusted_ca", file("/ca.crt")}}}};
  if (HasClientCertificate(directory))
    common.Add("tls_certificates", ListOfOne({{"certificate_chain", file("/tls.crt")},
                                              {"private_key", file("/tls.key")}}));
  const json::Object context{
      {"@type", "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext"},
      {"common_tls_context", common}};
  return {{"name", "envoy.transport_sockets.tls"}, {"typed_config", context}};
}

json::Object ControlCluster(const std::vector<runtime::Address>& servers) {
  const std::string options = "envoy.extensions.upstreams.http.v3.HttpProtocolOptions";
  const json::Object http2{
      {"http2_protocol_options",
       Nested("connection_keepalive", {{"interval", "10s"}, {"timeout", "5s"}})}};
  const auto endpoint = [](const runtime::Address& address) {
    return Nested("endpoint", {{"address", SocketJson(address)}});
  };
  json::Object cluster{
      {"name", xds::kControlCluster},
      {"type", "STRICT_DNS"},
      {"dns_lookup_family", "V4_PREFERRED"},
      {"connect_timeout", "2s"},
      {"typed_extension_protocol_options",
       Nested(options,
              {{"@type", "type.googleapis.com/" + options}, {"explicit_http_config", http2}})},
      {"load_assignment",
       json::Object{
           {"cluster_name", xds::kControlCluster},
           {"endpoints", ListOfOne({{"lb_endpoints", json::ArrayOf(servers, endpoint)}})}}}};
  if (!CertificatesInUse().empty())
    cluster.Add("transport_socket", ControlTls(AbsolutePath(CertificatesInUse())));
  return cluster;
}

/// Envoy reads the files itself, so the key never reaches the cluster.
Result<json::Array> GatewaySecrets(const MeshOptions& options) {
  json::Object files;
  for (const auto& [field, path] : {std::pair("certificate_chain", options.gateway_certificate),
                                    {"private_key", options.gateway_key}}) {
    COT_ASSIGN(const std::string pem, ReadTextFile(path));
    if (!pem.contains("-----BEGIN"))
      return Fail(ErrorCode::kInvalidArgument, fmt::format("{} is not a PEM file.", path));
    files.Add(field, json::Object{{"filename", AbsolutePath(path)}});
  }
  return ListOfOne({{"name", xds::kGatewaySecret}, {"tls_certificate", files}});
}

Status WriteIdentity(MeshClient& client, const MeshOptions& options) {
  COT_ASSIGN(const Json identity,
             client.Call("POST", "/identities/" + text::PercentEncode(options.service)));
  for (const auto& [name, field] :
       {std::pair("/ca.crt", "roots"), {"/tls.key", "key"}, {"/tls.crt", "certificate"}}) {
    if (ReadTextFile(options.path + name).value_or("") != identity[field].Text())
      COT_TRY(WriteTextFile(options.path + name, identity[field].Text()));
  }
  return Ok();
}

}  // namespace

Result<std::string> EnvoyBootstrap(MeshClient& client, const MeshOptions& options) {
  std::map<std::string, std::string> metadata{
      {"listen", options.listen},
      {"app", options.app},
      {options.gateway_certificate.empty() ? "gateway" : "tls_gateway", options.gateway}};
  if (options.trusted_hops > 0) metadata["trusted_hops"] = std::to_string(options.trusted_hops);
  for (std::string_view upstream : options.upstreams) {
    const std::string_view service = text::Cut(upstream, '=');
    metadata["upstreams"] += fmt::format(
        "{}={}{},", service, text::ParseUnsigned(upstream) ? "127.0.0.1:" : "", upstream);
  }
  for (const std::string& exposed : options.exposed)
    metadata["expose"] += exposed + (exposed.contains('=') ? "," : "=*,");
  COT_ASSIGN(const json::Object node, BootstrapNode(client, options, std::move(metadata)));
  COT_ASSIGN(auto servers,
             options.servers.empty() ? client.XdsAddresses() : std::vector<runtime::Address>());
  for (const std::string& server : options.servers) {
    COT_ASSIGN(servers.emplace_back(), runtime::ParseAddress(server));
  }
  const json::Object grpc{{"cluster_name", xds::kControlCluster},
                          {"authority", "coterie"},
                          {"retry_policy", Nested("retry_back_off", {{"base_interval", "0.25s"},
                                                                     {"max_interval", "3s"}})}};
  const json::Object ads{{"api_type", options.delta_xds ? "DELTA_GRPC" : "GRPC"},
                         {"transport_api_version", "V3"},
                         {"set_node_on_first_message_only", true},
                         {"grpc_services", ListOfOne({{"envoy_grpc", grpc}})}};
  const json::Object source{
      {"ads", json::Object()}, {"resource_api_version", "V3"}, {"initial_fetch_timeout", "0s"}};
  json::Object resources{{"clusters", json::Array().Add(ControlCluster(servers))}};
  if (!options.gateway_certificate.empty()) {
    COT_ASSIGN(const json::Array secrets, GatewaySecrets(options));
    resources.Add("secrets", secrets);
  }
  json::Object bootstrap{
      {"node", node},
      {"dynamic_resources",
       json::Object{{"ads_config", ads}, {"cds_config", source}, {"lds_config", source}}},
      {"static_resources", resources}};
  if (!options.admin.empty()) {
    COT_ASSIGN(const runtime::Address admin, xds::ParseSocketAddress(options.admin));
    bootstrap.Add("admin", json::Object{{"address", SocketJson(admin)}});
  }
  return bootstrap.text();
}

Status MeshBootstrap(MeshClient& client, const MeshOptions& options) {
  COT_ASSIGN(const json::Object node, BootstrapNode(client, options, {}));
  std::vector<std::string> targets = options.servers;
  COT_ASSIGN(const auto addresses,
             targets.empty() ? client.XdsAddresses() : std::vector<runtime::Address>());
  for (const runtime::Address& address : addresses) targets.push_back(ToText(address));
  const std::string& certs = CertificatesInUse();
  const json::Array credentials =
      certs.empty()
          ? ListOfOne({{"type", "insecure"}})
          : ListOfOne({{"type", "tls"},
                       {"config", GrpcFiles(AbsolutePath(certs), HasClientCertificate(certs))}});
  json::Array servers;
  for (const std::string& target : targets)
    servers.Add({{"server_uri", target},
                 {"channel_creds", credentials},
                 {"server_features", json::Array().Add("xds_v3")}});
  json::Object bootstrap{
      {"xds_servers", servers},
      {"node", node},
      {"server_listener_resource_name_template", std::string(xds::kServerListener) + "%s"}};
  if (!options.path.empty())
    bootstrap.Add(
        "certificate_providers",
        Nested(xds::kIdentitySecret, {{"plugin_name", "file_watcher"},
                                      {"config", GrpcFiles(AbsolutePath(options.path), true)}}));
  fmt::print("{}\n", bootstrap.text());
  return Ok();
}

Status MeshIdentity(MeshClient& client, const MeshOptions& options) {
  COT_TRY(MakeDirectories(options.path));
  COT_TRY(WriteIdentity(client, options));
  SignalWatch signals;
  for (bool failing = false; options.watch && !signals.Wait(2s);) {
    const Status written = WriteIdentity(client, options);
    if (!std::exchange(failing, !written) && !written)
      fmt::print(stderr, "warning: the identity is not being renewed: {}\n",
                 Describe(written.error()));
  }
  return Ok();
}

}  // namespace coterie::cli
