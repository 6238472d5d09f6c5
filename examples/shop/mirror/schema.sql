-- Each table has the row's primary key as `key`, and its bucket, which a `clear` event refers to.
set client_min_messages = warning;
create table if not exists customer (key jsonb primary key, bucket int, customer_id text, name text);
create table if not exists wallet (key jsonb primary key, bucket int, customer_id text, balance numeric);
create table if not exists "order" (
  key jsonb primary key, bucket int, customer_id text, number bigint, lines jsonb, total numeric, placed_at bigint);
create index if not exists customer_bucket on customer (bucket);
create index if not exists wallet_bucket on wallet (bucket);
create index if not exists order_bucket on "order" (bucket);

-- The last event that was applied in each bucket. It commits with the rows, so a repeated event is recognized.
create table if not exists applied (bucket int primary key, epoch bigint not null, number bigint not null);

create or replace procedure apply_events(events jsonb) language plpgsql as $$
declare
  e record;
  seen applied;
begin
  lock table applied in exclusive mode; -- Several copies of the mirror take turns.
  for e in select * from jsonb_to_recordset(events)
    as (bucket int, epoch bigint, number bigint, space text, operation text, key jsonb, after jsonb)
  loop
    select * into seen from applied where bucket = e.bucket;
    continue when (e.epoch, e.number) <= (seen.epoch, seen.number);
    if e.epoch = seen.epoch and e.number > seen.number + 1 then
      raise 'Bucket % has a gap between the events % and %.', e.bucket, seen.number, e.number;
    end if;
    if e.operation = 'clear' then
      execute format('delete from %I where bucket = $1', e.space) using e.bucket;
    else
      execute format('delete from %I where key = $1', e.space) using e.key;
    end if;
    if e.after is not null then
      execute format('insert into %1$I select * from jsonb_populate_record(null::%1$I, $1)', e.space)
        using e.after || jsonb_build_object('key', e.key, 'bucket', e.bucket);
    end if;
    insert into applied values (e.bucket, e.epoch, e.number)
      on conflict (bucket) do update set epoch = excluded.epoch, number = excluded.number;
  end loop;
end $$;
