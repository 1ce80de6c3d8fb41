# Values with which the chart renders. It still does not start: see repair.yaml.
mailu: {enabled: false}
videoStorage: {enabled: true}
zitadel: {zitadel: {masterkeySecretName: zitadel-masterkey}}
postgresql-ha:
  postgresql: {podAnnotations: &escaped {vault.hashicorp.com/agent-inject-template-POSTGRES_PASSWORD: "{{`{{ . }}`}}"}}
  pgpool: {podAnnotations: *escaped}
