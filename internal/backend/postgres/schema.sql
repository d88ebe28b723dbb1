-- Runs after reset.sql. It records the system catalogs, and defines how to tell whether a run has
-- changed them, and how to undo what it has only added.
set search_path = pg_catalog;

create table information_schema.fencepost_catalog_rows (catalog name, digest text, primary key (catalog, digest));
create table information_schema.fencepost_baseline (xid xid, oid oid);

-- digest is an expression for a row r. It ignores storage, statistics and hints, and the IDs of
-- objects that start-up code drops and creates again. No other catalog needs those IDs but
-- pg_depend, which follows from the rest.
create table information_schema.fencepost_catalogs as
select relname as name, null::bigint as size,
	relisshared or relname in ('pg_statistic', 'pg_largeobject_metadata') as without_ddl,
	case relname
		when 'pg_namespace' then $$nspname !~ '^pg_(toast_)?temp_'$$
		else 'true'
	end as filter,
	-- Digests of the many built-in rows would slow every start. A run that rewrites one of those
	-- rows merely costs a restart.
	case
		when relname in ('pg_proc', 'pg_rewrite', 'pg_type', 'pg_class', 'pg_collation', 'pg_operator',
			'pg_amop', 'pg_amproc') then 'oid >= 16384'
		when relname = 'pg_attribute' then 'attrelid >= 16384'
		when relname = 'pg_statistic' then 'starelid >= 16384'
		when relname = 'pg_description' then $$objoid >= 16384 or classoid = any ('{pg_namespace, pg_extension}'::regclass[])$$
		else 'true'
	end as recorded,
	case
		when relname = 'pg_class' then $$md5((to_jsonb(r) - '{relfilenode, relpages, reltuples, relallvisible,
			relallfrozen, relfrozenxid, relminmxid, relhasindex, relhastriggers, relhasrules,
			relhassubclass}'::text[])::text)$$
		when relname in ('pg_trigger', 'pg_policy', 'pg_attrdef', 'pg_rewrite', 'pg_proc', 'pg_constraint') then
			$$md5(regexp_replace((to_jsonb(r) - 'oid')::text, ':(stmt_len|\w*location) -?\d+', '', 'g'))$$
		else 'md5(r::text)'
	end as digest
from pg_class
where relnamespace = 'pg_catalog'::regnamespace and relkind = 'r' and relname not in ('pg_depend', 'pg_shdepend');

-- record_schema gives these their bodies. same_globals covers what changes without an event trigger.
create function information_schema.fencepost_same_globals() returns boolean language sql as 'select false';
create function information_schema.fencepost_same_schema() returns boolean language sql as 'select false';

-- It raises an error, so that one scan can both count the rows and check them.
create function information_schema.fencepost_require_known(name, text) returns boolean language plpgsql as $$
begin
	perform from information_schema.fencepost_catalog_rows where catalog = $1 and digest = $2;
	if not found then
		raise no_data_found;
	end if;
	return true;
end $$;

-- What this misses, such as a new column, same_schema notices.
create function information_schema.fencepost_drop_new_objects() returns void language plpgsql as $$
declare
	since oid = (select oid from information_schema.fencepost_baseline);
	object record;
	described record;
begin
	for object in
		select classid, objid from pg_depend where objid > since and classid = any ('{pg_class, pg_proc, pg_type,
			pg_trigger, pg_policy, pg_extension}'::regclass[])
		group by classid, objid having not bool_or(deptype in ('i', 'e', 'P') and objsubid = 0)
		union select tableoid, oid from pg_namespace where oid > since and nspname !~ '^pg_'
		order by objid
	loop
		described = pg_identify_object(object.classid, object.objid, 0);
		if described.identity is not null then -- or else it went with an earlier one
			execute format('drop %s %s cascade', described.type, described.identity);
		end if;
	end loop;
end $$;

-- A catalog is unchanged if it has as many rows, and those written since the baseline are known.
create function information_schema.fencepost_record_schema() returns void language plpgsql as $$
declare
	c record;
	marker oid = lo_create(0);
begin
	perform lo_unlink(marker);
	for c in table information_schema.fencepost_catalogs loop
		execute format('update information_schema.fencepost_catalogs set size = (select count(*) from %1$I where %2$s) where name = %1$L',
			c.name, c.filter);
	end loop;
	for c in
		select without_ddl, string_agg(case size
			when 0 then format('not exists (table %I)', name)
			else format('(select count(*) from %1$I r where case when not %2$s then false
				when age(xmin) <= since then information_schema.fencepost_require_known(%1$L, %3$s) else true end) = %4$s',
				name, filter, digest, size)
		end, ' and ') as test
		from information_schema.fencepost_catalogs group by without_ddl
	loop
		execute format('create or replace function information_schema.fencepost_%s() returns boolean language plpgsql
			set plan_cache_mode = force_generic_plan as %L',
			case when c.without_ddl then 'same_globals' else 'same_schema' end,
			format('declare since int = (select age(xid) from information_schema.fencepost_baseline);
				begin return %s; exception when no_data_found then return false; end', c.test));
	end loop;
	for c in table information_schema.fencepost_catalogs loop
		execute format('insert into information_schema.fencepost_catalog_rows select distinct %1$L::name, %2$s from %1$I r where %3$s and (%4$s)',
			c.name, c.digest, c.filter, c.recorded);
	end loop;
	insert into information_schema.fencepost_baseline values (pg_current_xact_id()::xid, marker);
end $$;

reset search_path;
