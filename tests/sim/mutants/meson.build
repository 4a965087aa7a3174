# SPDX-License-Identifier: Apache-2.0
# Copies of the product's sources with one thing broken each. The broken object file comes before the
# libraries, so the linker takes it instead of the library's member of the same symbols.
#
#   name: [source, text that stands there once, what replaces it, the invariant that must catch it]
mutants = {
  'no_generation_check': ['pull.cc',
    'const std::optional<Error> wrong = contradiction(*result, source.source, id_, shape_);',
    'const std::optional<Error> wrong;',
    'wrong bytes'],
  'sealed_before_the_check': ['pull.cc',
    'const bool verified = chunks_.all_verified() && (chunks_.count() > 0 || presence_checked_);',
    'const bool verified = chunks_.missing() == 0 && chunks_.in_flight() == 0;',
    'wrong bytes'],
  'check_covers_later_reads': ['pull.cc',
    'chunks_.verify(source.under_check);',
    'chunks_.verify(source.under_check); chunks_.verify(source.unverified);',
    'wrong bytes'],
  'unverified_bytes_shown': ['chunk_map.cc',
    'chunks_[verified_end_].state == State::kVerified',
    'chunks_[verified_end_].state >= State::kDone',
    'wrong bytes'],
  'no_draining': ['pull.cc',
    'if (chunks_.in_flight() > 0) return;',
    '',
    'destination'],
  'no_budget': ['activation.cc',
    'held_then + promised_bytes_ <= budget_.limit_bytes();',
    'true;',
    'budget'],
  'no_backoff': ['pull.cc',
    'source.retry_at_ns = now_ns + source.retry.next(jitter_);',
    'source.retry_at_ns = now_ns;',
    'backoff'],
  'backoff_does_not_grow': ['pull.cc',
    'source.retry_at_ns = now_ns + source.retry.next(jitter_);',
    'source.retry_at_ns = now_ns + 30\'000\'000;',
    'backoff'],
  'subscriptions_leak': ['pull_manager.cc',
    'actions_.push_back(pull_action::Unsubscribe{object.id});',
    '',
    'leaks'],
  # What nobody unpins keeps its part of the budget, and the others wait for it.
  'pins_leak': ['pull_manager.cc',
    'if (needs_pin == object.pinned) return;',
    'if (needs_pin == object.pinned || !needs_pin) return;',
    'ends'],
}

mutate = find_program('mutate.py')
mutant_runs = []
mutant_list = []
foreach name, mutant : mutants
  source = meson.project_source_root() / 'fabric' / 'pull' / mutant[0]
  broken = custom_target('mutant_' + name,
    input: source, output: name + '_' + mutant[0],
    command: [mutate, '@INPUT@', '@OUTPUT@', mutant[1], mutant[2]])
  run = executable('sim_mutant_' + name, '../seed_run_main.cc', broken,
    dependencies: sim_dep, include_directories: project_root,
    cpp_args: '-w')  # what is broken may well leave something unused
  mutant_runs += run
  mutant_list += '@0@|@1@|@2@'.format(name, run.full_path(), mutant[3])
endforeach
