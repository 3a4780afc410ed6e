coterie_library(coterie_verify SOURCES assessment.cc connection.cc edn.cc history_file.cc report.cc shrink.cc workload.cc
  DEPS coterie_check coterie_client coterie_json coterie_proto_etcd)
coterie_test(verify_test SOURCES verify_test.cc DEPS coterie_verify coterie_check_testing)
coterie_fuzz(verify_history_fuzz SOURCES history_fuzz.cc DEPS coterie_verify)
