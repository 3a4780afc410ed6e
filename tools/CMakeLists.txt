# The project's own rules, and the proof that each rule catches what it is for.
find_program(PYTHON3 python3 REQUIRED)
add_test(NAME tidy COMMAND ${PYTHON3} ${CMAKE_SOURCE_DIR}/tools/tidy --report)
add_test(NAME tidy_self_test COMMAND ${PYTHON3} ${CMAKE_SOURCE_DIR}/tools/tidy --self-test)
add_test(NAME batches COMMAND ${PYTHON3} ${CMAKE_SOURCE_DIR}/tools/batches_test.py)
add_test(NAME lint COMMAND nice ${PYTHON3} ${CMAKE_SOURCE_DIR}/tools/lint.py --build ${CMAKE_BINARY_DIR})
add_test(NAME lint_self_test COMMAND ${PYTHON3} ${CMAKE_SOURCE_DIR}/tools/lint_test.py ${CMAKE_BINARY_DIR})
set_tests_properties(tidy tidy_self_test batches lint_self_test PROPERTIES LABELS tidy TIMEOUT 600)
set_tests_properties(lint PROPERTIES LABELS tidy TIMEOUT 3600 COST 1000)  # the longest, so it starts first

# Only in a build directory: the documents say build/release/coterie, which stands for this build's.
add_test(NAME docs_readme
         COMMAND ${PYTHON3} ${CMAKE_SOURCE_DIR}/tools/doctest.py --binary $<TARGET_FILE:coterie>
                 README.md
         WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
add_test(NAME docs_operating
         COMMAND ${PYTHON3} ${CMAKE_SOURCE_DIR}/tools/doctest.py --binary $<TARGET_FILE:coterie>
                 docs/operating.md
         WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
set_tests_properties(docs_readme docs_operating PROPERTIES LABELS e2e TIMEOUT 1200
                     RESOURCE_LOCK default_addresses)
add_test(NAME docs_tables COMMAND ${PYTHON3} ${CMAKE_SOURCE_DIR}/tools/doc_tables.py)
set_tests_properties(docs_tables PROPERTIES LABELS tidy TIMEOUT 600)
add_test(NAME docs_explain COMMAND ${PYTHON3} ${CMAKE_SOURCE_DIR}/tools/doc_explain.py --binary $<TARGET_FILE:coterie>)
set_tests_properties(docs_explain PROPERTIES LABELS tidy TIMEOUT 600)
