web:
  replicas: 2
  mode: fast
  password: ""
  note: ""
  resources: {}
  ingress: {enabled: false, host: shop.example}
vault: {enabled: false}
sessions: {enabled: false}
redis-ha: {enabled: false}
pg: {enabled: false}
cnpg: {enabled: false}
zitadel: {enabled: false}
