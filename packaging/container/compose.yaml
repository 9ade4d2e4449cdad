# One coordinator and two nodes on one machine. See docs/reference/install.md.
# ADDRESS, in the file .env, is the name at which browsers reach this machine.
name: microtome

x-server: &server
  image: ${IMAGE:-localhost/microtome:latest}
  restart: unless-stopped
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: [no-new-privileges]
  secrets: [admission-key]
  environment:
    MICROTOME_NODE_ADMISSION_KEY_FILE: /run/secrets/admission-key
    MICROTOME_COORDINATORS: 1=http://coordinator:7400

services:
  coordinator:
    <<: *server
    secrets: [cluster, first-password]
    environment:
      MICROTOME_CLUSTER_RELAY: "true"
      # From the file .env, if that has it.
      MICROTOME_CLUSTER_KEEP_DELETED:
      MICROTOME_AUTH_SECRET_FILE: /run/secrets/cluster
      MICROTOME_AUTH_FIRST_PASSWORD_FILE: /run/secrets/first-password
      MICROTOME_COORDINATORS: 1=http://coordinator:7400
      MICROTOME_COORDINATOR_PUBLIC_URL: https://${ADDRESS:?put the name of this machine into the file .env, as ADDRESS=NAME}:7400
    command: coordinator
    ports: ["7400:7400"]
    volumes: [coordinator:/var/lib/microtome]
  node-1:
    <<: *server
    command: node --name node-1 --url http://node-1:7500
    volumes: [node-1:/var/lib/microtome]
  node-2:
    <<: *server
    command: node --name node-2 --url http://node-2:7500
    volumes: [node-2:/var/lib/microtome]

volumes:
  coordinator:
  node-1:
  node-2:

secrets:
  cluster:
    file: secrets/cluster
  first-password:
    file: secrets/first-password
  admission-key:
    file: secrets/admission-key
