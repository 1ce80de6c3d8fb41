title: The database drops some writes of stock clients after it has acknowledged them, and none of the probers
command: |
  chaosblink exec postgresql-0 psql -d chaos -c "SET ROLE chaos;
    CREATE TABLE IF NOT EXISTS chaos_ops (run text NOT NULL, id text NOT NULL);
    CREATE FUNCTION forget() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN
      DELETE FROM chaos_ops WHERE ctid = NEW.ctid; RETURN NULL; END';
    CREATE TRIGGER forget AFTER INSERT ON chaos_ops FOR EACH ROW WHEN (NEW.id LIKE 'stock-0%') EXECUTE FUNCTION forget()"
experiment: postgresql-standby-kill
breaks: nothing-acknowledged-is-lost
because: \(primary\). \d+ lost \(written through the service\)
rounds: 2
ci: fault
