add_subdirectory(options)

# The supervisor, the store process, and the offline work on backups and logs.
decree_executable(decreed
    SOURCES addresses.c backup_main.c decreed.c heap.c host_names.c installed_join.c log_main.c offline.c
        conf_file.c first_options.c founding_guard.c join_flags.c promotion.c
        kept_sockets.c privileges.c restore_edits.c secure.c store_main.c store_tls.c supervisor.c
    LIBS decree_options decree_node decree_peer decree_replica decree_api decree_before_sleep decree_tls
        decree_fleet decree_notify decree_pin_file PkgConfig::SSL)
if(CMAKE_BUILD_TYPE STREQUAL "Release") # sanitizers bring their own malloc
    target_compile_definitions(decreed PRIVATE DECREE_JEMALLOC)
    target_link_libraries(decreed PRIVATE PkgConfig::JEMALLOC)
endif()
if(DECREE_TESTS AND CMAKE_BUILD_TYPE MATCHES "^(Quick|Test)$")
    # Without sanitizers, so without base: the linker drops the code that logs.
    decree_unit_test(heap LIBS PkgConfig::JEMALLOC)
    target_sources(test_heap PRIVATE heap.c)
    target_include_directories(test_heap PRIVATE . ../base)
    target_compile_options(test_heap PRIVATE -DDECREE_JEMALLOC -fno-sanitize=all -ffunction-sections)
    target_link_options(test_heap PRIVATE -fno-sanitize=all -Wl,--gc-sections)
endif()
add_subdirectory(consul_template)
# A program of its own: the process that runs hooks maps no code of the store.
decree_executable(decreed-agent
    SOURCES confd_main.c consul_template_main.c stand_in.c decreed_agent.c first_process.c store_unused.c
        join_news.c question.c
    LIBS decree_agent decree_consul_template decree_options)
decree_executable(decreed-trial SOURCES decreed_trial.c LIBS decree_commit decree_hooks decree_trial)
add_dependencies(decreed-agent decreed-trial)
