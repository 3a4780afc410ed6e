coterie_library(coterie_access SOURCES change.cc grant.cc membership.cc restore.cc rights.cc DEPS coterie_base fmt::fmt)
coterie_test(access_test SOURCES change_test.cc membership_test.cc restore_test.cc rights_test.cc DEPS coterie_access)
