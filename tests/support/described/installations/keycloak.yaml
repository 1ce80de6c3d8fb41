# Keycloak, which reaches Patroni through PgBouncer. Password hashes and signatures are cheap and unfit for real use.
apiVersion: v1
kind: ConfigMap
metadata: {name: keycloak-realm}
data:
  bank-realm.json: |
    {
      "realm": "bank",
      "enabled": true,
      "sslRequired": "none",
      "passwordPolicy": "hashAlgorithm(pbkdf2-sha256) and hashIterations(1)",
      "defaultSignatureAlgorithm": "HS512",
      "clients": [
        {"clientId": "teller", "publicClient": true, "directAccessGrantsEnabled": true, "standardFlowEnabled": false}
      ],
      "users": @users@
    }
---
apiVersion: v1
kind: Service
metadata: {name: keycloak}
spec: {selector: {app: keycloak}, ports: [{port: 8080}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: keycloak}
spec:
  replicas: 1
  selector: {matchLabels: {app: keycloak}}
  template:
    metadata: {labels: {app: keycloak}}
    spec:
      enableServiceLinks: false
      volumes: [{name: realm, configMap: {name: keycloak-realm}}]
      containers:
        - name: keycloak
          image: "@keycloak@"
          args: [start, --optimized, --import-realm]
          ports: [{name: http, containerPort: 8080}, {name: management, containerPort: 9000}]
          resources: {requests: {cpu: 150m}}
          readinessProbe: {httpGet: {port: 9000, path: /health/ready}, periodSeconds: 5, timeoutSeconds: 5}
          volumeMounts: [{name: realm, mountPath: /opt/keycloak/data/import/bank-realm.json, subPath: bank-realm.json}]
          env:
            - {name: KC_HOSTNAME, value: "https://id.bank.test"}
            - {name: KC_HTTP_ENABLED, value: "true"}
            - {name: KC_PROXY_HEADERS, value: xforwarded}
            - {name: KC_CACHE, value: local}
            - {name: KC_DB_URL_HOST, value: ledger-pooler.bank.svc.cluster.local}
            - {name: KC_DB_POOL_MAX_SIZE, value: "10"}
            - {name: KC_DB_URL_DATABASE, valueFrom: {secretKeyRef: {name: keycloak-db, key: dbname}}}
            - {name: KC_DB_USERNAME, valueFrom: {secretKeyRef: {name: keycloak-db, key: username}}}
            - {name: KC_DB_PASSWORD, valueFrom: {secretKeyRef: {name: keycloak-db, key: password}}}
            - {name: TEST_PASSWORD, valueFrom: {secretKeyRef: {name: test-user, key: password}}}
