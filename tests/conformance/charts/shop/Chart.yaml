# A small release of our own. Each sub-chart has the file names, labels and keys by which a public chart is known.
apiVersion: v2
name: shop
version: 1.0.0
dependencies:
  - {name: vault, version: 1.0.0, condition: vault.enabled}
  - {name: cache, version: 1.0.0, condition: sessions.enabled, alias: sessions}
  - {name: redis-ha, version: 1.0.0, condition: redis-ha.enabled}
  - {name: pg, version: 1.0.0, condition: pg.enabled}
  - {name: cnpg, version: 1.0.0, condition: cnpg.enabled}
  - {name: zitadel, version: 1.0.0, condition: zitadel.enabled}
