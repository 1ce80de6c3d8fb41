{{/*
The pod of any component: user, placement, files, secrets and limits.

Takes (dict "root" $ "component" NAME "name" WORKLOAD "account" SERVICE-ACCOUNT "image" NAME "env" MAP) and
optionally: "place" its working directory, "files" the component whose files it gets (or none), "envFrom" YAML of more variables, "command" list, "args" list, "secrets" list of file names, "tls" Secret name, "ca" true (only the CA's certificate),
"data" emptyDir|volume|claim (in "volumes")|none, "beside" the component whose node it needs, "run" a directory that must be writable, "token" true (API token), "annotations" map,
"ports" map name: number, "probes" YAML, "replicas" number, "apart" true (not beside the pod of the same ordinal),
"resources" map, "asRoot" true (with the capabilities to start others), "sysctls" YAML, "grace" s, "stopDelay" s, "volumes" YAML, "moves" true (may start on any node), "restart" policy,
"everyNode" true.
*/}}
{{- define "blinkchamber.pod" -}}
{{- $values := .root.Values -}}
{{- $everywhere := $values.tls.everywhere -}}
{{- $speaks := has .component (list "identity" "postgresql" "pgpool" "redis" "sentinel") -}}
{{- $tls := .tls | default (ternary (printf "%s-tls" .component) "" (and $everywhere $speaks)) -}}
{{/* PATH starts with a redis-cli that uses TLS. Certificates have no pod addresses, so only their CA is checked. */}}
{{- $trusting := ternary (dict "TRUSTED_CA" "/tls/ca.crt" "PGSSLMODE" "verify-ca" "PGSSLROOTCERT" "/tls/ca.crt"
  "PATH" "/files:/opt/venv/bin:/usr/lib/postgresql/15/bin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin") dict $everywhere -}}
{{- $asksSentinels := has .component (list "sentinel" "redis" "edge" "prometheus") -}}
{{- $auth := ternary (dict "SENTINEL_AUTH" "true") dict (and $asksSentinels ($values.redis.sentinel.auth | default false)) -}}
metadata:
  labels:
    {{- include "blinkchamber.selector" . | nindent 4 }}
    app.kubernetes.io/name: {{ .name }}
  annotations:
    # Replaces pods when a file changes, because servers read their files only at start.
    checksum/files: {{ include "blinkchamber.files" . | sha256sum }}
    checksum/ca: {{ $values.tls.caChecksum | default (sha256sum $values.tls.caBundle) | quote }}
    {{- with .annotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  serviceAccountName: {{ .account }}
  automountServiceAccountToken: {{ .token | default false }}
  enableServiceLinks: false
  terminationGracePeriodSeconds: {{ .grace | default 30 }}
  restartPolicy: {{ .restart | default "Always" }}
  {{- with $values.imagePullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ . }}
    {{- end }}
  {{- end }}
  securityContext:
    runAsNonRoot: {{ not .asRoot }}
    runAsUser: {{ ternary 0 10001 (.asRoot | default false) }}
    runAsGroup: 10001
    fsGroup: 10001
    # Not at each start: it adds group permissions, and PostgreSQL refuses a data directory that its group can write to.
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
    {{- with .sysctls }}
    sysctls:
      {{- . | nindent 6 }}
    {{- end }}
  dnsConfig:
    # All names are full names; a dead name server must not cost the default 5 s.
    options:
      - {name: ndots, value: "2"}
      - {name: timeout, value: "1"}
      - {name: attempts, value: "3"}
  {{- include (ternary "blinkchamber.placement" "blinkchamber.onEveryNode" (empty .everyNode)) . | nindent 2 }}
  containers:
    - name: {{ .component }}
      image: {{ include "blinkchamber.image" . }}
      imagePullPolicy: {{ $values.imagePullPolicy }}
      {{- if or .command (not .args) }}
      command: {{ .command | default (list "/files/start.sh") | toJson }}
      {{- end }}
      {{- with .place }}
      workingDir: {{ . }}
      {{- end }}
      {{- with .args }}
      args: {{ toJson . }}
      {{- end }}
      env:
        - {name: INSTANCE, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: ADDRESS, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        {{- range $name, $value := merge (deepCopy (.env | default dict)) (dict "DATA" "/data" "FILES" "/files" "SECRETS" "/secrets" "TLS" "/tls" "HOME" "/data" "LANG" "C.UTF-8") $trusting $auth }}
        - {name: {{ $name }}, value: {{ $value | quote }}}
        {{- end }}
        {{- with .envFrom }}
        {{- . | nindent 8 }}
        {{- end }}
      {{- with .ports }}
      ports:
        {{- range $name, $number := . }}
        - {name: {{ $name }}, containerPort: {{ $number }}}
        {{- end }}
      {{- end }}
      {{- with .probes }}
      {{- . | nindent 6 }}
      {{- end }}
      {{- with .stopDelay }}
      # Continue to serve until the Services stop sending requests here.
      lifecycle: {preStop: {sleep: {seconds: {{ . }}}}}
      {{- end }}
      resources:
        {{- toYaml (.resources | default (get $values.resources (.size | default .component)) | required (printf "resources.%s is missing" (.size | default .component))) | nindent 8 }}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]{{ if .asRoot }}, add: [CHOWN, DAC_OVERRIDE, FOWNER, KILL, SETGID, SETUID]{{ end }}}
      volumeMounts:
        - {name: tmp, mountPath: /tmp}
        {{- if ne (.files | default "") "none" }}
        - {name: files, mountPath: /files, readOnly: true}
        {{- end }}
        {{- if ne (.data | default "emptyDir") "none" }}
        - {name: data, mountPath: /data}
        {{- end }}
        {{- if .secrets }}
        - {name: secrets, mountPath: /secrets, readOnly: true}
        {{- end }}
        {{- if or $tls .ca $everywhere }}
        - {name: tls, mountPath: /tls, readOnly: true}
        {{- end }}
        {{- with .run }}
        - {name: run, mountPath: {{ . }}}
        {{- end }}
  volumes:
    - {name: tmp, emptyDir: {}}
    {{- if ne (.files | default "") "none" }}
    - name: files
      configMap: {name: {{ .files | default .component }}-files, defaultMode: 0555}
    {{- end }}
    {{- if eq (.data | default "emptyDir") "emptyDir" }}
    - {name: data, emptyDir: {}}
    {{- end }}
    {{- with .secrets }}
    - name: secrets
      secret:
        secretName: blinkchamber-secrets
        defaultMode: 0440
        items:
          {{- range . }}
          - {key: {{ . }}, path: {{ . }}}
          {{- end }}
    {{- end }}
    {{- if $tls }}
    # The trusted CAs are separate from the certificate, because they differ while a CA is replaced.
    - name: tls
      projected:
        defaultMode: 0440
        sources:
          - secret: {name: {{ $tls }}, items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]}
          - configMap: {name: blinkchamber-ca}
    {{- else if or .ca $everywhere }}
    - name: tls
      configMap: {name: blinkchamber-ca}
    {{- end }}
    {{- if .run }}
    - {name: run, emptyDir: {}}
    {{- end }}
    {{- with .volumes }}
    {{- . | nindent 4 }}
    {{- end }}
{{- end -}}

