package config

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/secret"
)

// SnapshotAgent has the settings of the command `consul snapshot agent`: the object snapshot_agent of configuration files. An
// agent ignores that object, so that both can read the same directory.
type SnapshotAgent struct {
	HTTPAddr   string      `config:"http_addr"`
	Token      secret.Text `config:"token"`
	Datacenter string      `config:"datacenter"`
	CAFile     string      `config:"ca_file"`
	CAPath     string      `config:"ca_path"`
	CertFile   string      `config:"cert_file"`
	KeyFile    string      `config:"key_file"`
	TLSServer  string      `config:"tls_server_name"`

	MetricsFile string `config:"metrics_file"`

	Login struct {
		AuthMethod      string            `config:"auth_method"`
		BearerToken     secret.Text       `config:"bearer_token"`
		BearerTokenFile string            `config:"bearer_token_file"`
		Meta            map[string]string `config:"meta"`
	} `config:"login"`

	Log struct {
		Level          string `config:"level"`
		EnableSyslog   bool   `config:"enable_syslog"`
		SyslogFacility string `config:"syslog_facility"`
	} `config:"log"`

	Snapshot struct {
		Interval        time.Duration `config:"interval"`
		Retain          int           `config:"retain"`
		Stale           bool          `config:"stale"`
		Service         string        `config:"service"`
		DeregisterAfter time.Duration `config:"deregister_after"`
		LockKey         string        `config:"lock_key"`
		MaxFailures     int           `config:"max_failures"`
		ScratchPath     string        `config:"local_scratch_path"`

		AgeRecipients      []string `config:"age_recipients"`
		AgeRecipientsFiles []string `config:"age_recipients_files"`
	} `config:"snapshot"`

	LocalStorage struct {
		Path string `config:"path"`
	} `config:"local_storage"`

	AWSStorage AWSStorage `config:"aws_storage"`

	// HasLocalPath reports whether a file has that key, even with its default value.
	HasLocalPath bool
}

// AWSStorage has the settings for storage in S3, or in one that is compatible with it. A Bucket selects it.
type AWSStorage struct {
	AccessKeyID     string      `config:"access_key_id"`
	SecretAccessKey secret.Text `config:"secret_access_key"`
	SessionToken    secret.Text `config:"session_token"`
	Region          string      `config:"s3_region"`
	Bucket          string      `config:"s3_bucket"`
	KeyPrefix       string      `config:"s3_key_prefix"`
	Endpoint        string      `config:"s3_endpoint"`
	StaticName      string      `config:"s3_static_snapshot_name"`
	ForcePathStyle  bool        `config:"s3_force_path_style"`
	Encryption      bool        `config:"s3_server_side_encryption"`
	EnableKMS       bool        `config:"s3_enable_kms"`
	KMSKey          string      `config:"s3_kms_key"`
}

const snapshotAgentKey = "snapshot_agent"

