# A library for each directory, the lowest first. No API sees the headers of another API.
foreach(directory codec core login v3 v2 pages)
    add_subdirectory(${directory})
endforeach()

decree_library(api SOURCES api.c LIBS decree_api_v3 decree_api_v2 decree_api_consul decree_api_pages)

if(NOT DECREE_TESTS)
    return()
endif()

# A store in memory, to test the API server alone, and a server with it.
add_library(decree_fake_store STATIC
    ${CMAKE_SOURCE_DIR}/tests/support/api/fake_store.c ${CMAKE_SOURCE_DIR}/tests/support/api/fake_parts.c)
target_include_directories(decree_fake_store PUBLIC ${test_support})
target_compile_options(decree_fake_store PRIVATE ${warnings})
target_link_libraries(decree_fake_store
    PUBLIC decree_request decree_mvcc decree_alarms decree_auth PkgConfig::UV
    PRIVATE PkgConfig::CRYPTO)
if(NOT CMAKE_BUILD_TYPE STREQUAL "Fuzz")
    decree_executable(fake_server
        SOURCES ${CMAKE_SOURCE_DIR}/tests/support/api/fake_server.c
        LIBS decree_api decree_fake_store decree_before_sleep)
endif()

decree_unit_test(api_codec LIBS decree_api_codec)
decree_unit_test(api_server LIBS decree_api decree_fake_store)
decree_unit_test(api_large
    LIBS decree_api decree_fake_store decree_before_sleep PkgConfig::NGHTTP2)
decree_unit_test(fleet_metrics LIBS decree_api decree_fake_store)
decree_unit_test(api_reply_parts LIBS decree_api decree_fake_store)
decree_unit_test(guesses LIBS decree_api_login)
decree_unit_test(token LIBS decree_api_login)
decree_unit_test(v2_json LIBS decree_api_v2)
decree_fuzzer(api_request LIBS decree_api_codec)
decree_fuzzer(token LIBS decree_api_login)
decree_fuzzer(v2_form LIBS decree_api_v2 PkgConfig::JANSSON)
decree_fuzzer(v2_request LIBS decree_api decree_fake_store decree_before_sleep PkgConfig::JANSSON)
decree_fuzzer(api_session
    LIBS decree_api decree_fake_store decree_before_sleep PkgConfig::NGHTTP2)
