coterie_library(coterie_model_files SOURCES error.cc checksum.cc conditions.cc confinement.cc denied_roles.cc object_lock.cc redundancy.cc rows.cc rules.cc
  DEPS coterie_access coterie_placement coterie_proto_files coterie_security coterie_storage_chunks crypto xxhash)
coterie_test(model_files_test SOURCES files_test.cc DEPS coterie_model_files)
