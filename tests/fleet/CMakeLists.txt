# The simulator for fleets (fleet.h).
decree_library(fleet SOURCES fleet_host.c fleet_main.c fleet_store.c fleet_world.c LIBS decree_agent m)
target_include_directories(decree_fleet PRIVATE ../sim)
decree_executable(fleet_sim SOURCES $<TARGET_OBJECTS:decree_fleet> LIBS decree_agent m)

if(CMAKE_BUILD_TYPE STREQUAL "Sim")
    decree_test(fleet/seeds NEEDS fleet_sim COMMAND fleet_sim 20000)
else()
    decree_test(fleet/seeds NEEDS fleet_sim COMMAND fleet_sim 1000)
endif()

# A copy of a file of agent/rollout with a bug: `edit` is a script of sed. The simulator must find it.
function(planted_bug name promise file edit)
    set(source ${CMAKE_SOURCE_DIR}/agent/rollout/${file})
    add_custom_command(OUTPUT ${name}.c COMMAND sed -e "${edit}" ${source} > ${name}.c DEPENDS ${source} VERBATIM)
    add_executable(fleet_${name} EXCLUDE_FROM_ALL ${name}.c $<TARGET_OBJECTS:decree_fleet>)
    target_link_libraries(fleet_${name} decree_agent m)
    decree_test(fleet/${name} LONG NEEDS fleet_${name} COMMAND fleet_${name} 5000)
    set_tests_properties(fleet/${name} PROPERTIES PASS_REGULAR_EXPRESSION "FAILED: ${promise}")
endfunction()

planted_bug(any_key_ends_a_hold harm rollout_verdicts.c "s/if (n == held->n_keys/if (n > 0/")
planted_bug(same_value_is_a_correction harm rollout_verdicts.c "s/input_differs(then.i., now.i.)/1/")
planted_bug(losses_are_not_counted harm rollout_verdicts.c "s/!rollout_turn_exists(&r->lost)/true/")
planted_bug(first_loss_is_a_hold progress rollout_verdicts.c "s/!rollout_turn_exists(&r->lost)/false/")
planted_bug(acceptance_covers_unread_keys harm rollout_rules.c "s/return n == c->n_keys/return true/")
planted_bug(first_host_is_awaited_for_ever progress rollout_rules.c "s/h->free_ms < patience/patience > 0/")
planted_bug(override_proves_a_key harm rollout_change.c "s/if (render->is_personal/if (false/")
planted_bug(template_needs_no_canary harm rollout_change.c "s/kept->definition != wanted->definition/false/")
