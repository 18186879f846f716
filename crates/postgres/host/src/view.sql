-- Prints a `quorate_postgres::View` as JSON. It runs on PostgreSQL 9.6, whose functions and columns have other names, and later ones.
set search_path = pg_catalog;

-- A commit counts as waiting if it still does a second later.
select coalesce(array_agg(pid || ' ' || query_start), '{}') as waiters from pg_stat_activity
  where wait_event = 'SyncRep' and query_start < now() - interval '2 s' \gset
select count(pg_sleep(1)) as slept where :'waiters' <> '{}' \gset

select case when is_old then 'pg_current_xlog_location' else 'pg_current_wal_lsn' end as written,
       case when is_old then 'pg_last_xlog_replay_location' else 'pg_last_wal_replay_lsn' end as replayed,
       case when is_old then 'flush_location' else 'flush_lsn' end as flushed
  from (select current_setting('server_version_num')::int < 100000 as is_old) release \gset

select json_build_object(
  'is_read_only', current_setting('transaction_read_only') = 'on',
  'needs_replica', current_setting('synchronous_standby_names') <> '' and current_setting('synchronous_commit') not in ('off', 'local'),
  'waiting', (select count(*) from pg_stat_activity where wait_event = 'SyncRep' and pid || ' ' || query_start = any (:'waiters'::text[])),
  'receives', exists (select from pg_stat_wal_receiver where status = 'streaming'),
  'keeps', (select setting::bigint << 20 from pg_settings where name = 'wal_keep_size'),
  'senders', array(
    select json_build_object(
      'name', application_name,
      'address', coalesce(host(client_addr), ''),
      'streams', coalesce(state = 'streaming', false),
      'is_synchronous', coalesce(sync_state in ('sync', 'quorum'), false),
      'lag', case when :flushed is not null then greatest(lsn - :flushed, 0) end)
    from pg_stat_replication),
  'slots', array(
    select json_build_object(
      'name', slot_name,
      'is_active', active,
      'holds', case when restart_lsn is not null then greatest(lsn - restart_lsn, 0) end)
    from pg_replication_slots))
from (select case when pg_is_in_recovery() then :replayed() else :written() end as lsn) own;
