{{/* The variables and secret files of the servers and of the set-up Job. */}}

{{- define "zitadel.env" -}}
- {name: ADDRESS, value: 0.0.0.0}
- {name: INSTANCE, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
- {name: ZITADEL_EXTERNALDOMAIN, value: {{ .Values.domain }}}
- {name: EXTERNAL_URL, value: "https://{{ .Values.domain }}"}
- {name: BCRYPT_COST, value: {{ .Values.bcryptCost | quote }}}
- {name: MASTERKEY_FILE, value: /secrets/own/masterkey}
- {name: LOGIN_CLIENT_TOKEN_FILE, value: /secrets/own/login-client-token}
- {name: DATABASE_HOST, value: {{ tpl .Values.database.host . }}}
- {name: DATABASE_NAME, valueFrom: {secretKeyRef: {name: {{ tpl .Values.database.secret . }}, key: dbname}}}
- {name: DATABASE_USER, valueFrom: {secretKeyRef: {name: {{ tpl .Values.database.secret . }}, key: username}}}
- {name: DATABASE_PASSWORD_FILE, value: /secrets/database/password}
- {name: REDIS_HOST, value: {{ tpl .Values.redis.host . }}}
- {name: REDIS_PASSWORD_FILE, value: /secrets/redis/password}
{{- end }}

{{- define "zitadel.volumes" -}}
- {name: own, secret: {secretName: {{ include "umbrella.name" . }}-stand-in}}
- {name: database, secret: {secretName: {{ tpl .Values.database.secret . }}}}
- {name: redis, secret: {secretName: {{ tpl .Values.redis.secret . }}}}
{{- end }}

{{- define "zitadel.mounts" -}}
- {name: own, mountPath: /secrets/own}
- {name: database, mountPath: /secrets/database}
- {name: redis, mountPath: /secrets/redis}
{{- end }}
