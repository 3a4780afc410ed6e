coterie_library(coterie_membership
  SOURCES dissemination.cc messages.cc probing.cc rings.cc sparse.cc suspicion.cc swim.cc
  DEPS coterie_base)
coterie_test(membership_test
  SOURCES group_test.cc scenario_test.cc sparse_test.cc testing/group.cc
  LONG SparseSwim.AThousand*
  DEPS coterie_membership)
coterie_fuzz(membership_message_fuzz SOURCES message_fuzz.cc DEPS coterie_membership)
