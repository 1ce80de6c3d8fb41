{{/*
Refuses an upgrade that would switch TLS or the Sentinels' password on or off: pods are replaced one by one, and old and
new ones could not talk to each other. The running Sentinels' variables show both settings.
*/}}
{{- define "blinkchamber.refuseSwitch" -}}
{{- with lookup "apps/v1" "StatefulSet" "database" "redis-sentinel" -}}
{{- $variables := list -}}
{{- range (first .spec.template.spec.containers).env }}{{ $variables = append $variables .name }}{{ end -}}
{{- $tls := has "TRUSTED_CA" $variables -}}
{{- $auth := has "SENTINEL_AUTH" $variables -}}
{{- if or (ne $tls ($.Values.tls.everywhere | default false)) (ne $auth ($.Values.redis.sentinel.auth | default false)) -}}
{{- fail (printf "the platform runs with tls.everywhere=%t,redis.sentinel.auth=%t, which an upgrade cannot change: use scripts/deploy-umbrella.sh upgrade, or give Helm these values (values-cheap.yaml has the defaults up to 0.7.0)" $tls $auth) -}}
{{- end -}}
{{- end -}}
{{- end -}}
