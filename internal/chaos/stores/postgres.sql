-- What a table asks of PostgreSQL. The functions are temporary, so they are no part of the schema.

-- Restoring a row fires no trigger, and checks no foreign key.
set session_replication_role = replica;

-- versions has a row for each table. Its shape changes with its columns and constraints, and its
-- version with its rows. The version is null while a migration has locked the table.
create function pg_temp.versions() returns table (id oid, source text, shape text, version text) language plpgsql as $$
begin
  for id, source, shape in
    select c.oid, n.nspname || '.' || c.relname,
      concat_ws(' ', c.oid, c.xmin, (select count(*) from pg_constraint where conrelid = c.oid))
    from pg_class c join pg_namespace n on n.oid = c.relnamespace
    where c.relkind = 'r' and c.relpersistence <> 't' and c.oid >= 16384 order by c.oid
  loop
    begin
      execute format('lock table only %s in access share mode nowait', id::regclass);
      execute format('select concat(count(*), '' '', sum(xmin::text::bigint)) from only %s', id::regclass) into version;
    exception when lock_not_available or undefined_table or syntax_error then -- the last two, if it was just dropped
      version := null;
    end;
    return next;
  end loop;
end $$;

-- columns describes those of a table. A partition's column has the sequence of its root's.
create function pg_temp.columns(id oid)
returns table (name text, is_key bool, is_generated bool, is_date bool, sequence text, refers_to_serial bool) language sql as $$
  select a.attname::text,
    exists (select from pg_constraint k where k.conrelid = id and k.contype = 'p' and a.attnum = any (k.conkey)),
    a.attgenerated <> '',
    a.atttypid = 'timestamptz'::regtype,
    coalesce(pg_get_serial_sequence(coalesce(pg_partition_root(id), id::regclass)::text, a.attname), ''),
    exists (
      select from pg_constraint k, unnest(k.conkey, k.confkey) pair (own, other), pg_attribute target
      where k.conrelid = id and k.contype = 'f' and pair.own = a.attnum and target.attrelid = k.confrelid
        and target.attnum = pair.other and pg_get_serial_sequence(k.confrelid::regclass::text, target.attname) is not null)
  from pg_attribute a where a.attrelid = id and a.attnum > 0 and not a.attisdropped
$$;
