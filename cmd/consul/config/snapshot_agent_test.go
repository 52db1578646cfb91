package config

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

// documented is the example of Consul's documentation, which has all keys with their defaults.
const documented = `{"snapshot_agent": {
	"http_addr": "127.0.0.1:8500", "token": "", "datacenter": "", "ca_file": "", "ca_path": "", "cert_file": "", "key_file": "",
	"license_path": "", "tls_server_name": "",
	"login": {"auth_method": "", "bearer_token": "", "bearer_token_file": "", "meta": {}},
	"log": {"level": "INFO", "enable_syslog": false, "syslog_facility": "LOCAL0"},
	"snapshot": {"interval": "1h", "retain": 30, "stale": false, "service": "consul-snapshot", "deregister_after": "72h",
		"lock_key": "consul-snapshot/lock", "max_failures": 3, "local_scratch_path": ""},
	"local_storage": {"path": "."},
	"aws_storage": {"access_key_id": "", "secret_access_key": "", "session_token": "", "iam_endpoint": "", "role_arn": "", "role_session_name": "",
		"web_identity_token_file": "", "sts_endpoint": "", "s3_region": "", "s3_bucket": "", "s3_key_prefix": "consul-snapshot",
		"s3_server_side_encryption": false, "s3_static_snapshot_name": "", "s3_force_path_style": false},
	"azure_blob_storage": {"account_name": "", "account_key": "", "container_name": ""},
	"google_storage": {"bucket": ""}
}}`

func TestLoadSnapshotAgent(t *testing.T) {
	defaults, warnings, err := LoadSnapshotAgent(nil)
	if err != nil || len(warnings) != 0 {
		t.Fatal(warnings, err)
	}
	with := func(change func(s *SnapshotAgent)) *SnapshotAgent {
		s := *defaults
		change(&s)
		return &s
	}
	tests := map[string]struct {
		files    map[string]string
		want     *SnapshotAgent // nil: there is an error
		messages string         // the warnings and the error, without the directory
	}{
		"documented": {map[string]string{"a.json": documented}, with(func(s *SnapshotAgent) {
			s.HTTPAddr, s.Login.Meta, s.HasLocalPath = "127.0.0.1:8500", map[string]string{}, true
		}), ""},
		"with_the_keys_of_an_agent": {
			map[string]string{
				"a.hcl":  "server = true\nsnapshot_agent {\n  token = \"t\"\n  snapshot { interval = \"5m\" }\n}",
				"b.json": `{"snapshot_agent": {"snapshot": {"retain": 7}}}`,
			},
			with(func(s *SnapshotAgent) { s.Token, s.Snapshot.Interval, s.Snapshot.Retain = "t", 5*time.Minute, 7 }), "",
		},
		"without_the_object": {map[string]string{"a.hcl": "server = true"}, nil, errNoSnapshotAgent.Error()},
		"mistakes": {
			map[string]string{"a.hcl": "snapshot_agent {\n  snapshot {\n    retian = 7\n    interval = true\n  }\n}"}, nil,
			"a.hcl:3: invalid config key \"snapshot_agent.snapshot.retian\"; did you mean \"snapshot_agent.snapshot.retain\"?\n" +
				"a.hcl:4: snapshot_agent.snapshot.interval: found true, want a duration such as \"10s\"",
		},
		"remote_storage": {
			map[string]string{"a.hcl": "snapshot_agent {\n  google_storage { bucket = \"b\" }\n}"}, nil,
			"a.hcl:2: snapshot_agent.google_storage.bucket: this storage backend is not supported; use aws_storage, or use local_storage.path and copy the snapshots from there",
		},
		"role": {
			map[string]string{"a.hcl": "snapshot_agent {\n  aws_storage { role_arn = \"r\" }\n}"}, defaults,
			"a.hcl:2: snapshot_agent.aws_storage.role_arn has no effect: the snapshot agent assumes only the role of an AWS profile; set role_arn and source_profile in the shared config file",
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for file, text := range tt.files {
				if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			got, warnings, err := LoadSnapshotAgent([]string{dir})
			var messages []string
			for _, w := range warnings {
				messages = append(messages, w.String())
			}
			if err != nil {
				messages = append(messages, err.Error())
			}
			if text := strings.ReplaceAll(strings.Join(messages, "\n"), dir+string(filepath.Separator), ""); text != tt.messages {
				t.Errorf("messages\n%s\nwant\n%s", text, tt.messages)
			}
			if !reflect.DeepEqual(got, tt.want) {
				t.Errorf("%+v, want %+v", got, tt.want)
			}
		})
	}
	if _, _, err := LoadSnapshotAgent([]string{filepath.Join(t.TempDir(), "no.json")}); err == nil {
		t.Error("a missing file is accepted")
	}
}

// TestSnapshotAgentTable checks that each supported key has a field of its type.
func TestSnapshotAgentTable(t *testing.T) {
	fields := map[string]field{}
	for _, f := range snapshotAgentFields {
		fields[f.path] = f
	}
	for _, k := range snapshotAgentTable {
		if f, ok := fields[k.Path]; ok != k.Is(Supported) || ok && !holds(f.typ, k.Kind) {
			t.Errorf("%s: supported %v, field %v", k.Path, k.Is(Supported), f)
		}
	}
}

// TestBackupManual loads the example of docs/reference/backups.md.
func TestBackupManual(t *testing.T) {
	text, err := os.ReadFile("../../../docs/reference/backups.md")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(text), "```hcl\n")
	example, _, _ := strings.Cut(rest, "```")
	path := filepath.Join(t.TempDir(), "a.hcl")
	if err := os.WriteFile(path, []byte(example), 0o600); err != nil {
		t.Fatal(err)
	}
	s, warnings, err := LoadSnapshotAgent([]string{path})
	if err != nil || len(warnings) > 0 || s.LocalStorage.Path != "/var/backups/consul" {
		t.Errorf("%+v, %v, %v", s, warnings, err)
	}
}