// snapshotAgentTable has the keys of that object. Use 0 means that a value other than the default is reported.
var snapshotAgentTable = []Key{
	{"http_addr", Text, "", Supported, "address of the agent's HTTP API"},
	{"token", Secret, "", Supported, "ACL token"},
	{"datacenter", Text, "", Supported, "datacenter to back up; defaults to the agent's datacenter"},
	{"ca_file", Text, "", Supported, "PEM file of trusted CA certificates"},
	{"ca_path", Text, "", Supported, "directory of trusted CA certificates"},
	{"cert_file", Text, "", Supported, "client certificate to present to the agent"},
	{"key_file", Text, "", Supported, "private key for the client certificate"},
	{"tls_server_name", Text, "", Supported, "name to verify in the agent's certificate"},
	{"license_path", Text, "", Ignored, "licence file of Consul Enterprise"},
	{"metrics_file", Text, "", Supported, "file to write Prometheus metrics to"},
	{"login.auth_method", Text, "", Supported, "auth method to log in with, instead of a token"},
	{"login.bearer_token", Secret, "", Supported, "bearer token for the auth method"},
	{"login.bearer_token_file", Text, "", Supported, "file containing the bearer token, read at each login"},
	{"login.meta", TextMap, "", Supported, "metadata to add to the description of the login token"},
	{"log.level", Text, "INFO", Supported, "minimum log level"},
	{"log.enable_syslog", Bool, "false", Supported, "also write logs to syslog"},
	{"log.syslog_facility", Text, "LOCAL0", Supported, "syslog facility"},
	{"snapshot.interval", Duration, "1h", Supported, "interval between snapshots; 0 takes one snapshot and exits"},
	{"snapshot.retain", Count, "30", Supported, "number of snapshots to keep; 0 keeps all"},
	{"snapshot.stale", Bool, "false", Supported, "allow any server, not just the leader, to provide the snapshot"},
	{"snapshot.service", Text, "consul-snapshot", Supported, "name of the service to register"},
	{"snapshot.deregister_after", Duration, "72h", Supported, "deregister the service after it has been critical for this long; 0 disables this"},
	{"snapshot.lock_key", Text, "consul-snapshot/lock", Supported, "KV key used to elect the active snapshot agent"},
	{"snapshot.max_failures", Count, "3", Supported, "number of failures before another snapshot agent can take over"},
	{"snapshot.local_scratch_path", Text, "", Supported, "directory for snapshots awaiting upload to S3; defaults to the system's temporary directory"},
	{"snapshot.age_recipients", Texts, "", Supported | NotNull, "age public keys to encrypt snapshots to"},
	{"snapshot.age_recipients_files", Texts, "", Supported | NotNull, "files of age public keys to encrypt snapshots to, read at startup"},
	{"local_storage.path", Text, ".", Supported, "directory to store snapshots in, unless `s3_bucket` is set"},
	{"aws_storage.s3_bucket", Text, "", Supported, "S3 or S3-compatible bucket to store snapshots in"},
	{"aws_storage.s3_region", Text, "", Supported, "region of the bucket; required unless `s3_endpoint` is set"},
	{"aws_storage.s3_endpoint", Text, "", Supported, "S3 endpoint URL; defaults to `AWS_S3_ENDPOINT` or the region's endpoint"},
	{"aws_storage.s3_key_prefix", Text, "consul-snapshot", Supported, "key prefix for snapshots in the bucket"},
	{"aws_storage.s3_static_snapshot_name", Text, "", Supported, "store every snapshot under this key, replacing the previous one"},
	{"aws_storage.s3_force_path_style", Bool, "false", Supported, "use path-style URLs, even with Amazon S3"},
	{"aws_storage.s3_server_side_encryption", Bool, "false", Supported, "enable server-side encryption with S3-managed keys"},
	{"aws_storage.s3_enable_kms", Bool, "false", Supported, "enable server-side encryption with a KMS key"},
	{"aws_storage.s3_kms_key", Text, "", Supported, "ID of the KMS key, if not the default key"},
	{"aws_storage.access_key_id", Text, "", Supported, "access key ID; defaults to the environment or the shared credentials file"},
	{"aws_storage.secret_access_key", Secret, "", Supported, "secret access key"},
	{"aws_storage.session_token", Secret, "", Supported, "session token for temporary credentials"},
	{"aws_storage.role_arn", Text, "", 0, "role to assume"},
	{"aws_storage.role_session_name", Text, "", Ignored, "name for the session of that role"},
	{"aws_storage.web_identity_token_file", Text, "", 0, "file with the proof for that role"},
	{"aws_storage.sts_endpoint", Text, "", Ignored, "where to assume that role"},
	{"aws_storage.iam_endpoint", Text, "", Ignored, "where to check access_key_id"},
	{"azure_blob_storage", Object, "", 0, "storage in Azure"},
	{"google_storage", Object, "", 0, "storage at Google"},
}

