create table items as select id, 1000000000::bigint as stock from generate_series(1, 1000) id;
create table users as select id, 1000000000::bigint as credit from generate_series(1, 1000) id;
alter table items add primary key (id), add check (stock >= 0);
alter table users add primary key (id), add check (credit >= 0);
create table receipts (id bigserial primary key, buyer int, items int[], total bigint);

-- One round trip. Items are locked in order of id, so there is no deadlock.
create function checkout(buyer int, one int, other int) returns void language plpgsql as $$
begin
  insert into receipts (buyer, items, total) values (buyer, array[one, other], 2);
  update users set credit = credit - 2 where id = buyer;
  update items set stock = stock - 1 where id = least(one, other);
  update items set stock = stock - 1 where id = greatest(one, other);
end $$;
