coterie_library(coterie_access SOURCES access_keys.cc change.cc common_rights.cc differences.cc grant.cc membership.cc oidc.cc restore.cc rights.cc widening.cc DEPS coterie_base fmt::fmt)
coterie_test(access_test SOURCES access_keys_test.cc change_test.cc common_rights_test.cc membership_test.cc oidc_test.cc restore_test.cc rights_test.cc DEPS coterie_access)
