# A whole cluster in containers: `docker compose up`, then the tour of README.md on port 7900. The console is on port 8100.
name: kassa

x-kassa: &kassa
  image: kassa:0.13.0
  # The service `certs` builds it. No registry has it.
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-pod: &pod
  <<: *kassa
  restart: on-failure
  environment:
    KASSA_POD: hostname
    KASSA_PEERS: 0=kassa-0:8200,1=kassa-1:8200,2=kassa-2:8200
    KASSA_HTTP: "[::]:8000"
    KASSA_OPERATOR: "[::]:8100"
    # For trying it out. docs/operating.md#tokens tells how to ask for tokens instead.
    KASSA_API_OPEN: "true"
    # Also for trying it out: empty volumes begin a new shop without `kassa init`.
    KASSA_CLUSTER_JOIN_ONLY: "false"
    KASSA_FABRIC: "[::]:8200"
    KASSA_DATA: /data
    KASSA_TLS_CA: /certs/ca.crt
    KASSA_TLS_CERT: /certs/tls.crt
    KASSA_TLS_KEY: /certs/tls.key
    KASSA_CLUSTER_REPLACE_LOST_AFTER_S: 60
  depends_on:
    certs: {condition: service_completed_successfully}
  healthcheck:
    test: [CMD, /kassa, health]
    interval: 2s
    start_period: 60s

services:
  # Makes the certificates for the links between pods, the first time.
  certs:
    <<: *kassa
    build: .
    command: [certs, ensure, /certs]
    volumes: ["certs:/certs"]

  # The operators' ports ask for no token, so they are published on loopback only.
  kassa-0:
    <<: *pod
    hostname: kassa-0
    volumes: ["data-0:/data", "certs:/certs:ro"]
    ports: ["127.0.0.1:8100:8100"]
  kassa-1:
    <<: *pod
    hostname: kassa-1
    volumes: ["data-1:/data", "certs:/certs:ro"]
    ports: ["127.0.0.1:8101:8100"]
  kassa-2:
    <<: *pod
    hostname: kassa-2
    volumes: ["data-2:/data", "certs:/certs:ro"]
    ports: ["127.0.0.1:8102:8100"]

  nginx:
    image: nginxinc/nginx-unprivileged:1.30-alpine
    command: [nginx, -e, stderr, -c, /config/nginx.conf]
    user: "101:101"
    stop_signal: SIGQUIT
    read_only: true
    cap_drop: [ALL]
    tmpfs: ["/tmp:mode=1777"]
    volumes:
      - ./k8s/base/nginx.conf:/config/nginx.conf:ro
      - ./k8s/base/nginx-ipv6.conf:/config/nginx-ipv6.conf:ro
    ports: ["127.0.0.1:7900:8080"]
    depends_on:
      # nginx looks its pods' addresses up when it starts.
      kassa-0: {condition: service_healthy, restart: true}
      kassa-1: {condition: service_healthy, restart: true}
      kassa-2: {condition: service_healthy, restart: true}

volumes: {certs: , data-0: , data-1: , data-2: }
