// Certificates, TLS settings and access rules.
#include <fmt/format.h>
#include <map>
#include "mesh/names.h"
#include "mesh/xds/parts.h"

namespace coterie::xds {
namespace {

/// Names the workload's own certificate and the roots, and returns the checks of the peer's.
ValidationContext& UseIdentity(TlsContext::Common& common, Dialect dialect) {
  if (dialect == Dialect::kGrpc) {
    common.mutable_tls_certificate_provider_instance()->set_instance_name(kIdentitySecret);
    common.mutable_validation_context()
        ->mutable_ca_certificate_provider_instance()
        ->set_instance_name(kIdentitySecret);
    return *common.mutable_validation_context();
  }
  // Before TLS 1.3, certificates are sent in the clear.
  common.mutable_tls_params()->set_tls_maximum_protocol_version(TlsParameters::TLS_1_3);
  TlsContext::Sds& own = *common.add_tls_certificate_sds_secret_configs();
  own.set_name(kIdentitySecret);
  UseAds(own.mutable_sds_config());
  TlsContext::Combined& combined = *common.mutable_combined_validation_context();
  combined.mutable_validation_context_sds_secret_config()->set_name(kTrustSecret);
  UseAds(combined.mutable_validation_context_sds_secret_config()->mutable_sds_config());
  return *combined.mutable_default_validation_context();
}

Extension TlsSocket(const std::string& type, const google::protobuf::Message& context) {
  Extension socket;
  socket.set_name("envoy.transport_sockets.tls");
  Pack(socket.mutable_typed_config(), "transport_sockets.tls.v3." + type, context);
  return socket;
}

void MatchAnyOf(Principal* principal, const std::set<std::string>& services) {
  for (const std::string& service : services)
    principal->mutable_or_ids()
        ->add_ids()
        ->mutable_authenticated()
        ->mutable_principal_name()
        ->set_exact(mesh::SpiffeId(service));
}

StringMatcher& AddUri(ValidationContext& peer) {
  ValidationContext::TypedName& name = *peer.add_match_typed_subject_alt_names();
  name.set_san_type(ValidationContext::TypedName::URI);
  return *name.mutable_matcher();
}

/// The handshake cannot negate a match. A name is none of `denied` if it ends at an inner node of
/// their trie, or leaves the trie. Each node has a pattern of its own, since Envoy limits their
/// size.
void AcceptAllExcept(ValidationContext& peer, const std::set<std::string>& denied) {
  std::map<std::string, std::set<char>> trie;
  for (const std::string& name : denied) {
    trie.try_emplace(name);
    for (std::size_t i = 0; i < name.size(); ++i) trie[name.substr(0, i)].insert(name[i]);
  }
  const auto escaped = [](const auto& characters) {
    std::string text;
    for (const char c : characters)
      text += fmt::format("{}{}", c == '.' || c == '-' ? "\\" : "", c);
    return text;
  };
  for (const auto& [prefix, next] : trie) {
    if (!denied.contains(prefix)) AddUri(peer).set_exact(mesh::SpiffeId(prefix));
    AddUri(peer).mutable_safe_regex()->set_regex(
        fmt::format("^{}[^{}/].*", escaped(mesh::SpiffeId(prefix)), escaped(next)));
  }
}

}  // namespace

Extension ClientTls(const Workload& caller, const std::string& service) {
  ClientTlsContext context;
  ValidationContext& peer = UseIdentity(*context.mutable_common_tls_context(), caller.dialect);
  if (caller.dialect == Dialect::kGrpc) {
    peer.add_match_subject_alt_names()->set_exact(mesh::SpiffeId(service));
  } else {
    AddUri(peer).set_exact(mesh::SpiffeId(service));
    context.set_sni(caller.service + kCallerSuffix);
  }
  return TlsSocket("UpstreamTlsContext", context);
}

Extension ServerTls(Dialect dialect, const mesh::Admission& callers) {
  TlsContext context;
  ValidationContext& peer = UseIdentity(*context.mutable_common_tls_context(), dialect);
  if (callers.all_except) {
    AcceptAllExcept(peer, callers.names);
  } else {
    for (const std::string& caller : callers.names) AddUri(peer).set_exact(mesh::SpiffeId(caller));
    // An empty list would accept everyone, and no service has an empty name.
    if (callers.names.empty()) AddUri(peer).set_exact(mesh::SpiffeId(""));
  }
  context.mutable_require_client_certificate()->set_value(1);
  if (dialect == Dialect::kEnvoy) {
    context.mutable_common_tls_context()->add_alpn_protocols("h2");
    context.mutable_common_tls_context()->add_alpn_protocols("http/1.1");
    // A resumed session would outlive the certificate that began it.
    context.set_disable_stateless_session_resumption(true);
    context.set_disable_stateful_session_resumption(true);
  }
  return TlsSocket("DownstreamTlsContext", context);
}

Extension GatewayTls() {
  TlsContext context;
  TlsContext::Common& common = *context.mutable_common_tls_context();
  common.add_tls_certificate_sds_secret_configs()->set_name(kGatewaySecret);
  common.add_alpn_protocols("h2");
  common.add_alpn_protocols("http/1.1");
  return TlsSocket("DownstreamTlsContext", context);
}

Rbac AccessRules(const mesh::Registry& registry, const std::string& service) {
  const mesh::Admission admission = mesh::AdmissionOf(registry, service);
  Rbac rbac;
  Rbac::Rules& rules = *rbac.mutable_rules();
  if (!admission.all_except && admission.names.empty()) return rbac;
  Rbac::Named& rule = *rules.add_policies();
  rule.set_key("callers");
  rule.mutable_value()->add_permissions()->set_any(true);
  Principal* const principal = rule.mutable_value()->add_principals();
  if (!admission.all_except) {
    MatchAnyOf(principal, admission.names);
  } else if (admission.names.empty()) {
    principal->set_any(true);
  } else {
    MatchAnyOf(principal->mutable_not_id(), admission.names);
  }
  return rbac;
}

Resource BuildIdentitySecret(const std::string& certificate, const std::string& key) {
  Secret secret;
  secret.set_name(kIdentitySecret);
  secret.mutable_tls_certificate()->mutable_certificate_chain()->set_inline_bytes(certificate);
  secret.mutable_tls_certificate()->mutable_private_key()->set_inline_bytes(key);
  return {secret.name(), secret.SerializeAsString()};
}

Resource BuildTrustSecret(const std::string& roots) {
  Secret secret;
  secret.set_name(kTrustSecret);
  secret.mutable_validation_context()->mutable_trusted_ca()->set_inline_bytes(roots);
  return {secret.name(), secret.SerializeAsString()};
}

}  // namespace coterie::xds
