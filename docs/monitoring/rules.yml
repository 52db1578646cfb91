# Alerts for agents that Prometheus scrapes as the job "consul", and for mesh proxies in the job "consul-proxies".
# See docs/guides/monitoring.md for setup and runbooks.
#
# Critical alerts mean an outage is in progress or imminent. Warnings can wait until working hours.

groups:
  - name: consul-cluster
    rules:
      - alert: ConsulNoLeader
        # The second part covers a datacenter in which all servers are down and no metrics are reported.
        expr: >-
          max by (job, dc) (consul_server_isLeader{job="consul"}) == 0
          or (0 * group by (job, dc) (last_over_time(consul_server_isLeader{job="consul"}[1d]))
          and on (job, dc) up{job="consul"} unless on (job, dc) consul_server_isLeader{job="consul"})
        for: 1m # an election takes seconds, and this gauge is updated every nine seconds
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.dc }}: no Raft leader"
          description: "Writes and consistent reads are failing. Start the missing servers, which are named in the log. If they are permanently lost, run `consul operator raft recover`."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/recovery.md

      - alert: ConsulNoServerMayFail
        # Single-server clusters are excluded because they can never tolerate a failure.
        expr: max by (job, dc) (consul_autopilot_failure_tolerance{job="consul"}) == 0 and max by (job, dc) (consul_members_servers{job="consul"}) > 1
        for: 5m # longer than a server restart during an upgrade
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.dc }}: one more server failure will stop all writes"
          description: "Find the missing server with `consul operator autopilot state`, then restart or replace it."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/operations.md#replace-a-server

      - alert: ConsulProblem
        expr: max by (job, dc, cause) (consul_status_problems{job="consul",cause!="too-few-instances"} > 0)
        for: 5m # longer than a restart during an upgrade
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.dc }}: {{ $labels.cause }} ({{ $value }})"
          description: "`consul status` names the affected agents and the remedy."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/status.md

      - alert: ConsulTooFewInstances
        expr: max by (job, dc) (consul_status_problems{job="consul",cause="too-few-instances"}) > 0
        for: 2m # longer than the restart of a single instance
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.dc }}: services below their min-instances ({{ $value }})"
          description: "`consul status` names the services, and `consul health` shows their failing checks."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/monitoring.md#required-services

      - alert: ConsulServiceDown
        # Requires telemetry.enable_service_health_metrics. Instances with a warning still receive traffic, and maintenance alone is not an outage.
        expr: >-
          max by (job, dc, service) (consul_health_service_instances{job="consul",status="critical"}) > 0
          unless max by (job, dc, service) (consul_health_service_instances{job="consul",status=~"passing|warning"}) > 0
        for: 2m # longer than the restart of a single instance
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.dc }}: {{ $labels.service }} is down"
          description: "No instance can receive traffic. Run `consul health` to see the failing checks."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/services.md#check-a-services-health

      - alert: ConsulServerGone
        expr: max by (job, dc) (consul_members_failed{job="consul",role="server"}) > 0
        for: 1m # longer than a normal restart
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.dc }}: {{ $value }} failed server(s)"
          description: "Find them with `consul members`, then restart or replace them. Remove a permanently lost server with `consul force-leave -prune NAME`."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/operations.md#replace-a-server

      - alert: ConsulUnhealthy
        expr: min by (job, dc) (consul_autopilot_healthy{job="consul"}) == 0
        for: 5m # longer than a server restart during an upgrade
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.dc }}: a server is unhealthy"
          description: "A server is unreachable, slow or lagging. `consul operator autopilot state` shows which one and why."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/operations.md#check-cluster-health

      - alert: ConsulLeaderChanges
        # A rolling upgrade of five servers can change the leader up to five times.
        expr: sum by (job, dc) (increase(consul_raft_state_leader{job="consul"}[1h])) > 5
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.dc }}: {{ $value | humanize }} leader changes in the last hour"
          description: "Each change stalls writes. Check the servers for CPU starvation, slow disks and packet loss, or raise performance.raft_multiplier."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/monitoring.md#alerts

      - alert: ConsulFollowerBehind
        # The leader keeps 10240 log entries after a snapshot. A follower that lags further must install a full snapshot.
        expr: max by (job, dc) (consul_raft_last_index{job="consul"}) - on (job, dc) group_right () consul_raft_applied_index{job="consul"} > 10240
        for: 5m # allows time to install a snapshot, which takes about a minute per GB
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is {{ $value | humanize }} log entries behind the leader"
          description: "Its stale reads return old data, and it cannot stand in for a failed server. Check its CPU, disk and network."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/monitoring.md#alerts

      - alert: ConsulCommitSlow
        # In milliseconds. With SSDs in a single datacenter, a commit takes less than 10 ms.
        expr: sum by (job, dc) (rate(consul_raft_commitTime_sum{job="consul"}[5m])) / sum by (job, dc) (rate(consul_raft_commitTime_count{job="consul"}[5m])) > 100
        for: 5m # ignores short spikes from snapshots and disk backups
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.dc }}: Raft commits take {{ $value | humanize }} ms"
          description: "If ConsulDiskSlow is also firing, check that server's disk. Otherwise check the servers' CPU usage and the network between them."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/monitoring.md#alerts

      - alert: ConsulBackupMissing
        # The first line needs a snapshot agent with -metrics-file. The second also counts downloads that were not
        # confirmed as stored.
        expr: >
          time() - max by (dc) (consul_snapshot_agent_newest_archive_timestamp_seconds) > 86400
          or sum by (dc) (increase(consul_snapshot_saved{job="consul"}[1d])) == 0
        for: 1h # gives a new cluster time for its first backup, which is hourly by default
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.dc }}: no backup in the last 24 hours"
          description: "Make sure `consul snapshot agent` is running, and check its log."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/backup.md#monitor-backups

  - name: consul-agent
    rules:
      - alert: ConsulAgentDown
        expr: up{job="consul"} == 0
        for: 2m # longer than an agent restart
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped"
          description: "Start the agent with `systemctl start consul`. If it is running, check the scrape error on Prometheus's Targets page. The token needs agent:read."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/monitoring.md#enable-metrics

      - alert: ConsulAgentRestarts
        expr: changes(process_start_time_seconds{job="consul"}[1h]) > 2 # allows for one upgrade and one configuration change
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} restarted {{ $value }} times in the last hour"
          description: "Run `journalctl -u consul` and check the last lines before each restart."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/troubleshooting.md#the-agent-does-not-start

      - alert: ConsulActorRestarts
        expr: sum by (job, dc, instance, actor) (increase(consul_actor_restarted{job="consul"}[1h])) > 2 # a single restart is normal recovery; more indicate a recurring failure
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.actor }} keeps restarting"
          description: "Check `consul actors` and the log for the cause, and report a bug with the stack trace."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/monitoring.md#alerts

      - alert: ConsulReplicaMismatch
        # One alert per datacenter, because every client agent may count a mismatch after the servers are rebuilt or recovered.
        expr: count by (job, dc) (increase(consul_client_replica_mismatch{job="consul"}[30m]) > 0)
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.dc }}: catalog replica mismatch on {{ $value }} client agent(s)"
          description: "These agents query the servers until they have reloaded their replica. Search their logs for agent.replica to find the cause."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/monitoring.md#replica-mismatches

      - alert: ConsulRequestsFail
        expr: >-
          sum by (job, dc, instance) (rate(consul_api_http_failed{job="consul"}[5m]))
          / sum by (job, dc, instance) (rate(consul_api_http_count{job="consul"}[5m])) > 0.05
        for: 5m # outlasts a leader change; the 5% threshold ignores errors from individual clients
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: {{ $value | humanizePercentage }} of HTTP API requests are failing"
          description: "Each failure is logged. View the errors with `consul monitor -log-level=err`."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/troubleshooting.md

      - alert: ConsulRequestsRefused
        # The threshold is one per second, because clients that are rejected occasionally succeed on retry.
        expr: >-
          sum by (job, dc, instance, limit) (rate(consul_limits_refused{job="consul"}[5m])) > 1
          or sum by (job, dc, instance, limit) (label_replace(rate(consul_rpc_rate_limit_exceeded{job="consul",mode="enforcing"}[5m]), "limit", "$1", "limit_type", "(.*)")) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is rejecting {{ $value | humanize }} requests per second: {{ $labels.limit }}"
          description: "The log names the client and the setting. Fix the client or raise the limit."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/reference/limits.md

      - alert: ConsulCertificateEnds
        # The agent logs warnings from 30 days before expiry. HashiCorp Consul reports 0 when TLS is disabled.
        # The highest value in 20 days stands for the lifetime, so a long-lived certificate alerts ten days before it expires.
        # A secure cluster renews with at least 40% of agent_ca.cert_ttl left.
        # Auto-encrypt certificates last three days and are renewed at least seven hours before they expire.
        expr: >-
          (consul_agent_tls_cert_expiry{job="consul"} < max_over_time(consul_agent_tls_cert_expiry{job="consul"}[20d:10m]) / 3 < 10 * 86400
          unless (consul_agent_tls_cert_expiry{job="consul"} >= 6 * 3600
          and max_over_time(consul_agent_tls_cert_expiry{job="consul"}[20d:10m]) <= 3 * 86400)) != 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: TLS certificate expires in {{ $value | humanizeDuration }}"
          description: "Other agents will reject this agent once it expires. If it should renew itself, run `consul status`. Otherwise, issue a new certificate with `consul tls cert create`, then run `systemctl reload consul`."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/own-certificates.md#rotate-credentials

      - alert: ConsulAuthorityEnds
        # A new CA must reach every agent and proxy first, so this alert fires earlier than the certificate alert.
        expr: >-
          (consul_mesh_active_root_ca_expiry{job="consul"} < 30 * 86400 or consul_agent_tls_ca_expiry{job="consul"} < 30 * 86400) != 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: a root CA certificate expires in {{ $value | humanizeDuration }}"
          description: "All certificates it issued will become invalid. Check the mesh root with `consul connect ca status`, and the agent CA in ca_file or with `consul credentials list`."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/mesh/ca.md#rotate-the-root

      - alert: ConsulMeshAuthorityBehind
        # Rotations and renewals need the primary datacenter. With the Vault provider, issuing certificates needs Vault.
        expr: consul_mesh_authority_status{job="consul"} == 0 and consul_server_isLeader{job="consul"} == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.dc }}: the mesh CA cannot sync with the primary datacenter or Vault"
          description: "The log on {{ $labels.instance }} shows the cause and how long the CA can keep signing certificates."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/datacenters.md#troubleshooting

      - alert: ConsulMeshCertificateEnds
        # By default, intermediates are renewed six months before they expire, and leaf certificates at least seven hours before.
        expr: >-
          (consul_mesh_active_signing_ca_expiry{job="consul"} < 7 * 86400 or consul_mesh_leaf_expiry{job="consul"} < 6 * 3600) != 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: a mesh certificate was not renewed and expires in {{ $value | humanizeDuration }}"
          description: "Services will be unable to connect to each other once it expires. Check this agent's log for the cause."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/datacenters.md#troubleshooting

      - alert: ConsulDiskSlow
        # In milliseconds, including fsync. An SSD takes about 1 ms and a spinning disk about 10 ms.
        expr: >-
          rate(consul_raft_leader_dispatchLog_sum{job="consul"}[5m]) / rate(consul_raft_leader_dispatchLog_count{job="consul"}[5m]) > 50
          or rate(consul_raft_rpc_appendEntries_storeLogs_sum{job="consul"}[5m]) / rate(consul_raft_rpc_appendEntries_storeLogs_count{job="consul"}[5m]) > 50
        for: 5m # ignores short spikes from snapshots and disk backups
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: disk writes take {{ $value | humanize }} ms"
          description: "Check what else is writing to the disk, or move data_dir to a faster, dedicated disk."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/monitoring.md#alerts

  # The built-in proxy and Envoy use the same metric names.
  - name: consul-proxies
    rules:
      - alert: ConsulProxyDown
        expr: up{job="consul-proxies"} == 0
        for: 2m # longer than a proxy restart
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the proxy of {{ $labels.service }} cannot be scraped"
          description: "This instance cannot call or be called through the mesh while its proxy is down. Start the proxy, or check envoy_prometheus_bind_addr."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/monitoring.md#mesh-proxies

      - alert: ConsulMeshErrors
        # These are the responses that callers get, after retries. The first half counts 5xx statuses. The second half adds the requests
        # that ended without a response, which have no counter. "> 0.1" ignores a few errors on a quiet connection.
        expr: >-
          sum by (dc, consul_source_service, consul_upstream_service, consul_upstream_peer, envoy_http_conn_manager_prefix)
          (rate(envoy_http_downstream_rq_xx{job="consul-proxies",envoy_http_conn_manager_prefix=~"upstream|upstream_peered|ingress_upstream.*",envoy_response_code_class="5"}[5m]))
          / (sum by (dc, consul_source_service, consul_upstream_service, consul_upstream_peer, envoy_http_conn_manager_prefix)
          (rate(envoy_http_downstream_rq_xx{job="consul-proxies",envoy_http_conn_manager_prefix=~"upstream|upstream_peered|ingress_upstream.*"}[5m])) > 0.1) > 0.05
          or
          1 - (sum by (dc, consul_source_service, consul_upstream_service, consul_upstream_peer, envoy_http_conn_manager_prefix)
          (increase(envoy_http_downstream_rq_xx{job="consul-proxies",envoy_http_conn_manager_prefix=~"upstream|upstream_peered|ingress_upstream.*",envoy_response_code_class!="5"}[5m]))
          + clamp_min(sum by (dc, consul_source_service, consul_upstream_service, consul_upstream_peer, envoy_http_conn_manager_prefix)
          (delta(envoy_http_downstream_rq_active{job="consul-proxies",envoy_http_conn_manager_prefix=~"upstream|upstream_peered|ingress_upstream.*"}[5m])), 0))
          / sum by (dc, consul_source_service, consul_upstream_service, consul_upstream_peer, envoy_http_conn_manager_prefix)
          (increase(envoy_http_downstream_rq_total{job="consul-proxies",envoy_http_conn_manager_prefix=~"upstream|upstream_peered|ingress_upstream.*"}[5m])) > 0.05
          and sum by (dc, consul_source_service, consul_upstream_service, consul_upstream_peer, envoy_http_conn_manager_prefix)
          (rate(envoy_http_downstream_rq_total{job="consul-proxies",envoy_http_conn_manager_prefix=~"upstream|upstream_peered|ingress_upstream.*"}[5m])) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.consul_source_service }} → {{ or $labels.consul_upstream_service $labels.envoy_http_conn_manager_prefix }}{{ with $labels.consul_upstream_peer }} in peer {{ . }}{{ end }}: {{ $value | humanizePercentage }} of requests are failing"
          description: "Check the health and the log of {{ or $labels.consul_upstream_service `the service behind this listener` }}, and its Traffic page in the web interface."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/monitoring.md#mesh-proxies

      - alert: ConsulMeshSlow
        # In milliseconds. Exclude services with long polls or streams, whose requests are meant to last.
        expr: >-
          histogram_quantile(0.95, sum by (le, dc, consul_source_service, consul_upstream_service, consul_upstream_peer, envoy_http_conn_manager_prefix)
          (rate(envoy_http_downstream_rq_time_bucket{job="consul-proxies",envoy_http_conn_manager_prefix=~"upstream|upstream_peered|ingress_upstream.*"}[5m]))) > 5000
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.consul_source_service }} → {{ or $labels.consul_upstream_service $labels.envoy_http_conn_manager_prefix }}{{ with $labels.consul_upstream_peer }} in peer {{ . }}{{ end }}: 5% of requests take over {{ $value | humanize }} ms"
          description: "Requests time out after 15 seconds by default. Check the load on {{ or $labels.consul_upstream_service `the service behind this listener` }}, and the latency of its own upstreams."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/monitoring.md#mesh-proxies

      - alert: ConsulMeshDenials
        # One every ten seconds is a caller that keeps trying, rather than a single test.
        expr: >-
          sum by (dc, consul_source_service) (rate(envoy_http_rbac_denied{job="consul-proxies"}[5m])) > 0.1
          or sum by (dc, consul_source_service) (rate(envoy_rbac_denied{job="consul-proxies"}[5m])) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Intentions deny {{ $value | humanize }} calls per second to {{ $labels.consul_source_service }}"
          description: "`consul connect top` names the caller. Add an intention for it, or stop it."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/monitoring.md#mesh-proxies

  # This group requires telemetry.enable_host_metrics.
  - name: consul-host
    rules:
      - alert: ConsulDiskFull
        # The Raft log uses 64 MiB segments, and writes stop when the next segment does not fit. 1 GiB holds 16 segments.
        expr: consul_host_disk_available{job="consul"} < 2 ^ 30
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: only {{ $value | humanize1024 }}B free on the data disk"
          description: "A server stops writing when 64 MiB remain. Free up space on {{ $labels.path }} or enlarge the disk."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/troubleshooting.md#the-disk-is-full

      - alert: ConsulMemoryFull
        expr: consul_host_memory_used_percent{job="consul"} > 90 # without swap, the kernel kills the largest process when memory runs out
        for: 15m # ignores the temporary increase during a snapshot
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: memory usage is {{ $value | humanize }}%"
          description: "If consul_runtime_sys_bytes has grown along with the number of keys and services, the host needs more memory. Otherwise another process is using it."
          runbook_url: https://github.com/actor-consul/consul/blob/main/docs/guides/monitoring.md#alerts
