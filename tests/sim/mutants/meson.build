# SPDX-License-Identifier: Apache-2.0
# Copies of the product's sources with one thing broken each. The broken object file comes before the
# libraries, so the linker takes it instead of the library's member of the same symbols.
#
# Mutants that the pull simulator's seeds must catch:
#   name: [source, text that stands there once, what replaces it, the invariant that must catch it]
mutants = {
  'no_generation_check': ['fabric/pull/pull.cc',
    'const std::optional<Error> wrong = contradiction(*result, source.source, id_, shape_);',
    'const std::optional<Error> wrong;',
    'wrong bytes'],
  'sealed_before_the_check': ['fabric/pull/pull.cc',
    'const bool verified = chunks_.all_verified() && (chunks_.count() > 0 || presence_checked_);',
    'const bool verified = chunks_.missing() == 0 && chunks_.in_flight() == 0;',
    'wrong bytes'],
  'single_read_needs_no_proof': ['fabric/pull/pull_runner.cc',
    'result && *result == ReadProof::kSameGeneration) {',
    'result) {',
    'wrong bytes'],
  'check_covers_later_reads': ['fabric/pull/pull.cc',
    'chunks_.verify(source.under_check);',
    'chunks_.verify(source.under_check); chunks_.verify(source.unverified);',
    'wrong bytes'],
  'unverified_bytes_shown': ['fabric/pull/chunk_map.cc',
    'chunks_[verified_end_].state == State::kVerified',
    'chunks_[verified_end_].state >= State::kDone',
    'wrong bytes'],
  'no_draining': ['fabric/pull/pull.cc',
    'if (chunks_.in_flight() > 0) return;',
    '',
    'destination'],
  'no_budget': ['fabric/pull/activation.cc',
    'held_then + promised_bytes_ <= budget_.limit_bytes();',
    'true;',
    'budget'],
  'no_backoff': ['fabric/pull/pull.cc',
    'source.retry_at_ns = now_ns + source.retry.next(jitter_);',
    'source.retry_at_ns = now_ns;',
    'backoff'],
  'backoff_does_not_grow': ['fabric/pull/pull.cc',
    'source.retry_at_ns = now_ns + source.retry.next(jitter_);',
    'source.retry_at_ns = now_ns + 30\'000\'000;',
    'backoff'],
  'subscriptions_leak': ['fabric/pull/pull_manager.cc',
    'actions_.emplace_back(pull_action::Unsubscribe{object.id});',
    '',
    'leaks'],
  # What nobody unpins keeps its part of the budget, and the others wait for it.
  'pins_leak': ['fabric/pull/pull_manager.cc',
    'if (needs_pin != object.pinned) {',
    'if (needs_pin && !object.pinned) {',
    'ends'],
}

