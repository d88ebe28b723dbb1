-- Runs after reset.sql. It defines what package simpostgres needs to compare the states of runs.
set search_path = pg_catalog;

create view information_schema.fencepost_own_tables as
select oid, oid::regclass::text as name from pg_class
where oid >= 16384 and relkind in ('r', 'p', 'm') and relpersistence <> 't' and not relispartition
	and relnamespace <> 'information_schema'::regnamespace;

-- Every object of the user's, from the catalogue of dependencies. An extension stands for its
-- members, and an object for its parts, such as the type of a table's rows.
create view information_schema.fencepost_catalogued as
select classid, objid, type, identity
from (
	select classid, objid from pg_depend where objid >= 16384 and objsubid = 0
	group by classid, objid having not bool_or(deptype in ('i', 'e', 'P', 'S'))
	union select tableoid, oid from pg_namespace where oid >= 16384
	union select tableoid, oid from pg_publication
	union select tableoid, oid from pg_foreign_data_wrapper
) o, pg_identify_object(classid, objid, 0)
where identity !~ '(^|[ .])(pg_|information_schema\.|fencepost_)';

-- The owner and the privileges of each object, unless they are those of a new one.
create view information_schema.fencepost_privileges (name, definition) as
select (pg_identify_object(classid, objid, part)).identity, format('owned by %s, with %s', owner::regrole, granted)
from (
	select tableoid, oid, 0, relowner, relacl, case relkind when 'S' then 's' else 'r' end from pg_class
	where relkind not in ('i', 'I', 't') and oid in (select objid from information_schema.fencepost_catalogued)
	union all select c.tableoid, c.oid, attnum, relowner, attacl, 'c' from pg_attribute join pg_class c on c.oid = attrelid
	where attacl is not null and not attisdropped and c.oid >= 16384
	union all select tableoid, oid, 0, proowner, proacl, 'f' from pg_proc where oid in (select objid from information_schema.fencepost_catalogued)
	union all select tableoid, oid, 0, typowner, typacl, 'T' from pg_type where oid in (select objid from information_schema.fencepost_catalogued)
	union all select tableoid, oid, 0, nspowner, nspacl, 'n' from pg_namespace where nspname !~ '^(pg_|information_schema$)'
	union all select tableoid, oid, 0, defaclrole, defaclacl, 'c' from pg_default_acl
) o (classid, objid, part, owner, acl, kind),
	lateral (select array(select a::text from unnest(coalesce(acl, acldefault(kind::"char", owner))) a order by 1) as granted) g
where owner::regrole::text <> 'postgres' or granted <> array(select a::text from unnest(acldefault(kind::"char", owner)) a order by 1);

-- The objects of state.ObjectField. The value of a sequence is left out, since a rollback leaves a
-- gap. A kind without a query of its own is listed by its name.
create view information_schema.fencepost_own_objects (kind, name, definition) as
with tables as (
	select oid, oid::regclass::text as name, relkind, relrowsecurity, relforcerowsecurity from pg_class
	where oid >= 16384 and relkind in ('r', 'p', 'm', 'v', 'S') and relpersistence <> 't' and not relispartition
		and relnamespace <> 'information_schema'::regnamespace
)
select 'sequence', name, format('by %s from %s to %s cycle %s', seqincrement, seqmin, seqmax, seqcycle)
from tables t join pg_sequence on seqrelid = t.oid
union all
select 'privilege', name, definition from information_schema.fencepost_privileges
union all
select 'partition', inhrelid::regclass::text, format('of %s %s', inhparent::regclass, pg_get_expr(relpartbound, oid))
from pg_inherits join pg_class on oid = inhrelid where relkind in ('r', 'p', 'f')
union all
select 'options', oid::regclass::text, reloptions::text from pg_class where reloptions is not null and oid in (select oid from tables)
union all
select 'comment', (pg_identify_object(classoid, objoid, objsubid)).identity, description from pg_description
where classoid <> 'pg_extension'::regclass and objoid in (select objid from information_schema.fencepost_catalogued)
union all
select replace(type, ' ', '_'), identity, case
	when type = 'rule' then pg_get_ruledef(objid)
	when type = 'domain constraint' then pg_get_constraintdef(objid)
	else ''
end
from information_schema.fencepost_catalogued
where type !~ '^(table( constraint)?|index|sequence|(materialized )?view|default value|trigger|policy|extension|function|procedure|aggregate)$'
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

-- Roles and large objects change without DDL, so each reading has them.
create function information_schema.fencepost_globals() returns setof text language plpgsql set search_path = pg_catalog as $$
begin
	return query select json_build_object('object', kind, 'object_name', name, 'object_text', definition)::text
	from (
		select 'role', rolname::text, format('super %s inherit %s create %s %s login %s bypass %s limit %s', rolsuper, rolinherit,
			rolcreaterole, rolcreatedb, rolcanlogin, rolbypassrls, rolconnlimit)
		from pg_authid where oid >= 16384
		union all
		select 'membership', member::regrole::text, roleid::regrole::text from pg_auth_members where member >= 16384
		union all
		select 'setting', setrole::regrole::text, setconfig::text from pg_db_role_setting
		union all
		select 'privilege', 'the database', array(select a::text from unnest(datacl) a order by 1)::text
		from pg_database where datname = current_database() and datacl is not null
		union all
		select 'large_object', '', md5(lo_get(oid)) from pg_largeobject_metadata
	) o (kind, name, definition);
end $$;

-- Lists each column whose sequence will yield a number that is not above the column's highest.
create function information_schema.fencepost_lags() returns setof text language plpgsql set search_path = pg_catalog, public as $$
declare
	fed record;
	lags boolean;
begin
	for fed in
		select seqrelid::regclass as sequence, attrelid::regclass as name, attname
		from pg_sequence, lateral (
			select refobjid, refobjsubid from pg_depend where classid = 'pg_class'::regclass and objid = seqrelid and deptype = 'i'
			union all
			select adrelid, adnum from pg_depend join pg_attrdef d on classid = 'pg_attrdef'::regclass and objid = d.oid
			where refclassid = 'pg_class'::regclass and refobjid = seqrelid and pg_get_expr(adbin, adrelid) ~ '^nextval\([^()]*\)$'
		) c join pg_attribute on attrelid = refobjid and attnum = refobjsubid
		where seqincrement > 0 and not seqcycle and atttypid = any ('{int2, int4, int8}'::regtype[])
			and attrelid in (select oid from information_schema.fencepost_own_tables)
	loop
		continue when pg_relation_size(fed.name) = 0 and not exists (select from pg_partitioned_table where partrelid = fed.name);
		execute format('select (select max(%I) from %s) > last_value - (not is_called)::int from %s', fed.attname, fed.name, fed.sequence) into lags;
		if lags then
			return next json_build_array(fed.name::text, fed.attname)::text;
		end if;
	end loop;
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
