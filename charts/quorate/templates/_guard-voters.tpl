{{/* Refuses the lists of voters that candidates refuse: an upgrade would take the correction for other voters. */}}
{{- define "quorate.guardVoters" -}}
{{- $voters := include "quorate.voters" . | fromYamlArray -}}
{{- $count := len $voters -}}
{{- if and (eq $count 1) (not .Values.allowSingleVoter) -}}
{{- fail "quorate: voters has one server, whose every restart loses the memory of the election: name 3, 5, 7 or 9, or set allowSingleVoter=true knowingly" -}}
{{- else if eq (mod $count 2) 0 -}}
{{- fail (printf "quorate: voters has %d servers, an even number, which tolerates no more failures than %d: name 3, 5, 7 or 9" $count (sub $count 1)) -}}
{{- else if gt $count 9 -}}
{{- fail (printf "quorate: voters has %d servers: name 3, 5, 7 or 9" $count) -}}
{{- end -}}
{{- include "quorate.guardServers" $voters -}}
{{- with include "quorate.formerVoters" . | fromYamlArray -}}
{{- include "quorate.guardServers" . -}}
{{- include "quorate.guardFormer" (list $ $voters .) -}}
{{- include "quorate.guardServers" (include "quorate.allVoters" $ | fromYamlArray) -}}
{{- end -}}
{{- end -}}

{{/* Takes the root, the voters and the former voters. */}}
{{- define "quorate.guardFormer" -}}
{{- $former := index . 2 -}}
{{- if or (eq (mod (len $former) 2) 0) (gt (len $former) 9) -}}
{{- fail (printf "quorate: formerVoters has %d servers: name the whole list that candidates have had, dead servers too" (len $former)) -}}
{{- end -}}
{{- $kept := 0 -}}
{{- range $voter := index . 1 -}}
{{- range $former -}}
{{- if and (eq .name $voter.name) (ne .url $voter.url) -}}
{{- fail (printf "quorate: %s is a voter and a former voter, with two URLs. A name in both lists is one server: give the new server a new name" .name) -}}
{{- end -}}
{{- if eq .name $voter.name }}{{ $kept = add1 $kept }}{{ end -}}
{{- end -}}
{{- end -}}
{{- if and (eq (int $kept) (len $former)) (eq (int $kept) (len (index . 1))) -}}
{{- fail "quorate: the former voters are the same as the voters, so there is nothing to change: set the new voters, or remove the former ones" -}}
{{- else if eq (include "quorate.toldStage" (first .)) "finished" -}}
{{- fail "quorate: voterChange.stage=finished is for the upgrade that removes the former voters, and this one has them: clear it" -}}
{{- end -}}
{{- end -}}

{{/* Takes a list of voters. */}}
{{- define "quorate.guardServers" -}}
{{- $names := dict -}}
{{- $addresses := dict -}}
{{- range $voter := . -}}
{{- if regexMatch "^[a-z+]+://[^/@]*@|[?&](sentinel_)?(user(name)?|pass(word)?)=" .url -}}
{{- fail (printf "quorate: the URL of voter %s has a user or a password in it, and values are not a place for secrets: put the password into a Secret and name it in auth.existingSecret, or for Sentinels in sentinelAuth.existingSecret of the voter" .name) -}}
{{- end -}}
{{/* A password with a slash in it may have come this far: the URL is not shown. */}}
{{- if not (include "quorate.isUrl" .url) -}}
{{- fail (printf "quorate: the chart does not take the URL of voter %s: write redis://HOST:PORT, with a port from 1 to 65535, the same with rediss://, valkey:// or valkeys://, unix:///PATH, redis+sentinel://HOST:PORT,HOST:PORT,HOST:PORT/NAME or redis+cluster://HOST:PORT,HOST:PORT,HOST:PORT. Name no host twice, and at most 15. Leave out all options but db and sentinel_tls: certificates go into tls, and timeouts into timing" .name) -}}
{{- end -}}
{{- if and .sentinelAuth (ne (include "quorate.kindOfUrl" .url) "sentinel") -}}
{{- fail (printf "quorate: voter %s has sentinelAuth and no Sentinels: begin its URL with redis+sentinel://, or remove sentinelAuth" .name) -}}
{{- end -}}
{{- if hasKey $names .name -}}
{{- fail (printf "quorate: two voters have the name %s: give each its own, and keep it for good" .name) -}}
{{- end -}}
{{- range $address := include "quorate.addresses" .url | splitList " " -}}
{{- with get $addresses $address -}}
{{- fail (printf "quorate: the voters %s and %s are the same server, %s, which would vote twice: name independent servers" . $voter.name $address) -}}
{{- end -}}
{{- $_ := set $addresses $address $voter.name -}}
{{- end -}}
{{- $_ := set $names .name true -}}
{{- end -}}
{{- end -}}
