//! The statements that find out whether the log is in doubt, halt it, rescue a state, and resume the log.

/// The tables that format 1 has gained. Release 0.2.14 ignores them, so each fact in `statehouse_home` names the election for which it holds.
pub(crate) const ADD_TABLES: &str = "create table @.statehouse_home (
        one bool primary key default true check (one),
        elected_at int8, term int8, system_id int8, database_oid int8, table_oid int8, hosts text[], database_name text, schema_name text,
        halted_after int8, lost_version int8, lost_instance int8,
        skipped int8multirange not null default '{}', unwitnessed_at timestamptz);
    create table @.statehouse_rescue (
        id int8 primary key, epoch int8 not null, version int8 not null, instance int8 not null, name text not null,
        saved_at timestamptz not null default now(), parts int8);
    create table @.statehouse_rescue_part (
        id int8 references @.statehouse_rescue on delete cascade, part int8, data bytea not null, primary key (id, part));
    create table @.statehouse_reader (instance int8 primary key);
    alter table @.statehouse_rescue_part alter data set storage external";

/// Returns the statements that give those tables the owner of the head, so that each member of that role can use them.
pub(crate) const OWN_ADDITIONS: &str = "select format('alter table %s owner to %s', added.oid::regclass, head.relowner::regrole) as sql
    from pg_class head, pg_class added
    where head.oid = (select tableoid from @.statehouse_head) and added.relnamespace = head.relnamespace
        and added.relname in ('statehouse_home', 'statehouse_rescue', 'statehouse_rescue_part', 'statehouse_reader')
        and added.relowner <> head.relowner";

/// `$1` and `$2` are the epoch and the version of the instance's state.
pub(crate) const INSPECT: &str = concat!(
    "select head.term, head.service, ",
    server!(),
    " as server, ",
    in_place!(),
    " as is_in_place, coalesce(head.written_by = head.xmin, false) as is_signed,
        exists (select from pg_subscription_rel join pg_subscription on pg_subscription.oid = srsubid
            where srrelid = head.tableoid and subenabled) as is_subscribed,
        (extract(epoch from now() - pg_postmaster_start_time()) * 1000)::int8 as uptime_ms,
        (select system_identifier from pg_control_system()) as system_id, head.tableoid::int8 as table_oid,
        (select oid::int8 from pg_database where datname = current_database()) as database_oid,
        coalesce(home.term, head.term) as elected_term, home.system_id as home_system_id, home.table_oid as home_table_oid,
        home.database_oid as home_database_oid, home.hosts, home.database_name, home.schema_name,
        coalesce(mark.lost_version, 0) as lost_version,
        exists (select from @.statehouse_instance where id = mark.lost_instance
            and abs(extract(epoch from now() - seen_at)) * 1000 < lease_ms) as is_holder_running,
        last.seq, last.stamp, last.version, last.total,
        coalesce((select version from @.statehouse_log where seq = head.checkpoint_seq), 0) as checkpoint_version,
        exists (select from @.statehouse_home where multirange_contains_elem(skipped, $2)) as is_skipped,
        exists (select from @.statehouse_rescue where epoch = $1 and version >= $2 and parts is not null) as is_rescued
    from (select * from @.statehouse_log order by seq desc limit 1) last, @.statehouse_head head
    left join @.statehouse_home home on home.elected_at = head.elected_at
    left join @.statehouse_home mark on mark.halted_after = head.elected_at"
);

/// The facts that only the repair needs. Some providers refuse them.
pub(crate) const ORIGIN: &str = "select pg_last_wal_receive_lsn() is not null as has_streamed,
    concat(current_setting('recovery_target'), current_setting('recovery_target_time'), current_setting('recovery_target_lsn'),
        current_setting('recovery_target_xid'), current_setting('recovery_target_name')) <> '' as has_target";

/// Deposes the leader of the term `$3`, and halts the log until it reaches the version `$4`, which the instance `$5` has.
pub(crate) const HALT: &str = concat!(
    "with deposed as (",
    depose!(),
    " and term = $3 returning elected_at)
    insert into @.statehouse_home (halted_after, lost_version, lost_instance) select elected_at, $4, $5 from deposed
    on conflict (one) do update set halted_after = excluded.halted_after, lost_version = $4, lost_instance = $5"
);

