title: A row appears that no client wrote
command: |
  chaosblink exec postgresql-0 psql -d chaos -c "SET ROLE chaos;
    CREATE TABLE IF NOT EXISTS chaos_ops (run text NOT NULL, id text NOT NULL);
    CREATE FUNCTION invent() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN
      INSERT INTO chaos_ops SELECT NEW.run, ''invented'' EXCEPT SELECT * FROM chaos_ops; RETURN NULL; END';
    CREATE TRIGGER invent AFTER INSERT ON chaos_ops FOR EACH ROW EXECUTE FUNCTION invent()"
experiment: redis-replica-kill
breaks: bystanders-lose-nothing
finds: [{what: wrong_items, ids: invented}]
rounds: 2
ci: fault
