//! All statements on the log's tables. Each commits by itself, and `@` stands for the schema.
//!
//! The two frequent ones are functions, because the server keeps their plans, even behind a pooler. They belong to the format.

/// Holds while the server has not restarted, and nobody else has written the head, since the last election. Otherwise the tables may be an
/// older copy: that of a standby, of a dump, or of a recovery to a point in time.
macro_rules! in_place {
    () => {
        "coalesce(head.server_start = pg_postmaster_start_time() and head.written_by = head.xmin, false)"
    };
}

/// Part of each update that keeps the head in place.
macro_rules! sign {
    () => {
        "written_by = pg_current_xact_id()::xid"
    };
}

/// Part of each other update of the head. The signature shows that the head has arrived physically, so it must neither appear nor vanish.
macro_rules! keep_signature {
    () => {
        "written_by = case when head.written_by = head.xmin then pg_current_xact_id()::xid end"
    };
}

/// It tells servers apart.
macro_rules! server {
    () => {
        "(select (extract(epoch from pg_postmaster_start_time()) * 1e6)::int8)"
    };
}

/// A commit that waits for a standby keeps its lock on the head. Without this limit, each later attempt would leave a process behind it.
macro_rules! limit_wait {
    () => {
        "(select set_config('lock_timeout', '2s', true)) is not null"
    };
}

/// For writes whose loss does no harm. They wait neither for the disk nor for a standby.
macro_rules! no_flush {
    () => {
        "(select set_config('synchronous_commit', 'off', true)) is not null"
    };
}

/// The condition for an update of the head by the leader of the term `$1`.
macro_rules! leads {
    () => {
        concat!("term = $1 and ", in_place!(), " and ", limit_wait!())
    };
}

/// A plan that was made for an empty log must not scan a long one. The schema is a parameter, so that it can be renamed.
macro_rules! function_settings {
    () => {
        "set enable_seqscan = off set plan_cache_mode = force_generic_plan set jit = off set lock_timeout = '2s'"
    };
}

/// Begins a term of at least `$2`. A term grows by the microseconds since the last election, so it also exceeds the terms of a history that
/// the server has lost. The rows must be joined with [`clock`].
macro_rules! begin_term {
    () => {
        concat!(
            "term = greatest(term + greatest(1, micros - elected_at), micros, $2), elected_at = micros, saving = null,
            server_start = pg_postmaster_start_time(), ",
            sign!()
        )
    };
}

macro_rules! clock {
    () => {
        "(select (extract(epoch from now()) * 1e6)::int8 as micros) clock"
    };
}

/// Records the place of the election in `won`. `$3` has the hosts, and `$4` the schema.
macro_rules! record_home {
    ($is_unwitnessed:literal) => {
        concat!(
            "insert into @.statehouse_home as home
                (elected_at, term, system_id, database_oid, table_oid, hosts, database_name, schema_name, unwitnessed_at)
            select elected_at, term, system_identifier, pg_database.oid, table_oid, $3, datname, $4, case when ",
            $is_unwitnessed,
            " then now() end
            from won, pg_control_system(), pg_database where datname = current_database()
            on conflict (one) do update set elected_at = excluded.elected_at, term = excluded.term, system_id = excluded.system_id,
                database_oid = excluded.database_oid, table_oid = excluded.table_oid, hosts = excluded.hosts,
                database_name = excluded.database_name, schema_name = excluded.schema_name,
                unwitnessed_at = coalesce(excluded.unwitnessed_at, home.unwitnessed_at)"
        )
    };
}

/// Fences the leader with a term above `$1`. The head is then out of place, so the next leader begins an epoch.
macro_rules! depose {
    () => {
        concat!(
            "update @.statehouse_head head set term = greatest(term, $1) + 1, leader = 0, server_start = null, ",
            keep_signature!(),
            " where service = $2 and ",
            limit_wait!()
        )
    };
}

pub(crate) mod halt;

pub(crate) const BEGIN: &str = "begin; set local idle_in_transaction_session_timeout = '1min'";

pub(crate) const FIND: &str =
    "select exists (select from pg_namespace where nspname = $1) as has_schema,
    exists (select from pg_class join pg_namespace on pg_namespace.oid = relnamespace
        where nspname = $1 and relname = 'statehouse_head') as has_tables,
    exists (select from pg_class join pg_namespace on pg_namespace.oid = relnamespace
        where nspname = $1 and relname = 'statehouse_home') as has_additions";

