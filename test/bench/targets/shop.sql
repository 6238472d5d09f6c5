-- The wallets and orders of examples/shop, with the same indexes, and its checkout as a stored function.
create table wallet (
    customer_id text collate "C" primary key,
    balance bigint not null
) with (fillfactor = 50);

create table "order" (
    customer_id text collate "C",
    number integer,
    lines jsonb not null,
    total integer not null,
    placed_at bigint not null,
    primary key (customer_id, number)
);
create index on "order" (placed_at);

-- Returns the number of the new order, or null if the wallet is missing or has too little.
create function checkout(customer text, items jsonb, amount integer, at_ms bigint) returns integer as $$
declare
    placed integer;
begin
    update wallet set balance = balance - amount where customer_id = customer and balance >= amount;
    if not found then return null; end if;
    insert into "order"
        select customer, coalesce(max(number), 0) + 1, items, amount, at_ms from "order" where customer_id = customer
        returning number into placed;
    return placed;
end
$$ language plpgsql;