// remoteStorage has, for each remote storage that is not supported, the key that selects it.
var remoteStorage = map[string]string{"azure_blob_storage": "container_name", "google_storage": "bucket"}

// tokenFileKeys maps the snapshot agent's tokens to the settings that read them from a file.
var tokenFileKeys = map[string]string{"token": "CONSUL_HTTP_TOKEN_FILE", "login.bearer_token": "login.bearer_token_file"}

// snapshotAgentRoot is snapshotAgentTable as a tree. Its names may be written as in definitions, and are not compared with
// the keys of an agent.
var snapshotAgentRoot, _ = buildTree(snapshotAgentTable, nil, true)

var snapshotAgentFields = fieldsOf(reflect.TypeFor[SnapshotAgent]())

// errNoSnapshotAgent is Consul's rule: a wrong path must not start a snapshot agent with the defaults.
var errNoSnapshotAgent = errors.New("no configuration file has a snapshot_agent block: add one, or omit -config-file and -config-dir")

// LoadSnapshotAgent reads the settings of the snapshot agent from files and directories. Without any, it returns the
// defaults.
func LoadSnapshotAgent(paths []string) (*SnapshotAgent, []Warning, error) {
	files, warnings, err := find(paths, "")
	if err != nil {
		return nil, warnings, err
	}
	all, found := defaultsOf(snapshotAgentTable), len(paths) == 0
	var problems Problems
	s := &SnapshotAgent{}
	for _, f := range files {
		data, err := f.read(map[string][]byte{})
		if err != nil {
			return nil, warnings, err
		}
		n, bad := parse(f.path, f.format, data)
		if bad != nil {
			problems = append(problems, *bad)
			continue
		}
		list, _ := members(n)
		for _, m := range list {
			if !strings.EqualFold(m.name, snapshotAgentKey) || m.value.value == nil {
				continue
			}
			found = true
			d, into := &decoder{source: f.path, host: ThisHost()}, settings{}
			d.object(snapshotAgentRoot, m.value, snapshotAgentKey, into)
			problems = append(problems, d.finish()...)
			all.merge(into)
			_, path := into["local_storage.path"]
			s.HasLocalPath = s.HasLocalPath || path
		}
	}
	warnings = append(warnings, checkSnapshotAgent(all, &problems)...)
	if err := problems.err(); err != nil {
		return nil, warnings, err
	}
	if !found {
		return nil, warnings, errNoSnapshotAgent
	}
	fill(s, snapshotAgentFields, all)
	return s, warnings, nil
}

// noRoles says what to do without the roles of Amazon.
const noRoles = "%s.%s has no effect: the snapshot agent assumes only the role of an AWS profile; set role_arn and source_profile in the shared config file"

// checkSnapshotAgent reports values that the snapshot agent does not act upon. Another storage is a mistake and not a warning:
// the archives would not be where the operator looks for them.
func checkSnapshotAgent(all settings, problems *Problems) (warnings []Warning) {
	defaults := defaultsOf(snapshotAgentTable)
	for _, path := range sortedKeys(all) {
		s := all[path]
		if token, _ := s.value.(string); tokenFileKeys[path] != "" && variable().MatchString(token) {
			problems.add(s.origin, "%s.%s "+unexpandedText, snapshotAgentKey, path, tokenFileKeys[path])
		}
		if s.key.Use != 0 {
			continue
		}
		if selects := remoteStorage[path]; selects != "" {
			values, _ := s.value.(map[string]any)
			if values[selects] != nil && values[selects] != "" {
				problems.add(s.origin, "%s.%s.%s: this storage backend is not supported; use aws_storage, or use local_storage.path and copy the snapshots from there", snapshotAgentKey, path, selects)
			}
			continue
		}
		if text := fmt.Sprint(s.value); text != "" && text != "map[]" && text != fmt.Sprint(defaults[path].value) {
			warnings = append(warnings, warn(s.origin, noRoles, snapshotAgentKey, path))
		}
	}
	return warnings
}