pub(crate) const CREATE_SCHEMA: &str = "create schema @";

pub(crate) const CREATE: &str = concat!(
    "create table @.statehouse_head (
        one bool primary key default true check (one),
        format int8 not null, release text not null, service int8 not null, data_key bytea,
        term int8 not null, elected_at int8 not null, leader int8 not null default 0, formats bytea not null,
        server_start timestamptz, written_by xid, needs_epoch bool not null default false,
        saving int8, checkpoint int8, checkpoint_parts int8 not null default 0, checkpoint_bytes int8 not null default 0,
        checkpoint_seq int8 not null default 0, checkpoint_at timestamptz, removed_total int8 not null default 0);
    create table @.statehouse_log (
        seq int8 primary key, stamp int8 not null, version int8 not null, total int8 not null, part int8 not null,
        is_last bool not null, data bytea not null);
    create table @.statehouse_checkpoint (id int8, part int8, data bytea not null, primary key (id, part));
    create unlogged table @.statehouse_instance (
        id int8 primary key, name text not null, formats bytea not null, reads int8[] not null, is_able bool not null,
        lag int8 not null, lease_ms int8 not null, joined_at timestamptz not null, seen_at timestamptz not null);
    create unlogged table @.statehouse_mail (
        recipient int8 not null, sent_at timestamptz not null, sender int8 not null, call int8 not null, kind int8 not null,
        term int8 not null, data bytea not null);
    create index statehouse_mail_recipient on @.statehouse_mail (recipient, sent_at);
    alter table @.statehouse_log alter data set storage external;
    alter table @.statehouse_checkpoint alter data set storage external;
    alter table @.statehouse_mail alter data set storage external;

    create function @.statehouse_append(
        home text, needs_fsync bool, own_term int8, last_stamp int8,
        new_seq int8, new_stamp int8, new_version int8, new_total int8, new_part int8, new_is_last bool, new_data bytea)
    returns bool language plpgsql ",
    function_settings!(),
    " as $$
    declare
        setting text := set_config('search_path', home, true);
    begin
        setting := set_config('client_min_messages', 'warning', true);
        if current_setting('synchronous_commit') = 'off' or needs_fsync and current_setting('fsync') = 'off' then
            return false;
        end if;
        perform from statehouse_head head where one and term = own_term and ",
    in_place!(),
    " for share;
        if not found then
            return false;
        end if;
        insert into statehouse_log
            select new_seq, new_stamp, new_version, new_total, new_part, new_is_last, new_data
            from statehouse_log where seq = new_seq - 1 and stamp = last_stamp
            on conflict (seq) do nothing;
        if found then
            return true;
        end if;
        return exists (select from statehouse_log where seq = new_seq and stamp = new_stamp);
    end $$;

    create function @.statehouse_read(home text, own_seq int8, total_max int8)
    returns table (
        format int8, service int8, term int8, leader int8, is_in_place bool, is_standby bool, checkpoint_seq int8,
        last_seq int8, own_stamp int8, seq int8, stamp int8, version int8, total int8, part int8, is_last bool, data bytea)
    language plpgsql stable ",
    function_settings!(),
    " as $$
    declare
        setting text := set_config('search_path', home, true);
    begin
        return query select head.format, head.service, head.term, head.leader, ",
    in_place!(),
    ", pg_is_in_recovery(),
            head.checkpoint_seq, (select max(log.seq) from statehouse_log log),
            (select log.stamp from statehouse_log log where log.seq = own_seq),
            log.seq, log.stamp, log.version, log.total, log.part, log.is_last, log.data
        from statehouse_head head
        left join statehouse_log log on log.seq > own_seq and log.seq <= own_seq + 8192 and log.total <= total_max
        where head.one order by log.seq;
    end $$"
);

pub(crate) const FIRST_ROWS: &str = "with first as (insert into @.statehouse_log values (0, $1, 0, 0, 0, true, ''))
    insert into @.statehouse_head (format, release, service, data_key, term, elected_at, formats, server_start, written_by)
    values ($2, $3, $4, $5, $6, extract(epoch from now()) * 1e6, $7, pg_postmaster_start_time(), pg_current_xact_id()::xid)";

/// Unlike [`WRITE_PART`], it leaves the commit durable.
pub(crate) const WRITE_FIRST_PART: &str = "insert into @.statehouse_checkpoint values ($1, $2, $3)";

pub(crate) const PUBLISH_FIRST: &str = "update @.statehouse_head set checkpoint = $1, checkpoint_parts = $2, checkpoint_bytes = $3, checkpoint_at = now()";