# Mutants that a test of whole nodes must catch. The source is any .cc file of the daemon.
#   name: [source, text that stands there once, what replaces it, NAME of tests/sim/NAME_test.cc,
#          the gtest filter of the cases of which one must fail]
whole_mutants = {
  'two_claims_are_granted': ['directory/server/claim_service.cc',
    'claim.node != kNoNode && claim.node != claimant',
    'false',
    'whole_losses', 'WholeExclusive.one_put_wins*'],
  'returning_node_serves_at_once': ['node/cluster/return_review.cc',
    'if (!has_heard) parts_.storage->withhold_all();',
    '',
    'whole_deletes', 'RandomDeletes.*'],
  'tombstone_ignores_the_spared_put': ['directory/client/directory_client.cc',
    'if (!open_frees_.empty()) spare_if_later(report);',
    '',
    'whole_deletes', '*.keep_the_put_that_follows_without_waiting_also_on_a_slow_clock'],
  'slow_member_counts_as_gone': ['directory/server/scope_coordinator.cc',
    'if (!cluster_.is_lost(node.first)) return false;',
    'if (cluster_.is_reachable(node.first)) return false;',
    'whole_scopes', 'WholeScopesRandom.*'],
  'scope_end_misses_storage': ['node/scope/lifetime_index.cc',
    'update(entry, entry->second.role, true);',
    'update(entry, entry->second.role, false);',
    'whole_scopes', 'WholeScopesRandom.*'],
  'any_record_is_evicted': ['node/base/spilled_objects.cc',
    'return object.copy.attributes.is_cache();',
    'return !object.copy.attributes.is_kept();',
    'whole_cache', '*.never_blocks_a_put_and_costs_no_other_object'],
  'replica_is_not_made_a_primary': ['node/cluster/replica_keeper.cc',
    'if (held_origin(parts_, order.id) != order.origin) return Reply::kFailed;',
    'if (order.action == Action::kKeepForRepair) return Reply::kDone;',
    'whole_replicas', 'ReplicasRandom.*'],
  'one_replica_too_many_is_released': ['directory/server/replication_service.cc',
    'put.replicas = located.shape.attributes->replicas;',
    'put.replicas = std::min<uint32_t>(located.shape.attributes->replicas, 2);',
    'whole_replicas', 'ReplicasRandom.*'],
  'kept_object_is_evicted': ['store/inventory.cc',
    'if (entry.retention == Retention::kKeep) return Safety::kKept;',
    '',
    'whole_kept', '*'],
  'name_goes_with_any_copy': ['directory/server/name_service.cc',
    'if (located.shape.attributes->name != gone->name) names_.erase(gone);',
    'names_.erase(gone);',
    'whole_names', '*.a_name_stays_while_any_node_has_a_copy'],
  'admits_part_of_a_call': ['node/service/call_admission.cc',
    '(is_alone ? need.tight : need.padded + create).fits_into(tally.left());',
    'tally.left().bytes > 0;',
    'whole_admission', 'Shuffle.*'],
  'standby_copy_is_read_at_once': ['fabric/pull/pull.cc',
    'if (source.source.is_standby() && !needs_standby(now_ns)) return false;',
    '',
    'whole_broadcast', '*.the_holder_sends_the_object_once'],
  'children_keep_a_lost_sender': ['directory/server/broadcast_tree.cc',
    'for (Member* const child : children) attach(*child, &sender);',
    '',
    'whole_broadcast', '*.passes_a_node_that_gives_up'],
  'delete_keeps_the_record': ['node/spill/storage.cc',
    'if (spilled_.find(id) != nullptr) forget(id);',
    '',
    'whole_storage', '*.stat_wait_create_and_delete_know_spilled_objects'],
}

mutate = find_program('mutate.py')
mutant_runs = []
mutant_list = []
whole_tests = {}  # each file is compiled once, however many mutants it must catch
foreach name, mutant : mutants + whole_mutants
  broken = custom_target('mutant_' + name,
    input: meson.project_source_root() / mutant[0], output: name + '_mutant.cc',
    command: [mutate, '@INPUT@', '@OUTPUT@', mutant[1], mutant[2]])
  if name in whole_mutants
    whole_deps = [test_deps, node_dep, json]
    if mutant[3] not in whole_tests
      whole_tests += {mutant[3]: static_library('mutants_' + mutant[3], '..' / mutant[3] + '_test.cc',
        cpp_args: '-O1', dependencies: whole_deps)}
    endif
    run = executable('sim_mutant_' + name, broken, link_whole: whole_tests[mutant[3]],
      dependencies: [whole_deps, test_main_dep], include_directories: project_root, cpp_args: '-w')
    mutant_list += '@0@|@1@||@2@'.format(name, run.full_path(), mutant[4])
  else
    run = executable('sim_mutant_' + name, '../seed_run_main.cc', broken,
      dependencies: sim_dep, include_directories: project_root,
      cpp_args: '-w')  # what is broken may well leave something unused
    mutant_list += '@0@|@1@|@2@|'.format(name, run.full_path(), mutant[3])
  endif
  mutant_runs += run
endforeach
