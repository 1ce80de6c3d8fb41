#!/bin/bash
# Stores the administrator's token in the Secret iam-admin-pat, as the set-up Job of ZITADEL's chart does.
set -euo pipefail
account=/var/run/secrets/kubernetes.io/serviceaccount

python -c 'import os, zitadel_standin.settings as s; print(s.from_environment(os.environ).admin_token, end="")' |
  jq --raw-input '{
    apiVersion: "v1", kind: "Secret", data: {pat: @base64},
    metadata: {name: "iam-admin-pat", labels: {"app.kubernetes.io/managed-by": "Zitadel"}}
  }' |
  curl --silent --show-error --fail --output /dev/null --cacert $account/ca.crt --request PATCH --data-binary @- \
    --header @<(echo "Authorization: Bearer $(<$account/token)") --header 'Content-Type: application/apply-patch+yaml' \
    "https://$KUBERNETES_SERVICE_HOST/api/v1/namespaces/$(<$account/namespace)/secrets/iam-admin-pat?fieldManager=zitadel"