/// Later formats keep the first two columns.
pub(crate) const FORMAT: &str = "select format, release from @.statehouse_head";

pub(crate) const IDENTITY: &str = "select service, data_key,
    exists (select from pg_class where relpersistence <> 'p' and relnamespace = (select oid from pg_namespace where nspname = $1)
        and relname in ('statehouse_head', 'statehouse_log', 'statehouse_checkpoint')) as is_unlogged
    from @.statehouse_head";

/// It keeps the head in place only if it was.
pub(crate) const CHANGE_KEY: &str = concat!(
    "update @.statehouse_head head set data_key = $2, server_start = case when ",
    in_place!(),
    " then server_start end, ",
    keep_signature!(),
    " where data_key = $1 and ",
    limit_wait!(),
    " returning 1"
);

/// The shared lock makes an election wait for the commit. It is a write, too, so a repetition waits for the disk and the standby again.
pub(crate) const APPEND: &str =
    "select @.statehouse_append($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11)";

pub(crate) const READ: &str = concat!(
    "select *, current_setting('transaction_read_only') = 'on' as is_read_only,
    (select current_setting('synchronous_standby_names') <> '' and current_setting('synchronous_commit') <> 'local') as has_standbys, ",
    server!(),
    " as server from @.statehouse_read($1, $2, $3)"
);

/// Its commit proves that the synchronous standbys still follow the server `$2`, and have all that it has shown. Only a write to a logged
/// table waits for them. With a row of its own, an instance leaves at most one process waiting.
pub(crate) const PROVE: &str = concat!(
    "insert into @.statehouse_reader select $1 where $2 = ",
    server!(),
    " and (select set_config('client_min_messages', 'warning', true)) is not null and ",
    limit_wait!(),
    " on conflict (instance) do update set instance = excluded.instance returning 1"
);

/// Bisects the log for the last row whose version is at most `$1`, or else the first row. An index would slow each append.
pub(crate) const FIND_VERSION: &str = "with recursive span (low, high) as (
        select min(seq), max(seq) + 1 from @.statehouse_log
        union all
        select case when version <= $1 then seq else low end, case when version <= $1 then high else seq end
        from span, lateral (select seq, version from @.statehouse_log where seq = (low + high) / 2 limit 1) middle where high - low > 1),
    found as (select seq - case when is_last then 0 else part + 1 end as seq from @.statehouse_log where seq = (select max(low) from span))
    select seq, stamp, version, total from @.statehouse_log where seq >= (select seq from found) and is_last order by seq limit 1";

/// `$8` and `$9` keep an election that was meant for the former server from coming before the repair.
pub(crate) const ELECT: &str = concat!(
    "with won as (update @.statehouse_head head set leader = $5, formats = $6, needs_epoch = needs_epoch or not ",
    in_place!(),
    ", ",
    begin_term!(),
    " from ",
    clock!(),
    " where term = $1 and service = $7 and $8 = ",
    in_place!(),
    " and $9 = ",
    server!(),
    " and ",
    limit_wait!(),
    " returning term, needs_epoch, elected_at, head.tableoid as table_oid), recorded as (",
    record_home!("$10"),
    ") select term, needs_epoch from won"
);

/// The server commits a statement when its last message arrives. If the network fails just before, the statement keeps its lock on the
/// head, and no timeout of the server applies. A connection that waits for its client is not committing, so ending it cancels no commit.
pub(crate) const END_HALF_SENT: &str = "select pg_terminate_backend(pid) from pg_stat_activity
    where usename = session_user and datname = current_database() and state = 'active' and wait_event = 'ClientRead'
        and backend_xid is not null and query_start < now() - $2 * interval '1 ms'
        and pid in (select pid from pg_locks
            where relation = to_regclass($1 || '.statehouse_head') and mode in ('RowShareLock', 'RowExclusiveLock'))";

/// A client that is frozen while the server sends it a large answer keeps a snapshot. Only the texts tell our statements from the role's
/// other ones, such as those of a dump.
pub(crate) const END_FROZEN_READS: &str = "select pg_terminate_backend(pid) from pg_stat_activity
    where usename = session_user and datname = current_database() and state = 'active' and wait_event = 'ClientWrite'
        and query_start < now() - $2 * interval '1 ms'
        and (strpos(query, ' from ' || $1 || '.statehouse_read($1, $2, $3)') > 0
            or starts_with(query, 'select data from ' || $1 || '.statehouse_checkpoint where id = $1')
            or starts_with(query, 'delete from ' || $1 || '.statehouse_mail where ctid'))";

