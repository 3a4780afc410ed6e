find_package(OpenSSL REQUIRED)
find_package(simdjson REQUIRED)

coterie_library(coterie_security
  SOURCES audit_log.cc authority.cc aws_signature.cc config.cc context.cc credentials.cc explain.cc handshake_pool.cc owner_secret.cc saslprep.cc scram.cc seal.cc session.cc signing.cc
          tls_stream.cc token.cc jwt.cc oidc_claims.cc
  DEPS coterie_json coterie_access coterie_clock coterie_runtime OpenSSL::SSL ${SODIUM} icuuc)
target_link_libraries(coterie_security PRIVATE simdjson::simdjson)
coterie_test(security_test SOURCES audit_log_test.cc authority_test.cc aws_signature_test.cc credentials_test.cc owner_secret_test.cc scram_test.cc seal_test.cc session_test.cc
  DEPS coterie_security coterie_runtime_sim)
coterie_fuzz(security_jwt_fuzz SOURCES jwt_fuzz.cc DEPS coterie_security)
coterie_fuzz(security_scram_fuzz SOURCES scram_fuzz.cc DEPS coterie_security)

coterie_test(security_mutants_test SOURCES mutants_test.cc
  DEPS coterie_security coterie_runtime_sim)
