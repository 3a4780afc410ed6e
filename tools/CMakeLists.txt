# The project's own rules, and the proof that each rule catches what it is for.
add_test(NAME tidy COMMAND ${COTERIE_TEST_PYTHON} ${CMAKE_SOURCE_DIR}/tools/tidy --report)
add_test(NAME tidy_self_test COMMAND ${COTERIE_TEST_PYTHON} ${CMAKE_SOURCE_DIR}/tools/tidy --self-test)
add_test(NAME batches COMMAND ${COTERIE_TEST_PYTHON} ${CMAKE_SOURCE_DIR}/tools/batches_test.py)
set(lint ${COTERIE_TEST_PYTHON} ${CMAKE_SOURCE_DIR}/tools/lint.py --jobs 2 --build ${CMAKE_BINARY_DIR})
add_test(NAME lint COMMAND ${lint})
add_test(NAME lint_all_long COMMAND ${lint} --all)
add_test(NAME run_tests COMMAND ${COTERIE_TEST_PYTHON} ${CMAKE_SOURCE_DIR}/tools/run_tests_test.py)
add_test(NAME lint_self_test COMMAND ${COTERIE_TEST_PYTHON} ${CMAKE_SOURCE_DIR}/tools/lint_test.py ${CMAKE_BINARY_DIR})
set_tests_properties(tidy tidy_self_test batches lint_self_test run_tests PROPERTIES LABELS tidy TIMEOUT 600)
set_tests_properties(lint PROPERTIES LABELS tidy TIMEOUT 4800 PROCESSORS 2)  # it is the longest after a change to a common header
set_tests_properties(lint_all_long PROPERTIES LABELS long TIMEOUT 14400 PROCESSORS 2)

# Every page with a tested fence is a test. Each runs in a network namespace of its own.
file(GLOB_RECURSE pages RELATIVE ${CMAKE_SOURCE_DIR} CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/docs/*.md)
foreach(page README.md ${pages})
  file(STRINGS ${CMAKE_SOURCE_DIR}/${page} fences REGEX "^```sh test$")
  if(fences)
    string(REGEX REPLACE "^docs/|\\.md$" "" name ${page})
    string(MAKE_C_IDENTIFIER docs_${name} name)
    string(TOLOWER ${name} name)
    add_test(NAME ${name} COMMAND ${COTERIE_TEST_PYTHON} ${CMAKE_SOURCE_DIR}/tools/doctest.py --binary $<TARGET_FILE:coterie> ${page})
    set_tests_properties(${name} PROPERTIES LABELS e2e TIMEOUT 1200)
  endif()
endforeach()

# Every tools/doc_*.py compares pages with the code, or checks them.
file(GLOB checks RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS doc_*.py)
foreach(check ${checks})
  string(REGEX REPLACE "^doc_(.*)\\.py$" "docs_\\1" name ${check})
  add_test(NAME ${name} COMMAND ${COTERIE_TEST_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${check} --binary $<TARGET_FILE:coterie>)
  set_tests_properties(${name} PROPERTIES LABELS tidy TIMEOUT 600 ENVIRONMENT PYTHONDONTWRITEBYTECODE=1)
endforeach()