pub(crate) const EPOCH_BEGUN: &str = concat!(
    "update @.statehouse_head head set needs_epoch = false, ",
    sign!(),
    " where ",
    leads!(),
    " returning 1"
);

pub(crate) const RELEASE: &str = concat!(
    "update @.statehouse_head head set leader = 0, ",
    sign!(),
    " where ",
    leads!()
);

pub(crate) const DEPOSE: &str = depose!();

/// Appends lost rows after the row `$4`, on the server `$13`. It leaves the head out of place, so the next leader begins an epoch. The new
/// term fails each election or repair that has not seen these rows, and exceeds one that a restore has raised.
pub(crate) const REPAIR: &str = concat!(
    "with fence as (update @.statehouse_head head set term = greatest(term, $2) + 1, leader = $3, ",
    keep_signature!(),
    " where term = $1 and exists (select from @.statehouse_log where seq = $4 and stamp = $5) and $13 = ",
    server!(),
    " and ",
    limit_wait!(),
    " returning 1),
    added as (insert into @.statehouse_log select seq, stamp, version, total, part, is_last <> 0, data
        from fence, unnest($6, $7, $8, $9, $10, $11, $12) lost (seq, stamp, version, total, part, is_last, data))
    select from fence"
);

pub(crate) const CHECKPOINT: &str = "select checkpoint, checkpoint_parts, checkpoint_bytes, checkpoint_seq, seq, stamp, version, total
    from @.statehouse_head left join @.statehouse_log on seq = checkpoint_seq";

pub(crate) const READ_PARTS: &str = "select data from @.statehouse_checkpoint where id = $1 and part >= $2 and part < $3 order by part";

/// From now on, no other attempt can be published. Returns the rows of the log that the current checkpoint has replaced.
pub(crate) const BEGIN_CHECKPOINT: &str = concat!(
    "update @.statehouse_head head
    set saving = $2, removed_total = coalesce((select total from @.statehouse_log where seq = checkpoint_seq), removed_total), ",
    sign!(),
    " where ",
    leads!(),
    " returning (select min(seq) from @.statehouse_log) as first_seq, checkpoint_seq"
);

/// A checkpoint that is neither current nor being saved can never become either. So this needs no lock on the head.
pub(crate) const REMOVE_PARTS: &str = concat!(
    "delete from @.statehouse_checkpoint where (id, part) in (
        select id, part from @.statehouse_checkpoint, @.statehouse_head
        where id is distinct from checkpoint and id is distinct from saving limit 32) and ",
    no_flush!(),
    " returning 1"
);

pub(crate) const REMOVE_ROWS: &str = concat!(
    "delete from @.statehouse_log where seq >= $1 and seq < $2 and seq < (select checkpoint_seq from @.statehouse_head) and ",
    no_flush!()
);

/// The commit that publishes the checkpoint makes its parts durable.
pub(crate) const WRITE_PART: &str = concat!(
    "insert into @.statehouse_checkpoint select $1, $2, $3 from @.statehouse_head where saving = $1 and ",
    no_flush!(),
    " returning 1"
);

/// The state may be newer than the row `$5`, but not than the row `$6`. If the log lacks that, the state has writes that the server has
/// lost.
pub(crate) const PUBLISH: &str = concat!(
    "update @.statehouse_head head
    set checkpoint = saving, saving = null, checkpoint_parts = $3, checkpoint_bytes = $4, checkpoint_seq = $5, checkpoint_at = now(), ",
    sign!(),
    " where ",
    leads!(),
    " and saving = $2 and $5 >= checkpoint_seq and $3 = (select count(*) from @.statehouse_checkpoint where id = $2)
        and exists (select from @.statehouse_log where seq = $6 and stamp = $7) returning 1"
);

/// The milliseconds until the instance in a row counts as gone. A clock that jumps in either direction ends them.
macro_rules! lease_left {
    ($row:literal) => {
        concat!(
            "(",
            $row,
            ".lease_ms - abs(extract(epoch from now() - ",
            $row,
            ".seen_at)) * 1000)::int8"
        )
    };
}

