-- Runs after reset.sql. It defines what package simpostgres needs to compare the states of runs.
set search_path = pg_catalog;

create view information_schema.fencepost_own_tables as
select oid, oid::regclass::text as name from pg_class
where oid >= 16384 and relkind in ('r', 'p', 'm') and relpersistence <> 't' and not relispartition
	and relnamespace <> 'information_schema'::regnamespace;

-- The objects of state.ObjectField. An extension stands for its functions. The value of a sequence
-- is left out, since a rollback leaves a gap.
create view information_schema.fencepost_own_objects (kind, name, definition) as
with tables as (
	select oid, oid::regclass::text as name, relkind, relrowsecurity, relforcerowsecurity from pg_class
	where oid >= 16384 and relkind in ('r', 'p', 'm', 'v', 'S') and relpersistence <> 't' and not relispartition
		and relnamespace <> 'information_schema'::regnamespace
)
select 'sequence', name, '' from tables where relkind = 'S'
union all
select 'view', name, pg_get_viewdef(oid) from tables where relkind in ('v', 'm')
union all
select 'row_security', name, case when relforcerowsecurity then 'forced' else 'enabled' end
from tables where relrowsecurity
union all
select 'default', name || '.' || (select attname from pg_attribute where attrelid = adrelid and attnum = adnum),
	pg_get_expr(adbin, adrelid)
from tables t join pg_attrdef on adrelid = t.oid
union all
select 'trigger', name || '.' || tgname, pg_get_triggerdef(g.oid) || case tgenabled when 'D' then ' (disabled)' else '' end
from tables t join pg_trigger g on tgrelid = t.oid where not tgisinternal
union all
select 'policy', name || '.' || polname, format('permissive %s for %s to %s using %s check %s', polpermissive, polcmd,
	polroles::regrole[], pg_get_expr(polqual, polrelid), pg_get_expr(polwithcheck, polrelid))
from tables t join pg_policy on polrelid = t.oid
union all
select 'label', enumtypid::regtype || '.' || enumlabel, '' from pg_enum
union all
select 'extension', extname::text, extversion from pg_extension where oid >= 16384
union all
select 'function', oid::regproc::text, case prokind when 'a' then oid::regprocedure::text else pg_get_functiondef(oid) end
from pg_proc p
where oid >= 16384 and pronamespace::regnamespace::text !~ '^(pg_|information_schema$)'
	and not exists (select from pg_depend where classid = 'pg_proc'::regclass and objid = p.oid and deptype = 'e');

-- The index of a constraint is listed as that constraint. PostgreSQL 18 has one for each NOT NULL.
create view information_schema.fencepost_current_definitions (definition) as
select json_build_object('column', t.name || '.' || attname, 'type', format_type(atttypid, atttypmod),
	'nullable', not attnotnull)::text
from information_schema.fencepost_own_tables t join pg_attribute on attrelid = t.oid where attnum > 0 and not attisdropped
union all
select json_build_object('index', indexrelid::regclass::text, 'definition', pg_get_indexdef(indexrelid),
	'valid', nullif(indisvalid, true))::text
from information_schema.fencepost_own_tables t join pg_index on indrelid = t.oid
where not exists (select from pg_constraint where conrelid = t.oid and conindid = indexrelid and contype <> 'f')
union all
select json_build_object('constraint', conname, 'table', t.name, 'definition', pg_get_constraintdef(c.oid))::text
from information_schema.fencepost_own_tables t join pg_constraint c on conrelid = t.oid where contype <> 'n' and conparentid = 0
union all
select json_build_object('object', kind, 'object_name', name, 'object_text', definition)::text from information_schema.fencepost_own_objects;

create table information_schema.fencepost_initial_definitions (definition text);

-- A run reads its state many times, so the catalogs are read only after DDL.
create function information_schema.fencepost_definitions() returns setof text language plpgsql
set search_path = pg_catalog, public as $$
begin
	if information_schema.fencepost_schema_change() = 0 then
		return query table information_schema.fencepost_initial_definitions;
	else
		return query table information_schema.fencepost_current_definitions;
	end if;
end $$;

-- While this number stays the same, so do the definitions. It is 0 if there has been no DDL, when
-- they are cheap to read, or if some may still commit.
create function information_schema.fencepost_schema_version() returns bigint language plpgsql set search_path = pg_catalog as $$
begin
	if (select last_value from information_schema.fencepost_schema_changed) = 0 then
		return 0;
	end if;
	return coalesce((select last_value from information_schema.fencepost_last_ddl
		where last_value < pg_snapshot_xmin(pg_current_snapshot())::text::bigint
			and not exists (select from pg_index where not indisvalid)), 0);
end $$;

-- Gives a sequence a gap that no other sequence and no other round has, as far as half of its
-- remaining numbers allow.
create function information_schema.fencepost_leave_gap(sequence regclass) returns void language plpgsql
set search_path = pg_catalog as $$
declare
	max_rounds constant int = 4;
	block numeric = max_rounds * nextval('information_schema.fencepost_gaps') + (select last_value from information_schema.fencepost_gap_round);
	latest numeric;
	step numeric;
	room numeric;
	gap numeric;
begin
	execute format('select last_value from %s', sequence) into latest;
	select seqincrement, div(case when seqincrement > 0 then seqmax else seqmin end - latest, seqincrement)
	into step, room from pg_sequence where seqrelid = sequence;
	gap = mod(block * least(10007, div(room, 256) + 1), div(room, 2) + 1);
	if gap > 0 then
		perform setval(sequence, (latest + gap * step)::bigint);
	end if;
end $$;

-- The order is that of the names, since OIDs depend on earlier runs. A round comes again because
-- the program may have set a sequence. That spares the short sequences, which would run out.
create function information_schema.fencepost_vary_numbers(round int) returns void language plpgsql
set search_path = pg_catalog as $$
declare
	sequence regclass;
	comes_again boolean = round = (select last_value from information_schema.fencepost_gap_round);
begin
	perform setval('information_schema.fencepost_gap_round', round);
	for sequence in
		select oid from pg_class join pg_sequence on seqrelid = oid
		where relpersistence <> 't' and relnamespace <> 'information_schema'::regnamespace
			and (not comes_again or seqmax::numeric - seqmin > 1e9)
		order by oid::regclass::text
	loop
		perform information_schema.fencepost_leave_gap(sequence);
	end loop;
end $$;

create function information_schema.fencepost_vary_new_sequences() returns event_trigger language plpgsql security definer
set search_path = pg_catalog as $$
begin
	if (select last_value from information_schema.fencepost_gap_round) > 0 then
		perform information_schema.fencepost_leave_gap(objid) from pg_event_trigger_ddl_commands()
		where command_tag = 'CREATE SEQUENCE';
	end if;
end $$;

create event trigger fencepost_sequence on ddl_command_end execute function information_schema.fencepost_vary_new_sequences();

set search_path = pg_catalog, public;
insert into information_schema.fencepost_initial_definitions table information_schema.fencepost_current_definitions;
reset search_path;
