# Three nodes, two API servers and their backups on one machine, with payments in test mode:
#   make package
#   docker build -f deploy/docker/Dockerfile -t rowlock target/package
#   docker compose -f deploy/docker/compose.yaml up
# The shop is at http://127.0.0.1:8080/ and http://127.0.0.1:8081/.
#
# Nodes answer only to those who have a certificate. All certificates, and the CA's key, are in the volume `certs` here;
# on several machines give each its own files only (docs/operate/install.md). To look at the cluster:
#   docker compose -f deploy/docker/compose.yaml exec node1 rowctl --endpoints node1:6800 status
#
# Encrypted backups go to the volume `backups`. Keep a copy of it, and of their secret key, on another machine:
#   docker compose -f deploy/docker/compose.yaml cp node1:/var/lib/rowlock/certs/backup.key .
name: rowlock

x-program: &program
  image: rowlock
  restart: unless-stopped
  stop_grace_period: 60s
  ulimits:
    nofile: 524288
  # For rowctl.
  environment:
    ROWLOCK_TLS_CA: /var/lib/rowlock/certs/ca.crt
    ROWLOCK_TLS_CERT: /var/lib/rowlock/certs/operator-compose.crt
    ROWLOCK_TLS_KEY: /var/lib/rowlock/certs/operator-compose.key

services:
  # Makes the keys that all API servers share, and the certificates, once.
  keys:
    <<: *program
    restart: "no"
    command: >-
      sh -c 'umask 077; for key in token ticket webhook; do
      test -s /var/lib/rowlock/$$key.key || openssl rand -hex 32 > /var/lib/rowlock/$$key.key; done;
      set -e; cert="rowctl cert --dir /var/lib/rowlock/certs";
      $$cert create-ca --cluster 5eed0000000000000000000000000001;
      test -s /var/lib/rowlock/certs/backup.key || rowctl backup keygen /var/lib/rowlock/certs/backup.key;
      for node in 1 2 3; do $$cert issue node $$node --days 3650; done;
      $$cert issue api shop --days 3650; $$cert issue operator compose --days 3650'
    volumes: ["shop:/var/lib/rowlock", "certs:/var/lib/rowlock/certs"]

  node1:
    <<: *program
    command: >-
      rowlock-node --data /var/lib/rowlock/node --cluster 5eed0000000000000000000000000001 --node 1
      --listen 0.0.0.0:6800 --metrics-listen 0.0.0.0:6900
      --peers 1=node1:6800,2=node2:6800,3=node3:6800 --bootstrap
      --tls-ca /var/lib/rowlock/certs/ca.crt --tls-cert /var/lib/rowlock/certs/node-1.crt
      --tls-key /var/lib/rowlock/certs/node-1.key
    volumes: ["node1:/var/lib/rowlock", "certs:/var/lib/rowlock/certs"]
    networks: [cluster]
    depends_on:
      keys: {condition: service_completed_successfully}

  node2:
    <<: *program
    command: >-
      rowlock-node --data /var/lib/rowlock/node --cluster 5eed0000000000000000000000000001 --node 2
      --listen 0.0.0.0:6800 --metrics-listen 0.0.0.0:6900
      --peers 1=node1:6800,2=node2:6800,3=node3:6800 --bootstrap
      --tls-ca /var/lib/rowlock/certs/ca.crt --tls-cert /var/lib/rowlock/certs/node-2.crt
      --tls-key /var/lib/rowlock/certs/node-2.key
    volumes: ["node2:/var/lib/rowlock", "certs:/var/lib/rowlock/certs"]
    networks: [cluster]
    depends_on:
      keys: {condition: service_completed_successfully}

  node3:
    <<: *program
    command: >-
      rowlock-node --data /var/lib/rowlock/node --cluster 5eed0000000000000000000000000001 --node 3
      --listen 0.0.0.0:6800 --metrics-listen 0.0.0.0:6900
      --peers 1=node1:6800,2=node2:6800,3=node3:6800 --bootstrap
      --tls-ca /var/lib/rowlock/certs/ca.crt --tls-cert /var/lib/rowlock/certs/node-3.crt
      --tls-key /var/lib/rowlock/certs/node-3.key
    volumes: ["node3:/var/lib/rowlock", "certs:/var/lib/rowlock/certs"]
    networks: [cluster]
    depends_on:
      keys: {condition: service_completed_successfully}

  api1:
    <<: *program
    command: >-
      rowlock-api --listen 0.0.0.0:8080 --cluster-endpoints node1:6800,node2:6800,node3:6800
      --data /var/lib/rowlock/api1 --mail-dir /var/lib/rowlock/mail --pictures /var/lib/rowlock/pictures
      --token-key /var/lib/rowlock/token.key --ticket-key /var/lib/rowlock/ticket.key
      --webhook-key /var/lib/rowlock/webhook.key --backup-recipient /var/lib/rowlock/certs/backup.key.pub
      --payment sandbox --sandbox-ledger /var/lib/rowlock/sandbox-ledger.jsonl
      --tls-ca /var/lib/rowlock/certs/ca.crt --tls-cert /var/lib/rowlock/certs/api-shop.crt
      --tls-key /var/lib/rowlock/certs/api-shop.key
    volumes: ["shop:/var/lib/rowlock", "certs:/var/lib/rowlock/certs"]
    networks: [cluster, default]
    ports: ["127.0.0.1:8080:8080"]
    depends_on:
      keys: {condition: service_completed_successfully}

  api2:
    <<: *program
    command: >-
      rowlock-api --listen 0.0.0.0:8080 --cluster-endpoints node1:6800,node2:6800,node3:6800
      --data /var/lib/rowlock/api2 --mail-dir /var/lib/rowlock/mail --pictures /var/lib/rowlock/pictures
      --token-key /var/lib/rowlock/token.key --ticket-key /var/lib/rowlock/ticket.key
      --webhook-key /var/lib/rowlock/webhook.key --backup-recipient /var/lib/rowlock/certs/backup.key.pub
      --payment sandbox --sandbox-ledger /var/lib/rowlock/sandbox-ledger.jsonl
      --tls-ca /var/lib/rowlock/certs/ca.crt --tls-cert /var/lib/rowlock/certs/api-shop.crt
      --tls-key /var/lib/rowlock/certs/api-shop.key
    volumes: ["shop:/var/lib/rowlock", "certs:/var/lib/rowlock/certs"]
    networks: [cluster, default]
    ports: ["127.0.0.1:8081:8080"]
    depends_on:
      keys: {condition: service_completed_successfully}

  backup:
    <<: *program
    command: >-
      rowctl backup run /var/backups/rowlock --recipient /var/lib/rowlock/certs/backup.key.pub
      --endpoints node1:6800,node2:6800,node3:6800
    volumes: ["shop:/var/lib/rowlock", "certs:/var/lib/rowlock/certs", "backups:/var/backups/rowlock"]
    networks: [cluster]
    depends_on:
      keys: {condition: service_completed_successfully}

volumes:
  backups:
  certs:
  shop:
  node1:
  node2:
  node3:

networks:
  # Without a way in from outside.
  cluster:
    internal: true
