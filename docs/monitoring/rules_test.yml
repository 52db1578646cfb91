# promtool test rules docs/monitoring/rules_test.yml
#
# Each case lists the alerts that fire at a given time. In a series such as 0+5x60, the value increases by 5 every minute.

rule_files: [rules.yml]
evaluation_interval: 1m

tests:
  - name: a healthy cluster with hourly backups
    interval: 1m
    input_series:
      - { series: 'up{job="consul",instance="s1",dc="dc1"}', values: 1x1600 }
      - { series: 'process_start_time_seconds{job="consul",instance="s1",dc="dc1"}', values: 1000x1600 }
      - { series: 'consul_server_isLeader{job="consul",instance="s1",dc="dc1"}', values: 1x1600 }
      - { series: 'consul_server_isLeader{job="consul",instance="s2",dc="dc1"}', values: 0x1600 }
      - { series: 'consul_autopilot_healthy{job="consul",instance="s1",dc="dc1"}', values: 1x1600 }
      - { series: 'consul_autopilot_failure_tolerance{job="consul",instance="s1",dc="dc1"}', values: 1x1600 }
      - { series: 'consul_members_servers{job="consul",instance="s1",dc="dc1",datacenter="dc1"}', values: 3x1600 }
      - { series: 'consul_members_failed{job="consul",instance="s1",dc="dc1",datacenter="dc1",role="server"}', values: 0x1600 }
      - { series: 'consul_raft_state_leader{job="consul",instance="s1",dc="dc1"}', values: 1x1600 }
      - { series: 'consul_raft_last_index{job="consul",instance="s1",dc="dc1"}', values: 1000+60000x1600 }
      - { series: 'consul_raft_applied_index{job="consul",instance="s1",dc="dc1"}', values: 1000+60000x1600 }
      - { series: 'consul_raft_applied_index{job="consul",instance="s2",dc="dc1"}', values: 900+60000x1600 }
      - { series: 'consul_raft_commitTime_sum{job="consul",instance="s1",dc="dc1"}', values: 0+500x1600 }
      - { series: 'consul_raft_commitTime_count{job="consul",instance="s1",dc="dc1"}', values: 0+100x1600 }
      - { series: 'consul_raft_leader_dispatchLog_sum{job="consul",instance="s1",dc="dc1"}', values: 0+300x1600 }
      - { series: 'consul_raft_leader_dispatchLog_count{job="consul",instance="s1",dc="dc1"}', values: 0+100x1600 }
      - { series: 'consul_snapshot_saved{job="consul",instance="s1",dc="dc1"}', values: 0x59 1x59 2x59 3x1420 }
      - { series: 'consul_snapshot_agent_newest_archive_timestamp_seconds{job="node",instance="s1",dc="dc1"}', values: 0+60x1600 }
      - { series: 'consul_snapshot_agent_newest_archive_timestamp_seconds{job="node",instance="s2",dc="dc1"}', values: 0x1600 }
      - { series: 'consul_api_http_count{job="consul",instance="s1",dc="dc1",method="PUT",path="v1_kv_"}', values: 0+1000x1600 }
      - { series: 'consul_api_http_failed{job="consul",instance="s1",dc="dc1",method="PUT",path="v1_kv_"}', values: 0+1x1600 }
      - { series: 'consul_limits_refused{job="consul",instance="s1",dc="dc1",limit="raft_entries"}', values: 0+6x1600 }
      - { series: 'consul_actor_restarted{job="consul",instance="s1",dc="dc1",actor="dns"}', values: 1x1600 }
      - { series: 'consul_agent_tls_cert_expiry{job="consul",instance="s1",dc="dc1"}', values: 8000000-60x1600 }
      - { series: 'consul_agent_tls_cert_expiry{job="consul",instance="no-tls",dc="dc1"}', values: 0x1600 }
      - { series: 'consul_host_disk_available{job="consul",instance="s1",dc="dc1",path="/opt/consul"}', values: 50000000000x1600 }
      - { series: 'consul_host_memory_used_percent{job="consul",instance="s1",dc="dc1"}', values: 60x1600 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: [] }
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 24h, exp_samples: [] }

  - name: a service is down while the leader changes, and is then deregistered
    interval: 1m
    input_series:
      - { series: 'consul_health_service_instances{job="consul",instance="s1",dc="dc1",service="down",status="critical"}', values: 2 2 stale }
      - { series: 'consul_health_service_instances{job="consul",instance="s2",dc="dc1",service="down",status="critical"}', values: _ _ 2x3 stale }
      - { series: 'consul_health_service_instances{job="consul",instance="s2",dc="dc1",service="down",status="passing"}', values: _ _ 0x3 stale }
      - { series: 'consul_health_service_instances{job="consul",instance="s2",dc="dc1",service="degraded",status="critical"}', values: 1x9 }
      - { series: 'consul_health_service_instances{job="consul",instance="s2",dc="dc1",service="degraded",status="passing"}', values: 1x9 }
      - { series: 'consul_health_service_instances{job="consul",instance="s2",dc="dc1",service="slow",status="critical"}', values: 1x9 }
      - { series: 'consul_health_service_instances{job="consul",instance="s2",dc="dc1",service="slow",status="warning"}', values: 1x9 }
      - { series: 'consul_health_service_instances{job="consul",instance="s2",dc="dc1",service="planned",status="critical"}', values: 0x9 }
      - { series: 'consul_health_service_instances{job="consul",instance="s2",dc="dc1",service="planned",status="maintenance"}', values: 1x9 }
    promql_expr_test:
      - expr: 'count by (alertname, service) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="ConsulServiceDown",service="down"}', value: 1 }]
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 7m, exp_samples: [] }

  - name: a required service is restarted, then vanishes while the leader changes, and returns
    interval: 1m
    input_series:
      - { series: 'consul_status_problems{job="consul",instance="s1",dc="dc1",cause="too-few-instances",severity="critical"}', values: 0 1 0 0 1 stale }
      - { series: 'consul_status_problems{job="consul",instance="s2",dc="dc1",cause="too-few-instances",severity="critical"}', values: _x5 1x6 0x3 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: [] }
      - expr: 'count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[1h]))'
        eval_time: 14m
        exp_samples: [{ labels: '{alertname="ConsulTooFewInstances"}', value: 1 }]
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 14m, exp_samples: [] }

  - name: a peering fails, and recovers
    interval: 1m
    input_series:
      - { series: 'consul_status_problems{job="consul",instance="s1",dc="dc1",cause="peering-failing",severity="critical"}', values: 0 1x8 0x5 }
    promql_expr_test:
      - expr: 'count by (alertname, cause) (ALERTS{alertstate="firing"})'
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="ConsulProblem",cause="peering-failing"}', value: 1 }]
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 12m, exp_samples: [] }

  - name: certificates of 90 days, 7 days and 5 hours are renewed in time, or not at all
    interval: 1m
    input_series:
      - { series: 'consul_agent_tls_cert_expiry{job="consul",instance="90d",dc="dc1"}', values: 2700000-3600x600 540000x100 }
      - { series: 'consul_agent_tls_cert_expiry{job="consul",instance="7d",dc="dc1"}', values: 604800-3600x100 604800-3600x100 604800x600 }
      - { series: 'consul_agent_tls_cert_expiry{job="consul",instance="7d-stuck",dc="dc1"}', values: 604800-3600x120 172800x600 }
      - { series: 'consul_agent_tls_cert_expiry{job="consul",instance="5h",dc="dc1"}', values: 18000-60x180 18000-60x180 18000x400 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 100m, exp_samples: [] }
      - expr: count by (instance) (max_over_time(ALERTS{alertstate="firing"}[12h]))
        eval_time: 11h
        exp_samples: [{ labels: '{instance="90d"}', value: 1 }, { labels: '{instance="7d-stuck"}', value: 1 }]

  - name: two agents have a problem while the leader changes
    interval: 1m
    input_series:
      - { series: 'consul_status_problems{job="consul",instance="s1",dc="dc1",cause="clock-skew",severity="warning"}', values: 2 2 2 NaN NaN NaN NaN }
      - { series: 'consul_status_problems{job="consul",instance="s2",dc="dc1",cause="clock-skew",severity="warning"}', values: _ _ _ 2x5 0x5 }
    promql_expr_test:
      - expr: 'count by (alertname, cause) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples: [{ labels: '{alertname="ConsulProblem",cause="clock-skew"}', value: 1 }]
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: [] }

  - name: one of three servers is killed, and comes back after 20 minutes
    interval: 1m
    input_series:
      - { series: 'up{job="consul",instance="s1",dc="dc1"}', values: 1x60 }
      - { series: 'up{job="consul",instance="s3",dc="dc1"}', values: 1x9 0x19 1x30 }
      - { series: 'consul_server_isLeader{job="consul",instance="s1",dc="dc1"}', values: 1x60 }
      - { series: 'consul_autopilot_healthy{job="consul",instance="s1",dc="dc1"}', values: 1x9 0x19 1x30 }
      - { series: 'consul_autopilot_failure_tolerance{job="consul",instance="s1",dc="dc1"}', values: 1x9 0x19 1x30 }
      - { series: 'consul_members_servers{job="consul",instance="s1",dc="dc1",datacenter="dc1"}', values: 3x9 2x19 3x30 }
      - { series: 'consul_members_failed{job="consul",instance="s1",dc="dc1",datacenter="dc1",role="server"}', values: 0x9 1x19 0x30 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: [] } # too early to alert: the server may be restarting
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="ConsulAgentDown",severity="warning"}', value: 1 }
          - { labels: '{alertname="ConsulNoServerMayFail",severity="critical"}', value: 1 }
          - { labels: '{alertname="ConsulServerGone",severity="warning"}', value: 1 }
          - { labels: '{alertname="ConsulUnhealthy",severity="warning"}', value: 1 }
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 35m, exp_samples: [] }

  - name: two of three servers are down, and the third was the leader
    interval: 1m
    input_series:
      - { series: 'consul_server_isLeader{job="consul",instance="s1",dc="dc1"}', values: 1x4 0x10 }
      - { series: 'consul_autopilot_healthy{job="consul",instance="s1",dc="dc1"}', values: 1x4 NaN NaN NaN NaN NaN NaN NaN }
      - { series: 'consul_autopilot_failure_tolerance{job="consul",instance="s1",dc="dc1"}', values: 1x4 NaN NaN NaN NaN NaN NaN NaN }
    promql_expr_test:
      - expr: count by (alertname, dc) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="ConsulNoLeader",dc="dc1"}', value: 1 }]

  - name: all servers are down
    interval: 1m
    input_series:
      - { series: 'consul_server_isLeader{job="consul",instance="s1",dc="dc1"}', values: 1x4 stale }
      - { series: 'consul_server_isLeader{job="consul",instance="s2",dc="dc1"}', values: 0x4 stale }
      - { series: 'up{job="consul",instance="s1",dc="dc1"}', values: 1x4 0x10 }
      - { series: 'up{job="consul",instance="s2",dc="dc1"}', values: 1x4 0x10 }
      - { series: 'up{job="consul",instance="web",dc="dc1"}', values: 1x15 }
    promql_expr_test:
      - expr: count by (alertname, dc) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="ConsulAgentDown",dc="dc1"}', value: 2 }
          - { labels: '{alertname="ConsulNoLeader",dc="dc1"}', value: 1 }

  - name: a single server does not trigger the failure tolerance alert
    interval: 1m
    input_series:
      - { series: 'consul_autopilot_failure_tolerance{job="consul",instance="s1",dc="dc1"}', values: 0x20 }
      - { series: 'consul_members_servers{job="consul",instance="s1",dc="dc1",datacenter="dc1"}', values: 1x20 }
    promql_expr_test: [{ expr: 'ALERTS{alertstate="firing"}', eval_time: 15m, exp_samples: [] }]

  - name: the leader changes every six minutes
    interval: 1m
    input_series:
      - { series: 'consul_raft_state_leader{job="consul",instance="s1",dc="dc1"}', values: 0x5 1x11 2x11 3x11 4x11 5x11 }
      - { series: 'consul_raft_state_leader{job="consul",instance="s2",dc="dc1"}', values: 0x11 1x11 2x11 3x11 4x11 5x5 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1h
        exp_samples: [{ labels: '{alertname="ConsulLeaderChanges"}', value: 1 }]

  - name: a slow disk makes commits slow, and a follower lags
    interval: 1m
    input_series:
      - { series: 'consul_raft_commitTime_sum{job="consul",instance="s1",dc="dc1"}', values: 0+20000x20 }
      - { series: 'consul_raft_commitTime_count{job="consul",instance="s1",dc="dc1"}', values: 0+100x20 }
      - { series: 'consul_raft_leader_dispatchLog_sum{job="consul",instance="s1",dc="dc1"}', values: 0+15000x20 }
      - { series: 'consul_raft_leader_dispatchLog_count{job="consul",instance="s1",dc="dc1"}', values: 0+100x20 }
      - { series: 'consul_raft_rpc_appendEntries_storeLogs_sum{job="consul",instance="s2",dc="dc1"}', values: 0+6000x20 }
      - { series: 'consul_raft_rpc_appendEntries_storeLogs_count{job="consul",instance="s2",dc="dc1"}', values: 0+100x20 }
      - { series: 'consul_raft_last_index{job="consul",instance="s1",dc="dc1"}', values: 50000x20 }
      - { series: 'consul_raft_applied_index{job="consul",instance="s1",dc="dc1"}', values: 50000x20 }
      - { series: 'consul_raft_applied_index{job="consul",instance="s2",dc="dc1"}', values: 30000x20 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="ConsulCommitSlow"}', value: 1 }
          - { labels: '{alertname="ConsulDiskSlow",instance="s1"}', value: 1 }
          - { labels: '{alertname="ConsulDiskSlow",instance="s2"}', value: 1 }
          - { labels: '{alertname="ConsulFollowerBehind",instance="s2"}', value: 1 }

  - name: the snapshot agent has stopped, the certificate is expiring, and disk and memory are running out
    interval: 1m
    input_series:
      - { series: 'consul_snapshot_saved{job="consul",instance="s1",dc="dc1"}', values: 0x9 1x1600 }
      - { series: 'consul_agent_tls_cert_expiry{job="consul",instance="s1",dc="dc1"}', values: 2600000 850000x1600 }
      - { series: 'consul_agent_tls_cert_expiry{job="consul",instance="secure",dc="dc1"}', values: 1130400-60x1600 }
      - { series: 'consul_agent_tls_cert_expiry{job="consul",instance="renewed",dc="dc1"}', values: 259140-60x1600 }
      - { series: 'consul_agent_tls_cert_expiry{job="consul",instance="not-renewed",dc="dc1"}', values: 100000-60x1600 }
      - { series: 'consul_host_disk_available{job="consul",instance="s1",dc="dc1",path="/opt/consul"}', values: 1000000000x1600 }
      - { series: 'consul_host_memory_used_percent{job="consul",instance="s1",dc="dc1"}', values: 95x1600 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 26h
        exp_samples:
          - { labels: '{alertname="ConsulBackupMissing"}', value: 1 }
          - { labels: '{alertname="ConsulCertificateEnds"}', value: 2 }
          - { labels: '{alertname="ConsulDiskFull"}', value: 1 }
          - { labels: '{alertname="ConsulMemoryFull"}', value: 1 }

  - name: a secondary datacenter has long been cut off from the primary, and two roots are expiring
    interval: 1m
    input_series:
      - { series: 'consul_server_isLeader{job="consul",instance="s1",dc="dc2"}', values: 1x30 }
      - { series: 'consul_mesh_authority_status{job="consul",instance="s1",dc="dc2"}', values: 0x30 }
      - { series: 'consul_mesh_active_signing_ca_expiry{job="consul",instance="s1",dc="dc2"}', values: 500000x30 }
      - { series: 'consul_mesh_active_root_ca_expiry{job="consul",instance="s1",dc="dc2"}', values: 2000000x30 }
      - { series: 'consul_agent_tls_ca_expiry{job="consul",instance="c1",dc="dc2"}', values: 2000000x30 }
      - { series: 'consul_mesh_leaf_expiry{job="consul",instance="c1",dc="dc2"}', values: 20000x30 }
      - { series: 'consul_mesh_leaf_expiry{job="consul",instance="renewed",dc="dc2"}', values: 30000x30 }
      - { series: 'consul_mesh_leaf_expiry{job="consul",instance="without-proxies",dc="dc2"}', values: NaN NaN NaN }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing",alertname=~".*(Mesh|Authority).*"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="ConsulAuthorityEnds"}', value: 2 }
          - { labels: '{alertname="ConsulMeshAuthorityBehind"}', value: 1 }
          - { labels: '{alertname="ConsulMeshCertificateEnds"}', value: 2 }

  - name: the backup storage rejects every snapshot
    interval: 1m
    input_series:
      - { series: 'consul_snapshot_saved{job="consul",instance="s1",dc="dc1"}', values: 0+1x1600 }
      - { series: 'consul_snapshot_agent_newest_archive_timestamp_seconds{job="node",instance="s1",dc="dc1"}', values: 600x1600 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 24h, exp_samples: [] }
      - expr: count by (alertname, dc) (ALERTS{alertstate="firing"})
        eval_time: 26h
        exp_samples:
          - { labels: '{alertname="ConsulBackupMissing",dc="dc1"}', value: 1 }

  - name: requests fail or are rejected, and actors and agents restart
    interval: 1m
    input_series:
      - { series: 'consul_api_http_count{job="consul",instance="s1",dc="dc1",method="PUT",path="v1_kv_"}', values: 0+1000x20 }
      - { series: 'consul_api_http_failed{job="consul",instance="s1",dc="dc1",method="PUT",path="v1_kv_"}', values: 0+100x20 }
      - { series: 'consul_limits_refused{job="consul",instance="s1",dc="dc1",limit="raft_entries"}', values: 0+600x20 }
      - { series: 'consul_rpc_rate_limit_exceeded{job="consul",instance="s1",dc="dc1",limit_type="global/write",op="KVS.Apply",mode="enforcing"}', values: 0+600x20 }
      - { series: 'consul_rpc_rate_limit_exceeded{job="consul",instance="s1",dc="dc1",limit_type="global/read",op="KVS.Get",mode="permissive"}', values: 0+600x20 }
      - { series: 'consul_actor_restarted{job="consul",instance="s1",dc="dc1",actor="dns"}', values: 0x4 1x4 2x4 3x10 }
      - { series: 'process_start_time_seconds{job="consul",instance="s1",dc="dc1"}', values: 1000x4 1300x4 1600x4 1900x10 }
    promql_expr_test:
      - expr: count by (alertname, limit) (ALERTS{alertstate="firing"})
        eval_time: 18m
        exp_samples:
          - { labels: '{alertname="ConsulActorRestarts"}', value: 1 }
          - { labels: '{alertname="ConsulAgentRestarts"}', value: 1 }
          - { labels: '{alertname="ConsulRequestsFail"}', value: 1 }
          - { labels: '{alertname="ConsulRequestsRefused",limit="global/write"}', value: 1 }
          - { labels: '{alertname="ConsulRequestsRefused",limit="raft_entries"}', value: 1 }

  - name: the replicas of two client agents differ once
    interval: 1m
    input_series:
      - { series: 'consul_client_replica_mismatch{job="consul",instance="c1",dc="dc1"}', values: 0x9 1x50 }
      - { series: 'consul_client_replica_mismatch{job="consul",instance="c2",dc="dc1"}', values: 0x9 1x50 }
      - { series: 'consul_client_replica_mismatch{job="consul",instance="c3",dc="dc2"}', values: 0x60 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 9m, exp_samples: [] }
      - expr: count by (alertname, dc) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - { labels: '{alertname="ConsulReplicaMismatch",dc="dc1"}', value: 1 }
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 45m, exp_samples: [] }

  - name: a proxy restarts, and another stays down
    interval: 1m
    input_series:
      - { series: 'up{job="consul-proxies",instance="n1/web-proxy",dc="dc1",service="web"}', values: 1x4 0 1x20 }
      - { series: 'up{job="consul-proxies",instance="n2/api-proxy",dc="dc1",service="api"}', values: 1x9 0x10 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 6m, exp_samples: [] }
      - expr: count by (alertname, service) (ALERTS{alertstate="firing"})
        eval_time: 13m
        exp_samples:
          - { labels: '{alertname="ConsulProxyDown",service="api"}', value: 1 }

  - name: web calls a failing, a slow, a healthy and a quiet service
    interval: 1m
    input_series:
      - { series: 'envoy_http_downstream_rq_xx{job="consul-proxies",dc="dc1",consul_source_service="web",consul_upstream_service="failing",envoy_http_conn_manager_prefix="upstream",envoy_response_code_class="2"}', values: 0+900x30 }
      - { series: 'envoy_http_downstream_rq_xx{job="consul-proxies",dc="dc1",consul_source_service="web",consul_upstream_service="failing",envoy_http_conn_manager_prefix="upstream",envoy_response_code_class="5"}', values: 0+100x30 }
      - { series: 'envoy_http_downstream_rq_xx{job="consul-proxies",dc="dc1",consul_source_service="web",consul_upstream_service="healthy",envoy_http_conn_manager_prefix="upstream",envoy_response_code_class="4"}', values: 0+990x30 }
      - { series: 'envoy_http_downstream_rq_xx{job="consul-proxies",dc="dc1",consul_source_service="web",consul_upstream_service="healthy",envoy_http_conn_manager_prefix="upstream",envoy_response_code_class="5"}', values: 0+10x30 }
      - { series: 'envoy_http_downstream_rq_xx{job="consul-proxies",dc="dc1",consul_source_service="web",consul_upstream_service="quiet",envoy_http_conn_manager_prefix="upstream",envoy_response_code_class="5"}', values: 0+1x30 }
      - { series: 'envoy_http_downstream_rq_time_bucket{job="consul-proxies",dc="dc1",consul_source_service="web",consul_upstream_service="slow",envoy_http_conn_manager_prefix="upstream",le="5000"}', values: 0+80x30 }
      - { series: 'envoy_http_downstream_rq_time_bucket{job="consul-proxies",dc="dc1",consul_source_service="web",consul_upstream_service="slow",envoy_http_conn_manager_prefix="upstream",le="10000"}', values: 0+100x30 }
      - { series: 'envoy_http_downstream_rq_time_bucket{job="consul-proxies",dc="dc1",consul_source_service="web",consul_upstream_service="slow",envoy_http_conn_manager_prefix="upstream",le="+Inf"}', values: 0+100x30 }
      - { series: 'envoy_http_downstream_rq_time_bucket{job="consul-proxies",dc="dc1",consul_source_service="web",consul_upstream_service="healthy",envoy_http_conn_manager_prefix="upstream",le="5000"}', values: 0+99x30 }
      - { series: 'envoy_http_downstream_rq_time_bucket{job="consul-proxies",dc="dc1",consul_source_service="web",consul_upstream_service="healthy",envoy_http_conn_manager_prefix="upstream",le="10000"}', values: 0+100x30 }
      - { series: 'envoy_http_downstream_rq_time_bucket{job="consul-proxies",dc="dc1",consul_source_service="web",consul_upstream_service="healthy",envoy_http_conn_manager_prefix="upstream",le="+Inf"}', values: 0+100x30 }
    promql_expr_test:
      - expr: count by (alertname, consul_upstream_service) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - { labels: '{alertname="ConsulMeshErrors",consul_upstream_service="failing"}', value: 1 }
          - { labels: '{alertname="ConsulMeshSlow",consul_upstream_service="slow"}', value: 1 }

  - name: a peer, a gateway and a hung service fail, and streams do not
    interval: 1m
    input_series:
      - { series: 'envoy_http_downstream_rq_xx{job="consul-proxies",dc="dc1",consul_source_service="envoy",envoy_http_conn_manager_prefix="upstream_peered",consul_upstream_service="db",consul_upstream_peer="two",envoy_response_code_class="5"}', values: 0+60x30 }
      - { series: 'envoy_http_downstream_rq_xx{job="consul-proxies",dc="dc1",consul_source_service="built-in",envoy_http_conn_manager_prefix="upstream",consul_upstream_service="db",consul_upstream_peer="two",envoy_response_code_class="5"}', values: 0+60x30 }
      - { series: 'envoy_http_downstream_rq_xx{job="consul-proxies",dc="dc1",consul_source_service="built-in",envoy_http_conn_manager_prefix="upstream",consul_upstream_service="db",envoy_response_code_class="2"}', values: 0+9000x30 }
      - { series: 'envoy_http_downstream_rq_xx{job="consul-proxies",dc="dc1",consul_source_service="gateway",envoy_http_conn_manager_prefix="ingress_upstream_8080",envoy_response_code_class="5"}', values: 0+60x30 }
      - { series: 'envoy_http_downstream_rq_time_bucket{job="consul-proxies",dc="dc1",consul_source_service="envoy",envoy_http_conn_manager_prefix="upstream_peered",consul_upstream_service="db",consul_upstream_peer="two",le="5000"}', values: 0x30 }
      - { series: 'envoy_http_downstream_rq_time_bucket{job="consul-proxies",dc="dc1",consul_source_service="envoy",envoy_http_conn_manager_prefix="upstream_peered",consul_upstream_service="db",consul_upstream_peer="two",le="10000"}', values: 0+60x30 }
      - { series: 'envoy_http_downstream_rq_time_bucket{job="consul-proxies",dc="dc1",consul_source_service="envoy",envoy_http_conn_manager_prefix="upstream_peered",consul_upstream_service="db",consul_upstream_peer="two",le="+Inf"}', values: 0+60x30 }
      - { series: 'envoy_http_downstream_rq_time_bucket{job="consul-proxies",dc="dc1",consul_source_service="gateway",envoy_http_conn_manager_prefix="ingress_upstream_8080",le="5000"}', values: 0x30 }
      - { series: 'envoy_http_downstream_rq_time_bucket{job="consul-proxies",dc="dc1",consul_source_service="gateway",envoy_http_conn_manager_prefix="ingress_upstream_8080",le="10000"}', values: 0+60x30 }
      - { series: 'envoy_http_downstream_rq_time_bucket{job="consul-proxies",dc="dc1",consul_source_service="gateway",envoy_http_conn_manager_prefix="ingress_upstream_8080",le="+Inf"}', values: 0+60x30 }
      - { series: 'envoy_http_downstream_rq_total{job="consul-proxies",dc="dc1",consul_source_service="hung",envoy_http_conn_manager_prefix="upstream",consul_upstream_service="db"}', values: 0+60x30 }
      - { series: 'envoy_http_downstream_rq_xx{job="consul-proxies",dc="dc1",consul_source_service="hung",envoy_http_conn_manager_prefix="upstream",consul_upstream_service="db",envoy_response_code_class="2"}', values: 0x30 }
      - { series: 'envoy_http_downstream_rq_active{job="consul-proxies",dc="dc1",consul_source_service="hung",envoy_http_conn_manager_prefix="upstream",consul_upstream_service="db"}', values: 2x30 }
      - { series: 'envoy_http_downstream_rq_total{job="consul-proxies",dc="dc1",consul_source_service="opens-streams",envoy_http_conn_manager_prefix="upstream",consul_upstream_service="db"}', values: 0+60x30 }
      - { series: 'envoy_http_downstream_rq_xx{job="consul-proxies",dc="dc1",consul_source_service="opens-streams",envoy_http_conn_manager_prefix="upstream",consul_upstream_service="db",envoy_response_code_class="2"}', values: 0x30 }
      - { series: 'envoy_http_downstream_rq_active{job="consul-proxies",dc="dc1",consul_source_service="opens-streams",envoy_http_conn_manager_prefix="upstream",consul_upstream_service="db"}', values: 0+60x30 }
      - { series: 'envoy_http_downstream_rq_total{job="consul-proxies",dc="dc1",consul_source_service="closes-streams",envoy_http_conn_manager_prefix="upstream",consul_upstream_service="db"}', values: 0+60x30 }
      - { series: 'envoy_http_downstream_rq_xx{job="consul-proxies",dc="dc1",consul_source_service="closes-streams",envoy_http_conn_manager_prefix="upstream",consul_upstream_service="db",envoy_response_code_class="2"}', values: 0+60x30 }
      - { series: 'envoy_http_downstream_rq_active{job="consul-proxies",dc="dc1",consul_source_service="closes-streams",envoy_http_conn_manager_prefix="upstream",consul_upstream_service="db"}', values: 9000-100x30 }
    promql_expr_test:
      - expr: count by (alertname, consul_source_service) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - { labels: '{alertname="ConsulMeshErrors",consul_source_service="envoy"}', value: 1 }
          - { labels: '{alertname="ConsulMeshErrors",consul_source_service="built-in"}', value: 1 }
          - { labels: '{alertname="ConsulMeshErrors",consul_source_service="gateway"}', value: 1 }
          - { labels: '{alertname="ConsulMeshErrors",consul_source_service="hung"}', value: 1 }
          - { labels: '{alertname="ConsulMeshSlow",consul_source_service="envoy"}', value: 1 }
          - { labels: '{alertname="ConsulMeshSlow",consul_source_service="gateway"}', value: 1 }

  - name: intentions keep denying requests and connections, and deny one test
    interval: 1m
    input_series:
      - { series: 'envoy_http_rbac_denied{job="consul-proxies",dc="dc1",consul_source_service="api"}', values: 0+60x20 }
      - { series: 'envoy_rbac_denied{job="consul-proxies",dc="dc1",consul_source_service="api"}', values: 0x20 }
      - { series: 'envoy_rbac_denied{job="consul-proxies",dc="dc1",consul_source_service="db"}', values: 0+60x20 }
      - { series: 'envoy_rbac_denied{job="consul-proxies",dc="dc1",consul_source_service="cache"}', values: 0x5 3x15 }
    promql_expr_test:
      - expr: count by (alertname, consul_source_service) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - { labels: '{alertname="ConsulMeshDenials",consul_source_service="api"}', value: 1 }
          - { labels: '{alertname="ConsulMeshDenials",consul_source_service="db"}', value: 1 }
