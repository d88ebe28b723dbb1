-- Runs before the user's schema. Setup's sessions have no seed, so its UUIDs follow a sequence until
-- reset.sql takes over. The sequence is where migration tools do not look.
create sequence information_schema.fencepost_uuids;
grant usage on information_schema.fencepost_uuids to public;

create function pg_catalog.fencepost_uuid(text) returns uuid language sql immutable as $$
	select overlay(overlay(md5($1) placing '4' from 13) placing '8' from 17)::uuid
$$;

alter function pg_catalog.gen_random_uuid() rename to unseeded_random_uuid;
create function pg_catalog.gen_random_uuid() returns uuid language sql volatile as $$
	select fencepost_uuid('SALT' || nextval('information_schema.fencepost_uuids')::text)
$$;

-- Stands in for pgcrypto's gen_random_bytes, and refuses the same lengths.
create function pg_catalog.fencepost_bytes(length int) returns bytea language plpgsql volatile
set search_path = pg_catalog as $$
begin
	if length not between 1 and 1024 then
		raise external_routine_invocation_exception using message = 'Length not in range';
	end if;
	return substr(decode((select string_agg(md5(gen_random_uuid()::text), '')
		from generate_series(1, (length + 15) / 16)), 'hex'), 1, length);
end $$;

-- uuid-ossp and pgcrypto bring generators of their own.
create function pg_catalog.fencepost_seed() returns event_trigger language plpgsql
security definer set search_path = pg_catalog as $$
declare
	generator regprocedure;
begin
	for generator in select oid from pg_proc where prosrc in ('uuid_generate_v4', 'pg_random_uuid') loop
		execute format('create or replace function %s returns uuid language sql volatile as %L',
			generator, 'select pg_catalog.gen_random_uuid()');
	end loop;
	for generator in select oid from pg_proc where prosrc = 'pg_random_bytes' loop
		execute format('create or replace function %s returns bytea language sql volatile strict as %L',
			generator, 'select pg_catalog.fencepost_bytes($1)');
	end loop;
end $$;

create event trigger fencepost_seed on ddl_command_end when tag in ('CREATE EXTENSION')
execute function pg_catalog.fencepost_seed();

-- Backends that wait to be reused belong to no session. spareMark in process.go ends their query.
set allow_system_table_mods = on;
do $$
begin
	execute format('create or replace view pg_catalog.pg_stat_activity as select * from (%s) a
		where query is null or query not like %L',
		rtrim(pg_get_viewdef('pg_stat_activity'), ';'), '%-- fencepost: spare');
end $$;
