# Every key of the agent, but those of Consul Enterprise. TestEveryKeyTogether loads it.
server = true
bootstrap = false
bootstrap_expect = 3
await_restore = false
read_replica = false
datacenter = "dc1"
primary_datacenter = "dc0"
node_name = "web1"
node_id = "0b6c9d3e-54a0-4b9d-8e0f-0f8d8f3c2a11"
node_meta = { rack = "r1" }
disable_host_node_id = true
data_dir = "/var/lib/consul"
locality {
  region = "x"
  zone = "x"
}
bind_addr = "10.1.10.38"
client_addr = "127.0.0.1"
advertise_addr = "10.1.10.38"
advertise_addr_ipv4 = "10.1.10.38"
advertise_addr_ipv6 = "2001:db8::38"
advertise_addr_wan = "192.0.2.38"
advertise_addr_wan_ipv4 = "192.0.2.38"
advertise_addr_wan_ipv6 = "2001:db8::38"
tagged_addresses = { rack = "10.2.0.38" }
translate_wan_addrs = false
serf_lan = "10.1.10.38"
serf_wan = "10.1.10.38"
serf_lan_allowed_cidrs = ["10.0.0.0/8", "fd00::/8"]
serf_wan_allowed_cidrs = ["10.0.0.0/8", "fd00::/8"]
addresses {
  dns = "127.0.0.1"
  http = "127.0.0.1 unix:///run/consul.sock"
  https = "127.0.0.1"
  grpc = "127.0.0.1"
  grpc_tls = "127.0.0.1"
  rpc = "127.0.0.1"
}
ports {
  dns = 8600
  http = 8500
  https = -1
  grpc = -1
  grpc_tls = 8503
  server = 8300
  serf_lan = 8301
  serf_wan = 8302
  rpc = 8400
  proxy_min_port = 20000
  proxy_max_port = 20255
  sidecar_min_port = 21000
  sidecar_max_port = 21255
  expose_min_port = 21500
  expose_max_port = 21755
}
unix_sockets {
  user = "x"
  group = "x"
  mode = "0770"
}
start_join = ["10.1.10.39"]
start_join_wan = ["192.0.2.39"]
retry_join = ["10.1.10.39"]
retry_join_wan = ["192.0.2.39"]
retry_interval = "30s"
retry_interval_wan = "30s"
retry_max = 0
retry_max_wan = 0
rejoin_after_leave = false
reconnect_timeout = "72h"
reconnect_timeout_wan = "72h"
advertise_reconnect_timeout = "0s"
leave_on_terminate = false
skip_leave_on_interrupt = false
server_rejoin_age_max = "168h"
primary_gateways = ["x", "y"]
primary_gateways_interval = "30s"
secure = false
join_token_file = ""
agent_ca {
  cert_file = "x"
  key_file = "y"
  cert_ttl = "24h"
  cert_names = ["x", "10.0.0.1"]
}
encrypt = "mrWXjGGTjXkkfTtZIPrTqg=="
encrypt_file = ""
encrypt_verify_incoming = true
encrypt_verify_outgoing = true
disable_keyring_file = false
gossip_lan {
  gossip_interval = "200ms"
  gossip_nodes = 3
  probe_interval = "1s"
  probe_timeout = "500ms"
  retransmit_mult = 4
  suspicion_mult = 4
}
gossip_wan {
  gossip_interval = "500ms"
  gossip_nodes = 3
  probe_interval = "5s"
  probe_timeout = "3s"
  retransmit_mult = 4
  suspicion_mult = 6
}
protocol = 2
raft_protocol = 3
raft_prevote_disabled = true
disable_kv_key_validation = false
feature_gates { bootstrap = { localized-dns = false } }
performance {
  enable_xds_load_balancing = false
  raft_multiplier = 5
  leave_drain_time = "5s"
  rpc_hold_timeout = "7s"
  grpc_keepalive_interval = "30s"
  grpc_keepalive_timeout = "20s"
}
raft_snapshot_threshold = 16384
raft_snapshot_interval = "30s"
raft_trailing_logs = 10240
raft_logstore {
  backend = "default"
  disable_log_cache = false
  verification {
    enabled = false
    interval = "0s"
  }
  boltdb {
    no_freelist_sync = false
  }
  wal {
    segment_size_mb = 64
  }
}
autopilot {
  cleanup_dead_servers = true
  last_contact_threshold = "200ms"
  max_trailing_logs = 250
  min_quorum = 0
  server_stabilization_time = "10s"
  redundancy_zone_tag = "zone"
  upgrade_version_tag = "release"
  disable_upgrade_migration = false
}
log_level = "info"
log_json = false
log_file = "/var/log/consul.log"
log_rotate_duration = "24h"
log_rotate_bytes = 0
log_rotate_max_files = 0
audit { enabled = true sink "file" { type = "file" path = "/var/log/consul-audit.json" } }
enable_syslog = false
syslog_facility = "LOCAL0"
pid_file = "/run/consul.pid"
enable_debug = false
auto_reload_config = false
services = [{ name = "web", port = 80 }]
checks = [{ name = "mem", args = ["/bin/true"], interval = "10s" }]
service_dirs = ["testdata/fuzz"] // has no definitions
watches = [{ type = "key" key = "k" args = ["/bin/true"] }]
check_update_interval = "5m"
check_output_max_size = 4096
discard_check_output = false
enable_script_checks = false
enable_local_script_checks = true
check_tls_dir = "/etc/consul-checks"
enable_agent_tls_for_checks = false
enable_central_service_config = true
session_ttl_min = "10s"
disable_coordinates = false
discovery_max_stale = "0s"
default_query_time = "300s"
max_query_time = "600s"
http_config {
  read_header_timeout = "10s"
  read_timeout = "15m"
  write_timeout = "16m"
  idle_timeout = "2m"
  block_endpoints = ["/v1/acl", "/v1/snapshot"]
  response_headers = { Access-Control-Allow-Origin = "*" }
  allow_write_http_from = ["127.0.0.0/8", "fd00::/8"]
  use_cache = true
  max_header_bytes = 0
}
disable_http_unprintable_char_filter = false
disable_remote_exec = true
limits {
  http_max_request_body_size = 2097152
  http_max_conns_per_client = 200
  grpc_max_conns_per_client = 150
  https_handshake_timeout = "5s"
  kv_max_value_size = 524288
  kv_history_prefixes = ["config/"]
  kv_history_size = 1048576
  txn_max_req_len = 524288
  txn_max_ops = 500
  service_max_meta = 100
  request_memory = 268435456
  rpc_max_conns_per_client = 100
  rpc_handshake_timeout = "5s"
  rpc_client_timeout = "60s"
  rpc_rate = -1
  rpc_max_burst = 1000
  quotas {
    state_max_bytes = 1073741824
    kv = [{ prefix = "team/", max_bytes = 1048576, max_keys = 100 }]
    services = [{ name = "*", max_bytes = 1048576, max_instances = 100 }]
  }
  request_limits {
    mode = "disabled"
    read_rate = -1
    write_rate = -1
  }
}
cache {
  entry_fetch_max_burst = 2
  entry_fetch_rate = 0.5
}
rpc {
  enable_streaming = true
}
use_streaming_backend = true
ui_config {
  enabled = false
  dir = "x"
  content_path = "/ui/"
  metrics_provider = "x"
  metrics_provider_files = ["x", "y"]
  metrics_provider_options_json = "x"
  metrics_proxy {
    base_url = "http://x/y"
    path_allowlist = ["/y/z"]
    add_headers = [{ name = "x" value = "y" }]
  }
  dashboard_url_templates = { x = "http://y/{{Service.Name}}" }
  read_only = true
}
domain = "consul."
alt_domain = "corp."
recursors = ["10.1.10.2"]
dns_config {
  node_ttl = "0s"
  service_ttl = { "*" = "5s" }
  only_passing = false
  udp_answer_limit = 3
  a_record_limit = 0
  a_record_weights = true
  locality_aware_lookup = true
  disable_gossip_health = true
  enable_multiple_tags = true
  udp_response_rate = 2000
  enable_truncate = false
  disable_compression = false
  allow_stale = true
  max_stale = "87600h"
  soa {
    refresh = 3600
    retry = 600
    expire = 86400
    min_ttl = 0
  }
  recursor_timeout = "2s"
  recursor_strategy = "sequential"
  recurse_for_all = true
  enable_additional_node_meta_txt = true
  use_cache = false
  cache_max_age = "0s"
}
telemetry {
  certificate {
    enabled = true
    cache_duration = "5m"
    critical_threshold_days = 5
    warning_threshold_days = 20
    info_threshold_days = 60
    exclude_auto_renewable = true
  }
  metrics_prefix = "consul"
  disable_hostname = false
  prometheus_retention_time = "0s"
  enable_host_metrics = false
  enable_service_health_metrics = false
  filter_default = true
  prefix_filter = ["+x", "-y"]
  disable_per_tenancy_usage_metrics = false
  retry_failed_connection = true
  statsite_address = "x:8125"
  statsd_address = "x:8125"
  dogstatsd_addr = "x"
  dogstatsd_tags = ["x", "y"]
  circonus_api_app = "consul"
  circonus_api_token = "secret"
  circonus_api_url = "x"
  circonus_broker_id = "x"
  circonus_broker_select_tag = "x"
  circonus_check_display_name = "x"
  circonus_check_force_metric_activation = "x"
  circonus_check_id = "x"
  circonus_check_instance_id = "x"
  circonus_check_search_tag = "x"
  circonus_check_tags = "x"
  circonus_submission_interval = "x"
  circonus_submission_url = "x"
}
acl {
  enabled = false
  default_policy = "allow"
  trial = false
  down_policy = "extend-cache"
  token_ttl = "30s"
  policy_ttl = "30s"
  role_ttl = "30s"
  enable_token_persistence = false
  enable_token_replication = false
  enable_key_list_policy = false
  tokens {
    initial_management = "secret"
    initial_management_file = ""
    agent_recovery_file = ""
    default_file = ""
    agent_file = ""
    replication_file = ""
    config_file_service_registration_file = ""
    dns_file = ""
    agent_recovery = "secret"
    default = "secret"
    agent = "secret"
    replication = "secret"
    config_file_service_registration = "secret"
    dns = "secret"
  }
  bootstrap {
    policies {
      name = "app"
      description = "x"
      rules = "operator = \"read\""
      datacenters = ["dc1"]
    }
    tokens {
      secret_id = "11111111-aaaa-4aaa-8aaa-111111111111"
      accessor_id = "22222222-aaaa-4aaa-8aaa-222222222222"
      description = "x"
      policies = ["app"]
      service_identities = ["web"]
      node_identities = ["n"]
    }
  }
}
tls {
  defaults {
    ca_file = "x"
    ca_path = "x"
    cert_file = "x"
    key_file = "x"
    tls_min_version = "TLSv1_2"
    tls_cipher_suites = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"
    tls_ecdh_curves = "X25519,P-256"
    verify_incoming = false
    verify_outgoing = false
    verify_server_hostname = false
  }
  internal_rpc {
    ca_file = "x"
    ca_path = "x"
    cert_file = "x"
    key_file = "x"
    tls_min_version = "TLSv1_2"
    tls_cipher_suites = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"
    tls_ecdh_curves = "X25519,P-256"
    verify_incoming = false
    verify_outgoing = false
    verify_server_hostname = false
  }
  https {
    ca_file = "x"
    ca_path = "x"
    cert_file = "x"
    key_file = "x"
    tls_min_version = "TLSv1_2"
    tls_cipher_suites = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"
    tls_ecdh_curves = "X25519,P-256"
    verify_incoming = false
    verify_outgoing = false
    verify_server_hostname = false
  }
  grpc {
    ca_file = "x"
    ca_path = "x"
    cert_file = "x"
    key_file = "x"
    tls_min_version = "TLSv1_2"
    tls_cipher_suites = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"
    tls_ecdh_curves = "X25519,P-256"
    verify_incoming = false
    verify_outgoing = false
    verify_server_hostname = false
    use_auto_cert = false
  }
}
server_name = "x"
auto_encrypt {
  tls = false
  allow_tls = false
  dns_san = ["x", "y"]
  ip_san = ["10.0.0.1", "::2"]
}
auto_config {
  enabled = false
  intro_token = "secret"
  intro_token_file = "x"
  server_addresses = ["x", "y"]
  dns_sans = ["x", "y"]
  ip_sans = ["10.0.0.1", "::2"]
  authorization {
    enabled = false
    static {
      claim_assertions = ["value.node == \"${node}\""]
      allow_reuse = false
      bound_audiences = ["x", "y"]
      bound_issuer = "x"
      claim_mappings { x = "y" }
      list_claim_mappings { x = "y" }
      jwt_validation_pub_keys = ["x", "y"]
      jwks_url = "x"
      oidc_discovery_url = "x"
      jwks_ca_cert = "x"
      oidc_discovery_ca_cert = "x"
      jwt_supported_algs = ["x", "y"]
      expiration_leeway = "1s"
      not_before_leeway = "1s"
      clock_skew_leeway = "1s"
    }
  }
}
default_intention_policy = "allow"
connect {
  enabled = true
  ca_provider = "consul"
  ca_config = { x = { y = 1 } }
  vault_secret_dirs = ["/etc/consul.d/vault"]
  envoy_overrides_require_mesh_write = false
  shared_routing_requires_mesh_write = false
  enable_mesh_gateway_wan_federation = false
  enable_serverless_plugin = false
  test_ca_leaf_root_change_spread = "1s"
}
peering {
  enabled = true
  test_allow_peer_registrations = true
}
xds {
  update_max_per_second = 250
}
config_entries {
  bootstrap = [{ kind = "proxy-defaults" name = "global" }]
}
disable_update_check = false
disable_anonymous_signature = false
snapshot_agent { snapshot { interval = "1h" } }
cloud = { x = { y = 1 } }
experiments = ["x", "y"]
version = "x"
version_prerelease = "x"
version_metadata = "x"
revision = "x"
build_date = [{ x = "y" }]
ae_interval = "1s"
check_deregister_interval_min = "1s"
check_reap_interval = "1s"
sync_coordinate_interval_min = "1s"
sync_coordinate_rate_target = 0.5