{{/*
Placement of the edges, also on the suite's node. If there is exactly one for each node, an evicted edge waits for its
node: elsewhere it would stay for good.
*/}}
{{- define "blinkchamber.onEveryNode" -}}
{{- $pods := dict "matchLabels" (include "blinkchamber.selector" . | fromYaml) | toJson -}}
{{- if eq (include "blinkchamber.edgeNodes" .root) .replicas -}}
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - {topologyKey: kubernetes.io/hostname, labelSelector: {{ $pods }}}
{{- else -}}
topologySpreadConstraints:
  - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, nodeTaintsPolicy: Honor, labelSelector: {{ $pods }}}
{{- end }}
tolerations:
  - {key: chaosblink.io/suite, operator: Exists}
  {{- if .root.Values.scheduling.tolerateControlPlane }}
  - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
  {{- end }}
{{- end -}}

{{/* Placement: avoid the suite's node; one pod per node for up to three pods, evenly spread for more. */}}
{{- define "blinkchamber.placement" -}}
{{- $scheduling := .root.Values.scheduling -}}
affinity:
  nodeAffinity:
    {{- if $scheduling.avoidSuiteNode }}
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
        - matchExpressions:
            - {key: chaosblink.io/suite, operator: NotIn, values: ["true"]}
    {{- end }}
    {{- $prefersWorkers := or .moves (has .component (list "edge" "pgpool")) }}
    {{- if or $prefersWorkers (not $scheduling.avoidSuiteNode) }}
    preferredDuringSchedulingIgnoredDuringExecution:
      {{- if not $scheduling.avoidSuiteNode }}
      - weight: 100
        preference:
          matchExpressions:
            - {key: chaosblink.io/suite, operator: NotIn, values: ["true"]}
      {{- end }}
      {{- if $prefersWorkers }}
      # While the control plane is down, a dead pod stays in its Service, so avoid losing one together with that node.
      - weight: 50
        preference:
          matchExpressions:
            - {key: node-role.kubernetes.io/control-plane, operator: DoesNotExist}
      {{- end }}
    {{- end }}
  {{- with .beside }}
  podAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector: {matchLabels: {app.kubernetes.io/component: {{ . }}}}
  {{- end }}
  {{- if .apart }}
  # The servers of a Redis set are the component's pods with the same number. `matchLabelKeys` adds this pod's number to
  # the selector.
  podAntiAffinity:
    {{- if $scheduling.separateNodes }}
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector: {matchLabels: {app.kubernetes.io/component: {{ .component }}}}
        matchLabelKeys: [apps.kubernetes.io/pod-index]
    {{- else }}
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm:
          topologyKey: kubernetes.io/hostname
          labelSelector: {matchLabels: {app.kubernetes.io/component: {{ .component }}}}
          matchLabelKeys: [apps.kubernetes.io/pod-index]
    {{- end }}
  {{- end }}
{{- if .replicas }}
topologySpreadConstraints:
  # Drained or lost nodes do not count, so their pods may start on a used node. For Redis an even spread is optional,
  # because together with the rule above it could leave the last pod without a node.
  - maxSkew: 1
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: {{ if or .apart (gt (int .replicas) 3) }}ScheduleAnyway{{ else }}DoNotSchedule{{ end }}
    nodeAffinityPolicy: Honor
    nodeTaintsPolicy: Honor
    labelSelector:
      matchLabels:
        {{- include "blinkchamber.selector" . | nindent 8 }}
        {{- with .matchLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    {{- if .moves }}
    matchLabelKeys: [pod-template-hash]
    {{- end }}
{{- end }}
{{- if or $scheduling.tolerateControlPlane .moves }}
tolerations:
  {{- if $scheduling.tolerateControlPlane }}
  - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
  {{- end }}
  {{- if .moves }}
  - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: {{ $scheduling.evictAfterSeconds }}}
  - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: {{ $scheduling.evictAfterSeconds }}}
  {{- end }}
{{- end }}
{{- end -}}