/// Records that the log has left out the versions between `$1` and `$2`. So a state with such a version belongs to a lost history.
pub(crate) const SKIP_VERSIONS: &str = "insert into @.statehouse_home as home (skipped) values (int8multirange(int8range($1, $2, '()')))
    on conflict (one) do update set skipped = home.skipped + excluded.skipped";

/// It removes what an earlier attempt of the instance has left.
pub(crate) const BEGIN_RESCUE: &str = "with earlier as (delete from @.statehouse_rescue where instance = $4 and parts is null)
    insert into @.statehouse_rescue (id, epoch, version, instance, name) values ($1, $2, $3, $4, $5)";

/// The commit that publishes the state makes its parts durable.
pub(crate) const WRITE_RESCUE_PART: &str = concat!(
    "insert into @.statehouse_rescue_part select id, $2, $3 from @.statehouse_rescue where id = $1 and ",
    no_flush!(),
    " returning 1"
);

/// A state replaces the earlier ones of its epoch. The ID breaks a tie, so that two instances do not remove each other's.
pub(crate) const PUBLISH_RESCUE: &str = concat!(
    "with own as (update @.statehouse_rescue set parts = $2
        where id = $1 and $2 = (select count(*) from @.statehouse_rescue_part where id = $1) and ",
    limit_wait!(),
    " returning id, epoch, version),
    earlier as (delete from @.statehouse_rescue other using own
        where other.epoch = own.epoch and (other.version, other.id) < (own.version, own.id))
    select from own"
);

/// Leaves the error `$2` of a rescue of the instance `$1` in the mail. No instance has the ID 0, so only `resume` reads it.
pub(crate) const REPORT_RESCUE_ERROR: &str = concat!(
    "with earlier as (delete from @.statehouse_mail where recipient = 0 and sender = $1)
    insert into @.statehouse_mail select 0, now(), $1, 0, 0, 0, $2 where ",
    no_flush!()
);

/// Finds the instance that has halted the log, and the last error of its rescue.
pub(crate) const HOLDER: &str = "select name, data as error
    from @.statehouse_home join @.statehouse_instance on id = lost_instance left join @.statehouse_mail on recipient = 0 and sender = id";

pub(crate) const RESCUED: &str =
    "select distinct on (version) id, epoch, version, name, saved_at, parts
    from @.statehouse_rescue where parts is not null order by version";

pub(crate) const READ_RESCUE_PARTS: &str = "select data from @.statehouse_rescue_part where id = $1 and part >= $2 and part < $3 order by part";

pub(crate) const DELETE_RESCUED: &str =
    "delete from @.statehouse_rescue where version = $1 returning 1";

/// Lets these tables count as a copy, and says where the service has gone. No table has the OID 0.
pub(crate) const MOVE_AWAY: &str = "insert into @.statehouse_home (elected_at, term, system_id, database_oid, table_oid, hosts, database_name, schema_name)
    select elected_at, term, 0, 0, 0, $1, $2, $3 from @.statehouse_head
    on conflict (one) do update set elected_at = excluded.elected_at, term = excluded.term, system_id = 0, database_oid = 0, table_oid = 0,
        hosts = $1, database_name = $2, schema_name = $3";

/// Ends a halt with a term without a leader. The checkpoint `$6` and its row replace the whole log, so each instance loads it.
/// `$14` says that writes may be lost.
pub(crate) const RESUME: &str = concat!(
    "with won as (update @.statehouse_head head
        set leader = 0, needs_epoch = false, checkpoint = $6, checkpoint_parts = $7, checkpoint_bytes = $8, checkpoint_seq = $9,
            checkpoint_at = now(), removed_total = $12, ",
    begin_term!(),
    " from ",
    clock!(),
    " where term = $1 and $5 = ",
    server!(),
    " and $7 = (select count(*) from @.statehouse_checkpoint where id = $6) and ",
    limit_wait!(),
    " returning term, elected_at, head.tableoid as table_oid),
    removed as (delete from @.statehouse_log where exists (select from won)),
    added as (insert into @.statehouse_log select $9, $10, $11, $12, 0, true, $13 from won), recorded as (",
    record_home!("$14"),
    ") select from won"
);