/// Renews the lease of an instance, and returns the head with each other instance that runs. It also looks for rows and for mail, so an
/// idle instance needs little else. Formats that equal the instance's own are left out, because providers bill the bytes.
pub(crate) const HEARTBEAT: &str = concat!(
    "with log as (select last_seq, own_stamp from @.statehouse_read($10, $6, 0)),
    own as (
        insert into @.statehouse_instance as prior
        select $1, $2, $3, $4, $5, (select last_seq from log) - $6, $7, now(), now()
        from @.statehouse_head where service = $8 and ",
    no_flush!(),
    " on conflict (id) do update set reads = excluded.reads, is_able = excluded.is_able, lag = excluded.lag, seen_at = now(),
            joined_at = case when abs(extract(epoch from now() - prior.seen_at)) * 1000 < $9 then least(prior.joined_at, now()) else now() end
        returning lag as own_lag, extract(epoch from now() - joined_at) * 1000 >= lease_ms as is_settled)
    select own_lag, is_settled, term, leader, nullif(head.formats, $3) as leader_formats, removed_total, checkpoint_at,
        array (select distinct version from @.statehouse_rescue where parts is not null order by version) as rescued,
        (select unwitnessed_at from @.statehouse_home) as unwitnessed_at,
        exists (select from log where last_seq = $6 and own_stamp = $11) as is_at_end,
        exists (select from @.statehouse_mail where recipient = $1 and sent_at > now() - $12 * interval '1 ms') as has_mail, ",
    in_place!(),
    " as is_in_place, id, name, nullif(other.formats, $3) as formats, reads, is_able, lag, ",
    lease_left!("other"),
    " as left_ms
    from own, @.statehouse_head head left join @.statehouse_instance other on id <> $1 and ",
    lease_left!("other"),
    " > 0
    order by id = leader desc, id limit 256"
);

pub(crate) const LAST_HEARTBEAT: &str = "select seen_at from @.statehouse_instance where id = $1";

/// Ends the lease for good. A heartbeat on another connection may arrive later, and would insert a deleted row again.
pub(crate) const LEAVE: &str = concat!(
    "update @.statehouse_instance set lease_ms = 0 where id = $1 and ",
    no_flush!()
);

macro_rules! insert_mail {
    () => {
        concat!(
            "insert into @.statehouse_mail
            select recipient, now(), $1, call, kind, term, data from unnest($2, $3, $4, $5, $6) message (recipient, call, kind, term, data)
            where ",
            no_flush!()
        )
    };
}

pub(crate) const SEND: &str = insert_mail!();

/// `NOTIFY` holds a lock of the whole server through its commit, so it never shares one with the log.
pub(crate) const SEND_AND_NOTIFY: &str = concat!(
    "with sent as (",
    insert_mail!(),
    ") select count(pg_notify($7, hint)) from unnest($8) hint where ",
    no_flush!(),
    " and ",
    limit_wait!()
);

/// Reading a message deletes it, so it arrives at most once. The age also limits the dead rows that a scan meets while vacuum is held up.
pub(crate) const RECEIVE: &str = concat!(
    "delete from @.statehouse_mail where ctid = any (array (
        select place from (
            select ctid as place, sum(octet_length(data)) over (order by sent_at rows unbounded preceding) - octet_length(data) as before
            from @.statehouse_mail where recipient = $1 and sent_at > now() - $2 * interval '1 ms' order by sent_at limit $3) waiting
        where before < $4)) and ",
    no_flush!(),
    " returning sender, call, kind, term, data"
);

/// Takes back requests that their recipients have not read.
pub(crate) const RETRACT: &str = concat!(
    "delete from @.statehouse_mail where ctid = any (array (
        select ctid from @.statehouse_mail
        where recipient = any ($2) and sent_at > now() - $5 * interval '1 ms' and sender = $1 and call = any ($3) and kind = $4
        for update skip locked)) and ",
    no_flush!(),
    " returning call"
);

/// Removes the instances that are gone, and the messages that nobody will read, once they are `$1` milliseconds old. It skips rows that a
/// frozen instance has locked.
pub(crate) const SWEEP: &str = concat!(
    "with gone as (delete from @.statehouse_instance where id in (
        select id from @.statehouse_instance other where ",
    lease_left!("other"),
    " < -$1 for update skip locked) and ",
    no_flush!(),
    "), readers as (delete from @.statehouse_reader where instance in (
        select instance from @.statehouse_reader where instance not in (select id from @.statehouse_instance) for update skip locked))
    delete from @.statehouse_mail where ctid = any (array (
        select ctid from @.statehouse_mail where abs(extract(epoch from now() - sent_at)) * 1000 > $1 for update skip locked)) and ",
    no_flush!()
);
