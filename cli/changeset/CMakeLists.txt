# The decisions of an apply; in the library of the command line.
set(sources
    changeset.c doubts.c etcd_limits.c given_up_files.c notices.c old_agents.c stops/placeholders.c reach.c replaced.c restore_puts.c
    restore_secrets.c roles.c secret_digest.c secret_record.c secrets.c signers.c signing.c
    stops/line_changes.c stops/returns.c stops/seen.c stops/unseen.c
    site_changes.c stops.c target.c trust.c unknown_hosts.c values.c way_back.c input/needs.c input/policy.c input/snapshot.c input/snapshot_build.c)
target_sources(decree_cli PRIVATE ${sources})

# These sources see neither cli/calls nor cli/common, so a header that calls the store or prints does not compile.
set(here ${CMAKE_CURRENT_SOURCE_DIR})
set(visible . input ../signing ../versions ../checks ../site ../groups ../fleet)
list(TRANSFORM visible PREPEND ${here}/)
set_source_files_properties(${sources} TARGET_DIRECTORY decree_cli PROPERTIES
    INCLUDE_DIRECTORIES "${visible}" COMPILE_OPTIONS "-include;${here}/input/pure.h")

if(DECREE_TESTS)
    set(model ${CMAKE_SOURCE_DIR}/tests/support/cli)
    add_library(decree_model_team STATIC EXCLUDE_FROM_ALL
        ${model}/model_signer.c ${model}/model_store.c ${model}/model_team.c ${model}/fixed_keys.c)
    target_include_directories(decree_model_team PUBLIC ${model})
    target_compile_options(decree_model_team PRIVATE ${warnings})
    target_link_libraries(decree_model_team PUBLIC decree_cli PkgConfig::CRYPTO)
endif()
decree_unit_test(scenarios LIBS decree_model_team)
decree_unit_test(undo LIBS decree_model_team)
decree_fuzzer(git_history LIBS decree_cli)
