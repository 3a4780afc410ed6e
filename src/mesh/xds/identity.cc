// Certificates, TLS settings and access rules.
#include "base/contains.h"
#include "mesh/names.h"
#include "mesh/xds/parts.h"

namespace coterie::xds {
namespace {

/// Names the workload's own certificate and the roots, and returns the checks of the peer's.
ValidationContext& UseIdentity(TlsContext& context, Dialect dialect) {
  TlsContext::Common& common = *context.mutable_common_tls_context();
  if (dialect == Dialect::kGrpc) {
    common.mutable_tls_certificate_provider_instance()->set_instance_name(kIdentitySecret);
    common.mutable_validation_context()
        ->mutable_ca_certificate_provider_instance()
        ->set_instance_name(kIdentitySecret);
    return *common.mutable_validation_context();
  }
  TlsContext::Sds& own = *common.add_tls_certificate_sds_secret_configs();
  own.set_name(kIdentitySecret);
  UseAds(own.mutable_sds_config());
  TlsContext::Combined& combined = *common.mutable_combined_validation_context();
  combined.mutable_validation_context_sds_secret_config()->set_name(kTrustSecret);
  UseAds(combined.mutable_validation_context_sds_secret_config()->mutable_sds_config());
  return *combined.mutable_default_validation_context();
}

Extension TlsSocket(const std::string& type, const TlsContext& context) {
  Extension socket;
  socket.set_name("envoy.transport_sockets.tls");
  Pack(socket.mutable_typed_config(), "transport_sockets.tls.v3." + type, context);
  return socket;
}

void MatchAnyOf(Principal* principal, const std::vector<std::string>& services) {
  for (const std::string& service : services)
    principal->mutable_or_ids()
        ->add_ids()
        ->mutable_authenticated()
        ->mutable_principal_name()
        ->set_exact(mesh::SpiffeId(service));
}

}  // namespace

Extension ClientTls(Dialect dialect, const std::string& service) {
  TlsContext context;
  ValidationContext& peer = UseIdentity(context, dialect);
  if (dialect == Dialect::kGrpc) {
    peer.add_match_subject_alt_names()->set_exact(mesh::SpiffeId(service));
  } else {
    ValidationContext::TypedName& name = *peer.add_match_typed_subject_alt_names();
    name.set_san_type(ValidationContext::TypedName::URI);
    name.mutable_matcher()->set_exact(mesh::SpiffeId(service));
  }
  return TlsSocket("UpstreamTlsContext", context);
}

Extension ServerTls(Dialect dialect) {
  TlsContext context;
  UseIdentity(context, dialect);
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

Rbac AccessRules(const mesh::Registry& registry, const std::string& service) {
  const auto policy = registry.PolicyOf(service);
  std::vector<std::string> allowed = policy->allow.value_or(std::vector<std::string>());
  if (!policy->allow && !registry.settings().default_deny()) allowed = {"*"};
  std::erase_if(allowed, [&](const std::string& caller) {
    return RangeContains(policy->deny, caller) || RangeContains(policy->deny, "*");
  });
  Rbac rbac;
  Rbac::Rules& rules = *rbac.mutable_rules();
  if (allowed.empty()) return rbac;
  Rbac::Named& rule = *rules.add_policies();
  rule.set_key("callers");
  rule.mutable_value()->add_permissions()->set_any(true);
  Principal* const principal = rule.mutable_value()->add_principals();
  if (!RangeContains(allowed, "*")) {
    MatchAnyOf(principal, allowed);
  } else if (policy->deny.empty()) {
    principal->set_any(true);
  } else {
    MatchAnyOf(principal->mutable_not_id(), policy->deny);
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
