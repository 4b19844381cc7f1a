#!/bin/sh
# Makes the Secrets kassa-tls and kassa-ca of the files in /certs. It changes nothing where kassa-tls exists already.
set -eu
account=/var/run/secrets/kubernetes.io/serviceaccount
cd /certs

encoded() { base64 <"$1" | tr -d '\n'; }

# create NAME DATA: gives whether the Secret is new. Ends the script on any other answer than that it exists.
create() {
  printf '{"metadata": {"name": "%s"}, "type": "kubernetes.io/tls", "data": {%s}}' "$1" "$2" >request
  status=$(curl --silent --show-error --max-time 30 --cacert "$account/ca.crt" --output answer --write-out '%{http_code}' \
    --header "Authorization: Bearer $(cat "$account/token")" --header 'Content-Type: application/json' --data-binary @request \
    "https://kubernetes.default.svc/api/v1/namespaces/$(cat "$account/namespace")/secrets") || exit 1
  case $status in
    201) echo "the Secret $1 is created" ;;
    409) echo "the Secret $1 exists, and stays as it is"; return 1 ;;
    *) echo "the Secret $1 cannot be created: $(cat answer)" >&2; exit 1 ;;
  esac
}

if create kassa-tls "\"ca.crt\": \"$(encoded ca.crt)\", \"tls.crt\": \"$(encoded tls.crt)\", \"tls.key\": \"$(encoded tls.key)\""; then
  # The file outlasts a restart of this container.
  touch in-use
fi
# A CA that has not signed the pods' certificate is of no use.
if [ -e in-use ]; then
  create kassa-ca "\"tls.crt\": \"$(encoded ca.crt)\", \"tls.key\": \"$(encoded ca.key)\"" || true
fi
