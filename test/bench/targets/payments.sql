-- A payment between two wallets of shop.sql. It updates them in the order of their keys, so that payments cannot deadlock.
create function pay(sender text, recipient text, amount integer) returns void as $$
declare
    change integer := case when sender < recipient then -amount else amount end;
begin
    update wallet set balance = balance + change where customer_id = least(sender, recipient) and balance + change >= 0;
    if not found then raise 'no wallet, or too little in it'; end if;
    update wallet set balance = balance - change where customer_id = greatest(sender, recipient) and balance - change >= 0;
    if not found then raise 'no wallet, or too little in it'; end if;
end
$$ language plpgsql;
