-- Runs before the user's schema. Random UUIDs follow random(), which each session seeds.
alter function pg_catalog.gen_random_uuid() rename to unseeded_random_uuid;
create function pg_catalog.gen_random_uuid() returns uuid language sql volatile as $$
	select overlay(overlay(md5(random()::text) placing '4' from 13) placing '8' from 17)::uuid
$$;
