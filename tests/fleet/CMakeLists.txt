# The simulator for fleets (fleet.h).
decree_library(fleet_model
    SOURCES fleet_agent.c fleet_apply.c fleet_machine.c fleet_main.c fleet_store.c fleet_turns.c fleet_world.c
    LIBS decree_agent m)
target_include_directories(decree_fleet_model PRIVATE ../sim)
decree_executable(fleet_sim SOURCES $<TARGET_OBJECTS:decree_fleet_model> LIBS decree_agent m)

if(CMAKE_BUILD_TYPE STREQUAL "Sim")
    decree_test(fleet/seeds NEEDS fleet_sim COMMAND fleet_sim 20000)
else()
    decree_test(fleet/seeds NEEDS fleet_sim COMMAND fleet_sim 1000)
endif()

# A copy of a file of the agent with a bug: `edit` is a script of sed. The simulator must find it.
# A further argument is the first seed.
function(planted_bug name promise file edit)
    set(source ${CMAKE_SOURCE_DIR}/agent/${file})
    add_custom_command(OUTPUT ${name}.c COMMAND sed -e "${edit}" ${source} > ${name}.c DEPENDS ${source} VERBATIM)
    add_executable(fleet_${name} EXCLUDE_FROM_ALL ${name}.c $<TARGET_OBJECTS:decree_fleet_model>)
    target_link_libraries(fleet_${name} decree_agent m)
    decree_test(fleet/${name} LONG NEEDS fleet_${name} COMMAND fleet_${name} 5000 ${ARGN})
    set_tests_properties(fleet/${name} PROPERTIES PASS_REGULAR_EXPRESSION "FAILED: ${promise}")
endfunction()

planted_bug(any_key_ends_a_hold harm rollout/rollout_verdicts.c "s/if (n == held->n_keys/if (n > 0/")
planted_bug(same_value_is_a_correction harm rollout/rollout_verdicts.c "s/input_differs(then.i., now.i.)/1/")
planted_bug(losses_are_not_counted harm rollout/rollout_verdicts.c "s/!rollout_turn_exists(&r->lost)/true/")
planted_bug(first_loss_is_a_hold progress rollout/rollout_verdicts.c "s/!rollout_turn_exists(&r->lost)/false/")
planted_bug(acceptance_covers_unread_keys harm rollout/rollout_rules.c "s/return n == c->n_keys/return true/")
planted_bug(first_host_is_awaited_for_ever progress rollout/rollout_rules.c "s/h->free_ms < patience/patience > 0/")
planted_bug(override_proves_a_key harm rollout/rollout_change.c "s/if (render->is_personal/if (false/")
planted_bug(template_needs_no_canary harm rollout/rollout_change.c "s/kept->definition != wanted->definition/false/")

planted_bug(first_success_counts harm cycle/attempt.c "s/if (ms == 0 || a->verify.is_second/if (true/")
planted_bug(instance_is_not_heeded harm cycle/attempt.c "s/a->had_instance = e->ok/a->had_instance = false/")
planted_bug(cut_turn_is_forgotten harm cycle/attempt.c "s/s->memory->was_turn_cut/false/" 8000)
planted_bug(newcomer_verifies_early harm cycle/attempt.c "s/!a->is_newcomer/true/" 6000)
planted_bug(lost_claim_goes_on progress cycle/cycle.c "s/c->attempt.turn = TURN_LOST/c->attempt.turn = TURN_GIVEN/")
planted_bug(refusal_is_not_told harm cycle/turn.c "s/v.outcome = ROLLOUT_REFUSED/v.outcome = ROLLOUT_NO_VERDICT/")
planted_bug(live_keys_wait_in_a_hold progress cycle/cycle_values.c "s/? kinds & ~v->tried : 0/? kinds \\& ~v->tried \\& INPUT_SHARED : 0/")
planted_bug(recheck_runs_once truth cycle/recheck.c "s/r->is_running = r->is_void = false/r->is_void = false/")

planted_bug(canary_accepts_at_once undo cycle/attempt.c "s/FILES_NEW && s->facts->is_canary/FILES_NEW \\&\\& false/")
planted_bug(withdrawn_canary_keeps_files undo cycle/attempt.c "s/FILES_NEW || s->a->state == ATTEMPT_SWAPPING/FILES_NEW/")
planted_bug(proof_covers_later_puts harm cycle/cycle_values.c "s/INPUT_SHARED && input_differs(p.before, p.after)/INPUT_SHARED \\&\\& false/")
