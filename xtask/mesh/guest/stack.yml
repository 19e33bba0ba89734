# The stack that the guest deploys. `deploy` in steps.sh sets the variables.
version: "3.8"

x-task: &task
  image: "${IMAGE}"
  hostname: "{{.Node.Hostname}}.{{.Task.Slot}}"
  command: [/bin/probe, serve]

services:
  web:
    <<: *task
    hostname: "${WEB_HOSTNAME}"
    environment: {VERSION: "${VERSION}", DELAY: "${DELAY}"}
    healthcheck:
      # The image has no shell, which `docker service update --health-cmd` would need. NONE in the first place turns the check off.
      test: ["${HEALTH_CHECK}", /bin/probe, tcp, 127.0.0.1, "80", "1"]
      # Each check starts runc, which is expensive under emulation.
      interval: 10s
      timeout: 20s
      start_period: 60s
    networks: [back]
    ports: ["8080:80", "8080:80/udp"]
    deploy: {replicas: 2, update_config: {order: start-first}}
  solo:
    <<: *task
    networks: [vault]
    ports: ["8081:80", "8081:80/udp"]
    deploy: {placement: {constraints: [node.hostname == e2]}}
  # Requests to virtual IPs come from this task's namespaces. `from_task` in checks.sh finds its process by the last argument.
  client:
    <<: *task
    command: [/bin/probe, serve, client]
    networks: [back, vault]
    deploy: {placement: {constraints: [node.hostname == e1]}}

networks:
  back: {}
  vault: {driver_opts: {encrypted: ""}}
