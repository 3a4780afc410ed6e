coterie_library(coterie_access SOURCES change.cc grant.cc restore.cc rights.cc DEPS coterie_base fmt::fmt)
# With planted mistakes: this object goes before the library's.
coterie_test(access_test SOURCES change_test.cc restore_test.cc rights_test.cc rights.cc DEPS coterie_access
  DEFINITIONS COTERIE_MUTANTS=1)
