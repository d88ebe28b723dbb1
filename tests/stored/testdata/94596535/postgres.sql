SELECT pg_catalog.set_config('search_path', '', false);
CREATE TABLE public.consumed_events (
    event_id text NOT NULL,
    topic text NOT NULL,
    consumed_at timestamp with time zone DEFAULT now() NOT NULL
);
INSERT INTO public.consumed_events VALUES ('1', 'orders#billing', '2027-01-09 21:21:56.886878+00');
INSERT INTO public.consumed_events VALUES ('2', 'orders#billing', '2027-01-09 21:21:56.887677+00');
ALTER TABLE ONLY public.consumed_events
    ADD CONSTRAINT consumed_events_pkey PRIMARY KEY (event_id, topic);
CREATE INDEX consumed_events_consumed_at_idx ON public.consumed_events USING btree (consumed_at);
