-- Runs after the user's schema. It records the initial data, and defines how to restore it. Our
-- objects are in information_schema, which every tool takes for a part of the server. A schema of
-- our own would keep a migration tool from seeing a clean database.
set search_path = pg_catalog;

-- From here on, UUIDs follow random(), which each session seeds.
create or replace function gen_random_uuid() returns uuid language sql volatile as $$
	select fencepost_uuid(random()::text)
$$;
drop sequence information_schema.fencepost_uuids;

-- reported_as is the name under which preload/tables.c lists a write to the table.
create table information_schema.fencepost_tables as
select oid::regclass as name, null::text as restore,
	(select relname from pg_class root where root.oid = coalesce(pg_partition_root(c.oid), c.oid)) as reported_as
from pg_class c
where relkind = 'r' and relpersistence <> 't'
	and relnamespace::regnamespace::text not in ('pg_catalog', 'information_schema');

-- For state.sql: the round of vary_numbers, and how many gaps it has left. They are reset with the
-- user's sequences.
create sequence information_schema.fencepost_gap_round minvalue 0;
create sequence information_schema.fencepost_gaps minvalue 0;

create table information_schema.fencepost_sequences (name regclass, value bigint, called boolean);

do $$
declare
	t regclass;
	columns text;
begin
	for t in select name from information_schema.fencepost_tables where pg_relation_size(name) > 0 loop
		select string_agg(quote_ident(attname), ', ') into columns from pg_attribute
		where attrelid = t and attnum > 0 and not attisdropped and attgenerated = '';
		execute format('create table information_schema.fencepost_seed_%s as select %s from only %s', t::oid, columns, t);
		update information_schema.fencepost_tables set restore = format(
			'insert into %s (%s) overriding system value table information_schema.fencepost_seed_%s', t, columns, t::oid)
		where name = t;
	end loop;
	for t in select oid from pg_class where relkind = 'S' and relpersistence <> 't' loop
		execute format('insert into information_schema.fencepost_sequences select %s, last_value, is_called from %s', t::oid, t);
	end loop;
end $$;

-- 1 after DDL, and 2 after DDL that the catalogs do not show. A sequence, because it takes no part
-- in the user's transactions.
create sequence information_schema.fencepost_schema_changed minvalue 0;

-- The same number, but it also counts a command with CONCURRENTLY that has failed, and so left an
-- invalid index. No trigger can note that: it never ends, and a write at its start is refused.
create function information_schema.fencepost_schema_change() returns bigint language plpgsql set search_path = pg_catalog as $$
begin
	return greatest((select last_value from information_schema.fencepost_schema_changed), exists (select from pg_index where not indisvalid)::int);
end $$;

-- The highest ID of a transaction with DDL.
create sequence information_schema.fencepost_last_ddl;

create function information_schema.fencepost_empty_in_place(regclass) returns void language c strict
as 'PRELOAD', 'empty_in_place';

-- Unlike DELETE, TRUNCATE also resets the order of rows and the planner's estimates.
create function information_schema.fencepost_restore_all_tables() returns void language plpgsql
set session_replication_role = replica set search_path = pg_catalog as $$
declare
	command text;
begin
	select 'truncate ' || string_agg(name::text, ', ') || ' cascade' into command from information_schema.fencepost_tables;
	execute coalesce(command, '');
	for command in select restore from information_schema.fencepost_tables where restore is not null loop
		execute command;
	end loop;
end $$;

-- Leaves the same data as restore_all_tables, but does not reset the planner's estimates. A table
-- that begins empty shows a write by its size. With NULL for written, all others count as written.
create function information_schema.fencepost_restore_tables(written name[]) returns void language plpgsql
set session_replication_role = replica set search_path = pg_catalog as $$
declare
	t record;
begin
	for t in
		select name, restore from information_schema.fencepost_tables where case
			when restore is null then pg_relation_size(name) > 0
			else written is null or reported_as = any (written)
		end
	loop
		perform information_schema.fencepost_empty_in_place(t.name);
		execute coalesce(t.restore, '');
	end loop;
end $$;

create function information_schema.fencepost_needs_all_tables() returns boolean language plpgsql set search_path = pg_catalog as $$
begin
	-- Building an index records the number of rows, which the planner would use in the next run.
	return exists (
		select from pg_class where reltuples >= 0 and oid in (
			select name from information_schema.fencepost_tables
			union all select indexrelid from information_schema.fencepost_tables join pg_index on indrelid = name
		)
	-- These act on restored rows too, and may write to a table that the run has not written.
	) or exists (select from pg_trigger where tgenabled in ('A', 'R'))
		or exists (select from pg_rewrite where ev_enabled in ('A', 'R'));
end $$;

-- Returns what it has restored, 'rows' or 'schema', or NULL if the server has to be restarted.
create function information_schema.fencepost_reset(written name[]) returns text language plpgsql
set session_replication_role = replica set search_path = pg_catalog as $$
declare
	change constant bigint = information_schema.fencepost_schema_change();
	restored text = 'rows';
begin
	if change > 1 or not information_schema.fencepost_same_globals() then
		return null;
	end if;
	if change = 1 and not information_schema.fencepost_same_schema() then
		perform information_schema.fencepost_drop_new_objects();
		if not information_schema.fencepost_same_schema() then
			return null;
		end if;
		restored = 'schema';
	end if;
	perform setval('information_schema.fencepost_schema_changed', 0);
	if information_schema.fencepost_needs_all_tables() then
		perform information_schema.fencepost_restore_all_tables();
	else
		perform information_schema.fencepost_restore_tables(written);
	end if;
	perform setval(name, value, called) from information_schema.fencepost_sequences;
	return restored;
end $$;

create function information_schema.fencepost_note_ddl() returns event_trigger language plpgsql security definer as $$
begin
	if tg_event = 'sql_drop' then
		perform from pg_event_trigger_dropped_objects() where original and not is_temporary;
	else
		perform from pg_event_trigger_ddl_commands() where schema_name is distinct from 'pg_temp';
	end if;
	if found then
		perform setval('information_schema.fencepost_schema_changed', greatest(last_value, 1 + (tg_tag ~ '^REFRESH')::int))
		from information_schema.fencepost_schema_changed;
		perform setval('information_schema.fencepost_last_ddl', greatest(last_value, pg_current_xact_id()::text::bigint))
		from information_schema.fencepost_last_ddl;
	end if;
end $$;

create event trigger fencepost_create on ddl_command_end execute function information_schema.fencepost_note_ddl();
create event trigger fencepost_drop on sql_drop execute function information_schema.fencepost_note_ddl();
-- A migration may set session_replication_role, to turn its own triggers off.
alter event trigger fencepost_create enable always;
alter event trigger fencepost_drop enable always;
reset search_path;
