// What the library of each release since 0.5.0 exports. Written by tests/released/paths.
{
    { use quorate::{cli, codes, connect, diag, environment, etcd, forecast, home, journal, main, normalize_path, os, outcome, place, playbook, program, report, run, secrets, settings, vars, whole_folder, without_detours}; }
    { use quorate::cli::{adhoc, common, inventory, lab, main, play, status}; }
    { use quorate::cli::adhoc::{main}; }
    { use quorate::cli::common::{CommonArgs, Project, Recording, collect, inspect, mask_variables, names, plays, pool, project, record, runtime, start, start_live_view, start_minimal, start_silent, watch_interrupts}; }
    { use quorate::cli::play::{main}; }
    { use quorate::cli::status::{BUG, CANNOT_START, CHANGES_PENDING, DOES_NOT_COMPILE, DONE, FAILED, INTERRUPTED, OUT_OF_DATE, REFUSED, ROLLED_BACK, UNREACHABLE, USAGE}; }
    { use quorate::codes::{CODES, Code, fragment, remedy}; }
    { use quorate::connect::{Become, Blob, BlobSource, Channel, ConnectError, ConnectStage, ConnectionKind, FleetLead, FleetState, IN_MEMORY, JobError, LeadEntry, Link, OnDisk, Pool, RawOutput, Target, Tunnel, TunnelStream, WorkerEntry, WorkerOutcome, check_names, fleet, kubectl, quote, shown_command, ssh_config}; }
    { use quorate::connect::fleet::{FleetAddress, FleetError, FleetState, JoinOptions, Lead, LeadEntry, WorkerEntry, WorkerOutcome, own_name, read_state, work}; }
    { use quorate::connect::kubectl::{KubectlOptions}; }
    { use quorate::connect::ssh_config::{SshConfigFiles, SshOptions, UnknownHosts, file_of, is_set, jump_host}; }
    { use quorate::diag::{Diag, Severity, short_place}; }
    { use quorate::etcd::{actions, guard}; }
    { use quorate::etcd::actions::{SPECS, cluster, copy, member, release, settings}; }
    { use quorate::etcd::actions::release::{TESTED}; }
    { use quorate::etcd::actions::settings::{ONLY_FLAGS, TLS_FIELDS, mistakes}; }
    { use quorate::etcd::guard::{Guard, Intent, Permit, PermittedChange, host, lease, shell, takes_away, watch}; }
    { use quorate::etcd::guard::host::{facts, log_command}; }
    { use quorate::etcd::guard::watch::{Pause, Watched}; }
    { use quorate::forecast::{ANNOUNCED, CallRequest, ClusterEffects, ClusterForecast, ExpectedStatus, Forecast, MemberChange, MemberDowntime, Plan, PlanEnforcer, PlanItem, PlanKey, PlannedCall, PlannedContent, RESTORES, VERSION, compare_as_if_in, is_planned, plan_differences, quorum}; }
    { use quorate::journal::{ConnectionFlags, FindError, FinishedTask, Inputs, Journal, RecordedResult, RecordedRun, ResultKey, Resume, RunEnd, RunRequest, changed, changes, decisions, digest_of, find, forecast, last_of, newest, place, so_far, state_folder}; }
    { use quorate::journal::changes::{LARGEST}; }
    { use quorate::journal::decisions::{append, path}; }
    { use quorate::journal::forecast::{ANNOUNCED, CallRequest, ClusterEffects, ClusterForecast, ExpectedStatus, Forecast, MemberChange, MemberDowntime, Plan, PlanEnforcer, PlanItem, PlanKey, PlannedCall, PlannedContent, RESTORES, VERSION, compare_as_if_in, is_planned, plan_differences, quorum}; }
    { use quorate::os::{end_now, hold_if_ending, plain_io, random}; }
    { use quorate::outcome::{PROJECTIONS, PlayEffect, RenderedInclude, TaskResult, registered}; }
    { use quorate::place::{RunLocation}; }
    { use quorate::playbook::{Block, Collections, InheritedKeyword, Keywords, LoadContext, Loader, LoaderEnv, Loop, LoopControl, NO_TASKS, OwnResultUse, Play, Role, RoleArguments, RoleFrom, RoleUse, SearchPaths, Task, TaskAction, TaskEntry, VarsPrompt, actions, elsewhere, is_identifier, is_one_template, is_reserved, kv, load, model, number, play_keys, short_name, similar_files, span_of, task_keys, yaml_diag}; }
    { use quorate::playbook::actions::{ACTIONS, ActionSpec, Executor, evaluates, free_form, is_action, reach_is_host, runs_again, runs_module, runs_once, takes_free_form}; }
    { use quorate::playbook::elsewhere::{find}; }
    { use quorate::playbook::kv::{KvError, parse_kv, split_args, unquote}; }
    { use quorate::playbook::load::{LoadContext, Loader, LoaderEnv, NO_TASKS, RoleArguments, RoleFrom, SearchPaths, is_identifier, is_one_template, is_reserved, play_keys, short_name, similar_files, task_keys, yaml_diag}; }
    { use quorate::playbook::model::{Block, InheritedKeyword, Keywords, Loop, LoopControl, OwnResultUse, Play, Role, RoleUse, Task, TaskAction, TaskEntry, VarsPrompt}; }
    { use quorate::program::{Barrier, BlockId, BlockSection, EdgeReason, GraphNode, PlayGraph, Program, Slot, SlotContent, Step, StepContext, StepId, TagFilter, barriers, critical, draw, flatten, graph, steps, tags}; }
    { use quorate::program::barriers::{Barrier, BarrierRules, barriers, mentions_others}; }
    { use quorate::program::critical::{NAMED, PathPoint, TimedTask, expected, longest, path}; }
    { use quorate::program::draw::{Drawing, dot, mermaid, text}; }
    { use quorate::program::graph::{EdgeReason, GraphNode, PlayGraph, step_words, words}; }
    { use quorate::program::steps::{BlockId, BlockSection, Program, Slot, SlotContent, Step, StepContext, StepId, decides_where, flatten, implicit_step}; }
    { use quorate::program::tags::{TagFilter}; }
    { use quorate::report::{ADHOC, Counts, DefaultCallback, ErrorChain, Event, EventSink, FLUSHES, LiveView, MinimalCallback, OutputOptions, Recap, ReportedResult, RunningSteps, ShortView, Status, ask, callbacks, diff, display, escape_xml, file, html, junit, live, origin, origin_below, outcome, probed, progress, record, runner, wrap}; }
    { use quorate::report::ask::{answer, line, password, visible}; }
    { use quorate::report::callbacks::{BESIDE, JsonCallback, additional, configured, tree}; }
    { use quorate::report::diff::{fold_new, render, render_within, unified}; }
    { use quorate::report::display::{OutputStyle, Tone, err, escape_controls, is_printable, last_words, log, log_to, one_line, out, out_with_secrets, prompt, region, size, unicode, warning}; }
    { use quorate::report::file::{IfExists, open, replace, write}; }
    { use quorate::report::html::{page}; }
    { use quorate::report::junit::{escape, page}; }
    { use quorate::report::live::{FOR_GUARD, FOR_HEALTH, FOR_USER, LiveView, RunningSteps, ShortView, WAIT_AFTER, describe_wait}; }
    { use quorate::report::outcome::{PROJECTIONS, PlayEffect, RenderedInclude, TaskResult, registered}; }
    { use quorate::report::probed::{Outage, ProbeKind, ProbeLine, ProbeResults, RequestCounts}; }
    { use quorate::report::progress::{Line, Progress, TagChanges}; }
    { use quorate::report::record::{ClusterSample, EVENTS_VERSION, EarlierRun, HostResult, MemberState, Origin, PlayRecord, Recorder, RunRecord, StepClock, TaskRecord, word}; }
    { use quorate::report::runner::{CALLBACK, RunnerEvents, about_task, result_of, statistics, without_secrets}; }
    { use quorate::report::wrap::{fitted}; }
    { use quorate::run::{FailureCause, Playbook, Run, Runner, actions, argspec, compile, summary, supervisor, target, task}; }
    { use quorate::run::actions::{ActionCall, ActionResult, ContentCache, FUNCTIONS, Function, files, remote, rollback, run, written_name}; }
    { use quorate::run::actions::files::{ContentCache, blob, copy, fetch, put, script}; }
    { use quorate::run::actions::remote::{module, module_now, service}; }
    { use quorate::run::actions::rollback::{RollbackBlocks}; }
    { use quorate::run::argspec::{validate}; }
    { use quorate::run::compile::{CompiledPlay, PlayCompiler, batch_sizes, in_order, include, name_of, plugins}; }
    { use quorate::run::compile::include::{DynamicInclude, IncludedTasks, load}; }
    { use quorate::run::compile::plugins::{UnusablePlugins}; }
    { use quorate::run::summary::{OTHER_COMMAND, RunSummary, SummaryMessages}; }
    { use quorate::run::supervisor::{Permit, Supervisor}; }
    { use quorate::run::target::{TargetError, resolve}; }
    { use quorate::run::task::{Emit, PROJECTIONS, PlayEffect, RenderedInclude, TaskFailure, TaskResult, connection_failure, registered, run, shown}; }
    { use quorate::secrets::{STARS, collect_plain, contains_secret, debug_shows, excerpt, excerpt_in_place, found_in, hide_job, hosts_have_secrets, is_hidden_job, mask_plain, masks_plain, may_be_named, of_host, open, open_value, pairs_without_secrets, register, register_declared, register_facts, register_file, register_file_text, register_hidden, register_hidden_entries, register_hidden_file, register_keys, register_named, register_option, register_pairs, register_parsed, register_password, register_rendered, register_result, register_shown, register_source, register_tasks, register_values, register_variable, register_written, register_written_password, scrub, scrub_own, scrub_recorded, set_debug_shows, show_hosts, value_at, values, without_hidden, without_login, without_marked, without_named, without_parts, without_passwords}; }
    { use quorate::settings::{IniError, InvalidValue, KEYS, PatternMismatch, SettingKey, SettingSource, SettingType, Settings, SettingsError, parse_ini, release}; }
    { use quorate::settings::release::{CHANGES, Change, ChangeRow, KEY, Release, VARIABLE}; }
    { use quorate::vars::{BatchProgress, CommandLine, GUARD_VARIABLES, HostVars, InventoryAddition, Level, OwnAction, OwnPlugins, PlayVars, Plugins, Position, PythonSources, RunOptions, SharedVars, StackedVars, TaskScope, TaskView, VarsSnapshot, WIDE, aliases, bridge, callbacks, check_safeguard, collect_roles, collection_paths, collections, contains_etcd_cluster, extension, find_vars_file, job, keep_out_of_git, lookup_failed, magic_names, playbook_python, project_dialect, proxy_variables, python, render, roles_in_context, roles_of, shipped, specified, unreadable, whole_file}; }
    { use quorate::vars::aliases::{HOST, KEY, PASSWORD, PORT, TIMEOUT, USER}; }
    { use quorate::vars::bridge::{collection_paths, collections, from_line, import_error, installed_release, playbook_python, python, register_secrets, to_line, vault_passwords, warn_if_untested, with_values, without_secrets}; }
    { use quorate::vars::callbacks::{PythonCallbacks, unasked}; }
    { use quorate::vars::extension::{Extension, Lookup, lookup, prepare}; }
    { use quorate::vars::job::{check_lasting, check_new_secret, has_generated_inventory, is_job, is_transient, may_lack_hosts}; }
    { use quorate::vars::render::{condition, engine, expression, find_file, find_for_lookup, flag, not_found, older_value, place_of, search_path, source, template_file, template_vars, value, with_lookup, with_markers, without_effects}; }
    { use quorate::vars::shipped::{PROJECT, are_used, cache, contains, create_private, folder, is_of_another_release, is_playbook, is_role, playbooks}; }
    { use quorate::vars::specified::{convert, default_of, doubt, options_in, read, rules_out, specifications}; }
    { use quorate::cli::common::CommonArgs as T; let _ = T::shown; }
    { use quorate::cli::common::Recording as T; let _ = T::add_context; let _ = T::finish; let _ = T::record; let _ = T::reports; }
    { use quorate::connect::Become as T; let _ = T::is_password_prompt; let _ = T::timeout_error; }
    { use quorate::connect::Channel as T; let _ = T::collect; }
    { use quorate::connect::ConnectError as T; let _ = T::is_answer; let _ = T::is_unreachable; }
    { use quorate::connect::ConnectionKind as T; let _ = T::program; }
    { use quorate::connect::Link as T; let _ = T::bytes_sent; let _ = T::forget; let _ = T::handshake; let _ = T::is_dead; let _ = T::read_file; let _ = T::run; let _ = T::shut_down; let _ = T::tunnel; let _ = T::tunnel_in; }
    { use quorate::connect::OnDisk as T; let _ = T::new; let _ = T::path; let _ = T::without_sums; }
    { use quorate::connect::Pool as T; let _ = T::channel; let _ = T::close; let _ = T::end_helpers; let _ = T::end_other_users; let _ = T::expect; let _ = T::fleet; let _ = T::helper; let _ = T::link; let _ = T::new; let _ = T::pipe; let _ = T::raw; let _ = T::ready; let _ = T::request_reset; let _ = T::reset; let _ = T::running; let _ = T::started; }
    { use quorate::connect::Target as T; let _ = T::local; }
    { use quorate::connect::fleet::Lead as T; let _ = T::end; let _ = T::fleet_state; let _ = T::is_lost; let _ = T::is_over; let _ = T::job_outcome; let _ = T::result_key; let _ = T::seal_with; let _ = T::take; }
    { use quorate::connect::kubectl::KubectlOptions as T; let _ = T::command; let _ = T::namespace; let _ = T::on_terminal; let _ = T::spawn; let _ = T::through_loader; }
    { use quorate::connect::ssh_config::SshConfigFiles as T; let _ = T::named; let _ = T::options_for; }
    { use quorate::diag::Diag as T; let _ = T::ansible_at; let _ = T::at; let _ = T::is_of_the_language; let _ = T::one_line; let _ = T::render; let _ = T::way_out; }
    { use quorate::etcd::guard::Guard as T; let _ = T::acquire_run_lock; let _ = T::allows; let _ = T::check_step; let _ = T::close; let _ = T::cooldown; let _ = T::end_probation; let _ = T::is_interested; let _ = T::lock; let _ = T::new; let _ = T::question; let _ = T::refused; let _ = T::revoke; let _ = T::unlock; let _ = T::would_refuse; }
    { use quorate::etcd::guard::Intent as T; let _ = T::describe; }
    { use quorate::etcd::guard::Permit as T; let _ = T::settle; }
    { use quorate::etcd::guard::PermittedChange as T; let _ = T::poison; }
    { use quorate::etcd::guard::watch::Watched as T; let _ = T::close; let _ = T::forget; let _ = T::has_paused; let _ = T::left_open; let _ = T::watch; }
    { use quorate::forecast::Forecast as T; let _ = T::calls; let _ = T::changes_members; let _ = T::clusters; let _ = T::depends_on_unknown; let _ = T::done_before; let _ = T::effects; let _ = T::ended; let _ = T::expected_failure; let _ = T::is_reverted_before; let _ = T::items; let _ = T::may_differ_later; let _ = T::named; let _ = T::planned_cluster; let _ = T::planned_verdict; let _ = T::record_absence; let _ = T::record_member_change; let _ = T::record_member_stop; }
    { use quorate::forecast::PlanEnforcer as T; let _ = T::begins; let _ = T::deviation; let _ = T::deviations; let _ = T::lets_run; let _ = T::of; }
    { use quorate::forecast::PlannedCall as T; let _ = T::paths; }
    { use quorate::journal::Inputs as T; let _ = T::all; let _ = T::new; }
    { use quorate::journal::Journal as T; let _ = T::begin; let _ = T::changed; let _ = T::end; let _ = T::finished; let _ = T::play; let _ = T::refused; let _ = T::rescued; let _ = T::rescuing; let _ = T::result_key; }
    { use quorate::journal::RecordedResult as T; let _ = T::status; }
    { use quorate::journal::Resume as T; let _ = T::of; let _ = T::replayable; let _ = T::request_stored_results; let _ = T::result; let _ = T::take_helper_result; let _ = T::used; }
    { use quorate::outcome::TaskResult as T; let _ = T::failure; }
    { use quorate::place::RunLocation as T; let _ = T::here; let _ = T::mismatch_message; }
    { use quorate::playbook::Collections as T; let _ = T::action_plugin; let _ = T::deprecation; let _ = T::file; let _ = T::group; let _ = T::identity; let _ = T::module; let _ = T::new; let _ = T::removal; }
    { use quorate::playbook::InheritedKeyword as T; let _ = T::named; }
    { use quorate::playbook::Keywords as T; let _ = T::get; let _ = T::inside; let _ = T::set; }
    { use quorate::playbook::LoadContext as T; let _ = T::through; }
    { use quorate::playbook::Loader as T; let _ = T::adhoc; let _ = T::check_yaml; let _ = T::detached; let _ = T::entries; let _ = T::expectation; let _ = T::files; let _ = T::find_role; let _ = T::find_tasks; let _ = T::foreign_playbook_dir; let _ = T::group; let _ = T::installed_takes_over; let _ = T::is_own_action; let _ = T::keep_going; let _ = T::new; let _ = T::paths; let _ = T::play_vars_file; let _ = T::playbook; let _ = T::playbook_with_mistakes; let _ = T::release; let _ = T::resolve_action; let _ = T::role; let _ = T::take_mistakes; let _ = T::take_warnings; let _ = T::task; let _ = T::task_file; let _ = T::vars_file; let _ = T::yaml; }
    { use quorate::playbook::LoopControl as T; let _ = T::plain; }
    { use quorate::playbook::Play as T; let _ = T::importing_sections; let _ = T::of; }
    { use quorate::playbook::Role as T; let _ = T::short_name; }
    { use quorate::playbook::RoleUse as T; let _ = T::includers; }
    { use quorate::playbook::Task as T; let _ = T::plain; let _ = T::projections; let _ = T::registered_names; }
    { use quorate::program::Barrier as T; let _ = T::reason; }
    { use quorate::program::EdgeReason as T; let _ = T::reason; }
    { use quorate::program::PlayGraph as T; let _ = T::barrier; let _ = T::barriers_up_to; let _ = T::before; let _ = T::edges; let _ = T::explain; let _ = T::insert; let _ = T::new; let _ = T::next_barrier; let _ = T::points; }
    { use quorate::program::Step as T; let _ = T::closest_tag; let _ = T::could_not_include; let _ = T::dir; let _ = T::given_name; let _ = T::module; let _ = T::redirects; let _ = T::templated_values; let _ = T::title; let _ = T::title_in_lists; let _ = T::title_with_role; let _ = T::with_new_id; }
    { use quorate::program::StepContext as T; let _ = T::for_handlers_in; let _ = T::in_role; let _ = T::of_play; }
    { use quorate::program::TagFilter as T; let _ = T::new; let _ = T::selects; let _ = T::selects_everything; }
    { use quorate::report::Counts as T; let _ = T::add; let _ = T::is_bad; }
    { use quorate::report::DefaultCallback as T; let _ = T::new; }
    { use quorate::report::ErrorChain as T; let _ = T::help_with_code; }
    { use quorate::report::Event as T; let _ = T::sanitize; }
    { use quorate::report::LiveView as T; let _ = T::new; }
    { use quorate::report::MinimalCallback as T; let _ = T::new; }
    { use quorate::report::RunningSteps as T; let _ = T::batch; let _ = T::begin; let _ = T::cluster; let _ = T::cluster_names; let _ = T::end; let _ = T::unknown_cluster; let _ = T::waits; }
    { use quorate::report::ShortView as T; let _ = T::end; let _ = T::group_by_tags; let _ = T::new; }
    { use quorate::report::display::OutputStyle as T; let _ = T::detect; let _ = T::paint; }
    { use quorate::report::probed::ProbeKind as T; let _ = T::word; }
    { use quorate::report::probed::ProbeResults as T; let _ = T::lines; let _ = T::tallies; }
    { use quorate::report::probed::RequestCounts as T; let _ = T::longest; let _ = T::now; let _ = T::outage; let _ = T::sentence; let _ = T::total; }
    { use quorate::report::progress::Progress as T; let _ = T::by_tags; let _ = T::end; let _ = T::event; let _ = T::has_changed; let _ = T::states; }
    { use quorate::report::record::ClusterSample as T; let _ = T::of; let _ = T::same_as; }
    { use quorate::report::record::Recorder as T; let _ = T::new; }
    { use quorate::report::record::StepClock as T; let _ = T::begin; let _ = T::end; let _ = T::record_cluster; }
    { use quorate::report::runner::RunnerEvents as T; let _ = T::new; let _ = T::terse; }
    { use quorate::run::FailureCause as T; let _ = T::code; }
    { use quorate::run::Run as T; let _ = T::emit; let _ = T::interrupt; let _ = T::is_interrupted; let _ = T::new; let _ = T::record_cluster; let _ = T::wait_until_interrupted; }
    { use quorate::run::Runner as T; let _ = T::answers; let _ = T::check_playbooks; let _ = T::finish; let _ = T::hosts_of; let _ = T::lost_hosts; let _ = T::new; let _ = T::playbook; let _ = T::status; }
    { use quorate::run::actions::ActionCall as T; let _ = T::outline; let _ = T::title; }
    { use quorate::run::actions::rollback::RollbackBlocks as T; let _ = T::open; let _ = T::rolled_back; }
    { use quorate::run::compile::PlayCompiler as T; let _ = T::compile; let _ = T::graph; let _ = T::hosts; let _ = T::included; let _ = T::new; let _ = T::outline; let _ = T::printing; let _ = T::silent; let _ = T::unusable_modules; let _ = T::unusable_plugins; }
    { use quorate::run::summary::RunSummary as T; let _ = T::add; let _ = T::end_with_command; let _ = T::ends_with_command; let _ = T::take; }
    { use quorate::run::target::TargetError as T; let _ = T::failure; }
    { use quorate::run::task::TaskFailure as T; let _ = T::task; let _ = T::template; let _ = T::with_message; }
    { use quorate::settings::SettingKey as T; let _ = T::default_value; }
    { use quorate::settings::Settings as T; let _ = T::combine; let _ = T::flag; let _ = T::hash_behaviour; let _ = T::list; let _ = T::load; let _ = T::mismatch; let _ = T::number; let _ = T::paths; let _ = T::quoted; let _ = T::refused; let _ = T::some; let _ = T::source; let _ = T::text; let _ = T::value; let _ = T::without_effect; let _ = T::written; }
    { use quorate::settings::release::Change as T; let _ = T::row; }
    { use quorate::settings::release::ChangeRow as T; let _ = T::releases; }
    { use quorate::settings::release::Release as T; let _ = T::full; let _ = T::has; let _ = T::is_known; let _ = T::of; let _ = T::parse; }
    { use quorate::vars::BatchProgress as T; let _ = T::reach; }
    { use quorate::vars::HostVars as T; let _ = T::at; let _ = T::forget_before; let _ = T::save_version; }
    { use quorate::vars::InventoryAddition as T; let _ = T::apply; }
    { use quorate::vars::Level as T; let _ = T::describe; }
    { use quorate::vars::OwnPlugins as T; let _ = T::action; let _ = T::add; let _ = T::all; let _ = T::file; let _ = T::folders_of; let _ = T::folders_to_add; let _ = T::has_any; let _ = T::new; }
    { use quorate::vars::PlayVars as T; let _ = T::alive_at; let _ = T::export_roles; let _ = T::new; let _ = T::publish; let _ = T::set_absent; }
    { use quorate::vars::Plugins as T; let _ = T::can_run; let _ = T::has; let _ = T::is_there; let _ = T::load; let _ = T::new; let _ = T::run; let _ = T::takes_over; let _ = T::used_by_templates; }
    { use quorate::vars::PythonSources as T; let _ = T::is_incomplete; let _ = T::new; let _ = T::used; }
    { use quorate::vars::SharedVars as T; let _ = T::add; let _ = T::add_facts; let _ = T::begin_play; let _ = T::check_cache; let _ = T::check_readable; let _ = T::clear_facts; let _ = T::ends_run; let _ = T::flush_cache; let _ = T::forget_before; let _ = T::groups; let _ = T::has_cache_plugin; let _ = T::host; let _ = T::host_inventory; let _ = T::include; let _ = T::inventory; let _ = T::inventory_mut; let _ = T::keep_sources; let _ = T::knows_facts; let _ = T::loader; let _ = T::meets; let _ = T::new; let _ = T::playbook_dir; let _ = T::refresh_inventory; let _ = T::save_version; let _ = T::set; let _ = T::set_cacheable; let _ = T::set_facts_gathered; }
    { use quorate::vars::StackedVars as T; let _ = T::insert; let _ = T::layers; }
    { use quorate::vars::TaskScope as T; let _ = T::add_variant; let _ = T::add_variants_of_facts; let _ = T::all_names; let _ = T::dialect; let _ = T::facts; let _ = T::follows; let _ = T::fork; let _ = T::is_concerned; let _ = T::is_given; let _ = T::is_of_quorate; let _ = T::lookup; let _ = T::may_expect; let _ = T::meets; let _ = T::name_cure; let _ = T::new; let _ = T::of_delegate; let _ = T::plain_of_host; let _ = T::task_span; let _ = T::wants_cure; let _ = T::warn_of; }
    { use quorate::vars::TaskView as T; let _ = T::ahead; let _ = T::at; let _ = T::before_others; let _ = T::before_turn; let _ = T::before_world; let _ = T::begin_turn; let _ = T::current; let _ = T::hides; let _ = T::is_own_turn; let _ = T::needs_others; let _ = T::position; let _ = T::reads_world; let _ = T::take_needs_others; let _ = T::was_too_early; let _ = T::within; }
    { use quorate::vars::callbacks::PythonCallbacks as T; let _ = T::new; }
}
